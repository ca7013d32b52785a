/* --auto-repair=all: a member that has lost its log has itself replaced under a new
 * ID. replica/replacing.h is the side of the member that it asks. docs/internals/starts.md has the
 * reasons.
 *
 *     claim        a member checks that the old ID can be replaced
 *     quarantine   mark `lost`, old files moved away, mark `cleared`
 *     rejoin       the old ID is removed and the new one added; a new log; mark `joined`
 *     it votes     the mark is removed
 *
 *  1. Nothing is written or moved until a member with a majority has checked the claim.
 *  2. The new ID is durable before the cluster hears of it, so a repeated claim adds no second one.
 *  3. The new ID runs only once the mark says `joined`, and gets no second log after that.
 *
 * Thread: the starting one, then the core's.  Owns: its arena. */
#pragma once

#include "base/prng.h"
#include "datadir/observation.h"
#include "peer/lobby.h"

/* It lasts for the process. */
struct replacement {
    struct replacement_mark mark;  /* may be ahead of the one on the disk */
    struct peer_lobby_facts facts; /* for the peer port while it asks */
    /* Called before a claim, which the asked member confirms at that port. May be NULL. */
    err (*open_lobby)(void *ctx, const char **ret_reason);
    void *ctx;
    bool is_successor; /* until it is what its predecessor was */
    bool is_doubted;   /* the mark on the disk records a rollback */
    uint64_t log_id;   /* of the running member */
    struct prng prng;
    struct arena arena;
};

void replacement_init(struct replacement *self, uint64_t seed);
void replacement_done(struct replacement *self);
/* What the refusal of a claim means, for people. */
const char *replacement_refusal_text(err e);

/* ── For startup.c. They fail as startup_open does. ── */

err replacement_claim(struct replacement *self, struct observation *seen, const char **ret_reason);
err replacement_quarantine(struct replacement *self, const struct observation *seen,
                           const char **ret_reason);
/* Has the new ID added, and sets seen->joins and seen->listed_id. */
err replacement_add(struct replacement *self, struct observation *seen, const char **ret_reason);
/* Writes the mark. */
err replacement_note(struct replacement *self, enum replacement_step step,
                     const struct observation *seen, const char **ret_reason);
/* The start has succeeded. */
void replacement_opened(struct replacement *self, const struct observation *seen);

/* ── For the running member ── */

/* The member must ask for its promotion, whatever --learner-role says. */
bool replacement_wants_vote(const struct replacement *self);
/* Removes the mark once the member has caught up after a rollback, and is what its predecessor was.
 */
void replacement_finish(struct replacement *self, const struct io_fs *fs, const char *data_dir,
                        const struct replica *replica);
/* Durably marks the log as REPLACEMENT_DOUBTED or REPLACEMENT_LOST. A member that knows no
 * other will ask at caller_urls, which are joined by commas and may be empty.
 * Fails: ERR_MISMATCH if a restore has taken the place of its files; errors of files. */
err replacement_doubt(struct replacement *self, enum replacement_step step, const struct io_fs *fs,
                      const char *data_dir, const struct replica_view *view,
                      struct bytes caller_urls);
