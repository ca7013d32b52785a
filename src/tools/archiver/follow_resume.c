/* Choices, with their reasons:
 *  - Another history's ID ends a timeline, and an unknown one does not. A forced copy of a
 *    member has the same cluster ID, index and changes. etcd tells no ID.
 *  - The raft index must not go back. A restore begins a new log. This shows it also if the
 *    last revision is compacted or has no events.
 *  - If the last revision is compacted, that is a gap, even if the next one is still there.
 *    Nothing shows that the two belong to one history. */
#include "archiver/follow_resume.h"

#include "archive/graph_load.h"
#include "archive/writer.h"
#include "archiver/follow_known.h"
#include "archiver/follow_metrics.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/log.h"

/* An attempt is repeated only if another follower or a restore has come in between. */
#define ATTEMPTS_MAX 5

void follow_resume_init(struct follow_resume *self, struct follow *follow)
{
    *self = (struct follow_resume){.follow = follow};
    archive_init(&self->archive, follow->settings.place,
                 &(struct objects_settings){.for_writing = !follow->settings.is_for_one_base,
                                            .stop = &follow->stopping});
}

void follow_resume_done(struct follow_resume *self)
{
    archive_done(&self->archive);
}

const char *follow_resume_doubt(const struct follow_mark *mark, const struct link_probe *probe)
{
    const struct archive_position *position = &mark->position;
    if (probe->cluster_id != position->cluster_id)
        return "the cluster has another ID";
    if (archive_histories_differ(mark->history_id, probe->history_id))
        return "the cluster has another history: it was emptied, restored or forced";
    if (probe->revision < position->revision)
        return "the revision went back";
    return probe->index < position->index ? "the raft index went back" : NULL;
}

void follow_resume_leave(struct follow_resume *self, const char *why)
{
    LOGW("the cluster does not continue the timeline", LOG_UINT("timeline", self->mark.timeline),
         LOG_INT("revision", self->mark.position.revision), LOG_STR("reason", why),
         LOG_PROBLEM("archive-timeline"));
    self->left_timeline = self->mark.timeline;
    self->mark.timeline = 0;
    self->has_gap = false;
}

static void begin_run(struct follow_resume *self, uint32_t timeline, int64_t run_after,
                      const struct archive_position *position)
{
    uint64_t history_id = timeline == self->mark.timeline ? self->mark.history_id : 0;
    self->mark = (struct follow_mark){self->mark.run + 1, timeline, run_after, *position,
                                      .history_id = history_id};
    self->has_gap = self->is_contested = false;
}

static struct archive_position position_of(const struct link_probe *probe)
{
    return (struct archive_position){
        .cluster_id = probe->cluster_id, .revision = probe->revision, .index = probe->index};
}

/* ── Timelines in the archive ───────────────────────────────────────────────────────────────── */

static err read_position(struct follow_resume *self, const struct archive_name *name,
                         struct archive_position *ret_position)
{
    struct archive_head head;
    TRY(archive_get_head(&self->archive, name, &head));
    *ret_position = head.position;
    return OK;
}

static err keep_name(void *newest, const struct archive_name *name)
{
    *(struct archive_name *)newest = *name;
    return OK;
}

/* Goes to the end of the timeline, if that is this cluster's. */
static err try_timeline(struct follow_resume *self, const struct archive_name *start,
                        uint64_t cluster_id)
{
    struct archive_position position;
    struct archive_name base = {0}, gap = {0}, changes = {0};
    uint32_t timeline = start->timeline;
    TRY(read_position(self, start, &position));
    if (position.cluster_id != cluster_id)
        return OK;
    int64_t run_after = position.revision;
    TRY(archive_walk(&self->archive, timeline, ARCHIVE_BASE, 0, keep_name, &base));
    TRY(archive_walk(&self->archive, timeline, ARCHIVE_CHANGES, base.after, keep_name, &changes));
    TRY(archive_walk(&self->archive, timeline, ARCHIVE_GAP, 0, keep_name, &gap));
    const struct archive_name *end = gap.last > changes.last ? &gap : &changes;
    end = base.last > end->last ? &base : end;
    if (end->timeline)
        TRY(read_position(self, end, &position));
    /* If the changes that a base needs have disappeared, no earlier base counts for this run. */
    if (end == &base && base.after < base.last)
        run_after = base.last;
    begin_run(self, timeline, gap.last > run_after ? gap.last : run_after, &position);
    LOGI("resuming a timeline", LOG_UINT("timeline", timeline),
         LOG_INT("revision", position.revision));
    return OK;
}

/* Whether an earlier timeline of this cluster's ID went on after the mark's had begun. */
static err check_contest(struct follow_resume *self, const struct archive_root *root,
                         const struct archive_names *starts)
{
    AUTO(archive_names_done) struct archive_names bases = {0};
    AUTO(archive_graph_done) struct archive_graph graph;
    size_t count = 0;
    while (starts->items[count].timeline < self->mark.timeline)
        count++;
    archive_graph_init(&graph, count + 1);
    TRY(archive_list(&self->archive, self->mark.timeline, ARCHIVE_BASE, &bases));
    for (size_t i = 0; bases.count && i < count; i++) {
        struct archive_position start;
        uint32_t timeline = graph.nodes[i].owner.timeline = starts->items[i].timeline;
        err e = read_position(self, &starts->items[i], &start);
        if (archive_is_unusable(e))
            continue;
        TRY(e);
        uint64_t history_id = archive_root_history(root, timeline, start.cluster_id);
        if (start.cluster_id == self->mark.position.cluster_id &&
            !archive_histories_differ(history_id, self->mark.history_id))
            TRY(archive_node_load_end(&graph.nodes[i], &self->archive));
    }
    if (bases.count)
        archive_node_add(&graph.nodes[count], &bases.items[0]);
    archive_graph_settle(&graph);
    self->is_contested = graph.nodes[count].overtaken_ms != 0;
    return OK;
}

/* Of two followers that begin a timeline at once, one finds the name taken and joins the other. */
static err begin_timeline(struct follow_resume *self, uint32_t timeline,
                          const struct link_probe *probe)
{
    const struct archive_name name = {.timeline = timeline, .kind = ARCHIVE_START};
    const struct archive_head head = {.position = position_of(probe)};
    AUTO(buf_done) struct buf object = {0};
    archive_object_encode(&name, &head, BYTES_NONE, &object);
    err e = archive_put(&self->archive, &name, buf_bytes(&object));
    if (e.code)
        return err_is(e, ERR_EXISTS) ? OK : e;
    begin_run(self, timeline, probe->revision, &head.position);
    self->mark.history_id = probe->history_id;
    metric_add(&follow_metrics.timelines, timeline > 1);
    LOGI("began a timeline", LOG_UINT("timeline", timeline), LOG_INT("revision", probe->revision),
         LOG_HEX("cluster-id", probe->cluster_id));
    return OK;
}

static err refuse_new_timeline(struct follow_resume *self)
{
    return archive_fail(&self->archive, ERR_NOT_FOUND,
                        "this cluster continues no timeline in %s: only an archiver begins one",
                        self->follow->settings.place);
}

/* A number is not used again after its folder was deleted, because its retention is on record. */
static uint32_t next_number(const struct follow_resume *self, const struct archive_root *root,
                            const struct archive_names *starts)
{
    uint32_t last = starts->count ? starts->items[starts->count - 1].timeline : 0;
    for (size_t i = 0; i < root->count; i++)
        last = root->rows[i].timeline > last ? root->rows[i].timeline : last;
    return (last > self->left_timeline ? last : self->left_timeline) + 1;
}

/* A follower without a key file must not add plain text to an encrypted archive. The last timeline
 * that has a base tells, and two of its objects are read because one may be damaged. */
static err check_encryption(struct follow_resume *self, const struct archive_names *starts)
{
    struct archive *archive = &self->archive;
    struct archive_name newest[2] = {0}, *base = &newest[0], *changes = &newest[1];
    struct archive_head head;
    for (size_t i = starts->count; i-- > 0 && !base->timeline;)
        TRY(archive_walk(archive, starts->items[i].timeline, ARCHIVE_BASE, 0, keep_name, base));
    if (base->timeline)
        TRY(archive_walk(archive, base->timeline, ARCHIVE_CHANGES, base->after, keep_name,
                         changes));
    for (size_t i = 0; i < COUNT(newest) && newest[i].timeline; i++) {
        err e = archive_get_head(archive, &newest[i], &head);
        if (err_is(e, ERR_UNREACHABLE) || (e.code && objects_lacks_keys(archive->objects)))
            return e;
    }
    return OK;
}

/* Sets the mark to the end of the newest timeline that may be this cluster's, if there is one. */
static err resume_newest(struct follow_resume *self, const struct archive_root *root,
                         const struct archive_names *starts, const struct link_probe *probe)
{
    bool needs_proof = false; /* a later timeline has this cluster's ID, but another history */
    for (size_t i = starts->count; i-- > 0 && starts->items[i].timeline > self->left_timeline;) {
        uint64_t history_id =
            archive_root_history(root, starts->items[i].timeline, probe->cluster_id);
        needs_proof |= archive_histories_differ(history_id, probe->history_id);
        if (needs_proof && history_id != probe->history_id)
            continue;
        err e = try_timeline(self, &starts->items[i], probe->cluster_id);
        if (archive_is_unusable(e)) {
            LOGW("cannot resume a timeline", LOG_STR("error", self->archive.failure),
                 LOG_PROBLEM("archive-timeline"));
            break;
        }
        TRY(e);
        if (!self->mark.timeline)
            continue;
        self->mark.history_id = history_id;
        e = check_contest(self, root, starts);
        if (e.code)
            self->mark.timeline = 0;
        return e;
    }
    return OK;
}

/* In a bucket, the first one begins a few seconds after the root record. */
static err await_any_timeline(struct follow_resume *self)
{
    AUTO(archive_names_done) struct archive_names starts = {0};
    AUTO(archive_names_done) struct archive_names roots = {0};
    uint64_t since_ms = clock_mono_ms();
    TRY(archive_list(&self->archive, 0, ARCHIVE_ROOT, &roots));
    do
        TRY(archive_timelines(&self->archive, &starts));
    while (starts.count == 0 && roots.count > 0 &&
           objects_await_listing(self->archive.objects, since_ms));
    return starts.count ? OK : refuse_new_timeline(self);
}

static err find_timeline(struct follow_resume *self, struct link *link, struct link_probe *probe)
{
    AUTO(archive_names_done) struct archive_names starts = {0};
    AUTO(archive_root_done) struct archive_root root = {0};
    bool may_begin = !self->follow->settings.is_for_one_base;
    TRY(archive_open(&self->archive));
    if (!may_begin) /* it must not leave a root record in a mistyped place either */
        TRY(await_any_timeline(self));
    TRY(follow_known_open(self->follow->settings.state_dir, &root, &self->archive));
    follow_set_identity(self->follow, self->archive.identity);
    TRY(link_probe(link, probe)); /* a new archive has taken seconds to open */
    TRY(archive_timelines(&self->archive, &starts));
    TRY(check_encryption(self, &starts));
    TRY(resume_newest(self, &root, &starts, probe));
    if (self->mark.timeline)
        return OK;
    if (!may_begin)
        return refuse_new_timeline(self);
    return begin_timeline(self, next_number(self, &root, &starts), probe);
}

/* ── Gaps ───────────────────────────────────────────────────────────────────────────────────── */

static err record_gap(struct follow_resume *self, const struct link_probe *probe)
{
    const struct archive_position position = position_of(probe);
    AUTO(archive_writer_done)
    struct archive_writer writer = {.emit = follow_enqueue, .ctx = self->follow};
    archive_writer_begin(&writer, self->mark.timeline, ARCHIVE_GAP, self->mark.position.revision);
    writer.name.last = position.revision;
    TRY(archive_writer_finish(&writer, &position, 0));
    metric_add(&follow_metrics.gaps, 1);
    LOGW("recorded a gap: a compaction has removed changes that were not archived",
         LOG_UINT("timeline", self->mark.timeline), LOG_INT("after", writer.name.after),
         LOG_INT("revision", position.revision), LOG_PROBLEM("archive-gap"));
    begin_run(self, self->mark.timeline, position.revision, &position);
    return OK;
}

err follow_resume_settle(struct follow_resume *self, struct link *link, struct link_probe *probe)
{
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        if (!self->mark.timeline) {
            TRY(find_timeline(self, link, probe));
            /* Another follower may have gone past the probe meanwhile. */
            TRY(link_probe(link, probe));
        }
        if (!self->mark.timeline)
            continue;
        const char *doubt = follow_resume_doubt(&self->mark, probe);
        /* An empty gap would let a restore pass from the old changes to unchecked new ones. */
        if (!doubt && self->has_gap && probe->revision == self->mark.position.revision)
            doubt = "the last archived revision cannot be compared";
        /* Only equal changes show which of two such clusters this one is. */
        if (!doubt && self->is_contested && !self->mark.current_ms &&
            (self->has_gap || !self->mark.position.digest))
            doubt = "two clusters with this ID have written the archive";
        if (!doubt)
            return self->has_gap ? record_gap(self, probe) : OK;
        follow_resume_leave(self, doubt);
        if (probe->cluster_id != self->mark.position.cluster_id)
            self->left_timeline = 0; /* the other cluster may have an earlier one */
    }
    return link_fail(link, "the cluster's history keeps changing");
}
