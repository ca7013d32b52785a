/* Each object of changes has the TTLs of all leases that it uses. A restore may alternate
 * between two archivers' objects. */
#include "archive/changes.h"

#include "base/check.h"
#include "base/crc.h"
#include "bolt/format.h"

#define DIGEST_KNOWN (UINT64_C(1) << 32)

enum record_kind : uint8_t {
    RECORD_REVISION = 'R',
    RECORD_PUT = 'P',
    RECORD_DELETE = 'D',
    RECORD_LEASE = 'L',
};

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

/* Returns the space for the body. */
static uint8_t *record_begin(enum record_kind kind, size_t body_bytes, struct buf *record)
{
    size_t bytes = 1 + varint_size(body_bytes) + body_bytes;
    buf_clear(record);
    CHECK(err_ok(buf_reserve(record, bytes)));
    record->len = bytes;
    record->data[0] = (uint8_t)kind;
    return varint_put(record->data + 1, body_bytes);
}

void archive_record_revision(uint64_t time_ms, struct buf *record)
{
    (void)varint_put(record_begin(RECORD_REVISION, varint_size(time_ms), record), time_ms);
}

void archive_record_change(const struct wire_kv *kv, bool deleted, struct buf *record)
{
    const struct wire_kv stored = deleted ? (struct wire_kv){.key = kv->key} : *kv;
    enum record_kind kind = deleted ? RECORD_DELETE : RECORD_PUT;
    (void)wire_put_kv(record_begin(kind, wire_kv_size(&stored), record), &stored);
}

void archive_record_lease(int64_t id, int64_t ttl_s, struct buf *record)
{
    size_t bytes = varint_size((uint64_t)id) + varint_size((uint64_t)ttl_s);
    uint8_t *at = varint_put(record_begin(RECORD_LEASE, bytes, record), (uint64_t)id);
    (void)varint_put(at, (uint64_t)ttl_s);
}

uint64_t archive_digest_add(uint64_t digest, struct bytes record)
{
    return DIGEST_KNOWN | crc32c((uint32_t)digest, record);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

void archive_parser_begin(struct archive_parser *self, const struct archive_name *name)
{
    self->after = self->revision = name->after;
    self->last = name->last;
    buf_clear(&self->pending);
}

static err revision_end(struct archive_parser *self)
{
    if (self->revision == self->after)
        return OK;
    if (self->sub == 0)
        return ERR_CORRUPT;
    if (self->hooks.revision)
        self->hooks.revision(self->hooks.ctx, self->revision, self->time_ms, self->digest);
    return OK;
}

static err take_revision(struct archive_parser *self, struct bytes body)
{
    TRY(revision_end(self));
    if (self->revision == self->last || !varint_take(&body, &self->time_ms) || body.len)
        return ERR_CORRUPT;
    self->revision++;
    self->digest = self->sub = 0;
    return OK;
}

static err take_change(struct archive_parser *self, struct bytes record, struct bytes body)
{
    struct wire_kv kv;
    bool deleted = record.data[0] == RECORD_DELETE;
    if (self->revision == self->after || wire_kv_read(body, &kv).code || kv.key.len == 0 ||
        kv.mod != (deleted ? 0 : self->revision))
        return ERR_CORRUPT;
    const struct archive_change change = {self->revision, self->sub++, deleted, body};
    self->digest = archive_digest_add(self->digest, record);
    if (self->hooks.change)
        self->hooks.change(self->hooks.ctx, &change);
    return OK;
}

static err take_lease(struct archive_parser *self, struct bytes body)
{
    uint64_t id, ttl_s;
    if (!varint_take(&body, &id) || !varint_take(&body, &ttl_s) || body.len || id == 0 ||
        ttl_s == 0 || ttl_s > INT64_MAX)
        return ERR_CORRUPT;
    if (self->hooks.lease)
        self->hooks.lease(self->hooks.ctx, (int64_t)id, (int64_t)ttl_s);
    return OK;
}

static err take_record(struct archive_parser *self, struct bytes record, struct bytes body)
{
    switch (record.data[0]) {
    case RECORD_REVISION:
        return take_revision(self, body);
    case RECORD_PUT:
    case RECORD_DELETE:
        return take_change(self, record, body);
    case RECORD_LEASE:
        return take_lease(self, body);
    default:
        return ERR_CORRUPT;
    }
}

/* Leaves the beginning of an incomplete record in *rest. */
static err take_records(struct archive_parser *self, struct bytes *rest)
{
    while (rest->len > 0) {
        uint64_t body_bytes;
        struct bytes body = bytes_skip(*rest, 1);
        if (!varint_take(&body, &body_bytes))
            return body.len < VARINT_BYTES_MAX ? OK : ERR_CORRUPT;
        if (body_bytes > BOLT_VALUE_BYTES_MAX)
            return ERR_CORRUPT;
        if (body_bytes > body.len)
            return OK;
        size_t bytes = rest->len - body.len + body_bytes;
        TRY(take_record(self, bytes_of(rest->data, bytes), bytes_of(body.data, body_bytes)));
        *rest = bytes_skip(*rest, bytes);
    }
    return OK;
}

err archive_parser_take(struct archive_parser *self, struct bytes piece)
{
    if (self->pending.len == 0) {
        TRY(take_records(self, &piece));
        return buf_append(&self->pending, piece);
    }
    TRY(buf_append(&self->pending, piece));
    struct bytes rest = buf_bytes(&self->pending);
    TRY(take_records(self, &rest));
    buf_consume(&self->pending, self->pending.len - rest.len);
    return OK;
}

err archive_parser_end(struct archive_parser *self, const struct archive_head *head)
{
    if (self->pending.len || self->revision != self->last ||
        (self->last > self->after && self->digest != head->position.digest))
        return ERR_CORRUPT;
    return revision_end(self);
}

void archive_parser_done(struct archive_parser *self)
{
    buf_done(&self->pending);
}
