#include "archive/graph.h"

#include "archive/times.h"
#include "base/array.h"
#include "state/default_bump.h"

#include <stdlib.h>
#include <sys/param.h>

/* Within this time, an idle cluster's archiver has noticed a later timeline and written a note. */
#define NOTICE_MS 60000

struct archive_sighting {
    int64_t revision;
    uint64_t time_ms;
    uint64_t latest_ms; /* by the clock that was furthest ahead */
    bool is_arrival;    /* of that revision, in time */
    bool is_note;       /* an object of changes without a revision */
};

void archive_graph_init(struct archive_graph *self, size_t count)
{
    *self = (struct archive_graph){calloc(count + 1, sizeof(*self->nodes)), count};
    CHECK(self->nodes);
}

void archive_graph_done(struct archive_graph *self)
{
    for (size_t i = 0; i < self->count; i++)
        free(self->nodes[i].sightings);
    free(self->nodes);
    *self = (struct archive_graph){0};
}

/* ── One timeline ───────────────────────────────────────────────────────────────────────────── */

static void keep_earliest(uint64_t *earliest_ms, uint64_t time_ms)
{
    if (!*earliest_ms || time_ms < *earliest_ms)
        *earliest_ms = time_ms;
}

void archive_node_add(struct archive_node *self, const struct archive_name *name)
{
    bool is_changes = name->kind == ARCHIVE_CHANGES;
    uint64_t time_ms = MAX(name->time_ms, 1);
    self->sightings =
        array_grow(self->sightings, self->count, &self->cap, sizeof(*self->sightings));
    self->sightings[self->count++] = (struct archive_sighting){
        name->last, time_ms, time_ms, is_changes && name->after < name->last && !name->late,
        is_changes && name->after == name->last};
    if (is_changes && name->last == self->start_revision)
        keep_earliest(&self->first_note_ms, time_ms);
    if (name->kind == ARCHIVE_BASE)
        keep_earliest(&self->first_base_ms, time_ms);
    self->has_first_revision |= name->after <= self->start_revision;
}

/* Whether its first sighting is its start, and not just the first that pruning has left. An idle
 * cluster keeps its notes, but only one with a history ID is sure to begin with a note. */
static bool has_start(const struct archive_node *self)
{
    bool may_be_pruned = self->first_base_ms && self->first_base_ms <= self->kept_from_ms;
    return self->has_first_revision &&
           (!may_be_pruned || (self->owner.history_id && self->first_note_ms &&
                               self->first_note_ms <= self->first_base_ms));
}

static int compare_sightings(const void *a, const void *b)
{
    const struct archive_sighting *left = a, *right = b;
    if (left->revision != right->revision)
        return left->revision < right->revision ? -1 : 1;
    if (left->is_arrival != right->is_arrival)
        return left->is_arrival ? -1 : 1;
    return (left->time_ms > right->time_ms) - (left->time_ms < right->time_ms);
}

/* Leaves one arrival for each revision, and notes the first and the last dispute about one. */
static void join_arrivals(struct archive_node *self)
{
    size_t count = 0;
    for (size_t i = 0; i < self->count; i++) {
        struct archive_sighting *kept = &self->sightings[count ? count - 1 : 0];
        const struct archive_sighting *next = &self->sightings[i];
        if (!count || !next->is_arrival || next->revision != kept->revision) {
            self->sightings[count++] = *next;
        } else if (next->time_ms > kept->time_ms) {
            kept->latest_ms = next->time_ms;
            self->last_skew_ms = kept->latest_ms - kept->time_ms;
            self->first_skew_ms = self->first_skew_ms ? self->first_skew_ms : self->last_skew_ms;
        }
    }
    self->count = count;
}

static void order_sightings(struct archive_node *self)
{
    if (!self->count)
        return;
    qsort(self->sightings, self->count, sizeof(*self->sightings), compare_sightings);
    join_arrivals(self);
    self->last_revision = self->sightings[self->count - 1].revision;
    /* The archivers cut their objects at different revisions. */
    uint64_t ceiling_ms = UINT64_MAX;
    for (size_t i = self->count; i-- > 0;) {
        struct archive_sighting *sighting = &self->sightings[i];
        if (sighting->is_arrival)
            ceiling_ms = sighting->time_ms = MIN(sighting->time_ms, ceiling_ms);
    }
}

static void find_ends(struct archive_node *self)
{
    self->first_ms = self->count ? UINT64_MAX : 0;
    self->last_ms = 0;
    for (size_t i = 0; i < self->count; i++) {
        self->first_ms = MIN(self->first_ms, self->sightings[i].time_ms);
        self->last_ms = MAX(self->last_ms, self->sightings[i].time_ms);
    }
}

/* UINT64_MAX: there is none. */
static uint64_t sighted_after(const struct archive_node *self, uint64_t time_ms)
{
    uint64_t found_ms = UINT64_MAX;
    for (size_t i = 0; self->last_ms > time_ms && i < self->count; i++)
        if (self->sightings[i].time_ms > time_ms)
            found_ms = MIN(found_ms, self->sightings[i].time_ms);
    return found_ms;
}

/* ── Two timelines ──────────────────────────────────────────────────────────────────────────── */

static bool overlaps(const struct archive_node *old, const struct archive_node *later)
{
    return later->count && old->last_ms > later->first_ms;
}

/* The one from which its first archiver came; NULL. */
static const struct archive_node *predecessor_of(const struct archive_graph *self,
                                                 const struct archive_node *node)
{
    for (const struct archive_node *other = node; other-- > self->nodes;)
        if (other->owner.timeline == node->owner.predecessor)
            return other;
    return NULL;
}

/* Whether an archiver ran through a restore. Copied disks keep both IDs, and a restore changes at
 * least one. */
static bool was_restored(const struct archive_graph *self, const struct archive_node *old,
                         const struct archive_node *later)
{
    const struct archive_node *node = later;
    while (node && node > old)
        node = predecessor_of(self, node);
    return node && node == old && archive_owners_differ(old->owner, later->owner);
}

/* By how much the clocks differed when the later one began. Unless an archiver ran through the
 * restore, both timelines must show it: it could hide the note that answers a second cluster.
 */
static uint64_t skew_between(const struct archive_graph *self, const struct archive_node *old,
                             const struct archive_node *later)
{
    uint64_t before_ms = 0, after_ms = later->first_skew_ms;
    for (const struct archive_node *node = old; node && !before_ms;
         node = predecessor_of(self, node))
        before_ms = node->last_skew_ms;
    uint64_t skew_ms =
        was_restored(self, old, later) ? MAX(before_ms, after_ms) : MIN(before_ms, after_ms);
    return skew_ms > ARCHIVE_SKEW_MS ? MIN(skew_ms, ARCHIVE_CLOCK_SLACK_MS) : 0;
}

/* A clock that was ahead in the old timeline goes on in the later one. Without that proof, the old
 * timeline may have been resumed. A note may be the answer to the later one, which says just that,
 * so it counts unless it repeats one from before. */
static void forgive_skew(const struct archive_graph *self, struct archive_node *old,
                         const struct archive_node *later)
{
    uint64_t until_ms = 0;
    for (size_t i = 0; i < later->count; i++)
        until_ms = MAX(until_ms, later->sightings[i].latest_ms);
    until_ms = MIN(until_ms, later->first_ms + skew_between(self, old, later));
    int64_t noted_revision = -1;
    for (size_t i = 0; i < old->count; i++) {
        struct archive_sighting *sighting = &old->sightings[i];
        if (sighting->is_note && sighting->time_ms <= later->first_ms)
            noted_revision = sighting->revision;
        if (sighting->latest_ms <= until_ms &&
            (!sighting->is_note || sighting->revision == noted_revision))
            sighting->time_ms = MIN(sighting->time_ms, later->first_ms);
    }
    find_ends(old);
}

/* Silence alone proves nothing: a stranger's archiver may have run while the cluster was idle. */
static void find_overtaking(const struct archive_graph *self, struct archive_node *later)
{
    bool is_undone = true;
    for (const struct archive_node *old = self->nodes; old < later; old++) {
        if (!overlaps(old, later))
            continue;
        uint64_t resumed_ms = sighted_after(old, later->first_ms);
        is_undone &= was_restored(self, old, later) &&
                     resumed_ms + skew_between(self, old, later) > later->last_ms;
        keep_earliest(&later->overtaken_ms, resumed_ms);
    }
    later->is_undone = later->overtaken_ms && is_undone;
}

void archive_graph_settle(struct archive_graph *self)
{
    for (size_t i = 0; i < self->count; i++) {
        order_sightings(&self->nodes[i]);
        find_ends(&self->nodes[i]);
    }
    for (size_t later = self->count; later-- > 0;)
        for (size_t old = 0; old < later; old++)
            if (overlaps(&self->nodes[old], &self->nodes[later]))
                forgive_skew(self, &self->nodes[old], &self->nodes[later]);
    uint64_t next_ms = 0;
    for (size_t i = self->count; i-- > 0;) {
        struct archive_node *node = &self->nodes[i];
        find_overtaking(self, node);
        node->replaced_ms = node->is_undone ? node->overtaken_ms : next_ms;
        if (node->count && !node->is_undone)
            next_ms = node->first_ms;
    }
}

/* ── Questions ──────────────────────────────────────────────────────────────────────────────── */

static bool was_undone(const struct archive_node *node, uint64_t time_ms)
{
    return node->is_undone && node->overtaken_ms <= time_ms;
}

static const struct archive_node *find_begun(const struct archive_graph *self, uint64_t time_ms)
{
    for (size_t i = self->count; i-- > 0;) {
        const struct archive_node *node = &self->nodes[i];
        if (node->count && node->first_ms <= time_ms && !was_undone(node, time_ms))
            return node;
    }
    return NULL;
}

static const struct archive_node *find_rival(const struct archive_graph *self,
                                             const struct archive_node *node)
{
    for (const struct archive_node *old = self->nodes; !node->is_undone && old < node; old++)
        if (overlaps(old, node))
            return old;
    return NULL;
}

/* The timeline that may have taken over unseen between the node's last sighting and the moment. */
static const struct archive_node *find_unseen(const struct archive_graph *self,
                                              const struct archive_node *node, uint64_t time_ms)
{
    const struct archive_node *next = node;
    uint64_t next_ms = sighted_after(node, time_ms);
    for (const struct archive_node *other = self->nodes; other < self->nodes + self->count;
         other++) {
        uint64_t other_ms = sighted_after(other, time_ms);
        if (other_ms < next_ms) {
            next = other;
            next_ms = other_ms;
        }
    }
    bool was_watched =
        predecessor_of(self, next) == node && next_ms == next->first_ms && has_start(next);
    return next == node || was_watched ? NULL : next;
}

/* The last timeline before this one that is of another cluster or history; NULL. One that its own
 * archiver has left for this one, or that was undone before, does not count. With counts_copies,
 * any of the same history does: after copied or reverted disks, either may be the original's. */
static const struct archive_node *find_stranger(const struct archive_graph *self,
                                                const struct archive_node *node, bool counts_copies)
{
    struct archive_root_row own = node->owner;
    for (const struct archive_node *old = node; old-- > self->nodes;) {
        if (was_undone(old, node->first_ms))
            continue;
        bool differs = archive_owners_differ(old->owner, own);
        bool is_copy =
            counts_copies && !differs && own.history_id && old->owner.history_id == own.history_id;
        if (!is_copy && (!differs || old->owner.timeline == own.predecessor))
            own = old->owner;
        else if (old->count)
            return old;
    }
    return NULL;
}

/* The timeline that the cluster had left again by that time; NULL. It is later than the node if the
 * archiver went back to the old timeline, and earlier if the archiver began a new one. */
static const struct archive_node *find_undone(const struct archive_graph *self,
                                              const struct archive_node *node, uint64_t time_ms)
{
    const struct archive_node *other, *between = NULL;
    for (other = self->nodes + self->count - 1; other > node; other--)
        if (was_undone(other, time_ms))
            return other;
    while (other-- > self->nodes) {
        if (!other->count)
            continue;
        /* A history ID that is not known, as with etcd, differs from none. */
        if (archive_owners_differ(other->owner, node->owner))
            between = between ? between : other;
        else if (between && archive_owners_differ(other->owner, between->owner) &&
                 (node->start_revision < 0 || node->start_revision >= other->last_revision))
            return between;
    }
    return NULL;
}

/* A backup from before the archive began may have any revision below the first bump. */
static struct revision_span span_of(const struct archive_node *node)
{
    return (struct revision_span){node->start_revision < DEFAULT_BUMP ? 0 : node->start_revision,
                                  node->restorable_revision};
}

static const struct archive_node *find_higher(const struct archive_graph *self,
                                              const struct archive_node *node)
{
    for (size_t i = 0; i < self->count; i++)
        if (revision_has_fallen(span_of(&self->nodes[i]), span_of(node)))
            return &self->nodes[i];
    return NULL;
}

static struct archive_answer with_doubt(struct archive_answer answer, enum archive_doubt doubt,
                                        const struct archive_node *other)
{
    if (other && answer.doubt == ARCHIVE_SURE) {
        answer.doubt = doubt;
        answer.other = other;
    }
    return answer;
}

struct archive_answer archive_graph_ask(const struct archive_graph *self, uint64_t time_ms,
                                        uint64_t now_ms)
{
    const struct archive_node *node = find_begun(self, time_ms);
    if (!node)
        return (struct archive_answer){0};
    struct archive_answer answer = {.timeline = node,
                                    .next = find_unseen(self, node, time_ms),
                                    .stranger = find_stranger(self, node, true),
                                    .undone = find_undone(self, node, time_ms),
                                    .higher = time_ms == ARCHIVE_PRESENT ? find_higher(self, node)
                                                                         : NULL};
    answer = with_doubt(answer, ARCHIVE_SHARED, find_rival(self, node));
    /* A damaged object also splits one history, so a possible copy only gets the warning. */
    if (now_ms < node->first_ms + NOTICE_MS)
        answer = with_doubt(answer, ARCHIVE_TOO_NEW, find_stranger(self, node, false));
    /* Scripts rely on getting the newest timeline, so a return in that one only gets the warning.
     */
    if (answer.undone && answer.undone > node)
        answer = with_doubt(answer, ARCHIVE_RETURNED, answer.undone);
    return with_doubt(answer, ARCHIVE_UNSEEN, answer.next);
}

bool archive_answer_allows(const struct archive_answer *self, const struct archive_node *node,
                           uint64_t time_ms)
{
    if (node == self->timeline || node == self->other || node == self->next)
        return true;
    return node > self->timeline ? was_undone(node, time_ms)
                                 : self->doubt == ARCHIVE_SHARED && overlaps(node, self->timeline);
}

/* It passes over a timeline that was undone before. If the first archiver came from a still earlier
 * one, it also passes over a second cluster's. */
const struct archive_node *archive_graph_before(const struct archive_graph *self,
                                                const struct archive_node *node)
{
    uint64_t begun_ms = node->count ? node->first_ms : ARCHIVE_PRESENT;
    uint32_t recorded = node->owner.predecessor;
    for (const struct archive_node *old = node; old-- > self->nodes;) {
        bool was_overtaken = old->overtaken_ms && old->overtaken_ms <= begun_ms;
        if (old->owner.timeline <= recorded || !was_overtaken || (!old->is_undone && !recorded))
            return old;
    }
    return NULL;
}
