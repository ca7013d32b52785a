/* A key's history, from the rows of the revision log. No value is read. */
#include "status/parts.h"

#include "status/query.h"

#include <inttypes.h>

#define ROWS_MAX 50

/* The seq of the key's newest change at or below the revision; 0 if there is none. */
static err first_seq(const struct mvcc_view *view, struct bytes key, int64_t revision,
                     uint64_t *ret_seq)
{
    struct mvcc_head head;
    uint64_t s;
    TRY(mvcc_view_seq_of(view, revision, &s));
    if (!mvcc_root_find(view->root, key, &head)) {
        *ret_seq = 0;
    } else if (head.seq <= s) {
        *ret_seq = head.seq;
    } else {
        struct mvcc_state state;
        bool found;
        TRY(mvcc_view_resolve(view, &head, s, &state, &found, NULL));
        *ret_seq = found ? state.seq : 0;
    }
    return OK;
}

/* Writes the changes from seq backwards. *ret_next: where the next page begins; 0: there is none.
 * A page never ends before a deletion, because first_seq would not find one in the past. */
static err put_changes(struct json_writer *json, const struct mvcc_view *view, uint64_t seq,
                       int64_t *ret_next)
{
    *ret_next = 0;
    for (unsigned count = 0; seq; count++) {
        struct revlog_row row;
        /* Of the changes up to the compaction, only the newest can still be read. */
        bool is_oldest = seq <= view->compact_seq;
        err e = revlog_row(view->log, seq, &row, NULL);
        if (is_oldest && (err_is(e, ERR_NOT_FOUND) || (err_ok(e) && row.death)))
            break;
        TRY(e);
        if (row.prev >= seq)
            return ERR_CORRUPT;
        if (count >= ROWS_MAX && !row.death && !is_oldest) {
            *ret_next = row.main;
            break;
        }
        json_begin_object(json, NULL);
        json_put_quoted(json, "revision", "%" PRId64, row.main);
        json_put_text(json, "change", row.death ? "deleted" : row.birth ? "created" : "changed");
        json_end_object(json);
        seq = is_oldest ? 0 : row.prev;
    }
    return OK;
}

static err put_versions(struct status_reply *reply)
{
    const struct mvcc_view *view = reply->view->mvcc;
    struct mvcc_span span = {.kind = MVCC_SPAN_KEY};
    uint64_t revision, seq;
    int64_t next;
    TRY(status_query_bytes(reply->request, "key", &span.key));
    TRY(status_query_number(reply->request, "revision", &revision));
    if (span.key.len == 0 || revision > INT64_MAX)
        return ERR_SYNTAX;
    TRY(auth_decide_read(&reply->view->auth, reply->caller, &span));
    TRY(first_seq(view, span.key, (int64_t)revision, &seq));
    json_begin_object(&reply->json, NULL);
    json_put_quoted(&reply->json, "compact_revision", "%" PRId64, view->compact_revision);
    json_begin_array(&reply->json, "versions");
    TRY(put_changes(&reply->json, view, seq, &next));
    json_end_array(&reply->json);
    if (next)
        json_put_quoted(&reply->json, "next", "%" PRId64, next);
    json_end_object(&reply->json);
    return OK;
}

err status_versions_put(struct status_reply *reply)
{
    struct revlog_slice slice;
    unsigned budget = ROWS_MAX;
    buf_clear(&reply->out); /* the page is short, so it begins again after a fetch */
    reply->json = json_writer_of(&reply->out);
    front_slice_begin(reply->request, &slice, &budget);
    TRY(revlog_slice_end(&slice, put_versions(reply)));
    reply->more = slice.miss != 0;
    return OK;
}
