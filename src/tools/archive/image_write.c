/* An image as a file of etcd's store. bolt/writer.h needs two passes with the same calls. */
#include "archive/image.h"

#include "base/check.h"
#include "bolt/writer.h"
#include "mvcc/meta_keys.h"
#include "revlog/revision_key.h"
#include "state/snapshot.h"
#include "state/v2_tree.h"
#include "wire/numbers.h"

#include <openssl/evp.h>
#include <stdlib.h>

#define PIECE_BYTES ((size_t)1 << 20)

struct writing {
    const struct archive_image *image;
    int64_t unknown_ttl_s;
    err (*sink)(void *ctx, struct bytes piece);
    void *ctx;
    uint64_t *lease_ids; /* ascending */
    struct bolt_writer writer;
    struct buf pages;
    EVP_MD_CTX *digest;
    bool v2_has_moved; /* into the keys, so the base's v2 tree would bring deleted nodes back */
};

static err flush(struct writing *self)
{
    struct bytes piece = buf_bytes(&self->pages);
    self->pages.len = 0;
    CHECK(EVP_DigestUpdate(self->digest, piece.data, piece.len));
    return self->sink(self->ctx, piece);
}

static err put(struct writing *self, struct bytes key, struct bytes value)
{
    TRY(bolt_writer_put(&self->writer, key, value));
    return self->pages.len >= PIECE_BYTES ? flush(self) : OK;
}

static err put_keys(struct writing *self)
{
    LIST_FOREACH (node, &self->image->entries) {
        const struct archive_entry *entry = LIST_ENTRY(node, struct archive_entry, node);
        const struct archive_change *change = &entry->change;
        self->v2_has_moved |= change->revision > self->image->base_revision &&
                              bytes_equal(entry->key, V2_TREE_MOVE_KEY);
        uint8_t text[REVISION_KEY_BYTES_MAX];
        const struct revision_key key = {change->revision, change->sub, change->deleted};
        TRY(put(self, revision_key_put(key, text), change->blob));
    }
    return OK;
}

/* As leasepb.Lease, without a remaining time: the base's is stale if the lease was renewed. */
static err put_leases(struct writing *self)
{
    for (size_t i = 0; i < self->image->leases.count; i++) {
        uint64_t id = self->lease_ids[i];
        const struct archive_lease *lease = map_get(&self->image->leases, id);
        uint8_t key[8], value[2 * (1 + VARINT_BYTES_MAX)];
        uint8_t *end = wire_put_varint_field(value, STORED_LEASE_FIELD_ID, id);
        end = wire_put_varint_field(end, STORED_LEASE_FIELD_TTL,
                                    (uint64_t)(lease->ttl_s ? lease->ttl_s : self->unknown_ttl_s));
        bytes_put_be64(key, id);
        TRY(put(self, bytes_of(key, sizeof(key)), bytes_of(value, (size_t)(end - value))));
    }
    return OK;
}

/* Copies a bucket of the base. The `names`, which ascend, get the goal as their value. */
static err put_copy(struct writing *self, struct bytes root, const char *const *names)
{
    struct bolt_cursor at;
    uint8_t text[REVISION_KEY_BYTES_MAX];
    struct bytes goal = revision_key_put((struct revision_key){.main = self->image->goal}, text);
    TRY(bolt_cursor_open_value(&at, &self->image->base.store, root, NULL));
    for (bool found = true; found;) {
        struct bytes key, value;
        bool replaced = false;
        TRY(bolt_cursor_next(&at, &key, &value, &found, NULL));
        for (; *names && (!found || bytes_compare(bytes_str(*names), key) <= 0); names++) {
            TRY(put(self, bytes_str(*names), goal));
            replaced = found && bytes_equal(bytes_str(*names), key);
        }
        replaced |= found && self->v2_has_moved && bytes_equal(key, BYTES_LIT(MVCC_META_V2_BACKUP));
        if (found && !replaced)
            TRY(put(self, key, value));
    }
    return OK;
}

static err put_users(struct writing *self, struct bytes name)
{
    struct bolt_cursor at;
    TRY(bolt_cursor_open(&at, &self->image->users.store, name, NULL));
    while (true) {
        struct bytes key, value;
        bool found;
        TRY(bolt_cursor_next(&at, &key, &value, &found, NULL));
        if (!found)
            return OK;
        TRY(put(self, key, value));
    }
}

static err put_bucket(struct writing *self, struct bytes name, struct bytes root)
{
    static const char *const none[] = {NULL};
    static const char *const compaction[] = {"finishedCompactRev", "scheduledCompactRev", NULL};
    if (bytes_equal(name, BYTES_LIT("key")))
        return put_keys(self);
    if (bytes_equal(name, BYTES_LIT("lease")))
        return put_leases(self);
    if (bytes_equal(name, BYTES_LIT("alarm"))) /* the base's may have ended long before the goal */
        return OK;
    if (self->image->users.name.timeline && bytes_has_prefix(name, BYTES_LIT("auth")))
        return put_users(self, name); /* auth, authRoles and authUsers */
    bool is_compacted = bytes_equal(name, BYTES_LIT("meta")) && self->image->goal > 1;
    return put_copy(self, root, is_compacted ? compaction : none);
}

static err put_buckets(struct writing *self, struct bolt_extent *ret_extent)
{
    struct bolt_cursor buckets;
    TRY(bolt_cursor_open_buckets(&buckets, &self->image->base.store, NULL));
    while (true) {
        struct bytes name, root;
        bool found;
        TRY(bolt_cursor_next(&buckets, &name, &root, &found, NULL));
        if (!found)
            return bolt_writer_end(&self->writer, ret_extent);
        TRY(bolt_writer_bucket_begin(&self->writer, name));
        TRY(put_bucket(self, name, root));
        TRY(bolt_writer_bucket_end(&self->writer));
    }
}

static err write_passes(struct writing *self)
{
    struct bolt_extent extent, again;
    uint8_t digest[SNAPSHOT_DIGEST_BYTES];
    TRY(put_buckets(self, &extent));
    bolt_writer_done(&self->writer);
    bolt_writer_init(&self->writer, &self->pages);
    TRY(bolt_writer_begin(&self->writer, &extent));
    TRY(put_buckets(self, &again));
    TRY(flush(self));
    CHECK(EVP_DigestFinal_ex(self->digest, digest, NULL));
    return self->sink(self->ctx, bytes_of(digest, sizeof(digest)));
}

static int compare_ids(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static uint64_t *sorted_ids(const struct map *leases)
{
    uint64_t *ids = calloc(leases->count + 1, sizeof(*ids));
    size_t count = 0;
    CHECK(ids);
    MAP_FOREACH (slot, leases)
        ids[count++] = slot->key;
    qsort(ids, count, sizeof(*ids), compare_ids);
    return ids;
}

err archive_image_write(const struct archive_image *self, int64_t unknown_ttl_s,
                        err (*sink)(void *ctx, struct bytes piece), void *ctx)
{
    struct writing writing = {.image = self,
                              .unknown_ttl_s = unknown_ttl_s,
                              .sink = sink,
                              .ctx = ctx,
                              .lease_ids = sorted_ids(&self->leases),
                              .digest = EVP_MD_CTX_new()};
    CHECK(writing.digest && EVP_DigestInit_ex(writing.digest, EVP_sha256(), NULL));
    bolt_writer_init(&writing.writer, NULL);
    err e = write_passes(&writing);
    bolt_writer_done(&writing.writer);
    buf_done(&writing.pages);
    EVP_MD_CTX_free(writing.digest);
    free(writing.lease_ids);
    return e;
}
