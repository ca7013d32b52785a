/* What `revert` and `undelete` do with one key. Pure functions.  Thread: any.  Owns: nothing.
 *
 * No key is written that another client has written or deleted since the operator's preview. If the
 * history that would tell is gone, the key is left alone. A store does not record who wrote a key,
 * so an undo is given the revisions of its revert, and a recovery of lost writes takes a change for
 * an earlier recovery's if the lost site has made the same one. */
#pragma once

#include "base/bytes.h"

struct key_state {
    bool exists;
    struct bytes value; /* from a watch, it may have its length but no data */
    int64_t lease;
    int64_t create_revision;
    int64_t mod_revision; /* if it does not exist: of its deletion, or 0 if that is not known */
};

struct key_change {
    struct bytes key;
    struct key_state after;
    uint32_t order;     /* within its revision */
    uint32_t value_crc; /* if the value has no data */
};

/* Of one key, oldest first. */
struct key_changes {
    const struct key_change *items;
    size_t count;
};

/* Including both ends. */
struct revisions {
    int64_t first, last;
    bool is_doubtful; /* an interrupted run of the revert wrote them, or another client did */
};

enum key_action {
    KEY_SAME, /* there is nothing to do, or to report */
    KEY_CREATE,
    KEY_UPDATE,
    KEY_DELETE,
    KEY_CHANGED,     /* since the operator has seen it, or since the revert that is undone */
    KEY_CONFLICT,    /* both histories have changed it */
    KEY_UNKNOWN,     /* nothing tells whether another client has written it */
    KEY_LEASED,      /* it has or would get a live lease */
    KEY_LEASE_ENDED, /* the target's lease */
    KEY_TOO_LARGE,   /* only a write finds that out */
    KEY_UNRELATED,   /* the histories differ before the revision that they are said to share */
    KEY_ACTION_COUNT
};

/* What holds for all keys of a run. */
struct key_rule {
    int64_t seen; /* the revision of the preview */
    /* If not 0, the target is from another history, which has left ours after this revision. Only
     * its later changes are then wanted. */
    int64_t shared;
    const struct revisions *undone; /* ascending; only what they wrote is wanted. NULL: no undo */
    size_t undone_count;
    int64_t known_after; /* `ours` has every change after this revision */
    bool only_creates;
    bool includes_leased, includes_unknown, includes_conflicts;
};

struct key_case {
    struct key_state target, now;
    struct key_changes theirs; /* of the target's history */
    struct key_changes ours;   /* of the cluster, after key_rule_base */
    bool was_seen;             /* it is known to have existed in the preview */
    bool target_lease_ended;   /* the lease of `now` lives, because the key would end with it */
};

/* The revision after which the rule needs the cluster's history. */
int64_t key_rule_base(const struct key_rule *self);
enum key_action key_action_of(const struct key_rule *rule, const struct key_case *key);
/* Whether the key has the same value and lease in both, or exists in neither. */
bool key_state_equal(const struct key_state *a, const struct key_state *b);

static inline bool key_action_puts(enum key_action action)
{
    return action == KEY_CREATE || action == KEY_UPDATE;
}

static inline bool key_action_writes(enum key_action action)
{
    return key_action_puts(action) || action == KEY_DELETE;
}
