#include "etcdctl/kv.h"

#include <string.h>
#include <strings.h>

#define O struct get_options
const struct flag get_flags[] = {
    STRING_FLAG(O, consistency, "consistency", "l",
                "consistency of the read: l (linearizable) or s (serializable)"),
    STRING_FLAG(O, order, "order", "", "sort order: ASCEND or DESCEND"),
    STRING_FLAG(O, sort_by, "sort-by", "", "sort by CREATE, KEY, MODIFY, VALUE or VERSION"),
    INT_FLAG(O, limit, "limit", "0", "maximum number of keys; 0 means no limit"),
    INT_FLAG(O, revision, "rev", "0", "read at this revision; 0 means the newest"),
    INT_FLAG(O, create_revision_min, "min-create-rev", "0",
             "only keys created at this revision or later"),
    INT_FLAG(O, create_revision_max, "max-create-rev", "0",
             "only keys created at this revision or earlier"),
    INT_FLAG(O, mod_revision_min, "min-mod-rev", "0",
             "only keys last changed at this revision or later"),
    INT_FLAG(O, mod_revision_max, "max-mod-rev", "0",
             "only keys last changed at this revision or earlier"),
    BOOL_FLAG(O, prefix, "prefix", "select all keys that begin with the given key"),
    BOOL_FLAG(O, from_key, "from-key", "select the given key and all keys that sort after it"),
    BOOL_FLAG(O, keys_only, "keys-only", "print only the keys"),
    BOOL_FLAG(O, count_only, "count-only", "print only the number of keys; needs -w fields"),
    BOOL_FLAG(O, value_only, "print-value-only", "print only the values, with -w simple"),
    BOOL_FLAG(O, stream, "stream", "receive the keys as a stream, for large ranges"),
    {0},
};
#undef O

/* ---- the request ------------------------------------------------------------------------ */

static int sort_take(const struct get_options *options, Etcdserverpb__RangeRequest *request)
{
    static const struct {
        const char *name;
        Etcdserverpb__RangeRequest__SortTarget target;
    } targets[] = {
        {"", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY},
        {"CREATE", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE},
        {"KEY", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY},
        {"MODIFY", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD},
        {"VALUE", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE},
        {"VERSION", ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION},
    };
    if (strcasecmp(options->order, "ASCEND") == 0)
        request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    else if (strcasecmp(options->order, "DESCEND") == 0)
        request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    else if (options->order[0])
        return ctl_fail(CTL_BAD_FEATURE, "bad sort order %s", options->order);
    for (unsigned i = 0; i < COUNT(targets); i++)
        if (strcasecmp(options->sort_by, targets[i].name) == 0) {
            request->sort_target = targets[i].target;
            /* Keys ascend by themselves. */
            if (request->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
                request->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND)
                request->sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__NONE;
            return CTL_OK;
        }
    return ctl_fail(CTL_BAD_FEATURE, "bad sort target %s", options->sort_by);
}

int get_request(struct ctl *ctl, const struct get_options *options, struct strings args,
                Etcdserverpb__RangeRequest **ret_request)
{
    Etcdserverpb__RangeRequest *request = ARENA_NEW(&ctl->arena, Etcdserverpb__RangeRequest);
    etcdserverpb__range_request__init(request);
    *ret_request = request;
    if (args.count == 0)
        return ctl_fail(CTL_BAD_ARGS,
                        "get command needs one argument as key and an optional "
                        "argument as range_end");
    if (options->keys_only && options->count_only)
        return ctl_fail(
            CTL_BAD_ARGS,
            "`--keys-only` and `--count-only` cannot be set at the same time, choose one");
    int code = key_range(ctl, args, options->prefix, options->from_key, &request->key,
                         &request->range_end);
    if (code)
        return code;
    if (strcmp(options->consistency, "s") == 0)
        request->serializable = true;
    else if (strcmp(options->consistency, "l") != 0)
        return ctl_fail(CTL_BAD_FEATURE, "unknown consistency flag \"%s\"", options->consistency);
    code = sort_take(options, request);
    if (code)
        return code;
    request->limit = options->limit;
    request->revision = options->revision > 0 ? options->revision : 0;
    request->keys_only = options->keys_only;
    request->count_only = options->count_only;
    request->min_create_revision = options->create_revision_min;
    request->max_create_revision = options->create_revision_max;
    request->min_mod_revision = options->mod_revision_min;
    request->max_mod_revision = options->mod_revision_max;
    return CTL_OK;
}

/* ---- the answer in pieces --------------------------------------------------------------- */

/* Puts the pieces together as one answer: keys of all, the rest of the last. */
struct gathering {
    struct arena *arena;
    Etcdserverpb__RangeResponse whole;
    size_t space;
};

static void gather(void *ctx, const ProtobufCMessage *message)
{
    struct gathering *self = ctx;
    const Etcdserverpb__RangeResponse *piece =
        ((const Etcdserverpb__RangeStreamResponse *)message)->range_response;
    Etcdserverpb__RangeResponse *whole = &self->whole;
    if (!piece)
        return;
    if (whole->n_kvs + piece->n_kvs > self->space) {
        self->space = (whole->n_kvs + piece->n_kvs) * 2;
        Mvccpb__KeyValue **kvs = ARENA_ARRAY(self->arena, Mvccpb__KeyValue *, self->space);
        if (whole->n_kvs)
            memcpy(kvs, whole->kvs, whole->n_kvs * sizeof(void *));
        whole->kvs = kvs;
    }
    if (piece->n_kvs)
        memcpy(whole->kvs + whole->n_kvs, piece->kvs, piece->n_kvs * sizeof(void *));
    whole->n_kvs += piece->n_kvs;
    whole->header = piece->header;
    whole->more = piece->more;
    whole->count = piece->count;
}

static int get_stream(struct ctl *ctl, const Etcdserverpb__RangeRequest *range,
                      Etcdserverpb__RangeResponse *ret_response)
{
    struct gathering gathering = {.arena = &ctl->arena,
                                  .whole = ETCDSERVERPB__RANGE_RESPONSE__INIT};
    const struct client_request request = {
        .method = &client_kv_range_stream,
        .message = &range->base,
        .timeout_ms = ctl_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .piece = gather,
        .ctx = &gathering,
    };
    const ProtobufCMessage *last = NULL;
    int code = ctl_request(ctl, &request, &last);
    if (!code)
        *ret_response = gathering.whole;
    return code;
}

static int get_whole(struct ctl *ctl, const Etcdserverpb__RangeRequest *range,
                     Etcdserverpb__RangeResponse *ret_response)
{
    const ProtobufCMessage *response = NULL;
    int code = ctl_call(ctl, &client_kv_range, &range->base, &response);
    if (!code)
        *ret_response = *(const Etcdserverpb__RangeResponse *)response;
    return code;
}

/* Hidden keys do not count towards --limit. */
static int get_and_print(struct ctl *ctl, const struct get_options *options,
                         Etcdserverpb__RangeRequest *request)
{
    Etcdserverpb__RangeResponse response;
    size_t limit = options->limit > 0 ? (size_t)options->limit : SIZE_MAX;
    for (;; request->limit *= 2) {
        int code = (options->stream ? get_stream : get_whole)(ctl, request, &response);
        if (code)
            return code;
        if (!print_drop_hidden(ctl, request->key, &response) || !response.more ||
            response.n_kvs >= limit || request->limit <= 0 || request->limit > INT32_MAX)
            break;
    }
    response.n_kvs = response.n_kvs < limit ? response.n_kvs : limit;
    return print_range(ctl, &response, options->value_only);
}

int command_run_get(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct get_options *options = opaque;
    Etcdserverpb__RangeRequest *request = NULL;
    int code = get_request(ctl, options, args, &request);
    if (code)
        return code;
    if (options->count_only && ctl->format != FORMAT_FIELDS)
        return ctl_fail(CTL_BAD_ARGS, "--count-only is only for `--write-out=fields`");
    if (options->value_only && ctl->format != FORMAT_SIMPLE)
        return ctl_fail(CTL_BAD_ARGS, "print-value-only is only for `--write-out=simple`");
    return get_and_print(ctl, options, request);
}
