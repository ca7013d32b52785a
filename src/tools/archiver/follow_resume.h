/* Decides where in the archive a new link goes on: at the follower's own position, at the end of a
 * timeline that it finds there, after a gap, or in a new timeline.
 *
 * A cluster can continue a position only if it has the same ID, no other history's ID, and neither
 * a lower revision nor a lower raft index. The watch then compares the events of that revision.
 *
 * If a restore is undone with the old directories, the cluster goes on in its old timeline. A new
 * one would begin at the present, and lack the changes from before the follower has connected.
 *
 * Thread: the watcher's. */
#pragma once

#include "archiver/follow.h"
#include "archiver/follow_link.h"

struct follow_resume {
    struct follow *follow;
    struct archive archive;
    struct follow_mark mark; /* of all that was queued; timeline 0: there is no position */
    uint32_t left_timeline;  /* the cluster does not continue this one, nor any before it */
    bool has_gap;            /* the cluster no longer has the revisions after the position */
    /* The timeline that was found may be that of a second cluster with the same ID. */
    bool is_contested;
};

void follow_resume_init(struct follow_resume *self, struct follow *follow);
void follow_resume_done(struct follow_resume *self);

/* NULL, or why the cluster cannot continue the position. */
const char *follow_resume_doubt(const struct follow_mark *mark, const struct link_probe *probe);
/* Gives the position up, because the cluster has another history. */
void follow_resume_leave(struct follow_resume *self, const char *why);
/* Afterwards the mark is one to watch from. *probe is renewed on the way.
 * Fails: as the link, which then has a failure; else as the archive. */
err follow_resume_settle(struct follow_resume *self, struct link *link, struct link_probe *probe);
