/* The replicated state of one member: keys, members, cluster version, alarms.
 * Applies decoded log entries in order; every member that applies the same entries to the same
 * state comes to the same state, the same revisions, sub-revisions and errors.
 *
 *   entry data                       what becomes of it
 *   empty                            nothing (a leader's first entry)
 *   InternalRaftRequest              one operation, by the table in apply.c
 *   v2 Request (etcd <= 3.5)         PUT of /0/members/HEX/attributes and of /0/version; others
 *                                    change the v2 tree (v2_tree.h)
 *   anything else                    nothing; ERR_SYNTAX to the proposer
 *   conf change                      membership_check, then the change, else nothing
 *
 * 1. No clock, no randomness, no order by pointer or hash.
 * 2. All checks of an entry run before its first effect, on the state before it.
 * 3. An entry is applied in slices of a counted budget, on a root that nobody sees; it is
 *    published whole. So state_publish is legal only between entries.
 * 4. While authentication is enabled, a write is checked by the permissions that its author has
 *    when the entry is applied (auth_decide.h).
 * 5. Where stored bytes that an entry needs are corrupt here, this member cannot go on: other
 *    members apply the entry, so none of its errors may stand for it.
 *
 * Ranges and previous values are not read here: an op notes the seq that it saw, and the member
 * that was asked reads there afterwards (under the result's pin).
 *
 * Thread: one, the core's; what state_members and the views return is immutable and may be read
 * by any thread under the epoch's guard. */
#pragma once

#include "auth/auth_view.h"
#include "base/bytes.h"
#include "base/epoch.h"
#include "base/err.h"
#include "state/members.h"

struct lease_table;
struct mvcc_store;
struct mvcc_view;
struct state;
struct tree_node;
struct v2_tree_outcome;

enum state_kind {
    STATE_NOTHING,
    STATE_RANGE, /* only as an op of a txn */
    STATE_PUT,
    STATE_DELETE_RANGE,
    STATE_TXN,
    STATE_COMPACTION,
    STATE_ALARM,
    STATE_LEASE_GRANT,
    STATE_LEASE_REVOKE,
    STATE_LEASE_CHECKPOINT,
    STATE_AUTH,
    STATE_MEMBERS, /* conf change, attributes, cluster version, downgrade */
};

/* What one operation did, in the order of the request's (of a txn: the taken branch's) ops. */
struct state_op {
    enum state_kind kind;
    bool succeeded;   /* txn: the success branch was taken */
    int64_t revision; /* for the header of this op's response */
    int64_t deleted;  /* delete range: keys deleted */
    /* The state that the op saw. A range reads at this seq (a requested revision is already turned
     * into it), and so do the previous values of a put or a deletion. */
    uint64_t seq;
    uint32_t child_count; /* txn: ops of the taken branch */
    const struct state_op *children;
};

enum alarm_type { ALARM_NONE, ALARM_NOSPACE, ALARM_CORRUPT };
struct alarm {
    uint64_t member_id;
    enum alarm_type type;
};

struct state_result {
    err error;
    int64_t revision; /* for the response header; 0 with an error */
    struct state_op op;
    int64_t lease_id;           /* STATE_LEASE_GRANT, _REVOKE: which */
    int64_t lease_ttl_s;        /* STATE_LEASE_GRANT: what it was given */
    uint64_t seq_min;           /* the oldest seq that an op reads at; 0: none reads */
    const struct alarm *alarms; /* STATE_ALARM: for the response */
    size_t alarm_count;
    uint64_t login_index;             /* STATE_AUTH: the index of a login's entry, for its token */
    const struct v2_tree_outcome *v2; /* of an entry that has reached the v2 tree */
};

/* Raised alarms, sorted by member and type: an immutable value like the membership. */
struct alarms {
    struct epoch_item retired;
    size_t count;
    struct alarm items[];
};

#define STATE_SALT_BYTES 16

struct state_auth_config {
    uint64_t token_ttl_ms; /* of simple tokens; 0: five minutes */
    unsigned bcrypt_cost;
    /* Hashes a password that a member of etcd 3.4 has put into the log. If this is NULL or returns
     * no bytes, no password matches the user's. */
    struct bytes (*hash_password)(struct bytes password, unsigned cost,
                                  const uint8_t salt[STATE_SALT_BYTES], struct arena *arena);
};

struct state_config {
    struct mvcc_store *store; /* restored; becomes the state's */
    struct epoch *epoch;      /* borrowed: retired memberships and alarms go here */
    uint64_t member_id;
    unsigned learners_max;   /* --max-learners */
    int64_t lease_ttl_min_s; /* shorter leases are granted this much; equal on all members */
    bool store_checkpoints;  /* what remains of a lease is stored whatever the cluster version */
    struct state_auth_config auth;
};

/* Loads the small buckets (members, removed members, cluster version, alarms, leases) from the
 * store, and finds each key's lease.
 * Fails: ERR_CORRUPT if a bucket does not parse; the caller then keeps the store. */
err state_new(const struct state_config *config, struct state **ret_state);
void state_free(struct state *self);
/* As state_free, but the store is the caller's again. */
void state_free_keeping_store(struct state *self);

/* Starts an entry and gives the id that its proposer knows it by (0: none). data stays as it is
 * until the entry is done. No entry may be in progress. */
uint64_t state_begin(struct state *self, struct bytes data);
/* After state_begin: the entry's index in the log (otherwise one more than the last entry's), and
 * the time from which the lifetime of a token that it creates is counted. */
void state_place_entry(struct state *self, uint64_t index, uint64_t now_ms);
/* Between state_begin and the first state_run: true if the entry may take more than one slice. The
 * caller should then publish earlier entries first, because it cannot publish until this one is
 * done. */
bool state_is_long(const struct state *self);
/* Has the entry in progress begun to change something, so that publishing must wait? */
bool state_is_busy(const struct state *self);
/* Applies about *budget (> 0) operations of the entry and subtracts them from it. Sets *ret_done
 * when the entry is done. Fails: ERR_CORRUPT if stored bytes are damaged; this member must then
 * stop. */
err state_run(struct state *self, unsigned *budget, bool *ret_done);
/* Instead of state_run: applies the entry only if it changes what etcd up to 3.5 does not keep
 * reliably in its backend file, which are the members, the cluster version and the v2 tree. */
void state_run_outside_backend(struct state *self);
/* Of the entry done last. Valid until the next state_begin. */
const struct state_result *state_result_of(const struct state *self);

/* A conf change, checked by membership_check. context as the entry carries it.
 * Fails: as membership_check, ERR_SYNTAX of the context: then nothing has changed and raft is to
 * be told node id 0. No entry may be in progress. */
enum state_conf_type {
    STATE_CONF_ADD,
    STATE_CONF_REMOVE,
    STATE_CONF_UPDATE,
    STATE_CONF_ADD_LEARNER
};
err state_apply_conf_change(struct state *self, enum state_conf_type type, uint64_t node_id,
                            struct bytes context);
/* What such an entry asks for; its texts lie in the arena. Fails: as member_parse_json. */
err state_conf_change_read(enum state_conf_type type, uint64_t node_id, struct bytes context,
                           struct arena *arena, struct member_change *ret_change);

/* Makes everything applied so far visible, and returns the store's new view. Not legal while
 * state_is_busy. Swap every pointer to the old view before calling state_retire, which frees what
 * this publish replaced. */
const struct mvcc_view *state_publish(struct state *self);
void state_retire(struct state *self);
struct mvcc_store *state_store(struct state *self);
unsigned state_learners_max(const struct state *self);
/* Each stays valid until it has been replaced and all guards that were entered before that have
 * been left. */
const struct membership *state_members(const struct state *self);
const struct alarms *state_alarms(const struct state *self);
/* Is one of this type raised by anyone? */
bool state_alarm_is_raised(const struct state *self, enum alarm_type type);
/* Users, roles and tokens as of the last publish. What it points to lives like the view. */
struct auth_view state_auth(const struct state *self);
/* The same with all changes so far, published or not. It is valid until the next entry runs. */
struct auth_view state_auth_now(const struct state *self);
/* Revisions of users, for the entry that ran last. */
struct state_authorship {
    uint64_t revision;     /* at which the proposer identified its caller; 0: it names none */
    uint64_t own_revision; /* just before the entry */
};
struct state_authorship state_authorship_of(const struct state *self);
/* True once an entry has come from a user at a revision that this state has not reached, while it
 * lacks even the user root. A release that skipped the Auth service has written this store. */
bool state_has_missed_users(const struct state *self);
/* Frees some expired tokens. True: there is something to publish. */
bool state_sweep_tokens(struct state *self, uint64_t now_ms);
/* For the core's own thread. */
struct lease_table *state_leases(const struct state *self);
/* on_removed is called while an entry is applied, before a lease is freed. */
struct lease;
void state_watch_leases(struct state *self, void (*on_removed)(void *ctx, struct lease *lease),
                        void *ctx);
/* Which keys each lease holds, as of the last publish: a root for lease.h. Lives like the view. */
const struct tree_node *state_lease_keys(const struct state *self);
