#include "etcdctl/revert.h"

#include "auth/v2_keys.h"
#include "etcdserverpb.pb-c.h"
#include "tool/key_range.h"
#include "tool/progress.h"
#include "wire/binary.h"

#include <inttypes.h>

/* A larger page is refused unread, and asked for again in halves. */
#define PAGE_BYTES_MAX (64 << 20)

#define O struct revert_options
const struct flag revert_flags[] = {
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    INT_FLAG(O, revision, "rev", "0", "revision to go back to; with --from, one of that snapshot"),
    STRING_FLAG(O, snapshot, "from", "", "snapshot file to go back to"),
    INT_FLAG(
        O, shared, "shared", "0",
        "last revision that the snapshot shares with the cluster; takes only its later changes"),
    BOOL_FLAG(O, leased, "leased", "also write and delete keys with a live lease, such as locks"),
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

/* Reads one key, so that a revision that cannot be read fails before anything is written. */
static int check_revision(struct ctl *ctl, ProtobufCBinaryData key, const char *flag,
                          int64_t revision, const char *if_compacted)
{
    Etcdserverpb__RangeRequest message = ETCDSERVERPB__RANGE_REQUEST__INIT;
    message.key = key;
    message.revision = revision;
    message.count_only = true;
    const struct client_request request = {.method = &client_kv_range,
                                           .message = &message.base,
                                           .timeout_ms = ctl_timeout_ms(ctl),
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = &ctl->arena};
    struct client_result result = client_call_wait(ctl->client, &request);
    if (result.status == GRPC_OK)
        return CTL_OK;
    bool is_compacted = bytes_equal(result.text, bytes_str(err_text(ERR_COMPACTED)));
    return ctl_fail(CTL_ERROR, "%s %" PRId64 ": %s%s", flag, revision, ctl_error_text(ctl, &result),
                    is_compacted ? if_compacted : "");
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
    self->seen = self->options->apply ? self->options->seen : self->now;
    return CTL_OK;
}

static int check_cluster(struct revert *self, const struct parts *parts)
{
    const struct revert_options *options = self->options;
    const ProtobufCBinaryData key = parts->items[0].key;
    int code = read_present(self, parts);
    if (!code && !*options->snapshot)
        code = check_revision(self->ctl, key, "--rev", options->revision,
                              "; name a snapshot with --from");
    if (!code && options->apply)
        code = check_revision(self->ctl, key, "--seen", options->seen, "; preview again");
    for (unsigned i = 0; i < parts->count && !code && options->apply; i++)
        code = key_writer_check_permission(&self->writer, parts->items[i].key,
                                           parts->items[i].range_end);
    if (!code && options->shared > self->seen)
        return ctl_fail(CTL_ERROR, "--shared is a future revision: the cluster is at %" PRId64,
                        self->seen);
    return code;
}

static int load_snapshot(struct revert *self, ProtobufCBinaryData key,
                         ProtobufCBinaryData range_end)
{
    const struct revert_options *options = self->options;
    progress_step("Reading the snapshot");
    int code = snapshot_history_load(&self->history, self->ctl, options->snapshot, key, range_end,
                                     options->revision ?: INT64_MAX);
    progress_end();
    const struct snapshot_span span = self->history.span;
    if (code)
        return code;
    if (options->revision && (options->revision < span.first || options->revision > span.last))
        return ctl_fail(CTL_ERROR,
                        "--rev %" PRId64 ": the snapshot holds the revisions %" PRId64
                        " to %" PRId64,
                        options->revision, span.first, span.last);
    if (options->shared > (options->revision ?: span.last))
        return ctl_fail(CTL_ERROR,
                        "--shared is above the snapshot's revision, %" PRId64
                        "; take the snapshot of a member with newer data",
                        options->revision ?: span.last);
    return CTL_OK;
}

static int run(struct revert *self, ProtobufCBinaryData key, ProtobufCBinaryData range_end)
{
    const struct parts parts = parts_of(key, range_end);
    int code = ctl_client(self->ctl);
    if (!code && *self->options->snapshot)
        code = load_snapshot(self, key, range_end);
    if (!code)
        code = check_cluster(self, &parts);
    if (code)
        return code;
    for (unsigned i = 0; i < parts.count && !code; i++)
        code = revert_walk(self, parts.items[i].key, parts.items[i].range_end);
    revert_report_end(self, code == CTL_OK);
    (void)fflush(stdout);
    if (!code && self->counts[KEY_TOO_LARGE])
        return ctl_fail(CTL_ERROR, "keys did not fit into a transaction; see --max-request-bytes");
    if (!code && self->counts[KEY_CHANGED])
        return ctl_fail(CTL_ERROR,
                        "keys have changed since the preview; preview again to see them");
    return code;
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
    if (options->shared && !*options->snapshot)
        return "--shared needs --from";
    if (options->apply != (options->seen != 0))
        return "--apply and --seen go together; run the command without them to see the changes, "
               "and the command that applies them";
    if (options->apply && !*options->snapshot && options->revision > options->seen)
        return "--rev must not be later than --seen";
    return NULL;
}

int command_run_revert(struct ctl *ctl, const void *opaque, struct strings args)
{
    struct revert self = {.ctl = ctl, .options = opaque, .args = args};
    ProtobufCBinaryData key, range_end;
    const char *fault = check_options(self.options, args);
    if (fault)
        return ctl_fail(CTL_BAD_ARGS, "%s", fault);
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_JSON)
        return ctl_format_unsupported(ctl);
    int code = key_range(ctl, args, self.options->prefix, self.options->from_key, &key, &range_end);
    if (code)
        return code;
    if (!ctl->options.request_bytes_max) /* the members have taken these values before */
        ctl->options.request_bytes_max = INT32_MAX;
    if (!ctl->options.receive_bytes_max)
        ctl->options.receive_bytes_max = PAGE_BYTES_MAX;
    key_writer_init(&self.writer, ctl);
    code = run(&self, key, range_end);
    key_writer_done(&self.writer);
    snapshot_history_done(&self.history);
    return code;
}
