#include "revlog/tail.h"

#include "base/check.h"
#include "base/pause.h"
#include "revlog/tombstones.h"

#include <stdlib.h>

#define CHUNK_RECORDS    256
#define SLAB_BYTES       ((size_t)64 << 10)
#define SLAB_OWN_BYTES   (SLAB_BYTES / 4) /* a blob from here on gets a slab to itself */
#define DIR_CHUNKS_FIRST 64
#define TRIM_STEPS_MAX   65536 /* a call stays far below a millisecond; the next one goes on */
#define TRIM_STEPS_EACH  8     /* by each append, so that what trim left is made up for */
#define GAPS_MAX 256 /* the tail is full from here on, because readers search them in turn */

struct chunk {
    struct epoch_item retired;
    uint64_t number;       /* seq / CHUNK_RECORDS */
    uint64_t bytes_before; /* cost of all changes ever appended before the first in here */
    struct mvcc_record records[CHUNK_RECORDS];
};

/* Finds a chunk by number & mask. Replaced by a larger one when it is full. */
struct directory {
    struct epoch_item retired;
    uint64_t mask;
    _Atomic(struct chunk *) chunks[];
};

struct slab {
    struct epoch_item retired;
    struct slab *next;
    uint64_t last_seq; /* of the blobs in here */
    size_t used;
    size_t capacity;
    uint8_t data[] __attribute__((counted_by(capacity)));
};

/* The seqs of a mass deletion. Their slots stay empty, and chunks wholly inside are never made. */
struct gap {
    struct epoch_item retired; /* first */
    _Atomic(struct gap *) next;
    uint64_t first, last;
    uint64_t bytes_before; /* as of a chunk */
    struct tombstones *tombstones;
};

struct tail {
    struct epoch *epoch;
    struct tail_limits limits;
    _Atomic(struct directory *) directory;
    _Atomic uint64_t first; /* found from here */
    _Atomic uint64_t last;  /* to here */
    uint64_t first_chunk;   /* number of the oldest that the directory holds */
    uint64_t end_chunk;     /* one behind the newest */
    struct slab *slabs;     /* oldest first */
    struct slab *newest_slab;
    _Atomic(struct gap *) gaps; /* oldest first */
    unsigned gap_count;
    atomic_bool is_filling; /* a quarter of what makes it full */
    uint8_t *reserved;
    uint64_t written;
    uint64_t total_bytes;   /* cost of all changes ever appended, */
    uint64_t first_bytes;   /* of those before first, */
    uint64_t written_bytes; /* of those up to written */
};

static void *allocate(size_t bytes)
{
    void *p = malloc(bytes);
    CHECK(p != NULL);
    return p;
}

static uint64_t cost_of(const struct mvcc_record *record)
{
    return sizeof(*record) + record->blob.len;
}

static void chunk_free(struct epoch_item *item)
{
    free((char *)item - offsetof(struct chunk, retired));
}

static void directory_free(struct epoch_item *item)
{
    free((char *)item - offsetof(struct directory, retired));
}

static void slab_free(struct epoch_item *item)
{
    free((char *)item - offsetof(struct slab, retired));
}

static void gap_free(struct epoch_item *item)
{
    struct gap *gap = (struct gap *)item;
    tombstones_free(gap->tombstones);
    free(gap);
}

static struct gap *gap_at(const struct tail *self, uint64_t seq)
{
    struct gap *gap = atomic_load(&self->gaps);
    while (gap && gap->last < seq)
        gap = atomic_load(&gap->next);
    return gap && gap->first <= seq ? gap : NULL;
}

static struct directory *directory_new(uint64_t chunks)
{
    struct directory *self = allocate(sizeof(*self) + chunks * sizeof(self->chunks[0]));
    self->mask = chunks - 1;
    for (uint64_t i = 0; i < chunks; i++)
        atomic_init(&self->chunks[i], NULL);
    return self;
}

struct tail *tail_new(struct epoch *epoch, uint64_t last_seq, const struct tail_limits *limits)
{
    struct tail *self = allocate(sizeof(*self));
    *self = (struct tail){.epoch = epoch};
    if (limits)
        self->limits = *limits;
    if (!self->limits.keep_bytes)
        self->limits.keep_bytes = TAIL_KEEP_BYTES;
    if (!self->limits.max_bytes)
        self->limits.max_bytes = TAIL_MAX_BYTES;
    if (!self->limits.mass_keys)
        self->limits.mass_keys = TAIL_MASS_KEYS;
    atomic_init(&self->directory, directory_new(DIR_CHUNKS_FIRST));
    atomic_init(&self->first, last_seq + 1);
    atomic_init(&self->last, last_seq);
    self->written = last_seq;
    self->first_chunk = self->end_chunk = (last_seq + 1) / CHUNK_RECORDS;
    return self;
}

void tail_free(struct tail *self)
{
    if (!self)
        return;
    struct directory *dir = atomic_load_explicit(&self->directory, memory_order_relaxed);
    for (uint64_t n = self->first_chunk; n < self->end_chunk; n++)
        free(atomic_load_explicit(&dir->chunks[n & dir->mask], memory_order_relaxed));
    free(dir);
    for (struct slab *slab = self->slabs, *next; slab; slab = next) {
        next = slab->next;
        free(slab);
    }
    for (struct gap *gap = atomic_load(&self->gaps), *next; gap; gap = next) {
        next = atomic_load(&gap->next);
        gap_free(&gap->retired);
    }
    free(self);
}

static struct chunk *chunk_at(const struct tail *self, uint64_t number)
{
    struct directory *dir = atomic_load_explicit(&self->directory, memory_order_acquire);
    struct chunk *chunk =
        atomic_load_explicit(&dir->chunks[number & dir->mask], memory_order_acquire);
    return chunk && chunk->number == number ? chunk : NULL;
}

static void directory_grow(struct tail *self, struct directory *old, uint64_t number)
{
    uint64_t chunks = old->mask + 1;
    while (number - self->first_chunk >= chunks)
        chunks *= 2;
    struct directory *dir = directory_new(chunks);
    for (uint64_t n = self->first_chunk; n < self->end_chunk; n++) {
        struct chunk *chunk =
            atomic_load_explicit(&old->chunks[n & old->mask], memory_order_relaxed);
        atomic_init(&dir->chunks[n & dir->mask], chunk);
    }
    atomic_store_explicit(&self->directory, dir, memory_order_release);
    epoch_retire(self->epoch, &old->retired, directory_free);
}

static struct chunk *chunk_for_append(struct tail *self, uint64_t seq)
{
    uint64_t number = seq / CHUNK_RECORDS;
    if (number < self->end_chunk)
        return chunk_at(self, number);
    struct directory *dir = atomic_load_explicit(&self->directory, memory_order_relaxed);
    if (self->first_chunk == self->end_chunk) /* a gap may have been trimmed since */
        self->first_chunk = self->end_chunk = number;
    if (number - self->first_chunk > dir->mask) {
        directory_grow(self, dir, number);
        dir = atomic_load_explicit(&self->directory, memory_order_relaxed);
    }
    struct chunk *chunk = calloc(1, sizeof(*chunk));
    CHECK(chunk != NULL);
    chunk->number = number;
    chunk->bytes_before = self->total_bytes;
    atomic_store_explicit(&dir->chunks[number & dir->mask], chunk, memory_order_release);
    self->end_chunk = number + 1;
    return chunk;
}

uint8_t *tail_blob_reserve(struct tail *self, size_t bytes)
{
    struct slab *slab = self->newest_slab;
    if (!slab || slab->capacity - slab->used < bytes) {
        size_t capacity = bytes >= SLAB_OWN_BYTES ? bytes : SLAB_BYTES;
        slab = allocate(sizeof(*slab) + capacity);
        *slab = (struct slab){.capacity = capacity,
                              .last_seq = atomic_load_explicit(&self->last, memory_order_relaxed)};
        if (self->newest_slab)
            self->newest_slab->next = slab;
        else
            self->slabs = slab;
        self->newest_slab = slab;
    }
    self->reserved = slab->data + slab->used;
    return self->reserved;
}

/* Lets go of what lies before first as a whole. */
static void release_unreachable(struct tail *self)
{
    uint64_t first = atomic_load_explicit(&self->first, memory_order_relaxed);
    while (self->slabs != self->newest_slab && self->slabs->last_seq < first) {
        struct slab *slab = self->slabs;
        self->slabs = slab->next;
        epoch_retire(self->epoch, &slab->retired, slab_free);
    }
    struct directory *dir = atomic_load_explicit(&self->directory, memory_order_relaxed);
    while (self->first_chunk < self->end_chunk && self->first_chunk < first / CHUNK_RECORDS) {
        uint64_t at = self->first_chunk++ & dir->mask;
        struct chunk *chunk = atomic_load_explicit(&dir->chunks[at], memory_order_relaxed);
        atomic_store_explicit(&dir->chunks[at], NULL, memory_order_release);
        if (chunk)
            epoch_retire(self->epoch, &chunk->retired, chunk_free);
    }
}

static void drop_written(struct tail *self, unsigned steps, size_t keep_bytes)
{
    uint64_t first = atomic_load_explicit(&self->first, memory_order_relaxed);
    uint64_t before = first;
    while (steps-- && first <= self->written &&
           self->total_bytes - self->first_bytes > keep_bytes) {
        const struct chunk *chunk = chunk_at(self, first / CHUNK_RECORDS);
        CHECK(chunk != NULL); /* written gaps are dropped first */
        DCHECK(chunk->records[first % CHUNK_RECORDS].seq == first);
        self->first_bytes += cost_of(&chunk->records[first % CHUNK_RECORDS]);
        first++;
    }
    if (first == before)
        return;
    /* Store this before retiring anything, so that a reader who enters a guard later cannot find
     * it. */
    atomic_store_explicit(&self->first, first, memory_order_release);
    PAUSE_HERE("tail trim");
    release_unreachable(self);
}

/* Drops the written part of gaps, and everything before it. */
static void drop_written_gaps(struct tail *self)
{
    struct gap *gap;
    while ((gap = atomic_load(&self->gaps)) && gap->first <= self->written) {
        uint64_t last = gap->last < self->written ? gap->last : self->written;
        self->first_bytes = gap->bytes_before;
        atomic_store_explicit(&self->first, last + 1, memory_order_release);
        release_unreachable(self);
        if (last < gap->last)
            return;
        atomic_store(&self->gaps, atomic_load(&gap->next));
        self->gap_count--;
        epoch_retire(self->epoch, &gap->retired, gap_free);
    }
}

const struct mvcc_record *tail_append(struct tail *self, const struct mvcc_record *record)
{
    uint64_t seq = record->seq;
    CHECK(seq == atomic_load_explicit(&self->last, memory_order_relaxed) + 1);
    CHECK(mvcc_record_is_valid(record) && record->kind != MVCC_FRAME);
    const uint8_t *blob = record->blob.data;
    if (!self->reserved || blob != self->reserved) {
        uint8_t *copy = tail_blob_reserve(self, record->blob.len);
        if (record->blob.len)
            memcpy(copy, blob, record->blob.len);
        blob = copy;
    }
    struct slab *slab = self->newest_slab;
    CHECK(slab->capacity - slab->used >= record->blob.len);
    slab->used += record->blob.len;
    slab->last_seq = seq;
    self->reserved = NULL;

    struct chunk *chunk = chunk_for_append(self, seq);
    struct mvcc_record *stored = &chunk->records[seq % CHUNK_RECORDS];
    *stored = *record;
    stored->blob.data = blob;
    stored->crc = mvcc_record_crc(stored);
    self->total_bytes += cost_of(stored);
    PAUSE_HERE("tail publish");
    atomic_store_explicit(&self->last, seq, memory_order_release);
    drop_written(self, TRIM_STEPS_EACH, self->limits.keep_bytes);
    return stored;
}

bool tail_is_mass(const struct tail *self, uint64_t count)
{
    return count >= self->limits.mass_keys;
}

void tail_append_deletion(struct tail *self, const struct mass_deletion *deletion)
{
    CHECK(deletion->seq == tail_last(self) + 1 && deletion->count > 0);
    struct gap *gap = allocate(sizeof(*gap));
    *gap = (struct gap){.first = deletion->seq,
                        .last = deletion->seq + deletion->count - 1,
                        .bytes_before = self->total_bytes,
                        .tombstones = tombstones_new(deletion)};
    _Atomic(struct gap *) *end = &self->gaps;
    for (struct gap *older; (older = atomic_load(end));)
        end = &older->next;
    atomic_store(end, gap);
    self->gap_count++;
    atomic_store_explicit(&self->last, gap->last, memory_order_release);
}

void tail_shed(struct tail *self)
{
    bool is_filling =
        tail_unwritten_bytes(self) >= self->limits.max_bytes / 4 || self->gap_count >= GAPS_MAX / 4;
    atomic_store_explicit(&self->is_filling, is_filling, memory_order_relaxed);
    for (struct gap *gap = atomic_load(&self->gaps); gap; gap = atomic_load(&gap->next))
        tombstones_shed(gap->tombstones, self->epoch);
}

const struct mvcc_record *tail_find(const struct tail *self, uint64_t seq)
{
    if (seq < atomic_load_explicit(&self->first, memory_order_acquire) ||
        seq > atomic_load_explicit(&self->last, memory_order_acquire))
        return NULL;
    PAUSE_HERE("tail find");
    const struct chunk *chunk = chunk_at(self, seq / CHUNK_RECORDS);
    if (chunk && chunk->records[seq % CHUNK_RECORDS].seq == seq)
        return &chunk->records[seq % CHUNK_RECORDS];
    /* NULL if the trim overtook this reader: the revision log has it by then. */
    const struct gap *gap = gap_at(self, seq);
    return gap ? tombstones_find(gap->tombstones, seq) : NULL;
}

bool tail_is_filling(const struct tail *self)
{
    return atomic_load_explicit(&self->is_filling, memory_order_relaxed);
}

bool tail_can_wait(const struct tail *self, uint64_t seq)
{
    return gap_at(self, seq) && !tail_is_filling(self);
}

uint64_t tail_first(const struct tail *self)
{
    return atomic_load_explicit(&self->first, memory_order_acquire);
}

uint64_t tail_last(const struct tail *self)
{
    return atomic_load_explicit(&self->last, memory_order_acquire);
}

/* Cost of all changes ever appended up to seq, which is still in the tail. */
static uint64_t bytes_up_to(const struct tail *self, uint64_t seq)
{
    if (seq == atomic_load_explicit(&self->last, memory_order_relaxed))
        return self->total_bytes;
    const struct gap *gap = gap_at(self, seq);
    if (gap)
        return gap->bytes_before;
    const struct chunk *chunk = chunk_at(self, seq / CHUNK_RECORDS);
    uint64_t sum = chunk->bytes_before;
    uint64_t begin = seq / CHUNK_RECORDS * CHUNK_RECORDS;
    /* Slots are empty in gaps, and before the tail's very first change. */
    for (uint64_t s = begin ? begin : 1; s <= seq; s++)
        if (chunk->records[s % CHUNK_RECORDS].seq == s)
            sum += cost_of(&chunk->records[s % CHUNK_RECORDS]);
    return sum;
}

void tail_trim(struct tail *self, uint64_t written_seq)
{
    CHECK(written_seq <= atomic_load_explicit(&self->last, memory_order_relaxed));
    if (written_seq > self->written) {
        self->written_bytes = bytes_up_to(self, written_seq);
        self->written = written_seq;
        drop_written_gaps(self);
    }
    drop_written(self, TRIM_STEPS_MAX, self->limits.keep_bytes);
    CHECK(tail_first(self) <= self->written + 1); /* the tail is the only copy of the others */
    DCHECK(self->first_bytes <= self->written_bytes && self->written_bytes <= self->total_bytes);
}

bool tail_evict(struct tail *self, unsigned count)
{
    uint64_t first = tail_first(self);
    drop_written(self, count, 0);
    return tail_first(self) > first;
}

size_t tail_bytes(const struct tail *self)
{
    return self->total_bytes - self->first_bytes;
}

size_t tail_unwritten_bytes(const struct tail *self)
{
    return self->total_bytes - self->written_bytes;
}

size_t tail_bytes_after(const struct tail *self, uint64_t seq)
{
    if (seq <= self->written)
        return tail_unwritten_bytes(self);
    return self->total_bytes - bytes_up_to(self, seq);
}

uint64_t tail_appended_bytes(const struct tail *self)
{
    return self->total_bytes;
}

size_t tail_unwritten_bytes_max(const struct tail *self)
{
    return self->limits.max_bytes;
}

bool tail_is_half_full(const struct tail *self)
{
    return tail_unwritten_bytes(self) >= self->limits.max_bytes / 2 || tail_is_full(self);
}

bool tail_is_full(const struct tail *self)
{
    return tail_unwritten_bytes(self) >= self->limits.max_bytes || self->gap_count >= GAPS_MAX;
}
