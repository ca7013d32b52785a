/* Which timeline served a moment. These pure functions alone decide that, for `snapshot`, `verify`,
 * drills, the metrics and the archiver. archive/graph_load.h reads their input.
 *
 * Each object is a *sighting*: at its time, an archiver saw that timeline's cluster serve.
 *
 *  1. A moment belongs to the last timeline that had begun, if the next sighting is of that
 *     timeline too, or is the start of one whose archiver came straight from it, or if there is no
 *     later sighting. Otherwise nobody saw which cluster served.
 *  2. If an earlier timeline is sighted after a later one has begun, two clusters share the
 *     archive, and all moments of the later one are in doubt.
 *  3. But if an archiver ran through that restore, and the earlier timeline stood still for the
 *     whole life of the later one, the restore was *undone*. A replaced host that has woken up
 *     looks the same, so the moments since then are in doubt.
 *
 * Times come from the archivers' clocks. A revision counts at its earliest time, and the revisions
 * that two archivers have both stored show by how much their clocks differ. An overlap within that
 * difference, up to an hour, does not count.
 *
 * tests/unit/tools/archive/graph_test.c names the cases that no archive can tell.
 * Thread: one at a time.  Owns: 32 bytes for each name. */
#pragma once

#include "archive/root.h"

#define ARCHIVE_PRESENT UINT64_MAX

struct archive_sighting;

/* One timeline. */
struct archive_node {
    /* The caller sets these, and leaves the rest zero. */
    struct archive_root_row owner;
    int64_t start_revision;      /* -1: not known */
    int64_t restorable_revision; /* the highest; 0: none */
    uint64_t kept_from_ms;       /* where its retention begins */

    /* Set by archive_graph_settle. All zero if it has no objects. */
    uint64_t first_ms, last_ms;
    int64_t last_revision;
    uint64_t overtaken_ms; /* the first sighting of an earlier one after its beginning; 0: none */
    bool is_undone;        /* at that time */
    uint64_t replaced_ms;  /* when another took its place; 0: none has */

    /* Private. */
    struct archive_sighting *sightings;
    size_t count, cap;
    uint64_t first_skew_ms, last_skew_ms;
    uint64_t first_note_ms, first_base_ms;
    bool has_first_revision;
};

struct archive_graph {
    struct archive_node *nodes; /* ascending */
    size_t count;
};

void archive_graph_init(struct archive_graph *self, size_t count);
/* Takes one that is all zero. */
void archive_graph_done(struct archive_graph *self);
/* Takes a base, changes or a gap, in any order. */
void archive_node_add(struct archive_node *self, const struct archive_name *name);
/* Once, after all names and before all questions. */
void archive_graph_settle(struct archive_graph *self);

enum archive_doubt {
    ARCHIVE_SURE,
    ARCHIVE_SHARED,   /* rule 2 */
    ARCHIVE_TOO_NEW,  /* of another cluster, and so new that the first may not have answered yet */
    ARCHIVE_UNSEEN,   /* rule 1 */
    ARCHIVE_RETURNED, /* rule 3 */
};

struct archive_answer {
    const struct archive_node *timeline; /* the last that had begun; NULL: none had */
    enum archive_doubt doubt;
    const struct archive_node *other; /* the cause of the doubt */
    const struct archive_node *next;  /* sighted first after a moment that nobody saw; or NULL */

    /* Each of these may be NULL, whatever the doubt. */
    const struct archive_node *stranger; /* an earlier one that may be another cluster's */
    const struct archive_node *undone;   /* it had replaced the data that `timeline` continues */
    /* For the present: it reaches a higher revision, apart from default bumps. An emptied cluster
     * is archived like any other. */
    const struct archive_node *higher;
};

struct archive_answer archive_graph_ask(const struct archive_graph *self, uint64_t time_ms,
                                        uint64_t now_ms);
/* For an answer with a doubt: whether the timeline may have served that moment. */
bool archive_answer_allows(const struct archive_answer *self, const struct archive_node *node,
                           uint64_t time_ms);
/* The timeline that served before this one began; NULL. */
const struct archive_node *archive_graph_before(const struct archive_graph *self,
                                                const struct archive_node *node);
