/* The commands that carry out a plan. Each can be interrupted, and deletes no data.
 * Thread: any.  Pure; all lies in the arena. */
#pragma once

#include "recover/plan.h"

/* How the command was called. */
struct invocation {
    char *machine;        /* the member's name on a member's host */
    const char *settings; /* --config; "" if it was not given */
    /* The flags that lead to the cluster, each after a blank; and the same without --endpoints. */
    const char *connection, *login;
    const uint64_t *reached_ids; /* of the members that the given endpoints lead to */
    size_t reached_count;
};

struct commands {
    const Recoverpb__Facts *facts;
    const struct sides *sides;
    const struct plan *plan;
    const struct invocation *invocation;
    struct arena *arena;
    Recoverpb__Advice *advice;
};

/* Adds the plan's steps to the advice. */
void commands_add(const struct commands *self);
/* `etcdctl recover` on this machine, with the facts and then these flags. */
Recoverpb__Step *commands_again(const struct commands *self, const char *flags);
/* The flags that ask for this backup. */
const char *commands_wish_for(const Recoverpb__Source *source, struct arena *arena);
/* The labels of the hosts, joined by the separator. */
const char *commands_labels(const Recoverpb__Facts *facts, host_set set, const char *separator,
                            struct arena *arena);
