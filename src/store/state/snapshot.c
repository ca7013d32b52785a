/* A snapshot copies the small buckets under one guard, on a worker. Their older states are not
 * kept. This guard lasts longer than a slice if there are very many leases. */
#include "state/snapshot.h"

#include "base/array.h"
#include "base/check.h"
#include "bolt/writer.h"
#include "mvcc/dump.h"
#include "mvcc/meta_keys.h"
#include "revlog/revision_key.h"
#include "state/members_v2.h"
#include "state/snapshot_stream.h"
#include "state/v2_tree.h"
#include "wire/json_writer.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>

#define VERSION_TEXT_MAX 32

/* Sorted by name, which is their order in the file. */
static const enum mvcc_bucket buckets[] = {
    MVCC_BUCKET_ALARM,           MVCC_BUCKET_AUTH, MVCC_BUCKET_AUTH_ROLES, MVCC_BUCKET_AUTH_USERS,
    MVCC_BUCKET_CLUSTER,         MVCC_BUCKET_KEY,  MVCC_BUCKET_LEASE,      MVCC_BUCKET_MEMBERS,
    MVCC_BUCKET_MEMBERS_REMOVED, MVCC_BUCKET_META,
};
#define BUCKET_COUNT COUNT(buckets)

enum snapshot_pass { SNAPSHOT_SCAN, SNAPSHOT_MEASURE, SNAPSHOT_READY, SNAPSHOT_READ, SNAPSHOT_END };

/* An entry of a small bucket, before its key and value in `small`. */
struct small_entry {
    uint32_t key_bytes;
    uint32_t value_bytes;
    uint32_t bucket;
};

struct snapshot_source {
    struct mvcc_pins *pins;
    struct mvcc_pin pin;
    uint64_t index;
    uint64_t term;
    char version[VERSION_TEXT_MAX];
    struct mvcc_dump dump;
    struct revlog_ahead ahead;
    struct buf small; /* entries in the order of `buckets` and of their keys */
    enum snapshot_pass pass;
    struct bolt_extent extent;
    struct bolt_writer writer;
    unsigned bucket;   /* of `buckets`: the one in progress */
    bool in_bucket;    /* it has been begun */
    size_t small_next; /* offset in small */
    int64_t main;      /* of the change measured last, */
    uint64_t nth;      /* and its number among those of this revision */
    uint64_t expected_bytes;
    uint64_t streamed; /* records */
    bool omits_bumps;
    EVP_MD_CTX *digest; /* NULL: it is no backup */
    uint8_t sum[SNAPSHOT_DIGEST_BYTES];
};

/* ── The moment ─────────────────────────────────────────────────────────────────────────────── */

/* Appends an entry. Returns the space for its key, which the caller must fill at once. */
static uint8_t *small_begin(struct buf *small, enum mvcc_bucket bucket, size_t key_bytes,
                            struct bytes value)
{
    struct small_entry entry = {(uint32_t)key_bytes, (uint32_t)value.len, (uint32_t)bucket};
    err e = buf_reserve(small, sizeof(entry) + key_bytes + value.len);
    CHECK(err_ok(e));
    uint8_t *at = small->data + small->len;
    memcpy(at, &entry, sizeof(entry));
    if (value.len)
        memcpy(at + sizeof(entry) + key_bytes, value.data, value.len);
    small->len += sizeof(entry) + key_bytes + value.len;
    return at + sizeof(entry);
}

static void small_add(struct buf *small, enum mvcc_bucket bucket, struct bytes key,
                      struct bytes value)
{
    memcpy(small_begin(small, bucket, key.len, value), key.data, key.len);
}

static void copy_bucket(struct snapshot_source *self, const struct mvcc_view *view,
                        enum mvcc_bucket bucket)
{
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, bucket, BYTES_NONE);
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at))
        mvcc_bucket_cursor_key(&at,
                               small_begin(&self->small, bucket, mvcc_bucket_cursor_key_bytes(&at),
                                           mvcc_bucket_cursor_value(&at)));
}

/* Writes ids for the JSON of ConfState. The membership suffices, since it is never joint. */
static void put_ids(struct json_writer *json, const struct membership *members, bool learners)
{
    if (membership_voter_count(members) == (learners ? members->count : 0))
        return;
    json_begin_array(json, learners ? "learners" : "voters");
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].learner == learners)
            json_put_uint(json, NULL, members->members[i].id);
    json_end_array(json);
}

static struct bytes conf_state_json(const struct membership *members, struct buf *out)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    put_ids(&json, members, false);
    put_ids(&json, members, true);
    json_put_bool(&json, "auto_leave", false);
    json_end_object(&json);
    CHECK(err_ok(json.failure));
    return buf_bytes(out);
}

static err put_v2_tree(struct buf *small, const struct snapshot_moment *moment, struct bytes index)
{
    AUTO(buf_done) struct buf path = {0};
    AUTO(buf_done) struct buf value = {.limit = BOLT_VALUE_BYTES_MAX};
    struct v2_tree_node first;
    if (!v2_tree_next(moment->view, BYTES_NONE, &path, &first))
        return OK;
    TRY(buf_append(&value, index));
    TRY(membership_put_v2_store(moment->members, moment->view, &value));
    small_add(small, MVCC_BUCKET_META, BYTES_LIT(MVCC_META_V2_BACKUP), buf_bytes(&value));
    return OK;
}

/* Writes the entries of the bucket "meta", sorted by name. */
static err put_meta(struct snapshot_source *self, const struct snapshot_moment *moment)
{
    AUTO(buf_done) struct buf conf = {0};
    uint8_t index[8], term[8];
    struct bytes version;
    bytes_put_be64(index, self->index);
    bytes_put_be64(term, self->term);
    struct buf *small = &self->small;
    small_add(small, MVCC_BUCKET_META, BYTES_LIT("confState"),
              conf_state_json(moment->members, &conf));
    small_add(small, MVCC_BUCKET_META, BYTES_LIT("consistent_index"), bytes_of(index, 8));
    if (moment->view->compact_revision >= 0) {
        uint8_t scratch[REVISION_KEY_BYTES_MAX];
        const struct revision_key compacted = {.main = moment->view->compact_revision};
        struct bytes value = revision_key_put(compacted, scratch);
        small_add(small, MVCC_BUCKET_META, BYTES_LIT("finishedCompactRev"), value);
        small_add(small, MVCC_BUCKET_META, BYTES_LIT("scheduledCompactRev"), value);
    }
    if (mvcc_view_bucket_find(moment->view, MVCC_BUCKET_META, BYTES_LIT("storageVersion"),
                              &version) &&
        version.len < sizeof(self->version)) {
        small_add(small, MVCC_BUCKET_META, BYTES_LIT("storageVersion"), version);
        memcpy(self->version, version.data, version.len);
    }
    small_add(small, MVCC_BUCKET_META, BYTES_LIT("term"), bytes_of(term, 8));
    return moment->is_backup ? put_v2_tree(small, moment, bytes_of(index, 8)) : OK;
}

err snapshot_source_new(const struct snapshot_moment *moment, struct mvcc_pins *pins,
                        uint64_t now_ms, struct snapshot_source **ret_source)
{
    struct snapshot_source *self = calloc(1, sizeof(*self));
    CHECK(self);
    mvcc_dump_init(&self->dump, moment->view);
    mvcc_pin_take(pins, self->dump.pin_seq, now_ms, &self->pin);
    mvcc_pin_name(pins, &self->pin, moment->reader);
    self->pins = pins;
    self->expected_bytes = moment->in_use_bytes;
    self->index = moment->index;
    self->term = moment->term;
    self->omits_bumps = moment->omits_bumps;
    err e = OK;
    for (unsigned i = 0; i < BUCKET_COUNT; i++) {
        if (buckets[i] == MVCC_BUCKET_META)
            e = put_meta(self, moment);
        else if (buckets[i] != MVCC_BUCKET_KEY)
            copy_bucket(self, moment->view, buckets[i]);
    }
    bolt_writer_init(&self->writer, NULL);
    if (moment->is_backup) {
        self->digest = EVP_MD_CTX_new();
        CHECK(self->digest && EVP_DigestInit_ex(self->digest, EVP_sha256(), NULL));
    }
    if (e.code)
        snapshot_source_free(self);
    else
        *ret_source = self;
    return e;
}

void snapshot_source_free(struct snapshot_source *self)
{
    if (!self)
        return;
    mvcc_pin_drop(self->pins, &self->pin);
    mvcc_dump_done(&self->dump);
    bolt_writer_done(&self->writer);
    buf_done(&self->small);
    EVP_MD_CTX_free(self->digest);
    free(self);
}

/* ── A pass ─────────────────────────────────────────────────────────────────────────────────── */

static void pass_begin(struct snapshot_source *self, enum snapshot_pass pass)
{
    self->pass = pass;
    self->bucket = 0;
    self->in_bucket = false;
    self->small_next = 0;
    self->main = -1;
    mvcc_dump_rewind(&self->dump);
}

/* The next entry of the small buckets, without seq and crc. Returns false after the last. */
static bool small_peek(const struct snapshot_source *self, struct mvcc_record *ret_record)
{
    struct small_entry entry;
    if (self->small_next == self->small.len)
        return false;
    const uint8_t *at = self->small.data + self->small_next;
    memcpy(&entry, at, sizeof(entry));
    *ret_record = (struct mvcc_record){
        .blob = bytes_of(at + sizeof(entry), (size_t)entry.key_bytes + entry.value_bytes),
        .bucket_key_bytes = entry.key_bytes,
        .kind = MVCC_BUCKET_PUT,
        .bucket = (uint8_t)entry.bucket,
    };
    return true;
}

static void small_skip(struct snapshot_source *self, const struct mvcc_record *peeked)
{
    self->small_next += sizeof(struct small_entry) + peeked->blob.len;
}

/* Writes the bucket's next entry. Sets *ret_more if there was one. */
static err put_small(struct snapshot_source *self, bool *ret_more)
{
    struct mvcc_record record;
    *ret_more = small_peek(self, &record) && record.bucket == buckets[self->bucket];
    if (!*ret_more)
        return OK;
    small_skip(self, &record);
    return bolt_writer_put(&self->writer, bytes_of(record.blob.data, record.bucket_key_bytes),
                           mvcc_record_bucket_value(&record));
}

/* The measuring pass needs only lengths. A row has no sub-revision, so that pass uses the change's
 * position within its revision instead. */
static err put_change(struct snapshot_source *self, const struct mvcc_view *view,
                      const struct revlog_row *row)
{
    struct mvcc_record record = {.main = row->main, .blob = bytes_of(NULL, row->blob_bytes)};
    uint64_t sub;
    if (self->pass == SNAPSHOT_READ) {
        TRY(revlog_read_ahead(view->log, row->seq, &self->ahead, &record, &self->dump.fault));
        sub = record.sub;
    } else {
        self->nth = row->main == self->main ? self->nth + 1 : 0;
        self->main = row->main;
        sub = self->nth;
    }
    uint8_t scratch[REVISION_KEY_BYTES_MAX];
    const struct revision_key key = {record.main, sub, row->kind == MVCC_TOMBSTONE};
    return bolt_writer_put(&self->writer, revision_key_put(key, scratch), record.blob);
}

/* Writes one entry or ends one bucket. Sets *ret_end at the end of the file. */
static err pass_step(struct snapshot_source *self, const struct mvcc_view *view, unsigned *budget,
                     bool *ret_end)
{
    bool more;
    if (self->bucket == BUCKET_COUNT) {
        *ret_end = true;
        return bolt_writer_end(&self->writer, &self->extent);
    }
    if (!self->in_bucket) {
        self->in_bucket = true;
        return bolt_writer_bucket_begin(&self->writer,
                                        bytes_str(mvcc_bucket_name(buckets[self->bucket])));
    }
    if (buckets[self->bucket] == MVCC_BUCKET_KEY) {
        struct revlog_row row;
        enum mvcc_dump_step step;
        TRY(mvcc_dump_next(&self->dump, budget, &row, &step));
        if (step == MVCC_DUMP_ROW)
            return put_change(self, view, &row);
        more = step == MVCC_DUMP_MORE;
    } else {
        --*budget;
        TRY(put_small(self, &more));
    }
    if (more)
        return OK;
    self->in_bucket = false;
    self->bucket++;
    return bolt_writer_bucket_end(&self->writer);
}

err snapshot_source_measure(struct snapshot_source *self, const struct mvcc_view *view,
                            uint64_t now_ms, unsigned *budget, bool *ret_done)
{
    CHECK(self->pass <= SNAPSHOT_MEASURE);
    TRY(mvcc_pin_touch(&self->pin, now_ms));
    *ret_done = false;
    if (self->pass == SNAPSHOT_SCAN) {
        bool scanned;
        TRY(mvcc_dump_scan(&self->dump, view, budget, &scanned));
        if (!scanned)
            return OK;
        pass_begin(self, SNAPSHOT_MEASURE);
    }
    mvcc_dump_enter(&self->dump, view);
    while (*budget > 0 && !*ret_done)
        TRY(pass_step(self, view, budget, ret_done));
    if (*ret_done) {
        bolt_writer_done(&self->writer);
        self->pass = SNAPSHOT_READY;
    }
    return OK;
}

err snapshot_source_read(struct snapshot_source *self, const struct mvcc_view *view,
                         uint64_t now_ms, unsigned *budget, size_t enough, struct buf *out,
                         bool *ret_end)
{
    CHECK(self->pass == SNAPSHOT_READY || self->pass == SNAPSHOT_READ);
    TRY(mvcc_pin_touch(&self->pin, now_ms));
    size_t before = out->len;
    bool end = false;
    if (self->pass == SNAPSHOT_READY) {
        struct bolt_extent extent = self->extent;
        bolt_writer_init(&self->writer, out);
        pass_begin(self, SNAPSHOT_READ);
        TRY(bolt_writer_begin(&self->writer, &extent));
    }
    self->writer.out = out;
    mvcc_dump_enter(&self->dump, view);
    while (*budget > 0 && out->len < enough && !end)
        TRY(pass_step(self, view, budget, &end));
    if (self->digest)
        CHECK(EVP_DigestUpdate(self->digest, out->data + before, out->len - before));
    if (self->digest && end)
        CHECK(EVP_DigestFinal_ex(self->digest, self->sum, NULL));
    if (end)
        self->pass = SNAPSHOT_END;
    *ret_end = end;
    return OK;
}

/* ── As a stream ────────────────────────────────────────────────────────────────────────────── */

static err stream_step(struct snapshot_source *self, const struct mvcc_view *view, unsigned *budget,
                       struct buf *out, bool *ret_end)
{
    struct mvcc_record record = {.seq = self->streamed, .kind = MVCC_FRAME};
    if (small_peek(self, &record)) {
        --*budget;
        small_skip(self, &record);
        record.seq = self->streamed + 1;
        record.crc = mvcc_record_crc(&record);
    } else {
        struct revlog_row row;
        enum mvcc_dump_step step;
        TRY(mvcc_dump_next(&self->dump, budget, &row, &step));
        if (step == MVCC_DUMP_MORE)
            return OK;
        if (step == MVCC_DUMP_ROW)
            TRY(revlog_read_ahead(view->log, row.seq, &self->ahead, &record, &self->dump.fault));
        if (self->omits_bumps && record.kind == MVCC_PUT && !record.blob.len)
            return OK;
        *ret_end = step == MVCC_DUMP_END;
    }
    self->streamed++;
    return snapshot_stream_put(out, &record);
}

err snapshot_source_stream(struct snapshot_source *self, const struct mvcc_view *view,
                           uint64_t now_ms, unsigned *budget, size_t enough, struct buf *out,
                           bool *ret_end)
{
    TRY(mvcc_pin_touch(&self->pin, now_ms));
    *ret_end = false;
    if (self->pass == SNAPSHOT_SCAN) {
        bool scanned;
        TRY(mvcc_dump_scan(&self->dump, view, budget, &scanned));
        if (!scanned)
            return OK;
        pass_begin(self, SNAPSHOT_READ);
        TRY(snapshot_stream_put_head(out, self->expected_bytes));
    }
    mvcc_dump_enter(&self->dump, view);
    while (*budget > 0 && out->len < enough && !*ret_end)
        TRY(stream_step(self, view, budget, out, ret_end));
    return OK;
}

/* ── What it says ───────────────────────────────────────────────────────────────────────────── */

uint64_t snapshot_source_bytes(const struct snapshot_source *self)
{
    CHECK(self->pass >= SNAPSHOT_READY);
    return self->extent.pages * BOLT_PAGE_BYTES;
}

void snapshot_source_digest(const struct snapshot_source *self,
                            uint8_t ret_digest[SNAPSHOT_DIGEST_BYTES])
{
    CHECK(self->pass == SNAPSHOT_END && self->digest);
    memcpy(ret_digest, self->sum, sizeof(self->sum));
}

const char *snapshot_source_version(const struct snapshot_source *self)
{
    return self->version;
}
