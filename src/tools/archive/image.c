/* Choices, with their reasons:
 *  - The deletions of the last revision stay in the snapshot. A watch may begin at the
 *    compacted revision, and --bump-revision counts from the last change.
 *  - A key whose lease is not known gets a short one. Without a lease, a dead client's lock
 *    would stay for ever.
 *  - Alarms are left out of the snapshot. The base's may have been cleared long before. A
 *    member raises them again if their cause remains. */
#include "archive/image.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/seed.h"
#include "leasepb.pb-c.h"
#include "revlog/key_value.h"
#include "revlog/revision_key.h"
#include "state/snapshot.h"
#include "state/snapshot_load.h"
#include "wire/decode.h"

#include <stdlib.h>
#include <sys/param.h>

#define ARENA_BLOCK_BYTES 1024
#define BATCH_CHANGES     32

void archive_image_init(struct archive_image *self, int64_t goal)
{
    *self = (struct archive_image){.goal = goal, .seed = seed_new()};
    archive_base_init(&self->base);
    archive_base_init(&self->users);
    list_init(&self->entries);
    map_init(&self->keys);
    map_init(&self->leases);
}

void archive_image_done(struct archive_image *self)
{
    LIST_FOREACH_SAFE (node, after, &self->entries)
        free(LIST_ENTRY(node, struct archive_entry, node));
    MAP_FOREACH (slot, &self->leases)
        free(slot->value);
    map_done(&self->keys);
    map_done(&self->leases);
    archive_base_done(&self->base);
    archive_base_done(&self->users);
}

/* ── Leases ─────────────────────────────────────────────────────────────────────────────────── */

static struct archive_lease *lease_of(struct archive_image *self, int64_t id)
{
    struct archive_lease *lease = map_get(&self->leases, (uint64_t)id);
    if (!lease) {
        lease = calloc(1, sizeof(*lease));
        CHECK(lease);
        (void)map_put(&self->leases, (uint64_t)id, lease);
    }
    return lease;
}

/* A watch does not tell when a lease ends, so a lease goes with its last key. */
static void lease_detach(struct archive_image *self, int64_t id)
{
    if (id && --lease_of(self, id)->keys == 0)
        free(map_remove(&self->leases, (uint64_t)id));
}

uint64_t archive_image_unknown_leases(const struct archive_image *self)
{
    uint64_t count = 0;
    MAP_FOREACH (slot, &self->leases)
        count += ((const struct archive_lease *)slot->value)->ttl_s == 0;
    return count;
}

/* ── Keys ───────────────────────────────────────────────────────────────────────────────────── */

/* Takes the key out of the image, and returns the version that it had; 0 if it was not there. */
static int64_t key_remove(struct archive_image *self, struct bytes key, uint64_t hash)
{
    struct archive_entry *first = map_get(&self->keys, hash), **link = &first;
    while (*link && !bytes_equal((*link)->key, key))
        link = &(*link)->next;
    struct archive_entry *entry = *link;
    if (!entry)
        return 0;
    *link = entry->next;
    (void)(first ? map_put(&self->keys, hash, first) : map_remove(&self->keys, hash));
    list_remove(&entry->node);
    lease_detach(self, entry->lease);
    self->key_count--;
    int64_t version = entry->version;
    free(entry);
    return version;
}

static struct archive_entry *entry_add(struct archive_image *self,
                                       const struct archive_change *change,
                                       const struct wire_kv *kv, bool copies)
{
    struct archive_entry *entry = malloc(sizeof(*entry) + (copies ? change->blob.len : 0));
    CHECK(entry);
    *entry = (struct archive_entry){
        .change = *change, .key = kv->key, .version = kv->version, .lease = kv->lease};
    if (copies) {
        memcpy(entry->copy, change->blob.data, change->blob.len);
        entry->change.blob.data = entry->copy;
        entry->key.data = entry->copy + (kv->key.data - change->blob.data);
    }
    list_push(&self->entries, &entry->node);
    return entry;
}

/* Returns the key's version before the change. */
static int64_t apply(struct archive_image *self, const struct archive_change *change,
                     const struct wire_kv *kv, uint64_t hash, bool copies)
{
    if (!change->deleted && kv->lease)
        lease_of(self, kv->lease)->keys++;
    int64_t version = key_remove(self, kv->key, hash);
    if (!change->deleted) {
        struct archive_entry *entry = entry_add(self, change, kv, copies);
        entry->next = map_put(&self->keys, hash, entry);
        self->key_count++;
    } else if (change->revision == self->goal) { /* a watch may begin at the compacted revision */
        (void)entry_add(self, change, kv, copies);
    }
    return version;
}

int64_t archive_image_last_change(const struct archive_image *self)
{
    if (list_empty(&self->entries))
        return 0;
    return LIST_ENTRY(self->entries.prev, struct archive_entry, node)->change.revision;
}

/* Without a later put, only a deletion can make a difference, and that changes the count. */
bool archive_image_precedes(const struct archive_image *self, struct archive_jump jump)
{
    LIST_FOREACH (node, &self->entries) {
        const struct archive_change *change = &LIST_ENTRY(node, struct archive_entry, node)->change;
        if (!change->deleted && change->revision > jump.from)
            return false;
    }
    return self->key_count == jump.key_count;
}

/* ── The base ───────────────────────────────────────────────────────────────────────────────── */

struct stored_change {
    struct archive_change change;
    struct wire_kv kv;
    uint64_t hash;
};

static err read_stored_change(struct bolt_cursor *from, struct stored_change *ret_change,
                              bool *ret_found)
{
    struct bytes key, value;
    struct revision_key at;
    TRY(bolt_cursor_next(from, &key, &value, ret_found, NULL));
    if (!*ret_found)
        return OK;
    if (!revision_key_read(key, &at))
        return ERR_CORRUPT;
    TRY(mvcc_kv_decode(value, &ret_change->kv));
    ret_change->change = (struct archive_change){at.main, at.sub, at.tombstone, value};
    return OK;
}

/* In batches, so that the waits for their slots in the map overlap. */
static err take_stored_changes(struct archive_image *self, int64_t compacted)
{
    struct bolt_cursor from;
    if (bolt_cursor_open(&from, &self->base.store, BYTES_LIT("key"), NULL).code)
        return ERR_CORRUPT;
    for (bool found = true; found;) {
        struct stored_change batch[BATCH_CHANGES], *end = batch;
        for (; end < batch + BATCH_CHANGES; end++) {
            TRY(read_stored_change(&from, end, &found));
            if (!found)
                break;
            end->hash = hash_bytes(self->seed, end->kv.key);
            map_prefetch(&self->keys, end->hash);
        }
        for (const struct stored_change *at = batch; at < end; at++) {
            if (at->kv.key.len)
                (void)apply(self, &at->change, &at->kv, at->hash, false);
            else if (at->change.revision >= compacted) /* the change of a bump has no key */
                self->jump = (struct archive_jump){MAX(self->base_revision, 1), at->change.revision,
                                                   self->key_count};
            self->base_revision = at->change.revision;
        }
    }
    return OK;
}

static err take_stored_lease(struct archive_image *self, struct bytes value)
{
    Leasepb__Lease *lease;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    if (wire_decode(&leasepb__lease__descriptor, value, &arena, NULL, WIRE_OUT(&lease), NULL).code)
        return ERR_CORRUPT;
    lease_of(self, lease->id)->ttl_s = lease->ttl;
    return OK;
}

static err take_stored_leases(struct archive_image *self)
{
    struct bolt_cursor at;
    if (bolt_cursor_open(&at, &self->base.store, BYTES_LIT("lease"), NULL).code)
        return ERR_CORRUPT;
    while (true) {
        struct bytes key, value;
        bool found;
        TRY(bolt_cursor_next(&at, &key, &value, &found, NULL));
        if (!found)
            return OK;
        TRY(take_stored_lease(self, value));
    }
}

static err index_base(struct archive_image *self)
{
    struct snapshot_facts facts;
    TRY(snapshot_facts_read(&self->base.store, &facts, NULL));
    int64_t compacted = MAX(facts.scheduled, facts.finished);
    TRY(take_stored_changes(self, compacted));
    TRY(take_stored_leases(self));
    /* A compaction may have removed the last change, if that was a deletion. */
    self->base_revision = MAX(MAX(self->base_revision, 1), compacted);
    return OK;
}

err archive_image_take_base(struct archive_image *self, struct bytes store)
{
    TRY(archive_base_take(&self->base, store));
    return index_base(self);
}

err archive_image_load(struct archive_image *self, struct archive *archive,
                       const struct archive_name *base, const char *folder)
{
    CHECK(base->last <= self->goal);
    TRY(archive_base_fetch(&self->base, archive, base, folder));
    if (index_base(self).code)
        return archive_blame(archive, ERR_CORRUPT, base, ARCHIVE_DAMAGED_BASE);
    if (self->base_revision < base->after || self->base_revision > base->last)
        return archive_blame(archive, ERR_MISMATCH, base, "holds a snapshot of another revision");
    return OK;
}

/* ── The changes ────────────────────────────────────────────────────────────────────────────── */

static void on_change(void *ctx, const struct archive_change *change)
{
    struct archive_image *self = ctx;
    struct wire_kv kv;
    if (change->revision <= self->base_revision)
        return;
    CHECK(err_ok(mvcc_kv_decode(change->blob, &kv))); /* the parser has read it */
    int64_t before = apply(self, change, &kv, hash_bytes(self->seed, kv.key), true);
    bool fits = change->deleted ? before > 0 : kv.version > 0 && kv.version - 1 == before;
    if (!fits && !self->misfit_revision)
        self->misfit_revision = change->revision;
    self->applied++;
}

static void on_lease(void *ctx, int64_t id, int64_t ttl_s)
{
    struct archive_image *self = ctx;
    struct archive_lease *lease = map_get(&self->leases, (uint64_t)id);
    if (lease)
        lease->ttl_s = ttl_s;
}

struct archive_hooks archive_image_hooks(struct archive_image *self)
{
    return (struct archive_hooks){.change = on_change, .lease = on_lease, .ctx = self};
}

err archive_image_replay(struct archive_image *self, struct archive *archive,
                         const struct archive_path *path, uint64_t until_ms)
{
    CHECK(path->after <= self->base_revision && path->goal == self->goal);
    const struct archive_hooks hooks = archive_image_hooks(self);
    return archive_replay(archive, path, until_ms, &hooks, &self->auth);
}
