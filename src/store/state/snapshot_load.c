#include "state/snapshot_load.h"

#include "base/array.h"
#include "base/bug.h"
#include "base/check.h"
#include "mvcc/meta_keys.h"
#include "revlog/revision_key.h"
#include "state/ids.h"
#include "state/v2_tree.h"

static err refuse(struct bolt_fault *fault, const char *what)
{
    if (fault)
        *fault = (struct bolt_fault){0, what};
    return ERR_CORRUPT;
}

/* ── Facts ──────────────────────────────────────────────────────────────────────────────────── */

static err fact_number(struct bytes value, uint64_t *ret_number, struct bolt_fault *fault)
{
    if (value.len != 8)
        return refuse(fault, "an index or term of another length than 8");
    *ret_number = bytes_get_be64(value.data);
    return OK;
}

static err fact_revision(struct bytes value, int64_t *ret_revision, struct bolt_fault *fault)
{
    struct revision_key at;
    if (!revision_key_read(value, &at) || at.tombstone)
        return refuse(fault, "a compact revision of an unknown form");
    *ret_revision = at.main;
    return OK;
}

static err fact_version(struct bytes value, struct snapshot_facts *facts, struct bolt_fault *fault)
{
    struct cluster_version version = {0};
    if (value.len > 0 && cluster_version_parse(value, &version).code)
        return refuse(fault, "a storage version of an unknown form");
    facts->version = value;
    facts->is_too_new = cluster_version_is_too_new(version);
    return OK;
}

static err fact_read(struct snapshot_facts *facts, struct bytes key, struct bytes value,
                     struct bolt_fault *fault)
{
    if (bytes_equal(key, BYTES_LIT("consistent_index")))
        return fact_number(value, &facts->index, fault);
    if (bytes_equal(key, BYTES_LIT("term")))
        return fact_number(value, &facts->term, fault);
    if (bytes_equal(key, BYTES_LIT("scheduledCompactRev")))
        return fact_revision(value, &facts->scheduled, fault);
    if (bytes_equal(key, BYTES_LIT("finishedCompactRev")))
        return fact_revision(value, &facts->finished, fault);
    if (bytes_equal(key, BYTES_LIT("storageVersion")))
        return fact_version(value, facts, fault);
    if (bytes_equal(key, BYTES_LIT("confState")))
        facts->conf_state = value;
    if (bytes_equal(key, BYTES_LIT(MVCC_META_V2_BACKUP)) && value.len >= 8 &&
        bytes_get_be64(value.data) == facts->index)
        facts->v2_store = bytes_skip(value, 8);
    return OK;
}

static void fact_of_cluster(struct snapshot_facts *facts, struct bytes key, struct bytes value)
{
    struct cluster_version version;
    if (bytes_equal(key, BYTES_LIT("clusterVersion")) &&
        err_ok(cluster_version_parse(value, &version))) {
        facts->cluster_version = version;
        facts->is_before_3_6 |= v2_tree_is_served(version);
        facts->is_too_new |= cluster_version_is_too_new(version);
    }
}

static err fact_cluster_version(const struct bolt_file *file, struct snapshot_facts *facts,
                                struct bolt_fault *fault)
{
    struct bolt_cursor at;
    err e = bolt_cursor_open(&at, file, BYTES_LIT("cluster"), fault);
    if (e.code)
        return err_is(e, ERR_NOT_FOUND) ? OK : e;
    for (bool found = true; found;) {
        struct bytes key, value;
        TRY(bolt_cursor_next(&at, &key, &value, &found, fault));
        if (found)
            fact_of_cluster(facts, key, value);
    }
    return OK;
}

err snapshot_facts_check_entry(enum mvcc_bucket bucket, struct bytes key, struct bytes value,
                               uint64_t index)
{
    struct snapshot_facts facts = {0};
    if (bucket == MVCC_BUCKET_META)
        TRY(fact_read(&facts, key, value, NULL));
    else if (bucket == MVCC_BUCKET_CLUSTER)
        fact_of_cluster(&facts, key, value);
    if (facts.is_too_new)
        return ERR_UNSUPPORTED;
    return facts.index > index ? ERR_CORRUPT : OK;
}

static bool lacks_members(const struct bolt_file *file)
{
    struct bolt_cursor at;
    return err_is(bolt_cursor_open(&at, file, BYTES_LIT("members"), NULL), ERR_NOT_FOUND);
}

err snapshot_facts_read(const struct bolt_file *file, struct snapshot_facts *ret_facts,
                        struct bolt_fault *fault)
{
    struct snapshot_facts facts = {.scheduled = -1, .finished = -1};
    struct bolt_cursor at;
    err e = bolt_cursor_open(&at, file, BYTES_LIT("meta"), fault);
    if (err_is(e, ERR_NOT_FOUND))
        return refuse(fault, "no bucket meta: not a store of etcd");
    TRY(e);
    while (true) {
        struct bytes key, value;
        bool found;
        TRY(bolt_cursor_next(&at, &key, &value, &found, fault));
        if (!found)
            break;
        TRY(fact_read(&facts, key, value, fault));
    }
    facts.is_before_3_6 = facts.version.len == 0;
    facts.is_v2_backup = facts.is_before_3_6 && lacks_members(file);
    TRY(fact_cluster_version(file, &facts, fault));
    *ret_facts = facts;
    return OK;
}

bool snapshot_has_auth(const struct bolt_file *file)
{
    struct bytes value;
    return bolt_bucket_find(file, BYTES_LIT("auth"), BYTES_LIT("authEnabled"), &value) &&
           bytes_equal(value, BYTES_LIT("\1"));
}

int64_t snapshot_pending_bump(const struct bolt_file *file, const struct snapshot_facts *facts)
{
    struct bytes key, value;
    struct revision_key at;
    bool found;
    if (bolt_bucket_last(file, BYTES_LIT("key"), &key, &value, &found, NULL).code || !found ||
        value.len || !revision_key_read(key, &at))
        return 0;
    return at.main == facts->scheduled && facts->finished < facts->scheduled ? at.main : 0;
}

/* ── Entries ────────────────────────────────────────────────────────────────────────────────── */

/* Keys are loaded last. Otherwise a compaction's tombstone could be the store's very first change,
 * and no pin can be placed below that. */
static const enum mvcc_bucket buckets[] = {
    MVCC_BUCKET_META,  MVCC_BUCKET_CLUSTER,         MVCC_BUCKET_MEMBERS,
    MVCC_BUCKET_ALARM, MVCC_BUCKET_MEMBERS_REMOVED, MVCC_BUCKET_AUTH,
    MVCC_BUCKET_LEASE, MVCC_BUCKET_AUTH_ROLES,      MVCC_BUCKET_AUTH_USERS,
    MVCC_BUCKET_KEY,
};
#define BUCKET_COUNT COUNT(buckets)
static_assert(BUCKET_COUNT == MVCC_BUCKET_COUNT, "all of them");

void snapshot_load_begin(struct snapshot_load *self, const struct bolt_file *file)
{
    *self = (struct snapshot_load){.file = file};
}

/* Sets *ret_is_wanted, after the checks that an import would make. */
static err sift(struct snapshot_load *self, struct bytes stored_key,
                const struct mvcc_import *change, bool *ret_is_wanted)
{
    struct bytes key = BYTES_NONE, revision = bytes_of(stored_key.data, REVISION_KEY_BYTES);
    if (!mvcc_import_fits(change) || bytes_equal(revision, self->last_revision))
        return ERR_CORRUPT;
    self->last_revision = revision;
    if (mvcc_import_has_key(change))
        TRY(mvcc_import_head(change, &key, &(struct mvcc_head){0}));
    *ret_is_wanted = bytes_has_prefix(key, self->key_prefix);
    return OK;
}

static err load_change(struct snapshot_load *self, struct mvcc_store *store, struct bytes key,
                       struct bytes value, struct bolt_fault *fault)
{
    struct revision_key at;
    if (!revision_key_read(key, &at) || key.data[8] != '_')
        return refuse(fault, "a key of an unknown form in the bucket key");
    struct mvcc_import change = {
        .main = at.main, .sub = at.sub, .tombstone = at.tombstone, .blob = value};
    if (self->omits_bumps && !mvcc_import_has_key(&change))
        return OK;
    bool is_wanted = true;
    err e = self->key_prefix.len ? sift(self, key, &change, &is_wanted) : OK;
    if (err_ok(e) && is_wanted)
        e = self->import ? self->import(self->import_ctx, &change)
                         : mvcc_store_import(store, &change);
    return err_is(e, ERR_CORRUPT) ? refuse(fault, "a change that no store can hold") : e;
}

/* Facts that a store of ours keeps in its frames. */
static bool is_frame_fact(struct bytes key)
{
    return bytes_equal(key, BYTES_LIT("consistent_index")) || bytes_equal(key, BYTES_LIT("term")) ||
           bytes_equal(key, BYTES_LIT("confState"));
}

err snapshot_load_small(struct mvcc_store *store, enum mvcc_bucket bucket, struct bytes key,
                        struct bytes value)
{
    if (bucket == MVCC_BUCKET_META &&
        (is_frame_fact(key) || bytes_has_prefix(key, BYTES_LIT(MVCC_META_V2))))
        return OK;
    if ((BUG(install_loses_leases) && bucket == MVCC_BUCKET_LEASE) ||
        (BUG(install_loses_alarms) && bucket == MVCC_BUCKET_ALARM) ||
        (BUG(install_loses_removed) && bucket == MVCC_BUCKET_MEMBERS_REMOVED))
        return OK;
    return mvcc_store_import_bucket(store, bucket, key, value);
}

static err load_entry(struct snapshot_load *self, struct mvcc_store *store, struct bytes key,
                      struct bytes value, struct bolt_fault *fault)
{
    enum mvcc_bucket bucket = buckets[self->bucket];
    if (bucket == MVCC_BUCKET_KEY)
        return load_change(self, store, key, value, fault);
    err e = snapshot_load_small(store, bucket, key, value);
    return e.code ? refuse(fault, "an entry that no store can hold") : OK;
}

/* *ret_found false: the file has no such bucket, or it is to stay empty. */
static err load_open(struct snapshot_load *self, bool *ret_found, struct bolt_fault *fault)
{
    enum mvcc_bucket bucket = buckets[self->bucket];
    *ret_found = false;
    if (self->keys_alone && bucket != MVCC_BUCKET_KEY)
        return OK;
    if (self->without_members &&
        (bucket == MVCC_BUCKET_MEMBERS || bucket == MVCC_BUCKET_MEMBERS_REMOVED))
        return OK;
    err e = bolt_cursor_open(&self->at, self->file, bytes_str(mvcc_bucket_name(bucket)), fault);
    bool is_needed =
        bucket == MVCC_BUCKET_KEY && !(self->without_members && lacks_members(self->file));
    if (err_is(e, ERR_NOT_FOUND))
        return is_needed ? refuse(fault, "no bucket key: not a store of etcd") : OK;
    *ret_found = err_ok(e);
    return e;
}

err snapshot_load_run(struct snapshot_load *self, struct mvcc_store *store, unsigned *budget,
                      bool *ret_done, struct bolt_fault *fault)
{
    while (self->bucket < BUCKET_COUNT && *budget > 0) {
        struct bytes key, value;
        bool found = true;
        --*budget;
        if (!self->in_bucket)
            TRY(load_open(self, &found, fault));
        self->in_bucket = found;
        if (found)
            TRY(bolt_cursor_next(&self->at, &key, &value, &found, fault));
        if (found) {
            TRY(load_entry(self, store, key, value, fault));
            continue;
        }
        self->in_bucket = false;
        self->bucket++;
    }
    *ret_done = self->bucket == BUCKET_COUNT;
    return OK;
}

err snapshot_load_members(const struct membership *members, struct mvcc_store *store)
{
    char id[ID_TEXT_MAX], version[CLUSTER_VERSION_TEXT_MAX];
    for (size_t i = 0; i < members->count; i++) {
        AUTO(buf_done) struct buf json = {0};
        TRY(member_put_json(&members->members[i], &json));
        TRY(mvcc_store_import_bucket(store, MVCC_BUCKET_MEMBERS,
                                     bytes_str(id_text(members->members[i].id, id)),
                                     buf_bytes(&json)));
    }
    for (size_t i = 0; i < members->removed_count; i++)
        TRY(mvcc_store_import_bucket(store, MVCC_BUCKET_MEMBERS_REMOVED,
                                     bytes_str(id_text(members->removed[i], id)),
                                     BYTES_LIT("removed")));
    if (!members->version.major)
        return OK;
    return mvcc_store_import_bucket(store, MVCC_BUCKET_CLUSTER, BYTES_LIT("clusterVersion"),
                                    bytes_str(cluster_version_text(members->version, version)));
}
