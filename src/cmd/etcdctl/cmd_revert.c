#include "etcdctl/revert.h"

#include "auth/v2_keys.h"
#include "base/number.h"
#include "coraclepb.pb-c.h"
#include "etcdctl/key_pager.h"
#include "state/default_bump.h"
#include "tool/key_range.h"
#include "wire/binary.h"

#include <inttypes.h>
#include <sys/param.h>

#define O struct revert_options
const struct flag revert_flags[] = {
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    INT_FLAG(O, revision, "rev", "0", "revision to go back to; with --from, one of that snapshot"),
    STRING_FLAG(O, snapshot, "from", "", "snapshot file to go back to"),
    BOOL_FLAG(O, lost_writes, "lost-writes",
              "take only the snapshot's changes that the cluster has missed before it was forced"),
    INT_FLAG(O, shared, "shared", "0",
             "as --lost-writes, with the last revision that snapshot and cluster share"),
    BOOL_FLAG(O, leased, "leased", "also write and delete keys with a live lease, such as locks"),
    BOOL_FLAG(O, unknown, "unknown",
              "also write keys of which no history tells who wrote them last"),
    BOOL_FLAG(O, conflicts, "conflicts",
              "also take lost writes to keys that the cluster has changed"),
    STRING_FLAG(O, undo, "undo", "",
                "take back only what these revisions wrote; a revert prints them"),
    BOOL_FLAG(O, values, "values", "also show the values"),
    INT_FLAG(O, seen, "seen", "0", "revision of the preview; keys that have changed since stay"),
    BOOL_FLAG(O, apply, "apply", "write the keys, instead of only showing them"),
    {0},
};
#undef O

/* The range without the keys of the v2 API. */
struct parts {
    struct {
        ProtobufCBinaryData key, range_end;
    } items[2];
    unsigned count;
};

/* An argument holds no NUL, so a range has either all of those keys or none. */
static struct parts parts_of(ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    if (!key_range_has(bytes_of_field(key), bytes_of_field(range_end), V2_KEYS_BEGIN))
        return (struct parts){{{key, range_end}}, 1};
    return (struct parts){
        {{key, field_of_bytes(V2_KEYS_BEGIN)}, {field_of_bytes(V2_KEYS_END), range_end}}, 2};
}

/* The count also shows that the user may read the range. */
static int read_present(struct revert *self, const struct parts *parts)
{
    for (unsigned i = 0; i < parts->count; i++) {
        Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
        const ProtobufCMessage *message;
        request.key = parts->items[i].key;
        request.range_end = parts->items[i].range_end;
        request.count_only = true;
        int code = ctl_call(self->ctl, &client_kv_range, &request.base, &message);
        if (code)
            return code;
        const Etcdserverpb__RangeResponse *response = (const void *)message;
        self->now = response->header ? response->header->revision : 0;
        self->key_count += (uint64_t)response->count;
    }
    return CTL_OK;
}

static int load_snapshot(struct revert *self, const struct revert_options *options)
{
    key_history_init(&self->source, self->range, options->revision ?: INT64_MAX);
    int code = key_history_load(&self->source, options->snapshot);
    const struct snapshot_span span = self->source.span;
    if (!code && options->revision &&
        (options->revision < span.first || options->revision > span.last))
        return ctl_fail(CTL_ERROR,
                        "--rev %" PRId64 ": the snapshot holds the revisions %" PRId64
                        " to %" PRId64,
                        options->revision, span.first, span.last);
    return code;
}

/* Only the member that was forced knows. *ret_resumed is the revision with which it went on, or
 * with which a restore would have. */
static int find_shared(struct revert *self, int64_t *ret_resumed)
{
    static const Coraclepb__HistoryRequest message = CORACLEPB__HISTORY_REQUEST__INIT;
    int64_t known = 0, resumed = 0, given = self->rule.shared;
    for (unsigned i = 0; i < client_endpoint_count(self->ctl->client); i++) {
        const struct client_request request = {.method = &client_inspect_history,
                                               .message = &message.base,
                                               .timeout_ms = ctl_timeout_ms(self->ctl),
                                               .endpoint = (int)i,
                                               .arena = &self->ctl->arena};
        const Coraclepb__HistoryResponse *answer =
            (const void *)client_call_wait(self->ctl->client, &request).response;
        if (answer && answer->resumed_revision > resumed) {
            known = answer->shared_revision;
            resumed = answer->resumed_revision;
        }
    }
    if (!given && !known)
        return ctl_fail(CTL_ERROR,
                        "no endpoint knows the last revision that the cluster shares with the old "
                        "one; add the member that was forced to --endpoints, or give that revision "
                        "with --shared");
    /* A snapshot that ends earlier is from before an earlier recovery. */
    if (given && given != known && given < resumed && self->source.span.last >= known)
        return ctl_fail(CTL_ERROR,
                        "--shared %" PRId64 " is wrong: the cluster was forced at revision %" PRId64
                        "; use --lost-writes in its place",
                        given, known);
    self->rule.shared = given ?: known;
    *ret_resumed =
        self->rule.shared == known ? resumed : MIN(given, INT64_MAX - DEFAULT_BUMP) + DEFAULT_BUMP;
    return CTL_OK;
}

static int check_revisions(struct revert *self, const struct revert_options *options)
{
    int64_t last = options->revision ?: self->source.span.last, present = 1;
    if (self->rule.seen > self->now || key_rule_base(&self->rule) > self->rule.seen)
        return ctl_fail(CTL_ERROR, "--%s is a future revision: the cluster is at %" PRId64,
                        self->rule.seen > self->now ? "seen"
                        : self->rule.undone         ? "undo"
                                                    : "shared",
                        self->now);
    if (self->rule.shared > last)
        return ctl_fail(CTL_ERROR,
                        "the shared revision, %" PRId64
                        ", is above the snapshot's revision, %" PRId64
                        "; take the snapshot of a member with newer data",
                        self->rule.shared, last);
    int code =
        self->target ? key_probe(self->ctl, self->range.key, self->target, &present) : CTL_OK;
    return present ? code
                   : ctl_fail(CTL_ERROR, "--rev %" PRId64 ": %s; name a snapshot with --from",
                              self->target, err_text(ERR_COMPACTED));
}

/* `resumed` is the revision with which the cluster went on after the shared one; 0: not known. */
static int read_history(struct revert *self, int64_t resumed)
{
    struct key_watch watch = self->range;
    watch.reached = key_rule_base(&self->rule);
    key_history_init(&self->ours, watch, self->now);
    watch.reached = self->now;
    watch.only_deletions = true;
    key_history_init(&self->later, watch, INT64_MAX);
    int64_t present = 0;
    int code = key_history_reach(&self->ours, self->now, BYTES_NONE);
    /* The compaction that comes with a jump of the revision hides no change. */
    self->rule.known_after = self->ours.watch.missed == resumed ? 0 : self->ours.watch.missed;
    if (!code && self->ours.watch.mute)
        code = key_probe(self->ctl, self->range.key, self->rule.seen, &present);
    self->seen = present ? self->rule.seen : 0;
    return code;
}

static int walk_parts(struct revert *self, const struct parts *parts)
{
    int code = CTL_OK;
    self->compared_count = 0;
    for (unsigned i = 0; i < parts->count && !code; i++)
        code = revert_walk(self, parts->items[i].key, parts->items[i].range_end);
    return code;
}

static int run(struct revert_command *command)
{
    struct revert *self = &command->revert;
    const struct revert_options *options = command->options;
    const struct parts parts = parts_of(self->range.key, self->range.range_end);
    int code = self->has_source ? load_snapshot(self, options) : CTL_OK;
    int64_t resumed = 0;
    if (!code && (options->lost_writes || options->shared))
        code = find_shared(self, &resumed);
    code = code ?: read_present(self, &parts);
    self->rule.seen = options->seen ?: self->now;
    code = code ?: check_revisions(self, options);
    for (unsigned i = 0; i < parts.count && !code && options->apply; i++)
        code = key_writer_check(&self->writer, parts.items[i].key, parts.items[i].range_end);
    code = code ?: read_history(self, resumed);
    /* The puts would have to wait for a compaction, which destroys their source. */
    if (!code && self->writer.is_full && !self->has_source)
        code = walk_parts(self, &parts) ?: self->put_count ? revert_report_full(command) : CTL_OK;
    if (code)
        return code;
    self->applies = options->apply;
    self->report = revert_report_key;
    return revert_report_end(command, walk_parts(self, &parts));
}

static bool take_mark(struct bytes *text, uint8_t mark)
{
    bool is_there = text->len && text->data[0] == mark;
    *text = is_there ? bytes_skip(*text, 1) : *text;
    return is_there;
}

/* Reads a list such as "5-9?,12,14-20", or "none". Returns whether it is one. */
static bool read_undone(struct key_rule *rule, const char *list, struct arena *arena)
{
    struct bytes text = strcmp(list, "none") ? bytes_str(list) : BYTES_NONE;
    struct revisions *spans = ARENA_ARRAY(arena, struct revisions, text.len / 2 + 1);
    rule->undone = spans;
    for (uint64_t first, last = 1; text.len; rule->undone_count++) {
        if (!number_take(&text, 10, INT64_MAX, &first) || first <= last)
            return false;
        last = first;
        if (take_mark(&text, '-') && (!number_take(&text, 10, INT64_MAX, &last) || last < first))
            return false;
        *spans++ = (struct revisions){(int64_t)first, (int64_t)last, take_mark(&text, '?')};
        if (text.len && (!take_mark(&text, ',') || !text.len))
            return false;
    }
    return true;
}

/* Returns what is wrong with them, or NULL. */
static const char *check_options(const struct revert_options *options, struct strings args)
{
    if (args.count == 0 || args.count > 2)
        return "revert needs a key, and perhaps the end of a range";
    if (options->revision < 0 || options->seen < 0 || options->shared < 0)
        return "a revision must not be negative";
    if (!options->revision && !*options->snapshot)
        return "name the state to go back to, with --rev or --from";
    bool is_merge = options->lost_writes || options->shared;
    if (is_merge && !*options->snapshot)
        return options->shared ? "--shared needs --from" : "--lost-writes needs --from";
    if (is_merge && *options->undo)
        return "an undo takes no lost writes";
    if (options->conflicts && !is_merge)
        return "--conflicts needs --lost-writes or --shared";
    if (options->apply != (options->seen != 0))
        return "--apply and --seen go together; run the command without them to see the changes, "
               "and the command that applies them";
    if (options->apply && !*options->snapshot && options->revision > options->seen)
        return "--rev must not be later than --seen";
    return NULL;
}

int command_run_revert(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct revert_options *options = opaque;
    struct revert_command self = {.options = options, .args = args};
    self.revert = (struct revert){.rule = {.shared = options->shared,
                                           .includes_leased = options->leased,
                                           .includes_unknown = options->unknown,
                                           .includes_conflicts = options->conflicts},
                                  .shows_values = options->values,
                                  .target = *options->snapshot ? 0 : options->revision,
                                  .has_source = *options->snapshot != 0};
    const char *fault = check_options(options, args);
    if (!fault && *options->undo && !read_undone(&self.revert.rule, options->undo, &ctl->arena))
        fault = "--undo takes the revisions as a revert has printed them";
    if (fault)
        return ctl_fail(CTL_BAD_ARGS, "%s", fault);
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_JSON)
        return ctl_format_unsupported(ctl);
    int code =
        revert_init(&self.revert, ctl, args, options->prefix, options->from_key) ?: run(&self);
    revert_done(&self.revert);
    return code;
}
