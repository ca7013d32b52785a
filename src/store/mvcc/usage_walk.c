#include "mvcc/usage_walk.h"

#include "base/budget.h"
#include "base/check.h"

/* A key costs 1, and 1 more for so many of its bytes. */
#define KEY_BYTES_PER_COST 256
#define ROW_COST           4

void usage_walk_init(struct usage_walk *self, const struct usage_query *query)
{
    *self = (struct usage_walk){.tally = usage_tally_new(query)};
    buf_init(&self->next_key, 0);
    CHECK(err_ok(buf_append(&self->next_key, query->prefix)));
}

void usage_walk_done(struct usage_walk *self)
{
    usage_tally_free(TAKE(self->tally));
    buf_done(&self->next_key);
}

/* The tail may still hold a change that cleaning has dropped, and does not know that it is dead. */
static bool is_dropped(const struct mvcc_view *view, uint64_t seq)
{
    return seq <= view->compact_seq && seq <= revlog_written_seq(view->log) &&
           revlog_place(view->log, seq).len == 0;
}

/* Moves on from the change at older_seq. A sweep marks a key's changes oldest first, so the history
 * ends at the first one that is dead or dropped. */
static err step_back(struct usage_walk *self, const struct mvcc_view *view, bool is_history,
                     unsigned *budget)
{
    struct revlog_row row;
    err e = revlog_row(view->log, self->older_seq, &row, NULL);
    budget_spend(budget, ROW_COST);
    self->older_seq = 0;
    if (e.code || row.dead || is_dropped(view, row.seq))
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    if (row.prev >= row.seq)
        return ERR_CORRUPT;
    if (is_history)
        usage_tally_add(self->tally,
                        (struct usage){.history_bytes = mvcc_record_bytes(row.blob_bytes)});
    self->older_seq = row.prev;
    return OK;
}

static err count_history(struct usage_walk *self, const struct mvcc_view *view, unsigned *budget)
{
    while (self->older_seq && *budget > 0)
        TRY(step_back(self, view, true, budget));
    return OK;
}

static err count_head(struct usage_walk *self, const struct mvcc_view *view,
                      const struct mvcc_head *head, unsigned *budget)
{
    if (!mvcc_head_is_live(head)) {
        self->older_seq = head->seq; /* a tombstone is history itself */
        return OK;
    }
    usage_tally_add(self->tally,
                    (struct usage){.keys = 1, .live_bytes = mvcc_record_bytes(head->blob_bytes)});
    /* Most keys were written once, or before the last compaction. Their rows are left on disk. */
    bool is_only_change = head->version == 1 && head->steps == 0 && head->rung_count == 0;
    if (is_only_change || head->seq <= view->swept_seq)
        return OK;
    self->older_seq = head->seq;
    return step_back(self, view, false, budget);
}

err usage_walk_run(struct usage_walk *self, const struct mvcc_view *view, unsigned *budget,
                   bool *ret_done)
{
    struct bytes prefix = usage_tally_prefix(self->tally);
    struct mvcc_cursor cursor;
    bool done = false, has_moved = false;
    TRY(count_history(self, view, budget));
    mvcc_cursor_seek(&cursor, view->root, buf_bytes(&self->next_key));
    for (; *budget > 0; mvcc_cursor_next(&cursor)) {
        done = !mvcc_cursor_valid(&cursor) ||
               !bytes_has_prefix(mvcc_cursor_copy_key(&cursor, &self->next_key), prefix);
        if (done)
            break;
        struct mvcc_head head;
        mvcc_cursor_head(&cursor, &head);
        has_moved = true;
        budget_spend(budget, 1 + self->next_key.len / KEY_BYTES_PER_COST);
        usage_tally_key(self->tally, buf_bytes(&self->next_key));
        TRY(count_head(self, view, &head, budget));
        TRY(count_history(self, view, budget));
    }
    if (has_moved) /* the smallest key above the last one */
        CHECK(err_ok(buf_append(&self->next_key, bytes_of("", 1))));
    *ret_done = done;
    return OK;
}
