#include "datadir/log_replay.h"

#include "base/array.h"
#include "raft/codec.h"
#include "raft/conf_codec.h"
#include "raft/confchange.h"
#include "state/request.h"
#include "state/v2_tree.h"
#include "wire/binary.h"

#include <limits.h>
#include <sys/param.h>

static_assert((int)STATE_CONF_ADD == RAFT_ADD_NODE && (int)STATE_CONF_REMOVE == RAFT_REMOVE_NODE &&
                  (int)STATE_CONF_UPDATE == RAFT_UPDATE_NODE &&
                  (int)STATE_CONF_ADD_LEARNER == RAFT_ADD_LEARNER,
              "both have the numbers of raftpb.ConfChangeType");

struct raft_conf_state conf_state_of_members(const struct membership *members)
{
    struct raft_conf_state conf = {0};
    for (size_t i = 0; i < members->count; i++) {
        struct raft_id_set *set = members->members[i].learner ? &conf.learners : &conf.voters;
        set->ids[set->count++] = members->members[i].id;
    }
    return conf;
}

static bool changes_one_member(const struct raft_entry *entry, struct raft_conf_change *ret_change)
{
    return entry->type == RAFT_ENTRY_CONF_CHANGE &&
           err_ok(raft_conf_change_decode(entry->type, entry->data, ret_change)) &&
           ret_change->count == 1;
}

/* A change that is refused has no effect, here as on a running member. A change without a request
 * ID comes from --force-new-cluster, where etcd 3.3 removes the last voter before it adds one. */
static void apply_conf_change(const struct raft_entry *entry, struct state *state)
{
    struct raft_conf_change change;
    if (!changes_one_member(entry, &change))
        return;
    const struct raft_conf_single *single = &change.changes[0];
    struct raft_conf_state conf = conf_state_of_members(state_members(state));
    if (single->type == RAFT_REMOVE_NODE && change.id && conf.voters.count == 1 &&
        conf.voters.ids[0] == single->node_id)
        return;
    (void)state_apply_conf_change(state, (enum state_conf_type)single->type, single->node_id,
                                  change.context)
        .code;
}

static err apply_request(const struct raft_entry *entry, enum log_replay_scope scope,
                         struct state *state)
{
    (void)state_begin(state, entry->data);
    state_place_entry(state, entry->index, 0);
    if (scope == LOG_REPLAY_OUTSIDE_BACKEND) {
        state_run_outside_backend(state);
        return OK;
    }
    for (bool done = false; !done;) {
        unsigned budget = UINT_MAX;
        TRY(state_run(state, &budget, &done));
    }
    return OK;
}

err log_replay_apply(const struct raft_entry *entry, enum log_replay_scope scope,
                     struct state *state)
{
    if (entry->type == RAFT_ENTRY_NORMAL)
        return apply_request(entry, scope, state);
    apply_conf_change(entry, state);
    return OK;
}

err log_replay_entry(struct wal_log *log, uint64_t index, enum log_replay_scope scope,
                     struct state *state)
{
    struct raft_entry entry;
    size_t count;
    TRY(wal_log_entries(log, index, index + 1, 0, 1, &entry, &count));
    err e = log_replay_apply(&entry, scope, state);
    raft_entries_unref(&entry, count);
    return e;
}

static void change_members(const struct raft_entry *entry, struct membership **members)
{
    struct raft_conf_change conf;
    struct member_change change;
    if (!changes_one_member(entry, &conf))
        return;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    if (state_conf_change_read((enum state_conf_type)conf.changes[0].type, conf.changes[0].node_id,
                               conf.context, &arena, &change)
            .code ||
        membership_check(*members, &change, MEMBERS_MAX).code)
        return;
    struct membership *next = membership_changed(*members, &change);
    membership_free(*members);
    *members = next;
}

/* A request of the v2 API lies in the entry bare, or as a field. */
static bool may_write_keys(struct bytes data)
{
    enum { FIELD_V2 = 2, V2_FIELD_PATH = 3 };
    struct bytes nested = wire_field_find(data, FIELD_V2, WIRE_BYTES).bytes;
    return request_changes_keys_or_leases(data) ||
           bytes_has_prefix(wire_field_find(data, V2_FIELD_PATH, WIRE_BYTES).bytes,
                            BYTES_LIT(V2_TREE_CLIENTS)) ||
           bytes_has_prefix(wire_field_find(nested, V2_FIELD_PATH, WIRE_BYTES).bytes,
                            BYTES_LIT(V2_TREE_CLIENTS));
}

err log_replay_outlook(struct wal_log *log, uint64_t applied_index, const struct membership *stored,
                       struct log_outlook *ret_outlook)
{
    struct log_outlook outlook = {.members = membership_versioned(stored, stored->version)};
    for (uint64_t index = MAX(applied_index + 1, wal_log_first_index(log));
         index <= wal_log_last_index(log); index++) {
        struct raft_entry entry;
        size_t count;
        err e = wal_log_entries(log, index, index + 1, 0, 1, &entry, &count);
        if (e.code) {
            membership_free(outlook.members);
            return e;
        }
        change_members(&entry, &outlook.members);
        outlook.writes_keys |= entry.type == RAFT_ENTRY_NORMAL && may_write_keys(entry.data);
        raft_entries_unref(&entry, count);
    }
    *ret_outlook = outlook;
    return OK;
}

err log_replay_members(struct wal_log *log, struct membership **ret_members)
{
    struct membership *none = membership_new();
    struct log_outlook outlook;
    err e = log_replay_outlook(log, 0, none, &outlook);
    membership_free(none);
    TRY(e);
    *ret_members = outlook.members;
    return OK;
}

static err change_conf(const struct raft_entry *entry, struct raft_conf_state *conf)
{
    struct raft_conf_change change;
    if (entry->type == RAFT_ENTRY_NORMAL)
        return OK;
    TRY(raft_conf_change_decode(entry->type, entry->data, &change));
    struct raft_conf_state next;
    if (raft_conf_apply(conf, &change, &next) == RAFT_CONF_FINE)
        *conf = next;
    return OK;
}

err log_replay_conf(struct wal_log *log, uint64_t index, struct bytes stored,
                    struct raft_conf_state *ret_conf)
{
    struct raft_entry entries[64];
    struct raft_conf_state conf = {0};
    uint64_t at = index + 1, last = wal_log_last_index(log);
    if (stored.len)
        TRY(raft_codec_conf_state_decode(stored, &conf));
    if (raft_conf_check(&conf) != RAFT_CONF_FINE)
        return ERR_CORRUPT;
    while (at <= last) {
        size_t count;
        TRY(wal_log_entries(log, at, last + 1, (uint64_t)16 << 20, COUNT(entries), entries,
                            &count));
        err e = OK;
        for (size_t i = 0; i < count && err_ok(e); i++)
            e = change_conf(&entries[i], &conf);
        raft_entries_unref(entries, count);
        TRY(e);
        at += count;
    }
    *ret_conf = conf;
    return OK;
}
