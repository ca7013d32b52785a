#include "state/default_bump.h"

bool revision_has_fallen(struct revision_span earlier, struct revision_span later)
{
    for (int64_t added = DEFAULT_BUMP; added <= DEFAULT_BUMPS_MAX * DEFAULT_BUMP;
         added += DEFAULT_BUMP)
        if (later.first - added >= earlier.first && later.last - added < earlier.last)
            return true;
    return later.last < earlier.last;
}

bool revision_jump_may_hide_fall(int64_t earlier, struct revision_span later)
{
    bool follows_by_default_bump =
        later.first - DEFAULT_BUMP <= earlier && later.last - DEFAULT_BUMP >= earlier;
    return later.first - BUMP_JUMP_MIN >= earlier && !follows_by_default_bump;
}

uint64_t default_bump_passing(int64_t snapshot_revision, int64_t replaced_revision)
{
    /* After an earlier restore, the distance is close to whole bumps, so those are no border. */
    uint64_t distance = replaced_revision > snapshot_revision
                            ? (uint64_t)(replaced_revision - snapshot_revision)
                            : 0;
    return ((distance + DEFAULT_BUMP / 2) / DEFAULT_BUMP + 2) * DEFAULT_BUMP;
}
