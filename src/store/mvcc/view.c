#include "mvcc/view.h"

#include "base/check.h"
#include "base/crc.h"
#include "index/index_head.h"
#include "index/index_tree.h"
#include "mvcc/store_bucket.h"

/* Checking a blob of this size costs about as much as finding its key in the index. */
#define KEYS_ONLY_CHECKED_BYTES 4000

err mvcc_view_seq_of(const struct mvcc_view *self, int64_t revision, uint64_t *ret_seq)
{
    if (revision <= 0 || revision == self->revision) {
        *ret_seq = self->seq;
        return OK;
    }
    if (revision > self->revision)
        return ERR_FUTURE_REV;
    if (revision < self->compact_revision)
        return ERR_COMPACTED;
    uint64_t seq;
    TRY(revlog_find_revision(self->log, revision, self->seq, &seq, NULL));
    /* Where cleaning dropped the last changes up to the compaction, nothing is seen between. */
    *ret_seq = seq > self->compact_seq ? seq : self->compact_seq;
    return OK;
}

/* 0 if there is no later change. */
static err find_next_revision(const struct mvcc_view *self, int64_t revision, int64_t *ret_next)
{
    struct revlog_rows rows;
    struct revlog_row row = {0};
    uint64_t seq;
    bool found;
    TRY(revlog_find_revision(self->log, revision, self->seq, &seq, NULL));
    revlog_rows_begin(&rows, self->log, seq + 1, self->seq);
    TRY(revlog_rows_next(&rows, &row, &found, NULL));
    *ret_next = found ? row.main : 0;
    return OK;
}

err mvcc_view_find_gap(const struct mvcc_view *self, int64_t revision, int64_t *ret_end)
{
    int64_t next;
    *ret_end = 0;
    if (revision <= 1 || revision <= self->compact_revision || revision >= self->revision)
        return OK;
    TRY(find_next_revision(self, revision, &next));
    /* The revision before may lie on a colder page, so it is asked only next to a gap. */
    if (next > revision + 1)
        TRY(find_next_revision(self, revision - 1, &next));
    *ret_end = next > revision + 1 ? next : 0;
    return OK;
}

err mvcc_view_seq_for_client(const struct mvcc_view *self, int64_t revision, uint64_t *ret_seq)
{
    int64_t gap_end;
    TRY(mvcc_view_find_gap(self, revision, &gap_end));
    return gap_end ? ERR_COMPACTED : mvcc_view_seq_of(self, revision, ret_seq);
}

err mvcc_view_read(const struct mvcc_view *self, uint64_t seq, struct mvcc_record *ret_record,
                   struct revlog_fault *fault)
{
    return revlog_read(self->log, seq, ret_record, fault);
}

static bool index_vouches(const struct mvcc_view *self, const struct mvcc_record *record)
{
    struct wire_kv kv;
    struct mvcc_head head;
    return err_ok(mvcc_kv_decode(record->blob, &kv)) && kv.key.len > 0 &&
           mvcc_root_find(self->root, kv.key, &head) && head.seq == record->seq &&
           head.main == kv.mod && head.create == kv.create && head.version == kv.version &&
           head.lease == kv.lease;
}

err mvcc_view_read_keys_only(const struct mvcc_view *self, uint64_t seq,
                             struct mvcc_record *ret_record, struct revlog_fault *fault)
{
    struct mvcc_record record;
    TRY(revlog_peek_key(self->log, seq, &record, fault));
    bool is_intact = record.blob.len > KEYS_ONLY_CHECKED_BYTES
                         ? index_vouches(self, &record)
                         : mvcc_record_crc(&record) == record.crc;
    if (!is_intact)
        return mvcc_view_read(self, seq, ret_record, fault);
    *ret_record = record;
    return OK;
}

err mvcc_view_read_key(const struct mvcc_view *self, uint64_t seq, struct wire_kv *ret_kv,
                       struct revlog_fault *fault)
{
    struct mvcc_record record;
    TRY(mvcc_view_read_keys_only(self, seq, &record, fault));
    TRY(mvcc_kv_decode(record.blob, ret_kv));
    ret_kv->value = BYTES_NONE;
    return OK;
}

err mvcc_view_read_part(const struct mvcc_view *self, uint64_t seq, size_t end,
                        struct mvcc_check *check, struct mvcc_record *ret_record,
                        struct revlog_fault *fault)
{
    struct mvcc_record record;
    TRY(revlog_peek(self->log, seq, &record, fault));
    if (check->seq != seq) {
        struct mvcc_record empty = record;
        empty.blob.len = 0;
        *check = (struct mvcc_check){.seq = seq, .crc = mvcc_record_crc(&empty)};
    }
    size_t to = end < record.blob.len ? end : record.blob.len;
    if (to > check->bytes) {
        revlog_slice_charge(to - check->bytes);
        check->crc =
            crc32c(check->crc, bytes_of(record.blob.data + check->bytes, to - check->bytes));
        check->bytes = to;
        /* At the end the whole is known, and only then. */
        if (to == record.blob.len && check->crc != record.crc)
            check->seq = 0;
    }
    if (check->seq != seq) {
        TRY(mvcc_view_read(self, seq, &record, fault)); /* says where it is */
        return ERR_CORRUPT; /* the kernel has since read a damaged page anew */
    }
    *ret_record = record;
    return OK;
}

/* The oldest change above s that the head and its ladder name. */
static uint64_t view_start_above(const struct mvcc_head *head, uint64_t s)
{
    uint32_t low = 0;
    uint32_t n = head->rung_count;
    while (n > 0) {
        uint32_t half = n / 2;
        if (head->rungs[low + half] <= s) {
            low += half + 1;
            n -= half + 1;
        } else {
            n = half;
        }
    }
    return low < head->rung_count ? head->rungs[low] : head->seq;
}

/* Goes back from a change above s to the key's oldest such change, and counts *version down at each
 * step. */
static err view_oldest_above(const struct mvcc_view *self, uint64_t seq, uint64_t s,
                             int64_t *version, struct revlog_row *ret_row,
                             struct revlog_fault *fault)
{
    struct revlog_row row;
    for (;; seq = row.prev) {
        err e = revlog_row(self->log, seq, &row, fault);
        /* Above the floor nothing may be missing. */
        if (err_is(e, ERR_NOT_FOUND) || (err_ok(e) && row.prev >= row.seq))
            return ERR_CORRUPT;
        TRY(e);
        *version -= *version > 0;
        if (row.prev <= s)
            break;
    }
    *ret_row = row;
    return OK;
}

err mvcc_view_next_change(const struct mvcc_view *self, const struct mvcc_head *head, uint64_t s,
                          struct revlog_row *ret_row, struct revlog_fault *fault)
{
    CHECK(head->seq > s);
    return view_oldest_above(self, view_start_above(head, s), s, &(int64_t){0}, ret_row, fault);
}

err mvcc_view_resolve(const struct mvcc_view *self, const struct mvcc_head *head, uint64_t s,
                      struct mvcc_state *ret_state, bool *ret_found, struct revlog_fault *fault)
{
    if (head->seq <= s) {
        *ret_found = mvcc_head_is_live(head);
        if (*ret_found)
            *ret_state = (struct mvcc_state){.seq = head->seq,
                                             .main = head->main,
                                             .blob_bytes = head->blob_bytes,
                                             .has_meta = true,
                                             .create = head->create,
                                             .version = head->version,
                                             .lease = head->lease};
        return OK;
    }
    if (s == 0) { /* before the first change; no pin holds that (mvcc_pin_take) */
        *ret_found = false;
        return OK;
    }
    struct revlog_row row;
    uint64_t above = view_start_above(head, s);
    /* The head usually tells all but the value, which spares a list of keys the old record. On a
     * slow disk, writers would add such reads faster than the list makes them. A head can be newer
     * than the view, which then knows nothing of its lease. */
    bool has_same_lease = head->seq <= self->seq && self->lease_moved_seq <= s;
    int64_t version = above == head->seq && has_same_lease ? head->version : 0;
    TRY(view_oldest_above(self, above, s, &version, &row, fault));
    err e = row.prev ? revlog_row(self->log, row.prev, &row, fault) : ERR_NOT_FOUND;
    /* A change that cleaning dropped was dead at the floor, and the floor is at or below s. */
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return e;
    *ret_found = err_ok(e) && !row.death;
    if (*ret_found)
        *ret_state = (struct mvcc_state){.seq = row.seq,
                                         .main = row.main,
                                         .blob_bytes = row.blob_bytes,
                                         .has_meta = version > 0,
                                         .create = version ? head->create : 0,
                                         .version = version,
                                         .lease = version ? head->lease : 0};
    return OK;
}

err mvcc_view_state_of(const struct mvcc_view *self, uint64_t seq, struct mvcc_state *ret_state,
                       struct revlog_fault *fault)
{
    struct revlog_row row;
    TRY(revlog_row(self->log, seq, &row, fault));
    *ret_state =
        (struct mvcc_state){.seq = row.seq, .main = row.main, .blob_bytes = row.blob_bytes};
    return OK;
}

err mvcc_view_fill(const struct mvcc_view *self, struct mvcc_state *state,
                   struct revlog_fault *fault)
{
    if (state->has_meta)
        return OK;
    struct wire_kv kv;
    TRY(mvcc_view_read_key(self, state->seq, &kv, fault));
    state->create = kv.create;
    state->version = kv.version;
    state->lease = kv.lease;
    state->has_meta = true;
    return OK;
}

err mvcc_view_find(const struct mvcc_view *self, struct bytes key, uint64_t s,
                   struct mvcc_state *ret_state, bool *ret_found, struct revlog_fault *fault)
{
    struct mvcc_head head;
    if (!mvcc_root_find(self->root, key, &head)) {
        *ret_found = false;
        return OK;
    }
    return mvcc_view_resolve(self, &head, s, ret_state, ret_found, fault);
}
