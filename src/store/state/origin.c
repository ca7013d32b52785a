#include "state/origin.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/map.h"
#include "mvcc/view.h"
#include "revlog/revision_key.h"
#include "state/history.h"
#include "state/ids.h"
#include "state/snapshot_load.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <sys/param.h>

#define WAITING_HASHES 16
#define BATCH_BYTES    8192

struct digesting {
    const struct bolt_file *file;
    EVP_MD_CTX *sha;
    uint8_t batch[BATCH_BYTES]; /* a call for each short item would cost as much as its hash */
    size_t batch_bytes;
    int64_t compact_revision; /* 0: none */
    /* The changes up to the compact revision have numbers, from 0. */
    uint64_t noted_count, put_count;
    struct map newest;                /* a key's hash -> its newest change's number + 1 */
    uint64_t waiting[WAITING_HASHES]; /* of the last ones noted, while their slots are fetched */
    struct buf omitted;               /* a bit for each number */
    bool auth_enabled;
    uint64_t auth_revision;
};

/* ── The digest ─────────────────────────────────────────────────────────────────────────────── */

static void flush(struct digesting *self)
{
    CHECK(EVP_DigestUpdate(self->sha, self->batch, self->batch_bytes));
    self->batch_bytes = 0;
}

static void put(struct digesting *self, struct bytes what)
{
    if (what.len > BATCH_BYTES - self->batch_bytes)
        flush(self);
    if (what.len > BATCH_BYTES) {
        CHECK(EVP_DigestUpdate(self->sha, what.data, what.len));
    } else if (what.len) {
        memcpy(self->batch + self->batch_bytes, what.data, what.len);
        self->batch_bytes += what.len;
    }
}

static void put_number(struct digesting *self, uint64_t number)
{
    uint8_t bytes[8];
    bytes_put_be64(bytes, number);
    put(self, bytes_of(bytes, sizeof(bytes)));
}

/* With its kind and length, so that no two sequences of items give the same bytes. */
static void put_item(struct digesting *self, char kind, struct bytes item)
{
    put_number(self, (uint64_t)kind << 56 | item.len);
    put(self, item);
}

static struct digesting digesting_begin(const struct bolt_file *file)
{
    struct digesting self = {.file = file, .sha = EVP_MD_CTX_new(), .auth_revision = 1};
    CHECK(self.sha && EVP_DigestInit_ex(self.sha, EVP_sha256(), NULL));
    map_init(&self.newest);
    return self;
}

static uint64_t digesting_end(struct digesting *self)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    put_number(self, (uint64_t)self->compact_revision);
    put_number(self, self->auth_enabled);
    put_number(self, self->auth_revision);
    flush(self);
    CHECK(EVP_DigestFinal_ex(self->sha, sum, NULL));
    return bytes_get_be64(sum);
}

static void digesting_done(struct digesting *self)
{
    EVP_MD_CTX_free(self->sha);
    map_done(&self->newest);
    buf_done(&self->omitted);
}

/* ── Buckets ────────────────────────────────────────────────────────────────────────────────── */

/* A missing bucket counts as an empty one. */
static err walk(struct digesting *self, enum mvcc_bucket bucket,
                err (*visit)(struct digesting *, struct bytes key, struct bytes value))
{
    struct bolt_cursor at;
    err e = bolt_cursor_open(&at, self->file, bytes_str(mvcc_bucket_name(bucket)), NULL);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    while (true) {
        struct bytes key, value;
        bool found;
        TRY(bolt_cursor_next(&at, &key, &value, &found, NULL));
        if (!found)
            return OK;
        TRY(visit(self, key, value));
    }
}

static void omit(struct digesting *self, uint64_t number)
{
    self->omitted.data[number / 8] |= (uint8_t)(1u << number % 8);
}

static void make_newest(struct digesting *self, uint64_t number)
{
    uintptr_t older = (uintptr_t)map_put(&self->newest, self->waiting[number % WAITING_HASHES],
                                         (void *)(uintptr_t)(number + 1));
    if (older)
        omit(self, older - 1);
}

/* Up to the compact revision only each key's newest put counts: members differ in what else they
 * have dropped yet. The change that bumps a revision has no key. */
static err note_change(struct digesting *self, struct bytes key, struct bytes value)
{
    struct revision_key at;
    struct wire_kv kv;
    if (!revision_key_read(key, &at))
        return ERR_CORRUPT;
    if (at.main > self->compact_revision)
        return OK;
    TRY(mvcc_kv_decode(value, &kv));
    uint64_t number = self->noted_count++, hash = bolt_fnv(kv.key);
    if (number % 8 == 0)
        TRY(buf_append(&self->omitted, BYTES_LIT("\0")));
    if (at.tombstone || kv.key.len == 0)
        omit(self, number);
    if (number >= WAITING_HASHES)
        make_newest(self, number - WAITING_HASHES);
    self->waiting[number % WAITING_HASHES] = hash;
    map_prefetch(&self->newest, hash);
    return OK;
}

static err note_changes(struct digesting *self)
{
    TRY(walk(self, MVCC_BUCKET_KEY, note_change));
    for (uint64_t left = MIN(self->noted_count, WAITING_HASHES); left > 0; left--)
        make_newest(self, self->noted_count - left);
    return OK;
}

static err put_change(struct digesting *self, struct bytes key, struct bytes value)
{
    struct revision_key at;
    if (!revision_key_read(key, &at))
        return ERR_CORRUPT;
    if (at.main <= self->compact_revision) {
        uint64_t number = self->put_count++;
        if (number >= self->noted_count) /* of revision 0, which no store holds */
            return mvcc_kv_decode(value, &(struct wire_kv){0});
        if (self->omitted.data[number / 8] >> number % 8 & 1)
            return OK;
    }
    put_item(self, 'c', key);
    put_item(self, 'v', value);
    return OK;
}

/* Whether the remaining time is stored depends on each member's settings. */
static err put_lease(struct digesting *self, struct bytes id, struct bytes value)
{
    (void)value;
    put_item(self, 'l', id);
    return OK;
}

static err put_alarm(struct digesting *self, struct bytes alarm, struct bytes value)
{
    (void)value;
    put_item(self, 'a', alarm);
    return OK;
}

static err put_role(struct digesting *self, struct bytes name, struct bytes role)
{
    (void)name;
    put_item(self, 'r', role);
    return OK;
}

/* Each member of etcd 3.4 salts a password by itself. A new password shows in the auth revision. */
static err put_user(struct digesting *self, struct bytes name, struct bytes user)
{
    struct wire_field_iter iter = wire_field_iter_of(user);
    struct wire_field field;
    put_item(self, 'u', name);
    while (wire_field_iter_next(&iter, &field))
        if (field.number == USER_FIELD_ROLES && field.type == WIRE_BYTES)
            put_item(self, 'g', field.bytes);
    return wire_field_iter_end(&iter).code ? ERR_CORRUPT : OK;
}

/* The first auth revision is 1, whether or not it has been stored. */
static err note_auth(struct digesting *self, struct bytes key, struct bytes value)
{
    if (bytes_equal(key, BYTES_LIT("authEnabled")))
        self->auth_enabled = bytes_equal(value, BYTES_LIT("\1"));
    if (bytes_equal(key, BYTES_LIT("authRevision")) && value.len == 8 && bytes_get_be64(value.data))
        self->auth_revision = bytes_get_be64(value.data);
    return OK;
}

/* ── Origins ────────────────────────────────────────────────────────────────────────────────── */

static err last_revision(const struct bolt_file *file, int64_t *ret_revision)
{
    struct bytes key, value;
    bool found;
    if (bolt_bucket_last(file, BYTES_LIT("key"), &key, &value, &found, NULL).code)
        return ERR_CORRUPT;
    struct revision_key at = {0};
    if (found && !revision_key_read(key, &at))
        return ERR_CORRUPT;
    *ret_revision = at.main;
    return OK;
}

err origin_of_file(const struct bolt_file *file, uint64_t bump_revision, struct origin *ret_origin)
{
    struct snapshot_facts facts;
    int64_t last;
    TRY(snapshot_facts_read(file, &facts, NULL));
    TRY(last_revision(file, &last));
    if (bump_revision &&
        (last > ORIGIN_BUMPED_MAX || bump_revision > (uint64_t)(ORIGIN_BUMPED_MAX - last)))
        return ERR_LIMIT;
    if (bump_revision)
        facts.scheduled = last += (int64_t)bump_revision;
    AUTO(digesting_done) struct digesting self = digesting_begin(file);
    self.compact_revision = MAX(MAX(facts.scheduled, facts.finished), 0);
    if (self.compact_revision)
        TRY(note_changes(&self));
    TRY(walk(&self, MVCC_BUCKET_KEY, put_change));
    TRY(walk(&self, MVCC_BUCKET_LEASE, put_lease));
    TRY(walk(&self, MVCC_BUCKET_ALARM, put_alarm));
    TRY(walk(&self, MVCC_BUCKET_AUTH_ROLES, put_role));
    TRY(walk(&self, MVCC_BUCKET_AUTH_USERS, put_user));
    TRY(walk(&self, MVCC_BUCKET_AUTH, note_auth));
    *ret_origin = (struct origin){.revision = MAX(MAX(last, self.compact_revision), 1),
                                  .digest = digesting_end(&self)};
    return OK;
}

struct origin origin_empty(void)
{
    AUTO(digesting_done) struct digesting self = digesting_begin(NULL);
    return (struct origin){.revision = 1, .digest = digesting_end(&self)};
}

bool origins_differ(struct origin a, struct origin b)
{
    if (!a.revision || !b.revision || BUG(origins_not_compared))
        return false;
    return a.revision != b.revision || (a.digest && b.digest && a.digest != b.digest);
}

/* Model: restore.pml. */
bool origin_is_restored_since(struct origin origin, const struct history *history,
                              struct origin other_origin, const struct history *other)
{
    /* Earlier releases do not tell is_restored. */
    bool is_untouched = history->term == HISTORY_FIRST_TERM && !history->logged_count;
    return origin.revision > 1 && (history->is_restored || is_untouched) &&
           !other_origin.revision && other->id;
}

/* ── Texts ──────────────────────────────────────────────────────────────────────────────────── */

const char *origin_format(struct origin self, char text[ORIGIN_TEXT_BYTES])
{
    (void)snprintf(text, ORIGIN_TEXT_BYTES, "%" PRIx64 "-%016" PRIx64, (uint64_t)self.revision,
                   self.digest);
    return text;
}

struct origin origin_parse(struct bytes text)
{
    const uint8_t *dash = text.len ? memchr(text.data, '-', text.len) : NULL;
    if (!dash)
        return ORIGIN_UNKNOWN;
    size_t before = (size_t)(dash - text.data);
    uint64_t revision, digest;
    if (id_parse(bytes_of(text.data, before), &revision).code || revision > INT64_MAX ||
        id_parse(bytes_skip(text, before + 1), &digest).code)
        return ORIGIN_UNKNOWN;
    return (struct origin){(int64_t)revision, digest};
}

const char *origin_describe(struct origin self, char text[ORIGIN_TEXT_BYTES])
{
    if (!self.revision)
        (void)snprintf(text, ORIGIN_TEXT_BYTES, "data that is not recorded");
    else if (!self.digest)
        (void)snprintf(text, ORIGIN_TEXT_BYTES, "a snapshot of revision %" PRId64, self.revision);
    else if (!origins_differ(self, origin_empty()))
        (void)snprintf(text, ORIGIN_TEXT_BYTES, "an empty store");
    else
        (void)snprintf(text, ORIGIN_TEXT_BYTES,
                       "a snapshot of revision %" PRId64 " with digest %016" PRIx64, self.revision,
                       self.digest);
    return text;
}
