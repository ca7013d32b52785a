/* What `revert` and `undelete` do with one key. Pure functions.  Thread: any.  Owns: nothing. */
#pragma once

#include "base/bytes.h"

struct key_state {
    bool exists;
    struct bytes value;
    int64_t lease;
    int64_t create_revision;
    int64_t mod_revision; /* if it does not exist: of its deletion, or 0 if that is not known */
};

enum key_action {
    KEY_SAME, /* there is nothing to do, or to report */
    KEY_CREATE,
    KEY_UPDATE,
    KEY_DELETE,
    KEY_CHANGED,     /* since the operator has seen it */
    KEY_CONFLICT,    /* both histories have changed it */
    KEY_LEASED,      /* it has or would get a live lease */
    KEY_LEASE_ENDED, /* the target's lease */
    KEY_TOO_LARGE,   /* only a write finds that out */
    KEY_UNRELATED,   /* the histories differ before the revision that they are said to share */
    KEY_ACTION_COUNT
};

struct key_case {
    struct key_state target, now;
    bool has_changed;        /* since the operator has seen it */
    bool target_lease_ended; /* the lease of `now` lives, because the key would end with it */
    bool may_touch_leased;
    /* If not 0, `target` is from another history, which has left ours after this revision. Only its
     * later changes are then wanted. */
    int64_t shared_revision;
    bool was_shared; /* the other history shows that the key existed at that revision */
};

enum key_action key_action_of(const struct key_case *key);

/* Whether the key has the same value and lease in both, or exists in neither. */
bool key_state_equal(const struct key_state *a, const struct key_state *b);

static inline bool key_action_writes(enum key_action action)
{
    return action == KEY_CREATE || action == KEY_UPDATE || action == KEY_DELETE;
}
