/* Which hosts hold the same history, and which history counts.
 *
 * The hosts with data fall into *sides*. One side *supersedes* another if a recovery has replaced
 * that other, or if it holds nothing to lose. Only the operator can choose among several sides that
 * nothing supersedes.
 *
 * Thread: any.  Pure. */
#pragma once

#include "recover/facts.h"

/* A bit for each of the facts' hosts. */
typedef uint64_t host_set;

#define HOST_BIT(index) ((host_set)1 << (index))
/* Runs `index` through a set. */
#define HOSTS_FOREACH(index, set)                         \
    for (int index = 0; index < FACTS_HOSTS_MAX; index++) \
        if (!((set) & HOST_BIT(index))) {                 \
        } else

struct side {
    host_set hosts;
    host_set usable; /* those that run or could start, and that the member list has */
    host_set listed; /* of all hosts: those that the member list names */
    host_set voters; /* likewise */
    bool has_leader;
    int64_t revision; /* the highest; 0: not known */
    /* The usable host with the newest log, or any host if none is usable. */
    const Recoverpb__Host *newest;
    /* The host whose member list counts; NULL if no list is at hand. */
    const Recoverpb__Host *lister;
};

struct sides {
    struct side items[FACTS_HOSTS_MAX];
    unsigned count;
    uint64_t standing; /* a bit for each side that nothing supersedes */
};

void sides_find(struct sides *self, const Recoverpb__Facts *facts);
/* Whether so many of the side's voters are in the set that they can elect a leader. */
bool side_has_majority(const struct side *self, host_set set);

host_set hosts_in_state(const Recoverpb__Facts *facts, Recoverpb__State state);
/* Of a set that is not empty, and lies within one side. */
int hosts_newest(const Recoverpb__Facts *facts, host_set set);
bool host_is_rolled_back(const Recoverpb__Host *host);
/* The host's entry in the side's member list; NULL if it has none. */
const Recoverpb__Host *side_entry(const struct side *self, const Recoverpb__Facts *facts,
                                  int index);
