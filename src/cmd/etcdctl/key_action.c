#include "etcdctl/key_action.h"

bool key_state_equal(const struct key_state *a, const struct key_state *b)
{
    if (!a->exists || !b->exists)
        return a->exists == b->exists;
    return a->lease == b->lease && bytes_equal(a->value, b->value);
}

/* Both sides may have compacted the shared revision, so the revisions of the keys must tell. A key
 * that has existed since before it was there at that revision. */
static bool existed_when_shared(const struct key_case *key)
{
    return key->was_shared ||
           (key->target.exists && key->target.create_revision <= key->shared_revision) ||
           (key->now.exists && key->now.create_revision <= key->shared_revision);
}

static bool has_moved_on(const struct key_case *key, const struct key_state *side)
{
    return side->mod_revision > key->shared_revision || (!side->exists && existed_when_shared(key));
}

enum key_action key_action_of(const struct key_case *key)
{
    const struct key_state *target = &key->target, *now = &key->now;
    bool is_merge = key->shared_revision != 0;
    if (key_state_equal(target, now))
        return KEY_SAME;
    if (is_merge && !has_moved_on(key, target))
        return has_moved_on(key, now) ? KEY_SAME : KEY_UNRELATED;
    if (key->has_changed)
        return KEY_CHANGED;
    if (is_merge && has_moved_on(key, now))
        return KEY_CONFLICT;
    if (target->exists && target->lease && key->target_lease_ended)
        return KEY_LEASE_ENDED;
    if (!key->may_touch_leased &&
        ((target->exists && target->lease) || (now->exists && now->lease)))
        return KEY_LEASED;
    return !target->exists ? KEY_DELETE : now->exists ? KEY_UPDATE : KEY_CREATE;
}
