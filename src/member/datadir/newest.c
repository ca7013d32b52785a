#include "datadir/newest.h"

#include "base/check.h"

#include <inttypes.h>

static enum newest_verdict compare(const struct log_end *a, const struct log_end *b)
{
    if (a->cluster_id != b->cluster_id)
        return NEWEST_OTHER_CLUSTER;
    bool ids_differ = a->history_id && b->history_id && a->history_id != b->history_id;
    return ids_differ || origins_differ(a->origin, b->origin) ? NEWEST_OTHER_HISTORY : NEWEST_FOUND;
}

static bool wins(const struct log_end *a, const struct log_end *b)
{
    if (a->term != b->term)
        return a->term > b->term;
    return a->index != b->index ? a->index > b->index : strcmp(a->name, b->name) < 0;
}

struct newest newest_choose(const struct log_end *members, size_t count)
{
    const struct log_end *end = members + count, *best = members;
    CHECK(count > 0);
    for (const struct log_end *each = members; each < end && count > 1; each++)
        if (!each->cluster_id)
            return (struct newest){NEWEST_UNREADABLE, each};
    for (const struct log_end *each = members; each < end; each++) {
        for (const struct log_end *other = each + 1; other < end; other++)
            if (compare(each, other) != NEWEST_FOUND)
                return (struct newest){compare(each, other), each, other};
        if (wins(each, best))
            best = each;
    }
    return (struct newest){NEWEST_FOUND, best};
}

const char *newest_refusal(struct newest self, struct arena *arena)
{
    CHECK(self.verdict != NEWEST_FOUND);
    if (self.verdict == NEWEST_UNREADABLE)
        return arena_printf(arena, "the log of %s cannot be read, and may be the newest",
                            self.member->name);
    if (self.verdict == NEWEST_OTHER_CLUSTER)
        return arena_printf(arena, "%s and %s are of different clusters, %" PRIx64 " and %" PRIx64,
                            self.member->name, self.other->name, self.member->cluster_id,
                            self.other->cluster_id);
    return arena_printf(arena, "%s and %s hold different histories, as after a restore or forcing",
                        self.member->name, self.other->name);
}
