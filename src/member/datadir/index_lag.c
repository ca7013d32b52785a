#include "datadir/index_lag.h"

#include "datadir/log_replay.h"
#include "datadir/stored_users.h"
#include "mvcc/store.h"
#include "raft/conf_codec.h"
#include "wire/decode.h"
#include "wire/encode.h"

struct entry {
    struct raft_entry raft;
    size_t count; /* 1 once it is read */
    struct arena arena;
    Etcdserverpb__InternalRaftRequest *request; /* NULL: it holds none */
};

static void entry_done(struct entry *self)
{
    raft_entries_unref(&self->raft, self->count);
    arena_done(&self->arena);
}

static err entry_read(struct entry *self, struct wal_log *log, uint64_t index)
{
    const struct wire_decode_opts opts = {.from_log = true};
    arena_init(&self->arena, 1024);
    TRY(wal_log_entries(log, index, index + 1, 0, 1, &self->raft, &self->count));
    if (self->raft.type == RAFT_ENTRY_NORMAL)
        (void)wire_decode(&etcdserverpb__internal_raft_request__descriptor, self->raft.data,
                          &self->arena, &opts, WIRE_OUT(&self->request), NULL)
            .code;
    return OK;
}

static void raise_to(uint64_t *index, uint64_t to)
{
    *index = *index < to ? to : *index;
}

static bool is_forced(const struct raft_entry *entry)
{
    struct raft_conf_change change;
    return entry->type == RAFT_ENTRY_CONF_CHANGE &&
           err_ok(raft_conf_change_decode(entry->type, entry->data, &change)) && change.id == 0;
}

/* An alarm, or the absence of a lease: what makes etcd refuse a write that would succeed later. */
struct obstacle {
    const char *bucket; /* NULL: the entry concerns none */
    struct bytes key;
    bool is_lease;
    bool ends; /* else the entry brings it about */
};

static struct obstacle obstacle_of(struct entry *entry)
{
    const Etcdserverpb__InternalRaftRequest *r = entry->request;
    if (r && (r->lease_grant || r->lease_revoke)) {
        uint8_t *id = arena_alloc_bytes(&entry->arena, 8);
        bytes_put_be64(id, (uint64_t)(r->lease_grant ? r->lease_grant->id : r->lease_revoke->id));
        return (struct obstacle){"lease", bytes_of(id, 8), true, r->lease_grant != NULL};
    }
    if (!r || !r->alarm || r->alarm->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET)
        return (struct obstacle){0};
    Etcdserverpb__AlarmMember alarm = ETCDSERVERPB__ALARM_MEMBER__INIT;
    alarm.memberid = r->alarm->memberid;
    alarm.alarm = r->alarm->alarm;
    return (struct obstacle){"alarm", wire_encode_arena(&alarm.base, &entry->arena), false,
                             r->alarm->action ==
                                 ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE};
}

/* Rule 2: if an obstacle has come or gone between `held` and the db, the db holds the first entry
 * since then that has this effect. */
static err note_obstacle(struct index_lag *self, const struct bolt_file *db, struct wal_log *log,
                         struct entry *entry)
{
    const struct obstacle now = obstacle_of(entry);
    bool adds_record = now.ends == now.is_lease;
    struct bytes unused;
    if (!now.bucket || bolt_bucket_find(db, bytes_str(now.bucket), now.key, &unused) != adds_record)
        return OK;
    bool was_otherwise = adds_record && wal_log_first_index(log) == 1;
    for (uint64_t index = entry->raft.index - 1; index >= wal_log_first_index(log); index--) {
        AUTO(entry_done) struct entry earlier = {0};
        TRY(entry_read(&earlier, log, index));
        const struct obstacle then = obstacle_of(&earlier);
        if (then.bucket && then.is_lease == now.is_lease && bytes_equal(then.key, now.key) &&
            (then.ends == now.ends || index <= self->held)) {
            was_otherwise = then.ends != now.ends;
            break;
        }
    }
    if (was_otherwise)
        self->held = entry->raft.index;
    return OK;
}

static bool has_lagging_index(const struct bolt_file *db)
{
    struct bytes text;
    struct cluster_version version;
    return !bolt_bucket_find(db, BYTES_LIT("meta"), BYTES_LIT("term"), &text) ||
           (bolt_bucket_find(db, BYTES_LIT("cluster"), BYTES_LIT("clusterVersion"), &text) &&
            err_ok(cluster_version_parse(text, &version)) && version.minor < 5);
}

err index_lag_find(struct index_lag *self, const struct bolt_file *db, uint64_t stored,
                   struct wal_log *log, uint64_t commit)
{
    uint64_t last = self->disproved ? self->disproved - 1 : wal_log_last_index(log);
    self->held = self->users_held = stored;
    self->index = self->disproved ? last : stored;
    if (!has_lagging_index(db) || stored + 1 < wal_log_first_index(log))
        return OK;
    AUTO(stored_users_done) struct stored_users users;
    stored_users_init(&users, db);
    int64_t wanted_lease = 0; /* other grants are not worth a search of the log */
    for (uint64_t index = stored + 1; index <= last; index++) {
        AUTO(entry_done) struct entry entry = {0};
        TRY(entry_read(&entry, log, index));
        if (stored && index <= commit && is_forced(&entry.raft))
            raise_to(&self->index, index);
        if (!entry.request)
            continue;
        const Etcdserverpb__InternalRaftRequest *r = entry.request;
        if (r->put && r->put->lease)
            wanted_lease = r->put->lease;
        if (r->alarm || (r->lease_grant && r->lease_grant->id == wanted_lease))
            TRY(note_obstacle(self, db, log, &entry));
        stored_users_note(&users, index, entry.request, index <= commit);
    }
    struct users_held found = stored_users_held(&users);
    raise_to(&self->held, found.disabled_index);
    raise_to(&self->users_held, found.index);
    raise_to(&self->index, self->held);
    raise_to(&self->index, self->users_held);
    return OK;
}

err index_lag_replay(struct index_lag *self, struct wal_log *log, uint64_t index,
                     struct state *state)
{
    AUTO(entry_done) struct entry entry = {0};
    TRY(entry_read(&entry, log, index));
    if (index <= self->users_held && entry.request && stored_users_is_change(entry.request))
        return OK;
    int64_t revision = mvcc_store_revision(state_store(state));
    TRY(log_replay_apply(&entry.raft, LOG_REPLAY_ALL, state));
    bool compacted =
        entry.request && entry.request->compaction && err_ok(state_result_of(state)->error);
    if (revision == mvcc_store_revision(state_store(state)) && !compacted)
        return OK;
    self->disproved = index;
    return ERR_AGAIN;
}
