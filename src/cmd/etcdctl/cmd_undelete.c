#include "etcdctl/undelete.h"

#include "base/number.h"
#include "cli/text.h"
#include "etcdctl/key_pager.h"
#include "etcdctl/revert.h"

#include <inttypes.h>
#include <sys/param.h>

#define DELETIONS_SHOWN 5

#define O struct undelete_options
const struct flag undelete_flags[] = {
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    INT_FLAG(O, revision, "rev", "0", "revision of the deletion; 0 means the newest"),
    STRING_FLAG(O, since, "since", "0",
                "take all deletions from this revision on; 0 takes only one"),
    STRING_FLAG(O, until, "until", "0", "last revision that --since takes; 0 means the newest"),
    STRING_FLAG(O, snapshot, "from", "", "snapshot file whose keys to bring back"),
    BOOL_FLAG(O, apply, "apply", "write the keys, instead of only showing them"),
    {0},
};
#undef O

struct deletion {
    int64_t revision;
    uint64_t key_count;
};

struct undelete {
    struct revert revert; /* first, so that its hooks find the rest */
    const struct undelete_options *options;
    bool is_series;
    struct revisions asked; /* whose deletions it takes; first 0: the live keys of a snapshot */
    struct revisions found;
    const char *pin; /* flags that choose the same keys in a later run, after more deletions */
    struct deletion newest[DELETIONS_SHOWN], largest; /* in the range; revision 0: no more */
};

/* ── Choosing keys ── */

static bool choose(const struct revert *revert, struct key_case *key, struct key_edit *edit)
{
    const struct revisions asked = ((const struct undelete *)revert)->asked;
    const struct key_change *changes = key->theirs.items;
    size_t count = key->theirs.count;
    if (!revert->has_source || !asked.first)
        return key->target.exists && !key->was_seen;
    /* One revision that deletes a key and puts it again has not removed it. */
    while (count && changes[count - 1].after.exists && asked.first != asked.last)
        count--;
    if (count < 2 || changes[count - 1].after.exists)
        return false;
    edit->deleted_at = changes[count - 1].after.mod_revision;
    key->target = changes[count - 2].after;
    return edit->deleted_at >= asked.first && key->target.exists;
}

static void count_deletion(void *ctx, const Mvccpb__Event *event)
{
    struct undelete *self = ctx;
    if (self->newest[0].revision != event->kv->mod_revision) {
        memmove(self->newest + 1, self->newest, sizeof self->newest - sizeof *self->newest);
        self->newest[0] = (struct deletion){.revision = event->kv->mod_revision};
    }
    if (++self->newest[0].key_count >= self->largest.key_count)
        self->largest = self->newest[0];
}

static int refuse_mute(const struct key_watch *watch)
{
    return ctl_fail(CTL_ERROR, "%s; name the deletion with --rev", watch->mute);
}

static int find_newest(struct undelete *self, int64_t present)
{
    AUTO(key_watch_done) struct key_watch watch = self->revert.range;
    watch.only_deletions = true;
    watch.visit = count_deletion;
    watch.ctx = self;
    int code = key_watch_reach(&watch, present);
    if (code || watch.mute)
        return code ?: refuse_mute(&watch);
    self->asked.first = self->asked.last = self->newest[0].revision;
    self->pin = arena_printf(&watch.ctl->arena, " --rev %" PRId64, self->asked.first);
    if (self->asked.first > watch.missed)
        return CTL_OK;
    if (!watch.missed)
        return ctl_fail(CTL_ERROR, "no key of this range was ever deleted%s",
                        revert_range_hint(&self->revert));
    return ctl_fail(CTL_ERROR,
                    "no key of this range was deleted after the compaction at revision %" PRId64
                    "; for older deletions, name a snapshot with --from%s",
                    watch.missed, revert_range_hint(&self->revert));
}

static int read_series(struct undelete *self, int64_t present)
{
    struct revert *revert = &self->revert;
    struct key_watch watch = revert->range;
    if (self->asked.first > present)
        return ctl_fail(CTL_ERROR, "--since is a future revision: the cluster is at %" PRId64,
                        present);
    watch.reached = self->asked.first - 1;
    watch.only_deletions = watch.with_previous = true;
    key_history_init(&revert->source, watch, MIN(self->asked.last, present));
    int code = key_history_reach(&revert->source, revert->source.until_revision, BYTES_NONE);
    if (code || revert->source.watch.mute)
        return code ?: refuse_mute(&revert->source.watch);
    if (revert->source.watch.missed)
        return ctl_fail(CTL_ERROR,
                        "after a compaction, the history reaches back only to --since %" PRId64
                        "; for older deletions, name a snapshot with --from",
                        revert->source.watch.missed + 1);
    /* A compaction that overtakes the watch takes away the values, and may leave the events. */
    if (revert->source.lacks_previous)
        return ctl_fail(CTL_ERROR, "a deleted value is gone; name a snapshot with --from");
    return CTL_OK;
}

static int prepare(struct undelete *self)
{
    struct revert *revert = &self->revert;
    int64_t present = 0;
    if (*self->options->snapshot) {
        key_history_init(&revert->source, revert->range, self->asked.last);
        return key_history_load(&revert->source, self->options->snapshot);
    }
    int code = key_probe(revert->ctl, revert->range.key, self->options->revision, &present);
    if (!code && !self->options->revision)
        code = self->is_series ? read_series(self, present) : find_newest(self, present);
    /* A revision has deleted the keys that exist one revision earlier and not in it. The first one
     * is the empty store, and a read of revision 0 would be one of the present. */
    revert->target = MAX(self->asked.first - 1, 1);
    revert->seen = self->is_series ? 0 : self->asked.first;
    return code;
}

/* ── The report ── */

static const char *keys_text(struct ctl *ctl, uint64_t count)
{
    return arena_printf(&ctl->arena, "%" PRIu64 " key%s", count, count == 1 ? "" : "s");
}

static void print_key(struct revert *revert, const struct key_edit *edit)
{
    static const char *const words[KEY_ACTION_COUNT] = {[KEY_CREATE] = "absent",
                                                        [KEY_CHANGED] = "exists",
                                                        [KEY_LEASE_ENDED] = "lease ended",
                                                        [KEY_TOO_LARGE] = "too large"};
    struct undelete *self = (struct undelete *)revert;
    printf("%-12s", edit->written_at ? "restored" : words[edit->action]);
    (revert->ctl->options.hex ? text_hex : text_quote)(stdout, edit->key);
    if (self->is_series)
        printf(" (deleted at %" PRId64 ")", edit->deleted_at);
    putchar('\n');
    self->found.first = MIN(self->found.first ?: INT64_MAX, edit->deleted_at);
    self->found.last = MAX(self->found.last, edit->deleted_at);
}

static void print_deletion(struct ctl *ctl, struct deletion deletion)
{
    printf("  --rev %" PRId64 ": %s\n", deletion.revision, keys_text(ctl, deletion.key_count));
}

/* The newest deletion is often a lease that ended after the mistake. */
static void print_earlier(const struct undelete *self)
{
    if (!self->newest[1].revision)
        return;
    puts("Earlier deletions in this range:");
    for (size_t i = 1; i < DELETIONS_SHOWN && self->newest[i].revision; i++)
        print_deletion(self->revert.ctl, self->newest[i]);
    if (self->largest.revision < self->newest[DELETIONS_SHOWN - 1].revision) {
        puts("The largest:");
        print_deletion(self->revert.ctl, self->largest);
    }
}

static void print_summary(const struct undelete *self, uint64_t count)
{
    const struct revert *revert = &self->revert;
    const uint64_t *counts = revert->counts;
    if (self->is_series)
        printf("%s %" PRId64 " to %" PRId64 " deleted ",
               *self->options->snapshot ? "As far as the snapshot's history goes, revisions"
                                        : "Revisions",
               self->found.first, self->found.last);
    else if (self->asked.first)
        printf("Revision %" PRId64 " deleted ", self->asked.first);
    else
        printf("The snapshot holds ");
    printf("%s: %" PRIu64 " %s, %" PRIu64 " existing, %" PRIu64 " with an ended lease.\n",
           keys_text(revert->ctl, count), counts[KEY_CREATE],
           revert->applies ? "restored" : "absent", counts[KEY_CHANGED], counts[KEY_LEASE_ENDED]);
    if (revert->unwritten_count)
        printf("To restore the other %s, run the command again%s%s.\n",
               keys_text(revert->ctl, revert->unwritten_count), *self->pin ? " with" : "",
               self->pin);
    else if (!revert->applies && counts[KEY_CREATE])
        printf("Nothing was changed. To restore the absent keys, add%s --apply.\n", self->pin);
}

static int refuse_empty(const struct undelete *self)
{
    const char *hint = revert_range_hint(&self->revert);
    const char *limit = *self->options->snapshot ? ", as far as the snapshot's history goes" : "";
    if (self->is_series)
        return ctl_fail(CTL_ERROR, "these revisions deleted no key of this range%s%s", limit, hint);
    if (!self->asked.first)
        return ctl_fail(CTL_ERROR, "the snapshot holds no key of this range%s", hint);
    return ctl_fail(CTL_ERROR, "revision %" PRId64 " deleted no key of this range%s%s",
                    self->asked.first, limit, hint);
}

static int run(struct undelete *self)
{
    struct revert *revert = &self->revert;
    int code = prepare(self) ?: revert_walk(revert, revert->range.key, revert->range.range_end);
    uint64_t count = revert->unwritten_count, too_large = revert->counts[KEY_TOO_LARGE];
    for (enum key_action action = 0; action < KEY_ACTION_COUNT; action++)
        count += revert->counts[action];
    if (!count)
        return code ?: refuse_empty(self);
    if (self->is_series && revert->source.until_revision != self->asked.last)
        self->pin = arena_printf(&revert->ctl->arena, " --until %" PRId64,
                                 code ? revert->source.until_revision : self->found.last);
    if (code) {
        printf("The list is not complete. Run the command again%s%s.\n", *self->pin ? " with" : "",
               self->pin);
        return code;
    }
    print_earlier(self);
    print_summary(self, count);
    if (too_large)
        return ctl_fail(CTL_ERROR, "%s did not fit into a transaction; see --max-request-bytes",
                        keys_text(revert->ctl, too_large));
    return revert->writer.is_full ? ctl_fail(CTL_ERROR, "%s", err_text(ERR_NO_SPACE))
                                  : revert->write_code;
}

/* The flags are texts, so that a time gets a better answer than that it is no number. */
static int read_span(const struct undelete_options *options, struct revisions *span)
{
    if (!err_ok(number_read_signed(options->since, 10, &span->first)) || span->first < 0 ||
        !err_ok(number_read_signed(options->until, 10, &span->last)))
        return ctl_fail(CTL_BAD_ARGS,
                        "--since and --until take revisions, because a cluster records no times; "
                        "`etcd-backup history` finds the revision of a time");
    if (span->first && options->revision)
        return ctl_fail(CTL_BAD_ARGS, "--rev and --since exclude each other");
    if (span->last && (!span->first || span->last < span->first))
        return ctl_fail(CTL_BAD_ARGS, "--until needs a --since that is not later");
    span->last = span->last ? span->last : INT64_MAX;
    return CTL_OK;
}

int command_run_undelete(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct undelete_options *options = opaque;
    struct undelete self = {.options = options, .pin = ""};
    if (args.count == 0 || args.count > 2)
        return ctl_fail(CTL_BAD_ARGS, "undelete needs a key, and perhaps the end of a range");
    if (options->revision < 0)
        return ctl_fail(CTL_BAD_ARGS, "--rev must not be negative");
    if (ctl->format != FORMAT_SIMPLE)
        return ctl_format_unsupported(ctl);
    int code = read_span(options, &self.asked);
    if (code)
        return code;
    self.is_series = self.asked.first != 0;
    if (options->revision)
        self.asked.first = self.asked.last = options->revision;
    self.revert =
        (struct revert){.rule = {.seen = INT64_MAX, .only_creates = true, .includes_leased = true},
                        .applies = options->apply,
                        .has_source = self.is_series || *options->snapshot,
                        .choose = choose,
                        .report = print_key};
    code = revert_init(&self.revert, ctl, args, options->prefix, options->from_key) ?: run(&self);
    revert_done(&self.revert);
    return code;
}
