/* du: one member measures its store. etcd cannot, so from etcd the keys are read page by page and
 * added up here, by the same rules. */
#include "etcdctl/usage.h"

#include "etcdctl/kv.h"
#include "mvcc/usage_message.h"
#include "revlog/record.h"

#include <inttypes.h>

/* Unless --command-timeout is given. A large store on a cold disk takes longer than its default. */
#define MEASURE_TIMEOUT_MS 600000
/* A page begins small, because its values may be large, and grows while they are not. */
#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MAX   4096
#define PAGE_BYTES      (4 << 20)

const struct flag du_flags[] = {
    INT_FLAG(struct du_options, depth, "depth", "2", "path parts to show below the prefix"),
    INT_FLAG(struct du_options, limit, "limit", "20", "maximum number of rows"),
    BOOL_FLAG(struct du_options, summary, "summary", "show the whole store by kind of data"),
    {0},
};

struct du {
    struct ctl *ctl;
    struct usage_query query;
    int endpoint;
    bool has_history, wants_summary;
    Coraclepb__DiskUsageResponse response;
};

static struct client_result ask(struct du *self, const struct client_method *method,
                                const ProtobufCMessage *message, struct arena *arena)
{
    struct ctl *ctl = self->ctl;
    bool is_short =
        self->endpoint == CLIENT_ANY_ENDPOINT || flag_given(&ctl->flags, "command-timeout");
    const struct client_request request = {
        .method = method,
        .message = message,
        .timeout_ms = is_short ? ctl_timeout_ms(ctl) : MEASURE_TIMEOUT_MS,
        .endpoint = self->endpoint,
        .arena = arena,
    };
    return client_call_wait(ctl->client, &request);
}

static int fail(struct du *self, const struct client_method *method,
                const struct client_result *result)
{
    return ctl_fail(CTL_ERROR, "%s", ctl_failure(self->ctl, method, self->endpoint, result));
}

/* A short call first, so that a wrong endpoint does not cost the long timeout. */
static int choose_member(struct du *self)
{
    static const Etcdserverpb__StatusRequest status = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct client_result result =
        ask(self, &client_maintenance_status, &status.base, &self->ctl->arena);
    if (result.status != GRPC_OK)
        return fail(self, &client_maintenance_status, &result);
    self->endpoint = (int)result.endpoint;
    self->response.header = ((const Etcdserverpb__StatusResponse *)result.response)->header;
    return CTL_OK;
}

/* ---- from etcd -------------------------------------------------------------------------- */

/* Moves `next_key` behind each key. False if the page is not what was asked for. */
static bool tally_page(const struct du *self, const Etcdserverpb__RangeResponse *page,
                       struct usage_tally *tally, struct buf *next_key)
{
    for (size_t i = 0; i < page->n_kvs; i++) {
        struct bytes key = bytes_of_field(page->kvs[i]->key);
        if (!bytes_has_prefix(key, self->query.prefix) ||
            bytes_compare(key, buf_bytes(next_key)) < 0)
            return false;
        size_t bytes = mvcc_record_bytes(mvccpb__key_value__get_packed_size(page->kvs[i]));
        usage_tally_key(tally, key);
        usage_tally_add(tally, (struct usage){.keys = 1, .live_bytes = bytes});
        buf_clear(next_key);
        if (buf_append(next_key, key).code || buf_append(next_key, BYTES_LIT("\0")).code)
            return false;
    }
    return page->n_kvs > 0 || !page->more;
}

static int64_t next_page_keys(const Etcdserverpb__RangeResponse *page)
{
    size_t bytes = etcdserverpb__range_response__get_packed_size(page);
    size_t keys = page->n_kvs * PAGE_BYTES / (bytes + 1);
    keys = keys < 2 * page->n_kvs ? keys : 2 * page->n_kvs;
    return keys < 1 ? 1 : keys < PAGE_KEYS_MAX ? (int64_t)keys : PAGE_KEYS_MAX;
}

/* No revision is fixed, so a compaction meanwhile does no harm. */
static int read_pages(struct du *self, struct usage_tally *tally)
{
    struct bytes prefix = self->query.prefix;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct arena AUTO(arena_done) arena;
    struct buf AUTO(buf_done) next_key;
    arena_init(&arena, 65536);
    buf_init(&next_key, 0);
    range.key = field_of_bytes(prefix.len ? prefix : BYTES_LIT("\0"));
    range.range_end = key_prefix_end(self->ctl, prefix);
    range.limit = PAGE_KEYS_FIRST;
    range.serializable = true;
    for (;; arena_reset(&arena)) {
        struct client_result result = ask(self, &client_kv_range, &range.base, &arena);
        const Etcdserverpb__RangeResponse *page = (const void *)result.response;
        if (result.status == GRPC_RESOURCE_EXHAUSTED && range.limit > 1) {
            range.limit /= 2;
            continue;
        }
        if (result.status != GRPC_OK)
            return fail(self, &client_kv_range, &result);
        if (!tally_page(self, page, tally, &next_key))
            return ctl_fail(CTL_ERROR,
                            "the member has answered with other keys than were asked for");
        if (!page->more)
            return CTL_OK;
        range.key = field_of_bytes(buf_bytes(&next_key));
        range.limit = next_page_keys(page);
    }
}

static int measure_by_reading(struct du *self)
{
    struct ctl *ctl = self->ctl;
    struct usage_tally *tally = usage_tally_new(&self->query);
    (void)fprintf(stderr,
                  "%s cannot measure its store. Reading the keys instead, without history.\n",
                  client_endpoint(ctl->client, (unsigned)self->endpoint));
    int code = read_pages(self, tally);
    usage_message_fill(tally, &ctl->arena, &self->response);
    usage_tally_free(tally);
    return code;
}

/* ---- the command ------------------------------------------------------------------------ */

static int measure(struct du *self)
{
    Coraclepb__DiskUsageRequest request = CORACLEPB__DISK_USAGE_REQUEST__INIT;
    request.prefix = field_of_bytes(self->query.prefix);
    request.depth = self->query.depth;
    request.limit = self->query.limit;
    struct client_result result =
        ask(self, &client_inspect_disk_usage, &request.base, &self->ctl->arena);
    if (result.status == GRPC_UNIMPLEMENTED)
        return self->wants_summary ? CTL_OK : measure_by_reading(self);
    if (result.status != GRPC_OK)
        return fail(self, &client_inspect_disk_usage, &result);
    self->response = *(const Coraclepb__DiskUsageResponse *)result.response;
    self->has_history = true;
    return CTL_OK;
}

static struct table_row cells_of(const struct du *self, const Coraclepb__DiskUsageRow *row,
                                 const char *name)
{
    struct ctl *ctl = self->ctl;
    return (struct table_row){{usage_size_text(ctl, row->live_bytes + row->history_bytes),
                               usage_size_text(ctl, row->live_bytes),
                               self->has_history ? usage_size_text(ctl, row->history_bytes) : "-",
                               usage_count_text(ctl, row->keys), name}};
}

static void print_rows(const struct du *self)
{
    static const char *const headers[] = {"SIZE", "LIVE", "HISTORY", "KEYS", "PREFIX"};
    struct ctl *ctl = self->ctl;
    const Coraclepb__DiskUsageResponse *response = &self->response;
    struct table_row *rows = ARENA_ARRAY(&ctl->arena, struct table_row, response->n_rows + 1);
    size_t count = 0;
    if (response->total)
        rows[count++] = cells_of(self, response->total, "(all)");
    for (size_t i = 0; i < response->n_rows; i++) {
        const Coraclepb__DiskUsageRow *row = response->rows[i];
        rows[count++] =
            cells_of(self, row, usage_name_text(ctl, bytes_of_field(row->prefix), row->cut));
    }
    usage_print_table(stdout, ctl, &(struct table){headers, COUNT(headers), rows, count});
    if (response->omitted_rows)
        (void)printf("Smaller rows not shown: %" PRIu64 "\n", response->omitted_rows);
}

static void print_summary(struct ctl *ctl, const Coraclepb__StoreSpace *space)
{
    static const char *const headers[] = {"SIZE", "QUOTA", "KIND"};
    struct table_row rows[] = {
        {{usage_size_text(ctl, space->live_key_bytes), "yes", "live keys"}},
        {{usage_size_text(ctl, space->live_other_bytes), "yes", "leases, users and members"}},
        {{usage_size_text(ctl, space->history_bytes), "yes", "history"}},
        {{usage_size_text(ctl, space->pinned_bytes), "no", "pinned"}},
        {{usage_size_text(ctl, space->droppable_bytes), "no", "droppable"}},
    };
    usage_print_table(stdout, ctl, &(struct table){headers, COUNT(headers), rows, COUNT(rows)});
}

static const char *name_cell(struct ctl *ctl, struct bytes name)
{
    return name.len ? usage_name_text(ctl, name, false) : "-";
}

static void print_slow_readers(struct ctl *ctl, const Coraclepb__DiskUsageResponse *response)
{
    static const char *const headers[] = {"CALL", "ADDRESS", "USER"};
    size_t count = response->n_slow_readers;
    if (count == 0 || !response->space)
        return;
    struct table_row *rows = ARENA_ARRAY(&ctl->arena, struct table_row, count);
    for (size_t i = 0; i < count; i++) {
        const Coraclepb__SlowReader *reader = response->slow_readers[i];
        rows[i] = (struct table_row){{name_cell(ctl, bytes_str(reader->call)),
                                      name_cell(ctl, bytes_str(reader->address)),
                                      name_cell(ctl, bytes_of_field(reader->user))}};
    }
    (void)printf("\nSlow readers pin %s of compacted history:\n",
                 usage_size_text(ctl, response->space->pinned_bytes));
    usage_print_table(stdout, ctl, &(struct table){headers, COUNT(headers), rows, count});
}

int command_run_du(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct du_options *options = opaque;
    struct bytes prefix = bytes_str(args.count ? args.items[0] : "");
    if (args.count > 1)
        return ctl_fail(CTL_BAD_ARGS, "du takes at most one argument, a prefix");
    if (args.count && options->summary)
        return ctl_fail(CTL_BAD_ARGS, "--summary takes no prefix");
    if (prefix.len > USAGE_PREFIX_BYTES_MAX)
        return ctl_fail(CTL_BAD_ARGS, "the prefix is longer than %d bytes", USAGE_PREFIX_BYTES_MAX);
    if (options->depth < 1 || options->depth > USAGE_DEPTH_MAX)
        return ctl_fail(CTL_BAD_ARGS, "--depth must be from 1 to %d", USAGE_DEPTH_MAX);
    if (options->limit < 1 || options->limit > USAGE_ROWS_MAX)
        return ctl_fail(CTL_BAD_ARGS, "--limit must be from 1 to %d", USAGE_ROWS_MAX);
    if (ctl->format == FORMAT_FIELDS)
        return ctl_format_unsupported(ctl);
    struct du self = {.ctl = ctl,
                      .query = {prefix, (unsigned)options->depth, (unsigned)options->limit},
                      .endpoint = CLIENT_ANY_ENDPOINT,
                      .wants_summary = options->summary,
                      .response = CORACLEPB__DISK_USAGE_RESPONSE__INIT};
    int code = ctl_client(ctl);
    if (!code)
        code = choose_member(&self);
    if (!code)
        code = measure(&self);
    if (code)
        return code;
    if (options->summary && !self.response.space)
        return ctl_fail(CTL_ERROR, "%s gives no summary of its store; try without --summary",
                        client_endpoint(ctl->client, (unsigned)self.endpoint));
    if (ctl->format != FORMAT_SIMPLE && ctl->format != FORMAT_TABLE)
        return print_other(ctl, &self.response.base);
    if (options->summary)
        print_summary(ctl, self.response.space);
    else
        print_rows(&self);
    print_slow_readers(ctl, &self.response);
    return CTL_OK;
}
