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
/* Where keys are cut below a prefix that was itself cut. A request's target has room for two. */
#define LONG_KEY_BYTES_MAX ((size_t)6000)

/* The keys that begin with the prefix. The span's end lies in `room`. */
static struct mvcc_span span_of_prefix(struct bytes prefix, uint8_t room[LONG_KEY_BYTES_MAX])
{
    struct bytes end = prefix_end(prefix, room);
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
    struct buf *out = &reply->out;
    struct mvcc_span span;
    bool found;
    TRY(buf_printf(out, ",\"spans\":["));
    TRY(take_readable(reply, &rest, &span, &found));
    for (unsigned i = 0; found && i < SPANS_MAX; i++) {
        TRY(status_put_comma(out));
        TRY(status_put_bytes(out, "{\"key\":", span.key.len ? span.key : BYTES_LIT("\0")));
        TRY(status_put_bytes(
            out, ",\"range_end\":", span.kind == MVCC_SPAN_FROM ? BYTES_LIT("\0") : span.end));
        TRY(buf_printf(out, "}"));
        TRY(take_readable(reply, &rest, &span, &found));
    }
    return buf_printf(out, "],\"has_more_spans\":%s", status_truth(found));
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

static err put_key(struct buf *out, struct bytes key, const struct mvcc_cursor *at)
{
    struct mvcc_head head;
    mvcc_cursor_head(at, &head);
    TRY(status_put_bytes(out, "{\"key\":", key));
    return buf_printf(out,
                      ",\"bytes\":%zu,\"version\":%" PRId64 ",\"revision\":\"%" PRId64
                      "\",\"lease\":\"%" PRId64 "\"}",
                      value_bytes(key, &head), head.version, head.main, head.lease);
}

static err put_folder(struct status_reply *reply, const struct mvcc_span *folder, bool is_cut)
{
    uint64_t count;
    TRY(count_readable(reply, *folder, &count));
    TRY(status_put_bytes(&reply->out, "{\"key\":", folder->key));
    return buf_printf(&reply->out, ",\"count\":%" PRIu64 ",\"cut\":%s}", count,
                      status_truth(is_cut));
}

/* Writes the row that the cursor's key belongs to, and moves the start of `rest` behind that row,
 * into `room`. */
static err put_row(struct status_reply *reply, size_t prefix_len, const struct mvcc_cursor *at,
                   struct mvcc_span *rest, uint8_t room[LONG_KEY_BYTES_MAX])
{
    struct bytes key = mvcc_cursor_copy_key(at, &reply->cursor);
    size_t cut = prefix_len < STATUS_KEY_BYTES_MAX ? STATUS_KEY_BYTES_MAX : LONG_KEY_BYTES_MAX;
    size_t len = key.len < cut ? key.len : cut;
    const uint8_t *slash = memchr(key.data + prefix_len, '/', len - prefix_len);
    TRY(status_put_comma(&reply->out));
    if (!slash && key.len < cut) {
        memcpy(room, key.data, len);
        room[len] = 0;
        rest->key = bytes_of(room, len + 1);
        return put_key(&reply->out, key, at);
    }
    if (slash)
        len = (size_t)(slash + 1 - key.data);
    struct mvcc_span folder = span_of_prefix(bytes_of(key.data, len), room);
    if (folder.kind == MVCC_SPAN_FROM)
        *rest = (struct mvcc_span){.kind = MVCC_SPAN_RANGE};
    else
        rest->key = folder.end;
    return put_folder(reply, &folder, !slash);
}

static err put_rows(struct status_reply *reply, size_t prefix_len, struct mvcc_span rest)
{
    uint8_t room[LONG_KEY_BYTES_MAX];
    struct mvcc_cursor at;
    bool found;
    size_t copied_bytes = 0;
    TRY(buf_printf(&reply->out, ",\"rows\":["));
    TRY(seek_readable(reply, rest, &at, &found));
    for (unsigned i = 0; found && i < ROWS_MAX && copied_bytes < STATUS_COPIED_BYTES_MAX &&
                         reply->out.len < PAGE_BYTES_MAX;
         i++) {
        copied_bytes += mvcc_cursor_key_bytes(&at);
        TRY(put_row(reply, prefix_len, &at, &rest, room));
        TRY(seek_readable(reply, rest, &at, &found));
    }
    TRY(buf_printf(&reply->out, "]"));
    return found ? status_put_bytes(&reply->out, ",\"next\":", rest.key) : OK;
}

err status_keys_put(struct status_reply *reply)
{
    struct bytes prefix, from;
    TRY(status_query_bytes(reply->request, "prefix", &prefix));
    TRY(status_query_bytes(reply->request, "from", &from));
    if (prefix.len > LONG_KEY_BYTES_MAX)
        return ERR_SYNTAX;
    uint8_t room[LONG_KEY_BYTES_MAX];
    struct mvcc_span span = span_of_prefix(prefix, room);
    uint64_t count;
    TRY(count_readable(reply, span, &count));
    TRY(buf_printf(&reply->out, "{\"revision\":\"%" PRId64 "\",\"count\":%" PRIu64,
                   reply->view->mvcc->revision, count));
    TRY(put_spans(reply, span));
    if (bytes_compare(from, prefix) > 0)
        span.key = from;
    TRY(put_rows(reply, prefix.len, span));
    return buf_printf(&reply->out, "}");
}
