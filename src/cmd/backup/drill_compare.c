#include "backup/drill_compare.h"

#include "archive/image.h"
#include "base/check.h"
#include "cli/text.h"
#include "etcdserverpb.pb-c.h"
#include "offline/snapshot_file.h"

#include <inttypes.h>
#include <openssl/evp.h>

#define ATTEMPTS          3
#define PAGE_KEYS_FIRST   16
#define PAGE_KEYS_MAX     1024
#define PAGE_BYTES        (4 << 20)
#define NAMED_KEYS_MAX    10
#define ARENA_BLOCK_BYTES 65536

void drill_reference_done(struct drill_reference *self)
{
    map_done(&self->digests);
    *self = (struct drill_reference){0};
}

static uint64_t digest_of(struct bytes blob)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    CHECK(EVP_Digest(blob.data, blob.len, digest, NULL, EVP_sha256(), NULL));
    return bytes_get_le64(digest);
}

/* ── The cluster ────────────────────────────────────────────────────────────────────────────── */

/* Returns the page's bytes. A store holds each key as the message that a range sends. */
static size_t add_page(struct drill_reference *self, const Etcdserverpb__RangeResponse *page,
                       struct arena *arena)
{
    size_t bytes = 0;
    for (size_t i = 0; i < page->n_kvs; i++) {
        const struct wire_kv kv = link_kv(page->kvs[i]);
        size_t len = wire_kv_size(&kv);
        uint8_t *blob = arena_alloc_bytes(arena, len);
        (void)wire_put_kv(blob, &kv);
        (void)map_put(&self->digests, digest_of(bytes_of(blob, len)), self);
        bytes += len;
    }
    self->key_count += page->n_kvs;
    return bytes;
}

static err read_keys(struct drill_reference *self, struct link *link)
{
    static uint8_t zero[1];
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    AUTO(buf_done) struct buf next = {0};
    range.key = range.range_end = (ProtobufCBinaryData){.len = sizeof(zero), .data = zero};
    range.revision = self->probe.revision;
    range.limit = PAGE_KEYS_FIRST;
    while (true) {
        AUTO(arena_done) struct arena arena;
        arena_init(&arena, ARENA_BLOCK_BYTES);
        const struct client_request request =
            link_request(link, &client_kv_range, &range.base, &arena);
        const struct client_result result = client_call_wait(link->ctl.client, &request);
        /* A page that has grown on small values may meet large ones. */
        if (range.limit > 1 &&
            (result.status == GRPC_DEADLINE_EXCEEDED || result.status == GRPC_RESOURCE_EXHAUSTED)) {
            range.limit = 1;
            continue;
        }
        if (result.status != GRPC_OK)
            return link_fail_call(link, "read", &result);
        const Etcdserverpb__RangeResponse *page = (const void *)result.response;
        if (add_page(self, page, &arena) > PAGE_BYTES)
            range.limit = (range.limit + 1) / 2;
        else if (range.limit < PAGE_KEYS_MAX)
            range.limit *= 2;
        if (!page->more || page->n_kvs == 0)
            return OK;
        buf_clear(&next);
        TRY(buf_append(&next, link_kv(page->kvs[page->n_kvs - 1]).key));
        TRY(buf_append(&next, bytes_of(zero, sizeof(zero))));
        range.key = (ProtobufCBinaryData){.len = next.len, .data = next.data};
    }
}

static err read_once(struct drill_reference *self, struct link *link,
                     const struct ctl_options *connection)
{
    drill_reference_done(self);
    TRY(link_open(link, connection, &self->probe));
    if (link->lacks_v2)
        return link_fail(link, LINK_LACKS_V2);
    TRY(link_auth(link, &self->auth));
    return read_keys(self, link);
}

/* An election or a compaction may come in between. */
int drill_reference_read(struct drill_reference *self, const struct ctl_options *connection)
{
    for (unsigned attempt = 1;; attempt++) {
        AUTO(link_done) struct link link;
        if (err_ok(read_once(self, &link, connection)))
            return CTL_OK;
        if (attempt == ATTEMPTS)
            return ctl_fail(CTL_ERROR, "%s", link.failure);
    }
}

/* ── The snapshot ───────────────────────────────────────────────────────────────────────────── */

static int compare_keys(const struct drill_reference *self, const struct archive_image *image)
{
    uint64_t wrong = 0;
    LIST_FOREACH (node, &image->entries) {
        const struct archive_entry *entry = LIST_ENTRY(node, struct archive_entry, node);
        if (entry->change.deleted || map_get(&self->digests, digest_of(entry->change.blob)) ||
            ++wrong > NAMED_KEYS_MAX)
            continue;
        (void)fputs("Differs from the cluster: ", stderr);
        text_quote(stderr, entry->key);
        (void)fputc('\n', stderr);
    }
    if (wrong || image->key_count != self->key_count)
        return ctl_fail(CTL_ERROR,
                        "at revision %" PRId64 " the cluster has %" PRIu64
                        " keys; the restore has %" PRIu64 ", of which %" PRIu64 " differ",
                        self->probe.revision, self->key_count, image->key_count, wrong);
    return CTL_OK;
}

int drill_reference_compare(const struct drill_reference *self, const char *snapshot,
                            struct arena *arena)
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
