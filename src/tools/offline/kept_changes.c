#include "offline/kept_changes.h"

#include "base/arena.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/seed.h"
#include "revlog/record.h"
#include "revlog/revision_key.h"
#include "state/snapshot_load.h"

#include <sys/param.h>

#define ARENA_BLOCK_BYTES ((size_t)1 << 20)
#define BATCH_CHANGES     32

struct change {
    struct bytes stored_key, blob;
    struct revision_key at;
};

static err change_next(struct bolt_cursor *from, struct change *ret_change, bool *ret_found)
{
    TRY(bolt_cursor_next(from, &ret_change->stored_key, &ret_change->blob, ret_found, NULL));
    return !*ret_found || revision_key_read(ret_change->stored_key, &ret_change->at) ? OK
                                                                                     : ERR_CORRUPT;
}

/* ── Finding ────────────────────────────────────────────────────────────────────────────────── */

/* A key's newest change so far. The key is a copy, because the file may exceed the memory. */
struct newest {
    uint64_t place;
    size_t key_bytes;
    uint8_t key[];
};

struct finding {
    struct kept_changes *kept;
    struct arena arena;
    struct map newest; /* by the key's hash, or by the next free number if another key has that */
    uint64_t seed;     /* of those hashes */
    uint64_t count;    /* of the changes that were noted */
};

/* An empty key is that of an earlier bump, which supersedes nothing. */
static err note(struct finding *self, struct bytes key, uint64_t hash)
{
    struct buf *superseded = &self->kept->superseded;
    uint64_t place = self->count++;
    if (place % 8 == 0)
        TRY(buf_append(superseded, BYTES_LIT("\0")));
    if (!key.len)
        return OK;
    struct newest *newest;
    while ((newest = map_get(&self->newest, hash)) &&
           !bytes_equal(bytes_of(newest->key, newest->key_bytes), key))
        hash++;
    if (newest) {
        superseded->data[newest->place / 8] |= (uint8_t)(1u << newest->place % 8);
    } else {
        newest = arena_alloc(&self->arena, sizeof(*newest) + key.len);
        newest->key_bytes = key.len;
        memcpy(newest->key, key.data, key.len);
        (void)map_put(&self->newest, hash, newest);
    }
    newest->place = place;
    return OK;
}

/* In batches, so that the waits for their slots in the map overlap. */
static err note_all(struct finding *self)
{
    struct bolt_cursor from;
    TRY(bolt_cursor_open(&from, self->kept->file, BYTES_LIT("key"), NULL));
    for (size_t count = BATCH_CHANGES; count == BATCH_CHANGES;) {
        struct bytes keys[BATCH_CHANGES] = {0};
        uint64_t hashes[BATCH_CHANGES];
        for (count = 0; count < BATCH_CHANGES; count++) {
            struct change change;
            bool found;
            TRY(change_next(&from, &change, &found));
            if (!found || change.at.main > self->kept->compact_revision)
                break;
            const struct mvcc_record record = {.kind = MVCC_PUT, .blob = change.blob};
            if (change.blob.len)
                TRY(mvcc_record_key(&record, &keys[count]));
            hashes[count] = hash_bytes(self->seed, keys[count]);
            map_prefetch(&self->newest, hashes[count]);
        }
        for (size_t i = 0; i < count; i++)
            TRY(note(self, keys[i], hashes[i]));
    }
    return OK;
}

err kept_changes_find(struct kept_changes *self, const struct bolt_file *file,
                      int64_t bumped_revision)
{
    struct snapshot_facts facts;
    *self = (struct kept_changes){.file = file, .bumped_revision = bumped_revision};
    TRY(snapshot_facts_read(file, &facts, NULL));
    self->compact_revision = MAX(bumped_revision ?: facts.scheduled, facts.finished);
    struct finding finding = {.kept = self, .seed = seed_new()};
    arena_init(&finding.arena, ARENA_BLOCK_BYTES);
    err e = note_all(&finding);
    map_done(&finding.newest);
    arena_done(&finding.arena);
    return e;
}

void kept_changes_done(struct kept_changes *self)
{
    buf_done(&self->superseded);
}

/* ── Visiting ───────────────────────────────────────────────────────────────────────────────── */

static bool is_kept(const struct kept_changes *self, const struct change *change, uint64_t place)
{
    if (!change->blob.len) /* an earlier bump; see omits_bumps in snapshot_load.h */
        return !self->bumped_revision;
    if (change->at.tombstone && change->at.main < self->compact_revision)
        return false;
    return place / 8 >= self->superseded.len ||
           !(self->superseded.data[place / 8] >> place % 8 & 1);
}

err kept_changes_visit(const struct kept_changes *self,
                       err (*visit)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    struct bolt_cursor from;
    TRY(bolt_cursor_open(&from, self->file, BYTES_LIT("key"), NULL));
    for (uint64_t place = 0;; place++) {
        struct change change;
        bool found;
        TRY(change_next(&from, &change, &found));
        if (!found)
            break;
        if (is_kept(self, &change, place))
            TRY(visit(ctx, change.stored_key, change.blob));
    }
    uint8_t scratch[REVISION_KEY_BYTES_MAX];
    const struct revision_key bump = {.main = self->bumped_revision};
    return bump.main ? visit(ctx, revision_key_put(bump, scratch), BYTES_NONE) : OK;
}
