#include "etcdctl/undelete.h"

#include "cli/text.h"
#include "etcdctl/kv.h"

#include <inttypes.h>
#include <stdlib.h>

#define O struct undelete_options
const struct flag undelete_flags[] = {
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    INT_FLAG(O, revision, "rev", "0", "revision of the deletion; 0 means the newest"),
    STRING_FLAG(O, snapshot, "from", "", "snapshot file whose keys to bring back"),
    BOOL_FLAG(O, apply, "apply", "write the keys, instead of only showing them"),
    {0},
};
#undef O

static const char *keys_text(struct ctl *ctl, uint64_t count)
{
    return arena_printf(&ctl->arena, "%" PRIu64 " key%s", count, count == 1 ? "" : "s");
}

static void print_keys(const struct undelete *self)
{
    static const char *const words[] = {
        [UNDELETE_ABSENT] = "absent",       [UNDELETE_RESTORED] = "restored",
        [UNDELETE_EXISTS] = "exists",       [UNDELETE_LEASE_ENDED] = "lease ended",
        [UNDELETE_TOO_LARGE] = "too large",
    };
    for (size_t i = 0; i < self->count; i++) {
        printf("%-12s", words[self->keys[i].fate]);
        (self->ctl->options.hex ? text_hex : text_quote)(stdout, self->keys[i].key);
        putchar('\n');
    }
}

static void print_deletion(struct ctl *ctl, struct undelete_deletion deletion)
{
    printf("  --rev %" PRId64 ": %s\n", deletion.revision, keys_text(ctl, deletion.key_count));
}

/* The newest deletion is often a lease that ended after the mistake. */
static void print_earlier(struct ctl *ctl, const struct undelete_history *history)
{
    if (!history->newest[1].revision)
        return;
    puts("Earlier deletions in this range:");
    for (size_t i = 1; i < UNDELETE_DELETIONS_SHOWN && history->newest[i].revision; i++)
        print_deletion(ctl, history->newest[i]);
    if (history->largest.revision < history->newest[UNDELETE_DELETIONS_SHOWN - 1].revision) {
        puts("The largest:");
        print_deletion(ctl, history->largest);
    }
}

static uint64_t count_of(const struct undelete *self, enum undelete_fate fate)
{
    uint64_t count = 0;
    for (size_t i = 0; i < self->count; i++)
        count += self->keys[i].fate == fate;
    return count;
}

static void print_summary(const struct undelete *self, const struct undelete_options *options,
                          int64_t revision)
{
    uint64_t absent = count_of(self, UNDELETE_ABSENT);
    if (revision)
        printf("Revision %" PRId64 " deleted ", revision);
    else
        printf("The snapshot holds ");
    printf("%s: %" PRIu64 " %s, %" PRIu64 " existing, %" PRIu64 " with an ended lease.\n",
           keys_text(self->ctl, self->count),
           options->apply ? count_of(self, UNDELETE_RESTORED) : absent,
           options->apply ? "restored" : "absent", count_of(self, UNDELETE_EXISTS),
           count_of(self, UNDELETE_LEASE_ENDED));
    if (!absent)
        return;
    /* By the next run, another deletion may be the newest. */
    const char *pin = revision == options->revision
                          ? ""
                          : arena_printf(&self->ctl->arena, " --rev %" PRId64, revision);
    if (options->apply)
        printf("To restore the other %s, run the command again%s%s.\n",
               keys_text(self->ctl, absent), *pin ? " with" : "", pin);
    else
        printf("Nothing was changed. To restore the absent keys, add%s --apply.\n", pin);
}

static int find_newest(struct undelete *self, struct undelete_history *history)
{
    int code = undelete_read_history(self, history);
    if (code || history->newest[0].revision)
        return code;
    if (!history->compacted)
        return ctl_fail(CTL_ERROR, "no key of this range was ever deleted");
    return ctl_fail(CTL_ERROR,
                    "no key of this range was deleted after the compaction at revision %" PRId64
                    "; for older deletions, name a snapshot with --from",
                    history->compacted);
}

static int run(struct undelete *self, const struct undelete_options *options)
{
    struct undelete_history history = {.newest[0].revision = options->revision};
    int code = ctl_client(self->ctl);
    if (!code && !options->revision && !*options->snapshot)
        code = find_newest(self, &history);
    int64_t revision = history.newest[0].revision;
    if (!code)
        code = *options->snapshot ? undelete_load_snapshot(self, options->snapshot, revision)
                                  : undelete_load_revision(self, revision);
    if (code)
        return code;
    if (!self->count && revision)
        return ctl_fail(CTL_ERROR, "revision %" PRId64 " deleted no key of this range%s", revision,
                        *options->snapshot ? ", as far as the snapshot's history goes" : "");
    if (!self->count)
        return ctl_fail(CTL_ERROR, "the snapshot holds no key of this range");
    code = undelete_mark_existing(self);
    if (!code)
        code = undelete_mark_ended_leases(self);
    if (code)
        return code;
    if (options->apply)
        code = undelete_write(self);
    print_keys(self);
    print_earlier(self->ctl, &history);
    print_summary(self, options, revision);
    uint64_t too_large = count_of(self, UNDELETE_TOO_LARGE);
    if (too_large)
        return ctl_fail(CTL_ERROR, "%s did not fit into a transaction; see --max-request-bytes",
                        keys_text(self->ctl, too_large));
    return code;
}

int command_run_undelete(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct undelete_options *options = opaque;
    struct undelete self = {.ctl = ctl};
    if (args.count == 0 || args.count > 2)
        return ctl_fail(CTL_BAD_ARGS, "undelete needs a key, and perhaps the end of a range");
    if (options->revision < 0)
        return ctl_fail(CTL_BAD_ARGS, "--rev must not be negative");
    if (ctl->format != FORMAT_SIMPLE)
        return ctl_format_unsupported(ctl);
    if (!ctl->options.request_bytes_max) /* the members have taken these values before */
        ctl->options.request_bytes_max = INT32_MAX;
    int code = key_range(ctl, args, options->prefix, options->from_key, &self.key, &self.range_end);
    if (!code)
        code = run(&self, options);
    free(self.keys);
    return code;
}
