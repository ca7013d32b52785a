/* The scrub of the store: reads every file that counts from the device, and checks it.
 *
 *     for each segment that began before the round did:  .seg, .row, .dead
 *     then:                                              the newer checkpoint, the older one
 *
 * It runs on the store's thread, which alone renames and deletes these files. So a file that the
 * thread still lists must be there and whole. A file that is replaced while the scrub is in it is
 * left; its successor is new, and is read in the next round.
 *
 * Checkpoints and dead bits repeat what is in memory, so the store can mend them by itself. */
#include "base/bug.h"
#include "base/check.h"
#include "base/moves.h"
#include "storage/storage_internal.h"

#include <stdio.h>

/* The last file that was mended, for people. */
static const char evidence_name[] = "mended.damaged";

/* ── The items of each kind of file ─────────────────────────────────────────────────────────── */

static err check_records(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len)
{
    struct store_scrub *self = ctx;
    return verify_segment_item(self->segment, &self->walk, offset, rest, ret_len);
}

static err check_rows(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len)
{
    const struct store_scrub *self = ctx;
    return verify_rows_item(self->segment, offset, rest, ret_len);
}

static err check_dead(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len)
{
    const struct store_scrub *self = ctx;
    *ret_len = dead_file_bytes(self->segment);
    return rest.len < *ret_len ? ERR_TORN : dead_file_check(self->segment, rest);
}

static err check_blocks(void *ctx, uint64_t offset, struct bytes rest, size_t *ret_len)
{
    struct store_scrub *self = ctx;
    return checkpoint_walk_item(&self->blocks, offset, rest, ret_len);
}

/* ── Where the round stands ─────────────────────────────────────────────────────────────────── */

static void enter(struct store_scrub *self, enum store_scrub_step step)
{
    constexpr unsigned onward = MOVE_TO(SCRUB_CHECKPOINT) | MOVE_TO(SCRUB_IDLE);
    static const unsigned moves[] = {
        [SCRUB_IDLE] = MOVE_TO(SCRUB_RECORDS) | onward,
        [SCRUB_RECORDS] = MOVE_TO(SCRUB_ROWS) | MOVE_TO(SCRUB_RECORDS) | onward,
        [SCRUB_ROWS] = MOVE_TO(SCRUB_DEAD) | MOVE_TO(SCRUB_RECORDS) | onward,
        [SCRUB_DEAD] = MOVE_TO(SCRUB_RECORDS) | onward,
        [SCRUB_CHECKPOINT] = onward,
    };
    DCHECK(move_is_legal(moves, self->step, step));
    self->step = step;
    self->offset = 0;
    self->failed_reads = 0;
    self->walk = (struct verify_walk){0};
    self->blocks = (struct checkpoint_walk){0};
}

/* The newest checkpoint below this seq, or the end of the round. */
static void enter_checkpoint(struct storage_store *store, uint64_t below)
{
    struct store_scrub *self = &store->scrub;
    const uint64_t *seqs = store->checkpoint_seqs;
    self->checkpoint_seq = seqs[0] < below ? seqs[0] : seqs[1] < below ? seqs[1] : 0;
    enter(self, self->checkpoint_seq ? SCRUB_CHECKPOINT : SCRUB_IDLE);
}

static unsigned position_from(const struct storage_store *store, uint64_t first)
{
    unsigned at = 0;
    while (at < store->segment_count && store->segments[at]->name.first < first)
        at++;
    return at;
}

static void enter_segment(struct storage_store *store, uint64_t from)
{
    struct store_scrub *self = &store->scrub;
    unsigned at = position_from(store, from);
    if (at == store->segment_count || store->segments[at]->name.first > self->last_first) {
        enter_checkpoint(store, UINT64_MAX);
        return;
    }
    self->name = store->segments[at]->name;
    enter(self, SCRUB_RECORDS);
}

/* Sealing renames a segment, but keeps these two. */
static const struct segment *segment_now(const struct storage_store *store)
{
    const struct segment_name *name = &store->scrub.name;
    unsigned at = position_from(store, name->first);
    const struct segment *found = at < store->segment_count ? store->segments[at] : NULL;
    return found && found->name.first == name->first && found->name.generation == name->generation
               ? found
               : NULL;
}

static void next_file(struct storage_store *store)
{
    struct store_scrub *self = &store->scrub;
    const struct segment *segment = self->segment;
    if (self->step == SCRUB_CHECKPOINT)
        enter_checkpoint(store, self->checkpoint_seq);
    else if (self->step == SCRUB_RECORDS && segment && segment->rows && !BUG(scrub_skips_rows))
        enter(self, SCRUB_ROWS);
    else if (self->step == SCRUB_ROWS && segment && store_files_of(segment)->has_dead_file)
        enter(self, SCRUB_DEAD);
    else
        enter_segment(store, self->name.first + 1);
}

static uint64_t slices_left(const struct storage_store *store)
{
    const struct store_scrub *self = &store->scrub;
    if (self->step == SCRUB_IDLE)
        return 0;
    uint64_t slices = 0;
    for (unsigned i = 0; i < 2; i++)
        if (store->checkpoint_seqs[i] &&
            (self->step != SCRUB_CHECKPOINT || store->checkpoint_seqs[i] <= self->checkpoint_seq))
            slices += io_scrub_slices(store->fs, store->checkpoint_size);
    for (unsigned at = position_from(store, self->name.first);
         self->step != SCRUB_CHECKPOINT && at < store->segment_count; at++) {
        const struct segment *segment = store->segments[at];
        if (segment->name.first > self->last_first)
            break;
        slices += io_scrub_slices(store->fs, atomic_load(&segment->end)) +
                  io_scrub_slices(store->fs, segment->row_map.len) +
                  store_files_of(segment)->has_dead_file;
    }
    uint64_t done = io_scrub_slices(store->fs, self->offset) - 1;
    return slices > done ? slices - done : 1;
}

/* ── Mending ────────────────────────────────────────────────────────────────────────────────── */

static bool set_aside(struct storage_store *store, const char *name)
{
    err e = io_rename(store->fs, store->dir, name, store->dir, evidence_name);
    return err_ok(e) || err_is(e, ERR_NOT_FOUND);
}

/* As a start does: the other checkpoint, or the whole revision log, has everything. */
static bool mend_checkpoint(struct storage_store *store, const char *name)
{
    if (!set_aside(store, name))
        return false;
    if (store->checkpoint_seqs[0] == store->scrub.checkpoint_seq)
        store->checkpoint_seqs[0] = store->checkpoint_seqs[1];
    store->checkpoint_seqs[1] = 0;
    store->checkpoint.wanted = true;
    return true;
}

/* The new file replaces the old one in one step. A start warns of damaged dead bits, but would not
 * miss a file that was set aside. */
static bool mend_dead(struct storage_store *store, const char *name)
{
    const struct segment *segment = store->scrub.segment;
    const struct dead_file about = {store_files_of(segment)->saved_floor, store->synced_seq};
    struct buf bits AUTO(buf_done);
    buf_init(&bits, 0);
    dead_file_encode(segment, &about, &bits);
    if (!err_ok(store_file_make(store, name, buf_bytes(&bits))))
        return false;
    store_dir_sync(store);
    return true;
}

static bool mend(struct storage_store *store, const char *name)
{
    if (store->scrub.step == SCRUB_CHECKPOINT)
        return mend_checkpoint(store, name);
    return store->scrub.step == SCRUB_DEAD && mend_dead(store, name);
}

/* ── A slice ────────────────────────────────────────────────────────────────────────────────── */

/* False if the store no longer has the file that the scrub is in. */
static bool find_file(struct storage_store *store, char name[STORE_FILE_NAME_BYTES],
                      struct io_scrub_file *ret_file)
{
    struct store_scrub *self = &store->scrub;
    *ret_file = (struct io_scrub_file){
        store->fs, store->dir, name, IO_SCRUB_TO_END, check_blocks, self, &self->failed_reads};
    if (self->step == SCRUB_CHECKPOINT) {
        store_checkpoint_name(self->checkpoint_seq, name);
        return self->checkpoint_seq == store->checkpoint_seqs[0] ||
               self->checkpoint_seq == store->checkpoint_seqs[1];
    }
    const struct segment *segment = self->segment = segment_now(store);
    if (!segment)
        return false;
    if (self->step == SCRUB_RECORDS) {
        segment_name_print(&segment->name, ".seg", name);
        ret_file->end = atomic_load(&segment->end);
        ret_file->check = check_records;
    } else if (self->step == SCRUB_ROWS) {
        segment_name_print(&segment->name, ".row", name);
        ret_file->end = segment->row_map.len;
        ret_file->check = check_rows;
    } else {
        segment_name_print(&segment->name, ".dead", name);
        ret_file->end = dead_file_bytes(segment);
        ret_file->check = check_dead;
    }
    return true;
}

/* After the last item: none is missing. */
static bool is_complete(const struct store_scrub *self)
{
    if (self->step == SCRUB_CHECKPOINT)
        return checkpoint_walk_is_over(&self->blocks);
    return self->step != SCRUB_RECORDS || verify_walk_is_over(self->segment, &self->walk);
}

static void check_file(struct storage_store *store, const struct io_scrub_file *file,
                       struct io_scrub_report *report)
{
    struct store_scrub *self = &store->scrub;
    uint64_t from = self->offset;
    bool done = false;
    err e = io_scrub_slice(file, &self->offset, &done);
    report->checked_bytes = self->offset - from;
    report->must_wait = err_is(e, ERR_AGAIN);
    bool is_damaged = err_is(e, ERR_CORRUPT) || (done && !is_complete(self));
    if (is_damaged) {
        (void)snprintf(report->file, sizeof(report->file), "%.63s", file->name);
        report->offset = self->offset;
        report->is_mended = self->may_mend && mend(store, file->name);
    }
    if (is_damaged || done)
        next_file(store);
}

void store_scrub_slice(struct storage_store *store, struct io_scrub_report *ret_report)
{
    struct store_scrub *self = &store->scrub;
    char name[STORE_FILE_NAME_BYTES];
    struct io_scrub_file file;
    *ret_report = (struct io_scrub_report){0};
    if (self->step == SCRUB_IDLE) {
        self->last_first = store->written_seq + 1;
        enter_segment(store, 0);
    }
    while (self->step != SCRUB_IDLE && !find_file(store, name, &file))
        next_file(store);
    if (self->step != SCRUB_IDLE)
        check_file(store, &file, ret_report);
    self->segment = NULL;
    ret_report->slices_left = slices_left(store);
}
