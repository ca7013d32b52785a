#include "etcdctl/key_action.h"

#include "base/crc.h"

#include <stdlib.h>

bool key_state_equal(const struct key_state *a, const struct key_state *b)
{
    if (!a->exists || !b->exists)
        return a->exists == b->exists;
    return a->lease == b->lease && bytes_equal(a->value, b->value);
}

int64_t key_rule_base(const struct key_rule *self)
{
    return self->undone_count ? self->undone[0].first - 1 : self->shared ?: self->seen;
}

/* ── An undo ── */

static int compare_with_span(const void *revision, const void *span)
{
    const struct revisions *within = span;
    return (*(const int64_t *)revision > within->last) -
           (*(const int64_t *)revision < within->first);
}

static const struct revisions *find_undone(const struct key_rule *rule, int64_t revision)
{
    return bsearch(&revision, rule->undone, rule->undone_count, sizeof *rule->undone,
                   compare_with_span);
}

/* This and merge_obstacle return KEY_UPDATE if nothing speaks against a write. */
static enum key_action undo_obstacle(const struct key_rule *rule, const struct key_case *key,
                                     bool is_traceless)
{
    const struct revisions *last = find_undone(rule, key->now.mod_revision);
    if (last)
        return last->is_doubtful ? KEY_UNKNOWN : KEY_UPDATE;
    for (size_t i = 0; i < key->ours.count; i++)
        if (find_undone(rule, key->ours.items[i].after.mod_revision))
            return KEY_CHANGED;
    return is_traceless && rule->undone_count ? KEY_UNKNOWN : KEY_SAME;
}

/* ── Lost writes ── */

/* Both sides may have compacted the shared revision, so the revisions of the keys must tell. A put
 * shows that the key existed from its creation until the next change. */
static bool existed_when_shared(const struct key_case *key, int64_t shared)
{
    const struct key_change *changes = key->theirs.items;
    for (size_t i = 0; i < key->theirs.count; i++)
        if (changes[i].after.exists && changes[i].after.create_revision <= shared &&
            (i + 1 == key->theirs.count || changes[i + 1].after.mod_revision > shared))
            return true;
    return key->now.exists && key->now.create_revision <= shared;
}

static bool has_moved_on(const struct key_case *key, const struct key_state *side, int64_t shared)
{
    return side->mod_revision > shared || (!side->exists && existed_when_shared(key, shared));
}

static bool is_copy(const struct key_change *ours, const struct key_state *theirs)
{
    if (ours->after.value.data || !ours->after.value.len)
        return key_state_equal(&ours->after, theirs);
    return theirs->exists && ours->after.lease == theirs->lease &&
           ours->after.value.len == theirs->value.len &&
           ours->value_crc == crc32c(0, theirs->value);
}

/* Whether our side has only passed through their later states, in their order, as recoveries from
 * older sources make it do. */
static bool has_followed(const struct key_case *key, int64_t shared)
{
    const struct key_change present = {.after = key->now};
    const struct key_changes ours = key->ours.count ? key->ours : (struct key_changes){&present, 1};
    size_t matched = 0;
    for (size_t i = 0; i < key->theirs.count && matched < ours.count; i++)
        matched += key->theirs.items[i].after.mod_revision > shared &&
                   is_copy(&ours.items[matched], &key->theirs.items[i].after);
    return matched == ours.count;
}

static enum key_action merge_obstacle(const struct key_rule *rule, const struct key_case *key,
                                      bool is_traceless)
{
    bool have_we_moved = has_moved_on(key, &key->now, rule->shared);
    if (!has_moved_on(key, &key->target, rule->shared))
        return have_we_moved ? KEY_SAME : KEY_UNRELATED;
    if (!have_we_moved)
        return is_traceless ? KEY_UNKNOWN : KEY_UPDATE;
    if (!has_followed(key, rule->shared))
        return KEY_CONFLICT;
    return rule->known_after > rule->shared ? KEY_UNKNOWN : KEY_UPDATE;
}

/* ── The rule ── */

enum key_action key_action_of(const struct key_rule *rule, const struct key_case *key)
{
    const struct key_state *target = &key->target, *now = &key->now;
    if (rule->only_creates && now->exists)
        return KEY_CHANGED;
    if (key_state_equal(target, now))
        return KEY_SAME;
    /* A key that is gone has no revision of its own, so only the history tells when it went. */
    bool is_traceless = !now->mod_revision && rule->known_after > key_rule_base(rule);
    enum key_action obstacle = rule->undone   ? undo_obstacle(rule, key, is_traceless)
                               : rule->shared ? merge_obstacle(rule, key, is_traceless)
                               : is_traceless ? KEY_UNKNOWN
                                              : KEY_UPDATE;
    if (obstacle == KEY_SAME || obstacle == KEY_UNRELATED || obstacle == KEY_CHANGED)
        return obstacle;
    if (now->mod_revision > rule->seen || (!now->exists && key->was_seen))
        return KEY_CHANGED;
    if (obstacle == KEY_CONFLICT && !rule->includes_conflicts)
        return KEY_CONFLICT;
    if (target->exists && target->lease && key->target_lease_ended)
        return KEY_LEASE_ENDED;
    if (!rule->includes_leased &&
        ((target->exists && target->lease) || (now->exists && now->lease)))
        return KEY_LEASED;
    if (!rule->includes_unknown &&
        (obstacle == KEY_UNKNOWN || (!now->mod_revision && rule->known_after > rule->seen)))
        return KEY_UNKNOWN;
    return !target->exists ? KEY_DELETE : now->exists ? KEY_UPDATE : KEY_CREATE;
}
