/* Checkpoints: the index, and which changes of which segment file are dead.
 *
 * A change that a compaction has marked dead may be all that is left of a deleted key: once the
 * deletion itself is cleaned away, nothing but the mark says that the key is gone. So each start
 * must find every mark again.
 *
 * Invariant: a checkpoint's floor says that every mark which the sweep made up to there is on the
 * disk. The mark of a change lies
 *   - in the checkpoint, beside the name and generation of the segment file that held the change
 *     when the checkpoint began, or
 *   - in the segment file that replaced that one, or in the `.dead` file beside it.
 * A start sweeps behind the floor again and finds all later marks by itself.
 *
 * How it is kept:
 *  1. Marks are made before the view with their floor is published; begin() reads the floor first,
 *     then the marks.
 *  2. A cleaning reads the marks of a change when it copies the change. So a file that is made
 *     while a checkpoint exists holds all marks up to that checkpoint's floor.
 *  3. No checkpoint begins between a cleaning's first copied change and the moment when the new
 *     file has taken over all marks that were made meanwhile (CLEAN_COPY, CLEAN_CARRY). Such a
 *     checkpoint would name the old file, and the new one would lack the marks.
 *
 * A checkpoint is due after changes of an eighth of the keys and 262,144 more, after deletions
 * of an eighth, after eight times its own size of log, or after a long sweep. Flushes wait if
 * they outrun it. Each change pays for writing at most eight keys. A start after a crash
 * replays at most about twice those changes. */
#include "base/bug.h"
#include "base/check.h"
#include "base/moves.h"
#include "storage/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>

#define CHECKPOINT_BYTES_MIN ((uint64_t)16 << 20)
#define FILL_BYTES_AN_ITEM   128 /* 2,048 items under one guard: well below a millisecond */
/* A checkpoint is due once the changes since the last one are this part of its items, */
#define DUE_PART 8
/* or take this many times its bytes. */
#define DUE_SIZES 8
/* Of puts, there must be one more for so many bytes of the least distance. Replaying those takes a
 * moment, and they spare a store of a million keys two of three checkpoints. Deletions get no such
 * allowance, because they wait for two checkpoints before they can be cleaned. */
#define DUE_EXTRA_BYTES 64
/* The rules that count changes make each of them pay for DUE_PART items. If an item is larger than
 * this on average, that would hold writes for seconds, so checkpoints are rarer and may lag. */
#define LONG_ITEM_BYTES 4096
/* A swept change counts as so much new log towards the least distance. */
#define SWEPT_CHANGE_BYTES 128
/* Replaying changes of this part of the keys takes about as long as writing all keys. */
#define STOP_PART      32
#define STOP_BYTES_MIN ((uint64_t)1 << 20) /* less new log is replayed in no time */
/* After this many times the least distance, a checkpoint no longer waits for an idle moment. */
#define URGENT_DISTANCES    8
#define URGENT_CLEAN_SLICES 8

void store_checkpoint_name(uint64_t seq, char out[STORE_FILE_NAME_BYTES])
{
    int n = snprintf(out, STORE_FILE_NAME_BYTES, "%016" PRIx64 ".checkpoint", seq);
    CHECK(n > 0 && n < STORE_FILE_NAME_BYTES);
}

static const char tmp_name[] = "checkpoint.tmp";

static uint64_t changes_since(const struct storage_store *self, uint64_t seq)
{
    return self->written_seq > seq ? self->written_seq - seq : 0;
}

static uint64_t least_bytes(const struct storage_store *self)
{
    return self->config.checkpoint_bytes ? self->config.checkpoint_bytes : CHECKPOINT_BYTES_MIN;
}

static bool are_long(uint64_t items, uint64_t bytes)
{
    return bytes > CHECKPOINT_BYTES_MIN && bytes / LONG_ITEM_BYTES > items;
}

/* The distance between checkpoints grows with the index, so that their cost for each change stays
 * the same, and a replay takes about as long as loading the checkpoint. */
static bool is_due(const struct storage_store *self)
{
    uint64_t many = self->checkpoint_items / DUE_PART, extra = least_bytes(self) / DUE_EXTRA_BYTES;
    bool are_many =
        changes_since(self, self->checkpoint_seqs[0]) > many + extra || self->log_deletions > many;
    if (are_long(self->checkpoint_items, self->checkpoint_size))
        are_many = are_many && self->log_bytes > self->checkpoint_size / 2;
    bool is_old = are_many || self->log_bytes > self->checkpoint_size * DUE_SIZES;
    return self->checkpoint.wanted || (self->log_bytes > least_bytes(self) && is_old);
}

/* A long sweep makes a checkpoint due even if little is written. It may have emptied the index,
 * each start would repeat it, and its deletions wait to be cleaned. */
static bool is_long_sweep(const struct storage_store *self, uint64_t floor)
{
    uint64_t swept = floor > self->checkpoint_floor ? floor - self->checkpoint_floor : 0;
    return swept > self->checkpoint_items / DUE_PART &&
           swept > least_bytes(self) / SWEPT_CHANGE_BYTES && !self->disk_full;
}

static uint64_t items_written(const struct store_checkpoint *checkpoint)
{
    return checkpoint->writer.head_count + checkpoint->writer.entry_count;
}

bool store_checkpoint_saves_time(const struct storage_store *self)
{
    uint64_t changes = changes_since(self, self->checkpoint_seqs[0]);
    return self->log_bytes >= STOP_BYTES_MIN && (changes > self->checkpoint_items / STOP_PART ||
                                                 self->log_bytes > self->checkpoint_size);
}

static void move_to(struct store_checkpoint *self, enum store_checkpoint_step step)
{
    static const unsigned moves[] = {
        [CHECKPOINT_IDLE] = MOVE_TO(CHECKPOINT_FILL),
        [CHECKPOINT_FILL] = MOVE_TO(CHECKPOINT_WAIT) | MOVE_TO(CHECKPOINT_IDLE),
        [CHECKPOINT_WAIT] = MOVE_TO(CHECKPOINT_IDLE),
    };
    DCHECK(move_is_legal(moves, self->step, step));
    self->step = step;
}

static void end(struct storage_store *self)
{
    move_to(&self->checkpoint, CHECKPOINT_IDLE);
    checkpoint_writer_done(&self->checkpoint.writer);
    io_close(self->fs, self->checkpoint.file.file);
    self->checkpoint = (struct store_checkpoint){0};
}

void store_checkpoint_abandon(struct storage_store *self)
{
    if (self->checkpoint.step == CHECKPOINT_IDLE)
        return;
    end(self);
    store_file_unlink(self, tmp_name);
}

/* Rule 3. */
static bool marks_move(const struct storage_store *self)
{
    return self->clean.step == CLEAN_CARRY ||
           (self->clean.step == CLEAN_COPY && !BUG(checkpoint_in_a_cleaning));
}

static bool begin(struct storage_store *self)
{
    struct store_checkpoint *checkpoint = &self->checkpoint;
    struct checkpoint_info info;
    if (!self->source || marks_move(self) || !(is_due(self) || is_long_sweep(self, self->floor)) ||
        store_now_ns(self) < self->retry_ns ||
        !self->source->begin(self->source->ctx, self->slot, &info))
        return false;
    /* The source's floor may be far lower: deletions at the compacted revision are not swept. */
    if (!is_due(self) && !is_long_sweep(self, info.floor))
        return false;
    self->checkpoint_floor = info.floor;
    if (info.seq == self->checkpoint_seqs[0] || info.seq == 0) {
        checkpoint->wanted = false;
        self->log_bytes = self->log_deletions = 0;
        return false;
    }
    if (!err_ok(store_file_create(self, tmp_name, 0, &checkpoint->file.file))) {
        self->retry_ns = store_now_ns(self) + 1000000000u;
        return false;
    }
    checkpoint->file.started = checkpoint->file.waited = 0;
    checkpoint->info = info;
    checkpoint->offset = 0;
    checkpoint_writer_init(&checkpoint->writer, self->config.owner, &info);
    /* Rule 1. */
    for (unsigned i = 0; i < self->segment_count; i++)
        checkpoint_writer_segment(&checkpoint->writer, self->segments[i]);
    move_to(checkpoint, CHECKPOINT_FILL);
    self->log_bytes = self->log_deletions = 0;
    return true;
}

/* Writes what the writer has made. False: the disk is full, it was abandoned. */
static bool put_out(struct storage_store *self)
{
    struct store_checkpoint *checkpoint = &self->checkpoint;
    struct bytes out = buf_bytes(&checkpoint->writer.out);
    if (!err_ok(store_bulk_write(self, &checkpoint->file, out, checkpoint->offset, tmp_name))) {
        store_checkpoint_abandon(self);
        self->retry_ns = store_now_ns(self) + 1000000000u;
        return false;
    }
    checkpoint->offset += out.len;
    buf_clear(&checkpoint->writer.out);
    return true;
}

static void fill(struct storage_store *self)
{
    struct store_checkpoint *checkpoint = &self->checkpoint;
    size_t slice_bytes = store_slice_bytes(self);
    unsigned items = (unsigned)(slice_bytes / FILL_BYTES_AN_ITEM);
    bool more = true;
    while (more && checkpoint->writer.out.len < slice_bytes)
        more = self->source->fill(self->source->ctx, self->slot, &checkpoint->writer, items);
    if (!more)
        checkpoint_writer_end(&checkpoint->writer);
    if (put_out(self) && !more)
        move_to(checkpoint, CHECKPOINT_WAIT);
}

static void publish(struct storage_store *self)
{
    struct store_checkpoint *checkpoint = &self->checkpoint;
    /* It displaces an older one, and lets deletions go. So it must be whole, and the newest. */
    CHECK(checkpoint->step == CHECKPOINT_WAIT && checkpoint->writer.out.len == 0);
    DCHECK(checkpoint->info.seq > self->checkpoint_seqs[0]);
    /* After a crash, no head may name a change that the segments have lost. */
    CHECK(checkpoint->writer.greatest_seq <= self->synced_seq || BUG(checkpoint_ahead_of_log));
    char name[STORE_FILE_NAME_BYTES];
    store_checkpoint_name(checkpoint->info.seq, name);
    err e = io_sync(self->fs, checkpoint->file.file);
    if (err_ok(e))
        e = io_rename(self->fs, self->dir, tmp_name, self->dir, name);
    if (!err_ok(e))
        store_fatal(self, "sync and rename", name, e);
    store_dir_sync(self);
    uint64_t old = self->checkpoint_seqs[1];
    self->checkpoint_seqs[1] = self->checkpoint_seqs[0];
    self->checkpoint_seqs[0] = checkpoint->info.seq;
    self->checkpoint_size = checkpoint->offset;
    self->checkpoint_items = items_written(checkpoint);
    self->clean.due = true; /* deletions that it reflects may go */
    end(self);
    if (old) {
        store_checkpoint_name(old, name);
        store_file_unlink(self, name);
    }
}

bool store_checkpoint_work(struct storage_store *self)
{
    switch (self->checkpoint.step) {
    case CHECKPOINT_IDLE:
        return begin(self);
    case CHECKPOINT_FILL:
        fill(self);
        return true;
    case CHECKPOINT_WAIT:
        /* The heads may be ahead of what was flushed: the next flush brings the rest. A frame
         * behind them closes them; it too is synced. */
        if (BUG(checkpoint_ahead_of_log)) {
            publish(self);
            return true;
        }
        if (self->frame.seq < self->checkpoint.writer.greatest_seq)
            return false;
        store_sync_now(self);
        store_reply(self);
        publish(self);
        return true;
    }
    return false;
}

/* Whether the checkpoint in progress would not be filled before the next one is due. */
static bool fill_lags(const struct storage_store *self, bool is_urgent)
{
    const struct store_checkpoint *checkpoint = &self->checkpoint;
    uint64_t items = items_written(checkpoint);
    return (items < changes_since(self, checkpoint->info.seq) * DUE_PART &&
            !are_long(items, checkpoint->offset)) ||
           (is_urgent && checkpoint->offset < self->log_bytes / DUE_SIZES);
}

void store_checkpoint_keep_up(struct storage_store *self)
{
    bool is_urgent = self->log_bytes / URGENT_DISTANCES > least_bytes(self);
    while (self->checkpoint.step == CHECKPOINT_FILL && fill_lags(self, is_urgent))
        fill(self);
    if (!is_urgent || self->checkpoint.step == CHECKPOINT_FILL || store_checkpoint_work(self))
        return;
    /* Rule 3: a cleaning that gets no idle moment either would block checkpoints for ever. */
    if (store_wants_write(self) && is_due(self))
        for (unsigned i = 0; i < URGENT_CLEAN_SLICES && marks_move(self); i++)
            (void)store_clean_work(self);
}
