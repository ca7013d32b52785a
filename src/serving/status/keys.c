/* Keys as folders. The index counts and skips a folder in O(log n), so a page costs the same with a
 * million keys below it as with ten. No value is read.
 *
 * A page's cursor comes from a row that the caller may read. The place where a scan stopped
 * would name a hidden key or lease. */
#include "status/parts.h"

#include "base/prefix.h"
#include "base/varint.h"
#include "status/query.h"

#include <inttypes.h>

#define ROWS_MAX       100
#define SPANS_MAX      8
#define PAGE_BYTES_MAX ((size_t)150 << 10)
/* Where keys are cut below a prefix that was itself cut. A request's target has space for two. */
#define LONG_KEY_BYTES_MAX ((size_t)6000)

/* The keys that begin with the prefix. The span's end lies in `scratch`. */
static struct mvcc_span span_of_prefix(struct bytes prefix, uint8_t scratch[LONG_KEY_BYTES_MAX])
{
    struct bytes end = prefix_end(prefix, scratch);
    return (struct mvcc_span){
        .key = prefix, .end = end, .kind = end.len ? MVCC_SPAN_RANGE : MVCC_SPAN_FROM};
}

/* Takes the first span that the caller may read off `rest`. *ret_found false: there is none. */
static err take_readable(const struct status_reply *reply, struct mvcc_span *rest,
                         struct mvcc_span *ret_span, bool *ret_found)
{
    struct mvcc_span span;
    err e = auth_decide_next_readable(&reply->view->auth, reply->caller, rest->key, &span);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return e;
    *ret_found = err_ok(e) && mvcc_span_has(rest, span.key);
    if (!*ret_found)
        return OK;
    if (span.kind == MVCC_SPAN_FROM || !mvcc_span_has(rest, span.end)) {
        span.kind = rest->kind;
        span.end = rest->end;
        *rest = (struct mvcc_span){.kind = MVCC_SPAN_RANGE}; /* empty */
    } else {
        rest->key = span.end;
    }
    *ret_span = span;
    return OK;
}

static err count_readable(const struct status_reply *reply, struct mvcc_span rest,
                          uint64_t *ret_count)
{
    uint64_t count = 0;
    for (bool found = true; found;) {
        struct mvcc_span span;
        TRY(take_readable(reply, &rest, &span, &found));
        if (found)
            count += mvcc_root_count(reply->view->mvcc->root, &span);
    }
    *ret_count = count;
    return OK;
}

/* Sets the cursor to the first live key of `rest` that the caller may read. */
static err seek_readable(const struct status_reply *reply, struct mvcc_span rest,
                         struct mvcc_cursor *at, bool *ret_found)
{
    for (;;) {
        struct mvcc_span span;
        TRY(take_readable(reply, &rest, &span, ret_found));
        if (!*ret_found)
            return OK;
        mvcc_cursor_seek(at, reply->view->mvcc->root, span.key);
        mvcc_cursor_skip_dead(at, false);
        if (mvcc_cursor_valid(at) &&
            (span.kind == MVCC_SPAN_FROM || mvcc_cursor_compare(at, span.end) < 0))
            return OK;
    }
}

static err put_spans(struct status_reply *reply, struct mvcc_span rest)
{
    struct json_writer *json = &reply->json;
    struct mvcc_span span;
    bool found;
    json_begin_array(json, "spans");
    TRY(take_readable(reply, &rest, &span, &found));
    for (unsigned i = 0; found && i < SPANS_MAX; i++) {
        json_begin_object(json, NULL);
        json_put_base64(json, "key", span.key.len ? span.key : BYTES_LIT("\0"));
        json_put_base64(json, "range_end",
                        span.kind == MVCC_SPAN_FROM ? BYTES_LIT("\0") : span.end);
        json_end_object(json);
        TRY(take_readable(reply, &rest, &span, &found));
    }
    json_end_array(json);
    json_put_bool(json, "has_more_spans", found);
    return OK;
}

/* The index knows only the size of the stored KeyValue. */
static size_t value_bytes(struct bytes key, const struct mvcc_head *head)
{
    const struct wire_kv empty = {.key = key,
                                  .create = head->create,
                                  .mod = head->main,
                                  .version = head->version,
                                  .lease = head->lease};
    size_t others = wire_kv_size(&empty) + 1; /* with the value's tag */
    if (head->blob_bytes <= others)
        return 0;
    size_t field = head->blob_bytes - others; /* the value after its length */
    size_t len = field - 1;
    while (len + varint_size(len) > field)
        len--;
    return len;
}

static void put_key(struct json_writer *json, struct bytes key, const struct mvcc_cursor *at)
{
    struct mvcc_head head;
    mvcc_cursor_head(at, &head);
    json_begin_object(json, NULL);
    json_put_base64(json, "key", key);
    json_put_uint(json, "bytes", value_bytes(key, &head));
    json_put_int(json, "version", head.version);
    json_put_quoted(json, "revision", "%" PRId64, head.main);
    json_put_quoted(json, "lease", "%" PRId64, head.lease);
    json_end_object(json);
}

static err put_folder(struct status_reply *reply, const struct mvcc_span *folder, bool is_cut)
{
    uint64_t count;
    TRY(count_readable(reply, *folder, &count));
    json_begin_object(&reply->json, NULL);
    json_put_base64(&reply->json, "key", folder->key);
    json_put_uint(&reply->json, "count", count);
    json_put_bool(&reply->json, "cut", is_cut);
    json_end_object(&reply->json);
    return OK;
}

/* Writes the row that the cursor's key belongs to, and moves the start of `rest` behind that row,
 * into `scratch`. */
static err put_row(struct status_reply *reply, size_t prefix_len, const struct mvcc_cursor *at,
                   struct mvcc_span *rest, uint8_t scratch[LONG_KEY_BYTES_MAX])
{
    struct bytes key = mvcc_cursor_copy_key(at, &reply->cursor);
    size_t cut = prefix_len < STATUS_KEY_BYTES_MAX ? STATUS_KEY_BYTES_MAX : LONG_KEY_BYTES_MAX;
    size_t len = key.len < cut ? key.len : cut;
    const uint8_t *slash = memchr(key.data + prefix_len, '/', len - prefix_len);
    if (!slash && key.len < cut) {
        memcpy(scratch, key.data, len);
        scratch[len] = 0;
        rest->key = bytes_of(scratch, len + 1);
        put_key(&reply->json, key, at);
        return OK;
    }
    if (slash)
        len = (size_t)(slash + 1 - key.data);
    struct mvcc_span folder = span_of_prefix(bytes_of(key.data, len), scratch);
    if (folder.kind == MVCC_SPAN_FROM)
        *rest = (struct mvcc_span){.kind = MVCC_SPAN_RANGE};
    else
        rest->key = folder.end;
    return put_folder(reply, &folder, !slash);
}

static err put_rows(struct status_reply *reply, size_t prefix_len, struct mvcc_span rest)
{
    uint8_t scratch[LONG_KEY_BYTES_MAX];
    struct mvcc_cursor at;
    bool found;
    size_t copied_bytes = 0;
    json_begin_array(&reply->json, "rows");
    TRY(seek_readable(reply, rest, &at, &found));
    for (unsigned i = 0; found && i < ROWS_MAX && copied_bytes < STATUS_COPIED_BYTES_MAX &&
                         reply->out.len < PAGE_BYTES_MAX;
         i++) {
        copied_bytes += mvcc_cursor_key_bytes(&at);
        TRY(put_row(reply, prefix_len, &at, &rest, scratch));
        TRY(seek_readable(reply, rest, &at, &found));
    }
    json_end_array(&reply->json);
    if (found)
        json_put_base64(&reply->json, "next", rest.key);
    return OK;
}

err status_keys_put(struct status_reply *reply)
{
    struct bytes prefix, from;
    TRY(status_query_bytes(reply->request, "prefix", &prefix));
    TRY(status_query_bytes(reply->request, "from", &from));
    if (prefix.len > LONG_KEY_BYTES_MAX)
        return ERR_SYNTAX;
    uint8_t scratch[LONG_KEY_BYTES_MAX];
    struct mvcc_span span = span_of_prefix(prefix, scratch);
    uint64_t count;
    TRY(count_readable(reply, span, &count));
    json_begin_object(&reply->json, NULL);
    json_put_quoted(&reply->json, "revision", "%" PRId64, reply->view->mvcc->revision);
    json_put_uint(&reply->json, "count", count);
    TRY(put_spans(reply, span));
    if (bytes_compare(from, prefix) > 0)
        span.key = from;
    TRY(put_rows(reply, prefix.len, span));
    json_end_object(&reply->json);
    return OK;
}
