/* What the files of src/store/state share. Not for other folders. */
#pragma once

#include "auth/auth_decide.h"
#include "auth/auth_index.h"
#include "auth/auth_tokens.h"
#include "base/arena.h"
#include "etcdserverpb_internal.pb-c.h"
#include "lease/lease_table.h"
#include "mvcc/range.h"
#include "mvcc/store.h"
#include "state/plain_password.h"
#include "state/state.h"
#include "state/txn.h"
#include "wire/binary.h"

struct state_hashing {
    state_hash_fn *begin; /* NULL: state_run hashes by itself */
    void *ctx;
    enum { HASH_NOT_ASKED, HASH_AWAITED, HASH_GIVEN } step;
    struct bytes hash;
};

struct state_auth {
    struct state_auth_config config;
    bool enabled;
    struct state_authorship authorship;
    bool missed_users; /* see state_has_missed_users */
    uint64_t revision;
    uint64_t disabled_index;
    uint64_t disputed_index;
    struct auth_index index;
    struct auth_tokens tokens;
    struct state_hashing hashing;
    struct bytes visited_user; /* how far the deletion of a role has come */
    struct auth_view published;
};

struct state {
    struct mvcc_store *store;
    struct epoch *epoch;
    uint64_t member_id;
    unsigned learners_max;
    int64_t lease_ttl_min_s;
    bool store_checkpoints;
    struct membership *members;
    struct alarms *alarms;
    struct state_auth auth;
    struct lease_table *leases;
    const struct tree_node *lease_keys; /* published */
    void (*on_lease_removed)(void *ctx, struct lease *lease);
    void *lease_ctx;
    /* what was replaced since the last publish: views still show it */
    struct epoch_item *replaced_members;
    struct epoch_item *replaced_alarms;

    /* the entry in progress, or done last */
    uint64_t entry_index, entry_ms;
    struct arena arena;
    const Etcdserverpb__InternalRaftRequest *request; /* NULL: none in progress */
    const Etcdserverpb__Request *v2;
    struct state_result result;
    bool in_progress;
    bool started;
    struct deletion deletion; /* of a delete range */
    struct txn_run txn;
    struct buf revoke_key; /* of a revoke: the key that is deleted next, behind its lease */
    bool revoke_at_once;
};

/* --- the membership in the store's buckets (members_store.c) ------------------------------- */

void state_set_members(struct state *self, struct membership *next);
void state_set_attributes(struct state *self, uint64_t id, const char *name,
                          struct text_list client_urls);
void state_set_version(struct state *self, struct bytes text);
void state_set_downgrade(struct state *self, bool enabled, const char *target);
err state_load_members(struct state *self);

/* --- what every operation asks and says (entry.c) ----------------------------------------- */

/* The check before any write: fails if an alarm forbids it, CORRUPT first. */
err state_check_alarms(const struct state *self, int64_t cost);
/* Checks the author of the entry in progress. Fails: as auth_decide. */
err state_check_caller(struct state *self, enum auth_rule rule, const ProtobufCMessage *message);
/* Both checks, in the order in which etcd makes them. */
err state_check_write(struct state *self, int64_t cost, enum auth_rule rule,
                      const ProtobufCMessage *message);
/* The entry in progress has done what it was to do. */
void state_finish(struct state *self, int64_t revision);
/* A put or a deletion changed the key: detaches it from its old lease and attaches it to
 * `lease`. */
void state_lease_moved(struct lease_table *leases, struct bytes key,
                       const struct mvcc_change *change, int64_t lease);

/* --- leases (lease_apply.c) ---------------------------------------------------------------- */

void state_apply_lease_grant(struct state *self, const Etcdserverpb__LeaseGrantRequest *request);
/* True: done. */
bool state_apply_lease_revoke(struct state *self, const Etcdserverpb__LeaseRevokeRequest *request,
                              unsigned *budget);
bool state_lease_revoke_is_long(const struct state *self,
                                const Etcdserverpb__LeaseRevokeRequest *request);
void state_apply_lease_checkpoint(struct state *self,
                                  const Etcdserverpb__LeaseCheckpointRequest *request);
err state_load_leases(struct state *self);

/* --- authentication (auth.c) --------------------------------------------------------------- */

err state_load_auth(struct state *self);
/* Applies the entry in progress if it is a request of the Auth service. Fails: ERR_CORRUPT. */
err state_apply_auth(struct state *self, unsigned *budget, bool *ret_done);

/* --- alarms ------------------------------------------------------------------------------ */

void state_retire_alarms(struct state *self);
err state_load_alarms(struct state *self);
void state_apply_alarm(struct state *self, const Etcdserverpb__AlarmRequest *request);

/* auth_disputes.c. For a transaction that state_check_write has refused, and for a permission with
 * an invalid range. */
void state_note_refused_txn(struct state *self, const Etcdserverpb__TxnRequest *txn);
void state_note_refused_grant(struct state *self);

/* Damage and cold pages are never an entry's result, because the other members apply the entry. */
static inline bool state_error_is_local(err e)
{
    return err_is(e, ERR_CORRUPT) || err_is(e, ERR_AGAIN);
}

static inline struct mvcc_put state_put_of(const Etcdserverpb__PutRequest *request)
{
    return (struct mvcc_put){
        .key = bytes_of_field(request->key),
        .value = bytes_of_field(request->value),
        .lease = request->lease,
        .ignore_value = request->ignore_value,
        .ignore_lease = request->ignore_lease,
    };
}
