/* Cleaning: replaces a run of sealed segments by one without their dead records. revlog/cleaning.h
 * says which records may go. Each call of store_clean_work does one slice of a step:
 *
 *     IDLE        picks the run
 *     SAVE_DEAD   makes the dead bits of older segments durable
 *     COPY        copies the live records into a .tmp file, then names and publishes the result
 *     CARRY       waits until no reader has the inputs, gives the result the dead bits that were set
 *                 meanwhile, and lets the inputs go
 *
 * The rename is the only step that changes which segments a start uses. Before it, a start removes
 * the unfinished files. After it, the result's higher generation hides the inputs.
 *
 * A slice of cleaning ends where its read-ahead does. Beyond it, a sparse segment would be read
 * one page at a time. */
#include "base/array.h"
#include "base/bug.h"
#include "base/check.h"
#include "base/err_system.h"
#include "base/moves.h"
#include "base/pages.h"
#include "storage/storage_internal.h"

#include <stdio.h>
#include <stdlib.h>

#define DEAD_PERCENT 50
/* etcd's alert fires if the files reach 95 % of the quota. Under random overwrites this share keeps
 * live keys of two thirds of the quota below that, for a quarter more writes. Doing so for 72 %
 * would cost 30 % more. */
#define DEAD_PERCENT_NEAR_QUOTA 35
#define NEAR_QUOTA_PERCENT      85
#define READ_TRIES              10 /* then the member exits with the system's reason */
#define READ_RETRY_NS           (200 * NS_PER_MS)
#define CARRY_BYTES_A_ROW       4  /* 65,536 rows a slice */
#define LAG_SEGMENTS            16 /* less than this is no reason to hurry */
/* Slices of work for each slice that is written, at most. Freeing a slice's space takes one to copy
 * what lives, and the rest for syncs and checkpoints. */
#define KEEP_UP_SLICES 4
#define GROWTH_PART    16 /* writes pay that much once a lagging store has grown by this part */

static void move_to(struct storage_store *self, enum store_clean_step step)
{
    static const unsigned moves[] = {
        [CLEAN_IDLE] = MOVE_TO(CLEAN_SAVE_DEAD) | MOVE_TO(CLEAN_IDLE),
        [CLEAN_SAVE_DEAD] = MOVE_TO(CLEAN_COPY) | MOVE_TO(CLEAN_IDLE),
        [CLEAN_COPY] = MOVE_TO(CLEAN_CARRY) | MOVE_TO(CLEAN_IDLE),
        [CLEAN_CARRY] = MOVE_TO(CLEAN_IDLE),
    };
    DCHECK(move_is_legal(moves, self->clean.step, step));
    DCHECK(!self->clean.writer.segment); /* an unfinished result never outlives its step */
    /* Before anything is dropped, the dead bits of all older segments have been looked at. */
    CHECK(step != CLEAN_COPY || self->clean.next == self->clean.plan.first);
    self->clean.step = step;
}

/* The segments that may be cleaned: closed by a frame, durable, and never the one that a start
 * would append to. */
static struct segment_table *table_of(const struct storage_store *self)
{
    struct segment_table *table = segment_table_new(self->segment_count);
    for (unsigned i = 0; i < self->segment_count; i++) {
        struct segment *segment = self->segments[i];
        if (segment->name.last > self->frame.seq || segment->name.last > self->synced_seq ||
            (!self->is_open && i + 1 == self->segment_count))
            break;
        segment_table_put(table, segment);
    }
    return table;
}

/* As far as the kept checkpoints and a floor let deletions go. */
static uint64_t deletion_limit(const struct storage_store *self, uint64_t floor)
{
    uint64_t limit = self->checkpoint_seqs[1]; /* the older one; 0 where there are not two */
    return limit < floor && !BUG(tombstone_cleaned_early) ? limit : floor;
}

/* A compaction sweeps the small buckets too. */
static uint64_t bucket_floor(const struct storage_store *self)
{
    return self->bucket_floor > self->floor ? self->bucket_floor : self->floor;
}

/* Removes an unfinished result. The inputs stay as they are. */
static void output_discard(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    if (!clean->writer.segment)
        return;
    /* The next try may use the same name, and marks of this one would count there. */
    static const char *const beside[] = {".row", ".dead"};
    for (unsigned i = 0; i < COUNT(beside); i++) {
        char name[SEGMENT_NAME_BYTES];
        segment_name_print(&clean->writer.segment->name, beside[i], name);
        store_file_unlink(self, name);
    }
    store_unmap(self, clean->writer.segment->map);
    segment_free(clean->writer.segment);
    segment_writer_done(&clean->writer);
    io_close(self->fs, clean->file.file);
    store_file_unlink(self, clean->tmp);
}

static void ahead_close(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    if (clean->ahead.is_open)
        io_close(self->fs, clean->ahead.file);
    clean->ahead.is_open = false;
    free(clean->ahead.bytes);
    clean->ahead.bytes = NULL;
}

/* Ends cleaning until it is due again, and a defragmentation with this result. */
static void stop(struct storage_store *self, err result)
{
    ahead_close(self);
    move_to(self, CLEAN_IDLE);
    self->clean.due = self->clean.borrows = false;
    store_defragment_end(self, result);
}

/* Cleaning needs space before it frees any. It begins again in the space of a spare, if one is
 * left.
 */
static void no_space(struct storage_store *self)
{
    if (!store_spare_remove(self)) {
        stop(self, ERR_DISK_FULL);
        return;
    }
    ahead_close(self);
    move_to(self, CLEAN_IDLE);
    self->clean.borrows = true;
}

static uint64_t size_bytes(const struct storage_store *self)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < self->segment_count; i++)
        bytes += atomic_load_explicit(&self->segments[i]->end, memory_order_relaxed);
    return bytes;
}

void storage_store_set_quota(struct storage_store *self, uint64_t quota_bytes)
{
    self->quota_bytes = quota_bytes;
}

static unsigned dead_percent(const struct storage_store *self)
{
    bool is_near =
        self->quota_bytes && size_bytes(self) > self->quota_bytes / 100 * NEAR_QUOTA_PERCENT;
    return is_near ? DEAD_PERCENT_NEAR_QUOTA : DEAD_PERCENT;
}

/* Picks the run that frees most. Returns false if there was nothing to do. */
static bool start(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    bool asked = self->defragment.runs;
    if (clean->retry_ns && store_now_ns(self) < clean->retry_ns)
        return false;
    clean->retry_ns = 0;
    if (!clean->due)
        return false;
    if (clean->blocked) {
        stop(self, ERR_CORRUPT);
        return asked;
    }
    struct cleaning_limits limits = {
        .segment_bytes = store_segment_bytes(self),
        .small_bytes = store_small_bytes(self),
        .drop_up_to = {[MVCC_PUT] = self->floor,
                       [MVCC_TOMBSTONE] = deletion_limit(self, self->floor),
                       [MVCC_BUCKET_PUT] = bucket_floor(self),
                       [MVCC_BUCKET_DELETE] = deletion_limit(self, bucket_floor(self))},
        .dead_percent = dead_percent(self),
        .oldest_only = self->disk_full,
    };
    struct segment_table *table = table_of(self);
    unsigned count = table->count;
    bool found = cleaning_pick(table, &limits, &clean->plan) ||
                 store_defragment_pick(self, table, limits, &clean->plan);
    if (found)
        cleaning_run_init(&clean->run, table, &clean->plan, &limits);
    free(table);
    if (!found) {
        err e = store_defragment_reach(self, count);
        if (err_ok(e) || err_is(e, ERR_AGAIN))
            return err_ok(e);
        stop(self, err_is(e, ERR_NOT_FOUND) ? OK : e);
        return asked; /* its reply is to go out */
    }
    clean->next = 0;
    clean->floor = self->floor;
    clean->defragmentation = self->defragment.number;
    move_to(self, CLEAN_SAVE_DEAD);
    return true;
}

/* Saves the dead bits of older segments, before the records that superseded theirs are dropped
 * (cleaning.h). */
static void save_dead(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    uint64_t save_floor = cleaning_run_save_floor(&clean->run, MVCC_PUT);
    uint64_t save_bucket_floor = cleaning_run_save_floor(&clean->run, MVCC_BUCKET_PUT);
    while (clean->next < clean->plan.first) {
        struct segment *older = self->segments[clean->next++];
        struct store_files *files = store_files_of(older);
        uint64_t count = atomic_load_explicit(&older->dead->count, memory_order_relaxed);
        bool saved =
            files->saved_floor >= save_floor && (files->saved_floor >= save_bucket_floor ||
                                                 files->saved_bucket_floor >= save_bucket_floor);
        if (saved || count == files->saved_count || BUG(dead_bits_not_saved))
            continue;
        struct buf bits AUTO(buf_done);
        buf_init(&bits, 0);
        dead_file_encode(older, &(struct dead_file){self->floor, self->synced_seq}, &bits);
        char name[SEGMENT_NAME_BYTES];
        segment_name_print(&older->name, ".dead", name);
        if (!err_ok(store_file_make(self, name, buf_bytes(&bits)))) {
            no_space(self);
            return;
        }
        files->has_dead_file = true;
        files->saved_floor = self->floor;
        files->saved_bucket_floor = self->bucket_floor;
        files->saved_count = count;
        return; /* one a slice */
    }
    store_dir_sync(self);
    if (clean->is_held)
        stop(self, OK);
    else
        move_to(self, CLEAN_COPY);
}

void storage_store_hold_cleaning(struct storage_store *self)
{
    self->clean.is_held = true;
}

/* Allocates only what the plan keeps. If it asked for the size of the inputs, a nearly full disk
 * could never be cleaned. */
static err output_begin(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    struct segment_name name = cleaning_run_name(&clean->run);
    uint64_t bytes = cleaning_run_bytes(&clean->run);
    char seg[SEGMENT_NAME_BYTES];
    segment_name_print(&name, ".seg", seg);
    int n = snprintf(clean->tmp, sizeof(clean->tmp), "%s.tmp", seg);
    CHECK(n > 0 && n < (int)sizeof(clean->tmp));
    clean->file = (struct io_bulk){0};
    TRY(store_file_create(self, clean->tmp, bytes, &clean->file.file));
    void *address;
    err e = io_map(self->fs, clean->file.file, IO_MAP_READ, 0, bytes, &address);
    if (!err_ok(e))
        store_fatal(self, "map", clean->tmp, e);
    segment_writer_begin(&clean->writer, name, self->config.owner, self->synced_seq,
                         store_nonce(self), bytes_of(address, bytes));
    return OK;
}

static err output_write(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    TRY(store_bulk_write(self, &clean->file, segment_writer_planned(&clean->writer),
                         clean->writer.out_offset, clean->tmp));
    segment_writer_written(&clean->writer);
    return OK;
}

/* Rows and dead bits are made durable first, because a start trusts a segment as soon as it has its
 * name. */
static err output_publish(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    struct segment *draft = clean->writer.segment;
    struct segment_name name = draft->name;
    /* The name hides the inputs. So the result must be whole, and hold no change that a start
     * would cut off. */
    CHECK(clean->run.done && segment_writer_planned(&clean->writer).len == 0);
    CHECK(name.last <= self->synced_seq);
    /* It hides exactly its inputs, which are then deleted. */
    CHECK(name.first == clean->run.inputs[0]->name.first &&
          name.last == clean->run.inputs[clean->run.count - 1]->name.last);
    for (unsigned i = 0; i < clean->run.count; i++)
        CHECK(name.generation > clean->run.inputs[i]->name.generation);
    char seg[SEGMENT_NAME_BYTES], file[SEGMENT_NAME_BYTES];
    TRY(store_row_file_make(self, draft, &name));
    bool has_dead = atomic_load_explicit(&draft->dead->count, memory_order_relaxed) > 0;
    if (has_dead) {
        struct buf bytes AUTO(buf_done) = {0};
        segment_name_print(&name, ".dead", file);
        dead_file_encode(draft, &(struct dead_file){clean->floor, self->synced_seq}, &bytes);
        TRY(store_file_make(self, file, buf_bytes(&bytes)));
        store_dir_sync(self); /* two names that are not synced may arrive in any order */
    }
    segment_name_print(&name, ".seg", seg);
    err e = io_truncate(self->fs, clean->file.file, clean->writer.out_offset);
    if (err_ok(e))
        e = io_sync(self->fs, clean->file.file);
    if (err_ok(e))
        e = io_rename(self->fs, self->dir, clean->tmp, self->dir, seg);
    if (!err_ok(e))
        store_fatal(self, "sync and rename", seg, e);
    store_dir_sync(self);

    struct segment_dead *dead = draft->dead;
    draft->dead = NULL;
    struct segment *result;
    e = store_sealed_open(self, &name, dead, &result);
    if (!err_ok(e))
        store_fatal(self, "open", seg, e);
    store_files_of(result)->has_dead_file = has_dead;
    store_files_of(result)->saved_floor = clean->floor;
    store_files_of(result)->defragmentation = clean->defragmentation;
    store_unmap(self, draft->map);
    segment_free(draft);
    segment_writer_done(&clean->writer);
    io_close(self->fs, clean->file.file);
    for (unsigned i = 0; i < clean->run.count; i++)
        store_files_of(clean->run.inputs[i])->obsolete = true;
    clean->result = result;
    ahead_close(self);
    clean->came_count = clean->failed_reads = 0;
    memset(clean->came, 0, sizeof(clean->came));
    clean->carry_row = 0;
    clean->borrows = false;
    move_to(self, CLEAN_CARRY);
    store_publish(self, name.first, name.last, result);
    return OK;
}

static err ahead_open(struct storage_store *self, unsigned input)
{
    struct store_clean *clean = &self->clean;
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&clean->run.inputs[input]->name, ".seg", name);
    ahead_close(self);
    err e = io_open(self->fs, self->dir, name, IO_READ, 0, &clean->ahead.file);
    if (err_is(e, ERR_IO)) /* of the directory, perhaps: it says nothing of the file's bytes */
        store_fatal(self, "open", name, e);
    TRY(e);
    clean->ahead.is_open = true;
    clean->ahead.bytes = malloc(store_slice_bytes(self));
    CHECK(clean->ahead.bytes != NULL);
    clean->ahead.input = input;
    clean->ahead.offset = 0;
    return OK;
}

/* Reads what the next slice copies in large pieces: the mapping alone would fault it in page by
 * page, and an unreadable page is an error here, not a signal. */
static err read_ahead(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    const struct cleaning_run *run = &clean->run;
    const struct segment *from = run->inputs[run->input];
    if (!clean->ahead.is_open || clean->ahead.input != run->input)
        TRY(ahead_open(self, run->input));
    const struct bytes window = cleaning_run_window(run, store_slice_bytes(self));
    if (!window.len)
        return OK;
    (void)pages_read_ahead(bytes_of(from->rows + run->row,
                                    (segment_row_count(from) - run->row) * sizeof(from->rows[0])));
    uint64_t at = (uint64_t)(window.data - from->map.data);
    if (at > clean->ahead.offset)
        clean->ahead.offset = at; /* what lies between is dead */
    while (clean->ahead.offset < at + window.len) {
        size_t got;
        TRY(io_read(self->fs, clean->ahead.file, clean->ahead.bytes, store_slice_bytes(self),
                    clean->ahead.offset, &got));
        clean->ahead.offset += store_slice_bytes(self);
    }
    return OK;
}

/* Reports damaged bytes and stops cleaning. */
static void blocked(struct storage_store *self, err e)
{
    struct store_clean *clean = &self->clean;
    const struct segment *bad = clean->run.inputs[clean->run.input];
    segment_fault_at(bad, clean->run.row, &store_reply(self)->status.fault);
    store_reply(self)->status.fault_is_unread = err_is(e, ERR_IO);
    output_discard(self);
    stop(self, ERR_CORRUPT);
    clean->blocked = true;
}

/* A member waits for descriptors as long as it takes, as it does for all files. */
static void read_later(struct storage_store *self, err e)
{
    struct store_clean *clean = &self->clean;
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&clean->run.inputs[clean->run.input]->name, ".seg", name);
    if (!err_lacks_descriptor(e) && ++clean->failed_reads == READ_TRIES)
        store_fatal(self, "read", name, e);
    output_discard(self);
    ahead_close(self);
    move_to(self, CLEAN_IDLE);
    clean->retry_ns = store_now_ns(self) + READ_RETRY_NS;
}

/* One slice of the copy. Damaged input stops cleaning; other errors make it begin again. */
static void copy(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    if (!clean->writer.segment) {
        if (!err_ok(output_begin(self)))
            no_space(self);
        return;
    }
    err e = read_ahead(self);
    if (err_ok(e))
        e = cleaning_run_copy(&clean->run, &clean->writer, store_slice_bytes(self));
    if (e.code && !err_is(e, ERR_DISK_FULL)) {
        if (err_may_pass(e))
            read_later(self, e);
        else
            blocked(self, e);
        return;
    }
    if (err_ok(e))
        e = output_write(self);
    if (err_ok(e) && clean->run.done)
        e = output_publish(self);
    if (!err_ok(e)) {
        output_discard(self);
        no_space(self);
    }
}

void store_clean_inputs_free(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    if (clean->step != CLEAN_CARRY)
        return;
    move_to(self, CLEAN_IDLE); /* so that they are not taken for inputs again */
    for (unsigned i = 0; i < clean->run.count; i++)
        if (clean->came[i])
            mailbox_post(&self->released, &store_files_of(clean->run.inputs[i])->node);
    (void)store_files_reclaim(self);
}

/* The sweep may have marked records in the inputs after they were copied. Those bits are final only
 * when the core has released all inputs. */
static bool carry(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    (void)store_files_reclaim(self);
    if (clean->came_count < clean->run.count)
        return false; /* readers, or a reply that the core has not seen yet */
    bool more = false;
    uint32_t rows = (uint32_t)(store_slice_bytes(self) / CARRY_BYTES_A_ROW);
    err e = cleaning_run_carry(&clean->run, clean->result, &clean->carry_row, rows, &more);
    if (!err_ok(e)) { /* the next start makes the rows anew */
        char name[SEGMENT_NAME_BYTES];
        segment_name_print(&clean->result->name, ".row", name);
        store_fatal(self, "reading the rows that went into", name, e);
    }
    if (!more) {
        store_clean_inputs_free(self);
        store_reply(self); /* the core measures the store again, now with these marks */
    }
    return true;
}

bool store_clean_work(struct storage_store *self)
{
    switch (self->clean.step) {
    case CLEAN_IDLE:
        return start(self);
    case CLEAN_SAVE_DEAD:
        save_dead(self);
        return true;
    case CLEAN_COPY:
        copy(self);
        return true;
    case CLEAN_CARRY:
        return carry(self);
    }
    return false;
}

/* One large compaction makes most of a store dead, but fills no disk. So the price begins at
 * nothing, and rises only for as long as the files grow. */
uint64_t store_clean_slices_owed(struct storage_store *self)
{
    struct store_clean *clean = &self->clean;
    uint64_t slice_bytes = store_slice_bytes(self), written = clean->unpaid_bytes;
    if (written < slice_bytes)
        return 0;
    clean->unpaid_bytes = 0;
    uint64_t all = size_bytes(self), dead = 0;
    for (unsigned i = 0; i < self->segment_count; i++)
        dead += segment_dead_bytes(self->segments[i]);
    bool lags = dead * 100 > all * DEAD_PERCENT && dead > LAG_SEGMENTS * store_segment_bytes(self);
    if (!lags || !clean->least_bytes || all < clean->least_bytes) {
        clean->least_bytes = all;
        return 0;
    }
    uint64_t growth = all - clean->least_bytes, full = clean->least_bytes / GROWTH_PART;
    uint64_t slices = written * KEEP_UP_SLICES / slice_bytes;
    return growth >= full ? slices : slices * growth / full;
}

void store_clean_abandon(struct storage_store *self)
{
    if (self->clean.step == CLEAN_COPY)
        output_discard(self);
    if (self->clean.step != CLEAN_CARRY)
        stop(self, ERR_STOPPED);
}
