#include "drill/compare.h"

#include "archive/image.h"
#include "base/prefetch.h"
#include "cli/text.h"
#include "etcdserverpb.pb-c.h"
#include "offline/snapshot_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define ATTEMPTS               3 /* an election may come in between */
#define RETRY_S                2
#define PAGE_KEYS_MAX          1024
#define PAGE_BYTES             (1 << 20)
#define NEW_KEYS_MAX           16 /* in a page, beside the snapshot's; their sizes are unknown */
#define NAMED_KEYS_MAX         10
#define ARENA_BLOCK_BYTES      65536
#define SORT_BY_PARTS_MIN      16
#define SORTED_PARTS_BYTES_MAX 256 /* bounds the recursion */
#define AHEAD_KEYS             8
#define NEWEST_REVISION        0               /* which no compaction removes */
#define UNBOUNDED              BYTES_LIT("\0") /* as a range's key or end */

/* Fails also: ERR_COMPACTED. A limit of 0 only counts. */
static err read_range(struct link *link, struct bytes key, struct bytes end, int64_t revision,
                      size_t limit, struct arena *arena,
                      const Etcdserverpb__RangeResponse **ret_page)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = (ProtobufCBinaryData){key.len, (uint8_t *)(uintptr_t)key.data};
    range.range_end = (ProtobufCBinaryData){end.len, (uint8_t *)(uintptr_t)end.data};
    range.revision = revision;
    range.limit = (int64_t)limit;
    range.count_only = !limit;
    const struct client_request request = link_request(link, &client_kv_range, &range.base, arena);
    const struct client_result result = client_call_wait(link->ctl.client, &request);
    if (result.status != GRPC_OK) {
        (void)link_fail_call(link, "read", &result);
        return bytes_equal(result.text, bytes_str(err_text(ERR_COMPACTED))) ? ERR_COMPACTED
                                                                            : ERR_UNREACHABLE;
    }
    *ret_page = (const void *)result.response;
    return OK;
}

static err read_once(struct drill_reference *self, struct link *link)
{
    const Etcdserverpb__RangeResponse *all;
    TRY(link_open(link, self->connection, &self->probe));
    if (link->lacks_v2)
        return link_fail(link, LINK_LACKS_V2);
    TRY(link_auth(link, &self->auth));
    TRY(read_range(link, UNBOUNDED, UNBOUNDED, self->probe.revision, 0, &link->ctl.arena, &all));
    self->key_count = (uint64_t)all->count;
    return OK;
}

int drill_reference_read(struct drill_reference *self, const struct ctl_options *connection)
{
    *self = (struct drill_reference){connection};
    for (unsigned attempt = 1;; attempt++) {
        AUTO(link_done) struct link link;
        if (err_ok(read_once(self, &link)))
            return CTL_OK;
        if (attempt == ATTEMPTS)
            return ctl_fail(CTL_ERROR, "%s", link.failure);
    }
}

/* ── The comparison ─────────────────────────────────────────────────────────────────────────── */

struct restored {
    uint64_t part; /* of the key, while it is sorted */
    const struct archive_entry *entry;
};

struct comparison {
    struct drill_reference *reference;
    struct restored *keys; /* sorted */
    size_t count, next;
    struct buf from; /* the cluster's keys below this are done */
    bool is_compacted;
    uint64_t wrong;
};

static int by_key(const void *a, const void *b)
{
    const struct restored *left = a, *right = b;
    return bytes_compare(left->entry->key, right->entry->key);
}

static int by_part(const void *a, const void *b)
{
    const struct restored *left = a, *right = b;
    return (left->part > right->part) - (left->part < right->part);
}

/* Eight bytes from `at` on, padded with zeros. */
static uint64_t part_of(struct bytes key, size_t at)
{
    uint8_t part[8] = {0};
    if (at < key.len)
        memcpy(part, key.data + at, MIN(key.len - at, sizeof(part)));
    return bytes_get_be64(part);
}

/* Of keys whose parts before `at` are equal. The keys lie all over the snapshot, so comparing them
 * in place would wait for memory each time. */
static void sort_keys(struct restored *keys, size_t count, size_t at)
{
    if (count < SORT_BY_PARTS_MIN || at >= SORTED_PARTS_BYTES_MAX) {
        qsort(keys, count, sizeof(*keys), by_key);
        return;
    }
    bool is_sorted = true;
    for (size_t i = 0; i < count; i++) {
        keys[i].part = part_of(keys[i].entry->key, at);
        is_sorted &= i == 0 || keys[i - 1].part <= keys[i].part;
    }
    if (!is_sorted)
        qsort(keys, count, sizeof(*keys), by_part);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && keys[end].part == keys[first].part)
            end++;
        sort_keys(keys + first, end - first, at + sizeof(keys->part));
    }
}

static struct bytes key_at(const struct comparison *self, size_t i)
{
    return self->keys[i].entry->key;
}

static struct bytes blob_at(const struct comparison *self, size_t i)
{
    return self->keys[i].entry->change.blob;
}

/* A store holds each key as the message that a range sends. */
static void compare_key(struct comparison *self, const struct wire_kv *kv, struct arena *arena)
{
    size_t len = wire_kv_size(kv);
    uint8_t *blob = arena_alloc_bytes(arena, len);
    (void)wire_put_kv(blob, kv);
    while (self->next < self->count && bytes_compare(key_at(self, self->next), kv->key) < 0)
        self->next++;
    if (self->next + AHEAD_KEYS + AHEAD_KEYS < self->count) {
        __builtin_prefetch(&self->keys[self->next + AHEAD_KEYS + AHEAD_KEYS].entry->change.blob);
        prefetch_start(blob_at(self, self->next + AHEAD_KEYS));
    }
    if (kv->mod > self->reference->probe.revision)
        return;
    if (self->next < self->count && bytes_equal(blob_at(self, self->next), bytes_of(blob, len))) {
        self->reference->equal_count++;
    } else if (++self->wrong <= NAMED_KEYS_MAX) {
        (void)fputs("Differs from the cluster: ", stderr);
        text_quote(stderr, kv->key);
        (void)fputc('\n', stderr);
    }
}

static size_t page_end(const struct comparison *self)
{
    size_t end = self->next, bytes = 0;
    while (end < self->count && end - self->next < PAGE_KEYS_MAX && bytes < PAGE_BYTES)
        bytes += blob_at(self, end++).len;
    return end;
}

/* Of the snapshot's keys; `key` is the last that was compared. */
static size_t first_key_after(const struct comparison *self, struct bytes key)
{
    bool is_restored = self->next < self->count && bytes_equal(key_at(self, self->next), key);
    return self->next + is_restored;
}

/* Goes on where an earlier call has failed. */
static err compare_pages(struct comparison *self, struct link *link)
{
    struct link_probe now;
    TRY(link_open(link, self->reference->connection, &now));
    while (true) {
        const Etcdserverpb__RangeResponse *page;
        AUTO(arena_done) struct arena arena;
        arena_init(&arena, ARENA_BLOCK_BYTES);
        size_t end = page_end(self);
        const struct bytes end_key = end < self->count ? key_at(self, end) : UNBOUNDED;
        TRY(read_range(link, self->from.len ? buf_bytes(&self->from) : UNBOUNDED, end_key,
                       self->is_compacted ? NEWEST_REVISION : self->reference->probe.revision,
                       end - self->next + NEW_KEYS_MAX, &arena, &page));
        struct wire_kv kv = {0};
        for (size_t i = 0; i < page->n_kvs; i++) {
            kv = link_kv(page->kvs[i]);
            compare_key(self, &kv, &arena);
        }
        buf_clear(&self->from);
        bool has_more = page->more && page->n_kvs;
        /* At the newest revision, clients may add keys faster than these pages read them. */
        if (has_more && self->is_compacted)
            end = first_key_after(self, kv.key);
        if (has_more && !self->is_compacted) {
            TRY(buf_append(&self->from, kv.key));
            TRY(buf_append(&self->from, BYTES_LIT("\0")));
        } else if (end < self->count) {
            TRY(buf_append(&self->from, key_at(self, end)));
            self->next = end;
        } else {
            return OK;
        }
    }
}

static int compare_with_retries(struct comparison *self)
{
    for (unsigned failures = 0;;) {
        AUTO(link_done) struct link link;
        err e = compare_pages(self, &link);
        if (err_ok(e))
            return CTL_OK;
        if (err_is(e, ERR_COMPACTED) && !self->is_compacted)
            self->is_compacted = true;
        else if (++failures == ATTEMPTS)
            return ctl_fail(CTL_ERROR, "%s", link.failure);
        else
            (void)sleep(RETRY_S);
    }
}

static int compare_keys(struct drill_reference *reference, const struct archive_image *image)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    struct comparison self = {reference,
                              ARENA_ARRAY(&arena, struct restored, image->key_count + 1)};
    LIST_FOREACH (node, &image->entries) {
        const struct archive_entry *entry = LIST_ENTRY(node, struct archive_entry, node);
        if (!entry->change.deleted)
            self.keys[self.count++] = (struct restored){.entry = entry};
    }
    sort_keys(self.keys, self.count, 0);
    int code = compare_with_retries(&self);
    buf_done(&self.from);
    if (!code && (self.wrong || image->key_count != reference->key_count))
        return ctl_fail(CTL_ERROR,
                        "at revision %" PRId64 " the cluster has %" PRIu64
                        " keys; the restore has %" PRIu64 ", and %" PRIu64 " differ",
                        reference->probe.revision, reference->key_count, image->key_count,
                        self.wrong);
    return code;
}

int drill_reference_compare(struct drill_reference *self, const char *snapshot, struct arena *arena)
{
    struct snapshot_file file = {0};
    struct archive_image image;
    const char *why;
    if (snapshot_file_glance(&file, snapshot, arena, &why).code)
        return ctl_fail(CTL_ERROR, "%s", why);
    archive_image_init(&image, self->probe.revision);
    err e = archive_image_take_base(&image, bytes_of(file.map, file.bytes));
    int code = e.code || image.base_revision != self->probe.revision
                   ? ctl_fail(CTL_ERROR, "the snapshot is damaged, or has another revision")
                   : compare_keys(self, &image);
    archive_image_done(&image);
    snapshot_file_close(&file);
    return code;
}
