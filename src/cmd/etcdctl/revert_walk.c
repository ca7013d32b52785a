#include "etcdctl/revert.h"

#include "cli/text.h"
#include "etcdctl/key_pager.h"
#include "tool/key_range.h"
#include "tool/progress.h"
#include "wire/binary.h"

#include <inttypes.h>
#include <unistd.h>

#define PROGRESS_EVERY_KEYS 1024

struct walk {
    struct revert *revert;
    struct bytes first, range_end;
    struct key_pager target, seen, now;
    /* The round: keys that wait to be written and reported. */
    struct arena arena;
    struct key_edit *edits;
    struct bytes *befores;
    size_t count, bytes;
};

/* ── Rounds ── */

static void show_progress(const struct revert *revert)
{
    progress_step_counted(revert->options->apply ? "Reverting" : "Comparing", "keys");
    progress_set(revert->compared_count, revert->key_count);
}

static int finish_round(struct walk *self)
{
    struct revert *revert = self->revert;
    int code = revert->options->apply ? key_writer_write(&revert->writer, self->edits, self->count)
                                      : CTL_OK;
    bool shares_terminal = self->count && isatty(STDOUT_FILENO);
    if (shares_terminal)
        progress_end();
    for (size_t i = 0; i < self->count; i++)
        revert_report_key(revert, &self->edits[i], self->befores[i]);
    (void)fflush(stdout); /* so that an interrupted run has told what it wrote */
    if (shares_terminal)
        show_progress(revert);
    arena_reset(&self->arena);
    self->count = self->bytes = 0;
    return code;
}

/* The value of a key that does not exist has no data, and an empty value has. */
static struct bytes keep_value(struct walk *self, const struct key_state *state)
{
    if (!state->exists)
        return BYTES_NONE;
    self->bytes += state->value.len;
    return state->value.len ? arena_copy(&self->arena, state->value) : BYTES_LIT("");
}

static int add_to_round(struct walk *self, struct bytes key, const struct key_case *states,
                        enum key_action action)
{
    const struct revert_options *options = self->revert->options;
    bool needs_value = options->values || (options->apply && key_action_writes(action));
    self->edits[self->count] = (struct key_edit){
        .key = arena_copy(&self->arena, key),
        .value = needs_value ? keep_value(self, &states->target) : BYTES_NONE,
        .lease = states->target.lease,
        .mod_revision = states->now.mod_revision,
        .action = action,
    };
    self->befores[self->count++] = options->values ? keep_value(self, &states->now) : BYTES_NONE;
    self->bytes += key.len;
    bool is_full = self->count == KEY_WRITER_ROUND_EDITS || self->bytes >= KEY_WRITER_ROUND_BYTES;
    return is_full ? finish_round(self) : CTL_OK;
}

/* ── The three sources ── */

/* *ret_key has no data at the end. It lives until the source's next page. */
static int peek_pager(struct key_pager *pager, struct bytes *ret_key)
{
    const Mvccpb__KeyValue *kv = NULL;
    int code = key_pager_peek(pager, &kv);
    *ret_key = kv ? bytes_of_field(kv->key) : BYTES_NONE;
    return code;
}

static struct key_state take_from_pager(struct key_pager *pager)
{
    const Mvccpb__KeyValue *kv = pager->page->kvs[pager->at++];
    return (struct key_state){true, bytes_of_field(kv->value), kv->lease, kv->create_revision,
                              kv->mod_revision};
}

static int peek_target(struct walk *self, struct bytes *ret_key)
{
    struct revert *revert = self->revert;
    const struct snapshot_history *history = &revert->history;
    if (!*revert->options->snapshot)
        return peek_pager(&self->target, ret_key);
    while (revert->history_at < history->count &&
           bytes_compare(history->changes[revert->history_at].key, self->first) < 0)
        revert->history_at++;
    *ret_key = BYTES_NONE;
    if (revert->history_at < history->count &&
        key_range_has(self->first, self->range_end, history->changes[revert->history_at].key))
        *ret_key = history->changes[revert->history_at].key;
    return CTL_OK;
}

static void take_target(struct walk *self, struct key_case *states)
{
    struct revert *revert = self->revert;
    if (!*revert->options->snapshot) {
        states->target = take_from_pager(&self->target);
        return;
    }
    size_t count = snapshot_history_run(&revert->history, revert->history_at);
    const struct snapshot_change *changes = revert->history.changes + revert->history_at;
    const struct snapshot_change *last = &changes[count - 1];
    revert->history_at += count;
    states->target = (struct key_state){!last->is_deletion, last->value, last->lease,
                                        last->create_revision, last->revision};
    /* A put shows that the key existed from its creation until the next change. */
    for (size_t i = 0; i < count; i++)
        states->was_shared |= !changes[i].is_deletion &&
                              changes[i].create_revision <= states->shared_revision &&
                              (i + 1 == count || changes[i + 1].revision > states->shared_revision);
}

/* A key that is gone has no revision of its own, so only the previewed state can tell when it went.
 */
static int was_seen(struct walk *self, struct bytes key, bool *ret_existed)
{
    for (struct bytes seen;; self->seen.at++) {
        int code = peek_pager(&self->seen, &seen);
        int order = seen.data ? bytes_compare(seen, key) : 1;
        *ret_existed = order == 0;
        if (code || order >= 0)
            return code;
    }
}

/* ── The walk ── */

static int handle_key(struct walk *self, struct bytes key, struct key_case *states)
{
    struct revert *revert = self->revert;
    enum key_action action = KEY_SAME;
    int code = CTL_OK;
    if (states->now.exists)
        states->has_changed = states->now.mod_revision > revert->seen;
    else if (states->target.exists && revert->seen != revert->now)
        code = was_seen(self, key, &states->has_changed);
    if (!code)
        code = key_writer_decide(&revert->writer, states, &action);
    if (code || action == KEY_SAME)
        return code;
    if (action == KEY_UNRELATED)
        return ctl_fail(CTL_ERROR,
                        "the snapshot and the cluster do not share revision %" PRId64
                        ": they differ in %s, which neither has changed since; check the file, or "
                        "lower --shared",
                        states->shared_revision, text_quoted(key, &self->arena));
    return add_to_round(self, key, states, action);
}

static int walk_keys(struct walk *self)
{
    struct revert *revert = self->revert;
    for (;;) {
        struct bytes target = BYTES_NONE, now = BYTES_NONE;
        int code = peek_target(self, &target);
        if (!code)
            code = peek_pager(&self->now, &now);
        if (code || (!target.data && !now.data))
            return code;
        int order = !now.data ? -1 : !target.data ? 1 : bytes_compare(target, now);
        struct key_case states = {.may_touch_leased = revert->options->leased,
                                  .shared_revision = revert->options->shared};
        if (order <= 0)
            take_target(self, &states);
        if (order >= 0) {
            states.now = take_from_pager(&self->now);
            if (++revert->compared_count % PROGRESS_EVERY_KEYS == 0)
                progress_set(revert->compared_count, revert->key_count);
        }
        code = handle_key(self, order <= 0 ? target : now, &states);
        if (code)
            return code;
    }
}

int revert_walk(struct revert *revert, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    struct ctl *ctl = revert->ctl;
    struct walk self = {
        .revert = revert,
        .first = bytes_of_field(key),
        .range_end = bytes_of_field(range_end),
        .edits = ARENA_ARRAY(&ctl->arena, struct key_edit, KEY_WRITER_ROUND_EDITS),
        .befores = ARENA_ARRAY(&ctl->arena, struct bytes, KEY_WRITER_ROUND_EDITS),
    };
    arena_init(&self.arena, 0);
    key_pager_init(&self.target, ctl, key, range_end, revert->options->revision);
    key_pager_init(&self.seen, ctl, key, range_end, revert->seen);
    key_pager_init(&self.now, ctl, key, range_end, revert->now);
    self.seen.request.keys_only = true;
    self.target.if_compacted = self.seen.if_compacted = self.now.if_compacted =
        "; preview again, and name a snapshot with --from";
    show_progress(revert);
    int code = walk_keys(&self);
    if (!code)
        code = finish_round(&self);
    progress_end();
    key_pager_done(&self.target);
    key_pager_done(&self.seen);
    key_pager_done(&self.now);
    arena_done(&self.arena);
    return code;
}
