/* Before a member has a log, it asks the cluster who the members are and whether it may join. Each
 * question runs a separate loop until it is answered. The member's own loop must not run yet,
 * because its listeners exist before anything can serve their connections.
 *
 *     existing   /members of those that --initial-cluster names ─> the same members? ─> ids
 *                /version, /downgrade/enabled of each ──────────> does our version fit?
 *     --join     /members of the seeds, and of all that they name ─> do they list our URLs? ─> ids
 *                then the versions, as above
 *     new        /members of the others ─────────────────────────> have we been there before?
 *
 * Thread: the starting one. */
#pragma once

#include "config/cluster_list.h"
#include "config/config.h"
#include "io/loop.h"
#include "io/worker.h"
#include "peer/fetch.h"
#include "state/members.h"

/* Replaces the network in the simulator. The questions are those of peer/fetch.h. For
 * a list of members the caller owns *ret_members. Fails: as a fetch. */
struct join_wire {
    err (*ask)(void *ctx, enum peer_fetch_what what, struct text_list urls, uint64_t timeout_ms,
               struct peer_fetch_result *ret_result, struct membership **ret_members);
    void *ctx;
};

struct join {
    const struct join_wire *wire; /* NULL: ask over the network, with loop and workers */
    struct io_loop *loop;
    struct io_workers *workers;
    const struct peer_dialer *dialer; /* borrowed; NULL: http URLs only */
    struct arena *arena;              /* of reasons */
    const struct config *config;
    const struct replace_claim *claim; /* for PEER_FETCH_CLAIM */
    /* One of the two is set. */
    const struct cluster_list *list; /* --initial-cluster */
    const struct url_list *seeds;    /* --join; this member's own URLs may be among them */
};

/* Finds this member's id, the cluster's id and origin, and its members, which the caller owns.
 * It never adds a member: the cluster must list our peer URLs already.
 * Fails, with *ret_reason in the arena: ERR_UNREACHABLE if no member answers; ERR_MISMATCH if the
 * members or their versions do not fit; ERR_EXISTS if this member was started before, so that its
 * votes and acknowledgements are lost. */
MUST err join_existing(const struct join *self, struct membership **ret_members,
                       uint64_t *ret_member_id, uint64_t *ret_cluster_id, struct origin *ret_origin,
                       const char **ret_reason);
/* For a new cluster: checks that this member has not been started before and lost its disk.
 * Fails: ERR_EXISTS. */
MUST err join_check_new(const struct join *self, uint64_t member_id, const char **ret_reason);

/* ── Parts of the above, for replacement_ask.c. They need neither list nor seeds. ── */

struct join_answer {
    struct membership *members;      /* the caller's; NULL after a failure */
    struct peer_fetch_result result; /* its pointers are not valid */
};

/* One question for a list of members, with extra time for slow networks. Fails: as a fetch. */
MUST err join_ask(const struct join *self, enum peer_fetch_what what, const char *url,
                  uint64_t timeout_ms, struct join_answer *ret_answer);
/* The member that has our peer URLs; NULL if there is none. */
const struct member *join_find_own(const struct join *self, const struct membership *members);
/* Fails: ERR_MISMATCH if our version does not fit the cluster's, or no other member tells it. */
MUST err join_check_version(const struct join *self, const struct membership *members,
                            uint64_t own_id);
