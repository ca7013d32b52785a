#include "etcdctl/revert.h"

#include "base/array.h"
#include "cli/text.h"
#include "etcdctl/key_pager.h"
#include "tool/key_range.h"
#include "tool/progress.h"
#include "wire/binary.h"

#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#define PROGRESS_EVERY_KEYS 1024
/* A larger page is refused unread, and asked for again in halves. */
#define PAGE_BYTES_MAX (64 << 20)

struct walk {
    struct revert *revert;
    struct bytes first, range_end;
    struct key_pager target, seen, now;
    size_t source_at, ours_at;
    /* The round: keys that wait to be written and reported. */
    struct arena arena;
    struct key_edit *edits;
    size_t count, bytes;
};

/* ── Writing ── */

static void note_written(struct revert *self, int64_t revision, bool is_doubtful)
{
    if (!revision ||
        (self->written_count && self->written[self->written_count - 1].last == revision))
        return;
    self->written =
        array_grow(self->written, self->written_count, &self->written_cap, sizeof *self->written);
    self->written[self->written_count++] = (struct revisions){revision, revision, is_doubtful};
}

/* The first deletion of a key that is to be created, after the walk has read it; 0: none. */
static int64_t deleted_later(const struct revert *self, const struct key_edit *edit)
{
    if (edit->action != KEY_CREATE)
        return 0;
    size_t at = key_history_seek(&self->later, edit->key);
    const struct key_changes deletions = key_history_take(&self->later, &at, edit->key);
    return deletions.count ? deletions.items[0].after.mod_revision : 0;
}

static int leave_deleted(struct walk *self)
{
    struct revert *revert = self->revert;
    int64_t present = 0;
    int code = key_probe(revert->ctl, revert->range.key, 0, &present);
    if (!code)
        code = key_history_reach(&revert->later, present, self->edits[0].key);
    for (struct key_edit *edit = self->edits; edit < self->edits + self->count; edit++)
        if (deleted_later(revert, edit))
            edit->action = KEY_CHANGED;
        else if (edit->action == KEY_CREATE && revert->later.watch.missed &&
                 !revert->rule.includes_unknown)
            edit->action = KEY_UNKNOWN;
    return code;
}

/* No condition of a transaction can tell a key that has just been created and deleted from one that
 * nobody has touched. So the history is read once more, and such a key is deleted again. */
static int take_back(struct walk *self, int64_t last)
{
    struct revert *revert = self->revert;
    int code = key_history_reach(&revert->later, last, self->edits[0].key);
    for (struct key_edit *edit = self->edits; edit < self->edits + self->count && !code; edit++) {
        int64_t deleted_at = deleted_later(revert, edit);
        struct key_edit again = {edit->key, .mod_revision = edit->written_at, .action = KEY_DELETE};
        if (!deleted_at || deleted_at > edit->written_at)
            continue;
        code = key_writer_write(&revert->writer, &again, 1);
        edit->action = code ? edit->action : KEY_CHANGED;
    }
    return code;
}

static int write_round(struct walk *self)
{
    struct revert *revert = self->revert;
    bool guards = false;
    for (size_t i = 0; i < self->count && !revert->choose; i++)
        guards |= self->edits[i].action == KEY_CREATE;
    int64_t count_before = revert->writer.revision_count;
    int code = guards ? leave_deleted(self) : CTL_OK;
    if (!code)
        code = key_writer_write(&revert->writer, self->edits, self->count);
    int64_t *reached = &revert->later.watch.reached, last = 0;
    for (size_t i = 0; i < self->count; i++) {
        note_written(revert, self->edits[i].written_at, false);
        last = MAX(last, self->edits[i].written_at);
    }
    if (last - *reached == revert->writer.revision_count - count_before)
        *reached = last; /* no other client has written meanwhile */
    return guards ? (take_back(self, last) ?: code) : code;
}

/* ── Rounds ── */

static void show_progress(const struct revert *revert)
{
    progress_step_counted(revert->applies ? "Writing" : "Comparing", "keys");
    progress_set(revert->compared_count, revert->key_count);
}

static int finish_round(struct walk *self)
{
    struct revert *revert = self->revert;
    if (revert->applies && !revert->write_code)
        revert->write_code = write_round(self);
    bool shares_terminal = self->count && isatty(STDOUT_FILENO);
    if (shares_terminal)
        progress_end();
    for (const struct key_edit *edit = self->edits; edit < self->edits + self->count; edit++) {
        revert->put_count += key_action_puts(edit->action);
        if (!revert->report)
            continue;
        bool is_left = revert->applies && key_action_writes(edit->action) && !edit->written_at;
        ++*(is_left ? &revert->unwritten_count : &revert->counts[edit->action]);
        revert->report(revert, edit);
    }
    (void)fflush(stdout); /* so that an interrupted run has listed what it wrote */
    if (shares_terminal)
        show_progress(revert);
    arena_reset(&self->arena);
    self->count = self->bytes = 0;
    return revert->choose ? CTL_OK : revert->write_code;
}

/* The value of a key that does not exist has no data, and an empty value has. */
static struct bytes keep_value(struct walk *self, const struct key_state *state)
{
    if (!state->exists)
        return BYTES_NONE;
    self->bytes += state->value.len;
    return state->value.len ? arena_copy(&self->arena, state->value) : BYTES_LIT("");
}

/* A watch's history lacks some values. Most were already there at the target revision. */
static int keep_target(struct walk *self, struct key_edit *edit, struct key_state state)
{
    AUTO(key_pager_done) struct key_pager single;
    key_pager_init(&single, self->revert->ctl, field_of_bytes(edit->key), (ProtobufCBinaryData){0},
                   state.mod_revision);
    struct key_pager *pager = state.mod_revision <= self->revert->target ? &self->target : &single;
    int code =
        state.value.len && !state.value.data ? key_pager_take(pager, edit->key, &state) : CTL_OK;
    if (!code && !state.exists && key_action_puts(edit->action))
        return ctl_fail(CTL_ERROR, "the cluster's history lacks a value that it has listed");
    edit->value = keep_value(self, &state);
    return code;
}

static int handle_key(struct walk *self, struct bytes key, struct key_case *states)
{
    struct revert *revert = self->revert;
    struct key_edit *edit = &self->edits[self->count];
    *edit = (struct key_edit){.mod_revision = states->now.exists ? states->now.mod_revision : 0};
    revert->has_met_key = true;
    if (revert->choose && !revert->choose(revert, states, edit))
        return CTL_OK;
    int code = key_writer_decide(&revert->writer, &revert->rule, states, &edit->action);
    /* An earlier run of this command may have written it, and its undo must then know. */
    if (edit->action == KEY_SAME && states->now.mod_revision > revert->rule.seen &&
        key_state_equal(&states->target, &states->now) &&
        (states->ours.count < 2 ||
         states->ours.items[states->ours.count - 2].after.mod_revision <= revert->rule.seen))
        note_written(revert, states->now.mod_revision, true);
    if (code || edit->action == KEY_SAME)
        return code;
    if (edit->action == KEY_UNRELATED)
        return ctl_fail(CTL_ERROR,
                        "the snapshot and the cluster do not share revision %" PRId64
                        ": they differ in %s, which neither has changed since; check the file",
                        revert->rule.shared, text_quoted(key, &self->arena));
    edit->key = arena_copy(&self->arena, key);
    edit->lease = states->target.lease;
    edit->before = revert->shows_values ? keep_value(self, &states->now) : BYTES_NONE;
    if (revert->shows_values || (revert->applies && key_action_puts(edit->action)))
        code = keep_target(self, edit, states->target);
    self->bytes += key.len;
    bool is_full = ++self->count == KEY_WRITER_ROUND_EDITS || self->bytes >= KEY_WRITER_ROUND_BYTES;
    return !code && is_full ? finish_round(self) : code;
}

/* ── The walk ── */

static void lower_to(struct bytes *least, struct bytes key)
{
    *least = !least->data || bytes_compare(key, *least) < 0 ? key : *least;
}

static int lower_to_page(struct bytes *least, struct key_pager *pager)
{
    const Mvccpb__KeyValue *kv = NULL;
    int code = key_pager_peek(pager, &kv);
    if (kv)
        lower_to(least, bytes_of_field(kv->key));
    return code;
}

static void lower_to_change(const struct walk *self, struct bytes *least,
                            const struct key_history *history, size_t at)
{
    if (at < history->count &&
        key_range_has(self->first, self->range_end, history->changes[at].key))
        lower_to(least, history->changes[at].key);
}

/* The next key of any side; it has no data at the end. undelete needs only those of the target. */
static int next_key(struct walk *self, struct bytes *key)
{
    struct revert *revert = self->revert;
    lower_to_change(self, key, &revert->source, self->source_at);
    lower_to_change(self, key, &revert->ours, self->ours_at);
    int code = revert->has_source ? CTL_OK : lower_to_page(key, &self->target);
    return code || revert->choose ? code : lower_to_page(key, &self->now);
}

static int read_key(struct walk *self, struct bytes key, struct key_case *states)
{
    struct revert *revert = self->revert;
    struct key_state seen = {0};
    states->theirs = key_history_take(&revert->source, &self->source_at, key);
    states->ours = key_history_take(&revert->ours, &self->ours_at, key);
    if (states->theirs.count)
        states->target = states->theirs.items[states->theirs.count - 1].after;
    int code = revert->has_source ? CTL_OK : key_pager_take(&self->target, key, &states->target);
    if (!code)
        code = key_pager_take(&self->now, key, &states->now);
    if (!code && revert->seen && states->target.exists)
        code = key_pager_take(&self->seen, key, &seen);
    states->was_seen = seen.exists;
    if (!states->now.exists && states->ours.count)
        states->now.mod_revision = states->ours.items[states->ours.count - 1].after.mod_revision;
    if (states->now.exists && ++revert->compared_count % PROGRESS_EVERY_KEYS == 0)
        progress_set(revert->compared_count, revert->key_count);
    return code;
}

int revert_walk(struct revert *revert, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct ctl *ctl = revert->ctl;
    struct walk self = {
        .revert = revert,
        .first = bytes_of_field(key),
        .range_end = bytes_of_field(range_end),
        .source_at = key_history_seek(&revert->source, bytes_of_field(key)),
        .ours_at = key_history_seek(&revert->ours, bytes_of_field(key)),
        .edits = ARENA_ARRAY(&ctl->arena, struct key_edit, KEY_WRITER_ROUND_EDITS),
    };
    arena_init(&self.arena, 0);
    key_pager_init(&self.target, ctl, key, range_end, revert->target);
    key_pager_init(&self.seen, ctl, key, range_end, revert->seen);
    key_pager_init(&self.now, ctl, key, range_end, revert->now);
    self.seen.request.keys_only = true;
    self.now.request.keys_only = revert->rule.only_creates;
    show_progress(revert);
    int code = CTL_OK;
    while (!code) {
        struct bytes next = BYTES_NONE;
        struct key_case states = {0};
        code = next_key(&self, &next);
        if (code || !next.data)
            break;
        code = read_key(&self, next, &states) ?: handle_key(&self, next, &states);
    }
    code = code ?: finish_round(&self);
    progress_end();
    key_pager_done(&self.target);
    key_pager_done(&self.seen);
    key_pager_done(&self.now);
    arena_done(&self.arena);
    return code;
}

const char *revert_range_hint(const struct revert *self)
{
    return self->range.range_end.len ? "" : "; for all keys that begin with it, add --prefix";
}

int revert_init(struct revert *self, struct ctl *ctl, struct strings args, bool prefix,
                bool from_key)
{
    self->ctl = self->range.ctl = ctl;
    key_writer_init(&self->writer, ctl);
    if (!ctl->options.request_bytes_max) /* the members have taken these values before */
        ctl->options.request_bytes_max = INT32_MAX;
    if (!ctl->options.receive_bytes_max)
        ctl->options.receive_bytes_max = PAGE_BYTES_MAX;
    return key_range(ctl, args, prefix, from_key, &self->range.key, &self->range.range_end)
               ?: ctl_client(ctl);
}

void revert_done(struct revert *self)
{
    key_writer_done(&self->writer);
    key_history_done(&self->source);
    key_history_done(&self->ours);
    key_history_done(&self->later);
    free(self->written);
}
