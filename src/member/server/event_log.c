#include "server/event_log.h"

#include "base/chronicle.h"
#include "base/clock.h"
#include "base/etcd_version.h"
#include "base/size.h"
#include "config/cluster_list.h"
#include "datadir/remedy.h"
#include "health/trouble.h"
#include "io/disk.h"
#include "mvcc/view.h"
#include "server/member_metrics.h"
#include "state/default_bump.h"
#include "state/ids.h"
#include "storage/disk_need.h"

#include <stdio.h>
#include <string.h>

#define SLOW_SYNC_NS NS_PER_S /* as in etcd */

static const char *direction_text(enum peer_direction direction)
{
    return direction == PEER_RECEIVING ? "from the peer" : "to the peer";
}

struct grade {
    enum log_level level;
    const char *problem; /* NULL: none */
};

static struct grade grade_of(enum peer_notice_kind kind)
{
    switch (kind) {
    case PEER_NOTICE_STREAM_UP:
    case PEER_NOTICE_ACTIVE:
    case PEER_NOTICE_SNAPSHOT_SENDING:
    case PEER_NOTICE_SNAPSHOT_SENT:
    case PEER_NOTICE_SNAPSHOT_RECEIVING:
    case PEER_NOTICE_SNAPSHOT_RECEIVED:
        break;
    case PEER_NOTICE_CLUSTER_MISMATCH:
        return (struct grade){LOG_ERROR, PROBLEM_ID("cluster-id")};
    case PEER_NOTICE_CLUSTER_REJECTED:
        return (struct grade){LOG_WARN, PROBLEM_ID("cluster-id")};
    case PEER_NOTICE_ORIGIN_MISMATCH:
    case PEER_NOTICE_HISTORY_MISMATCH:
        return (struct grade){LOG_ERROR, PROBLEM_ID("split-brain")};
    case PEER_NOTICE_VERSION_MISMATCH:
        return (struct grade){LOG_ERROR, PROBLEM_ID("version")};
    case PEER_NOTICE_REMOVED:
        return (struct grade){LOG_ERROR, PROBLEM_ID("removed")};
    case PEER_NOTICE_FORCED_OUT:
        return (struct grade){LOG_ERROR, PROBLEM_ID("forced-out")};
    case PEER_NOTICE_STREAM_DOWN:
    case PEER_NOTICE_INACTIVE:
    case PEER_NOTICE_UNREACHABLE:
    case PEER_NOTICE_URL_UNSUPPORTED:
        return (struct grade){LOG_WARN, PROBLEM_ID("unreachable")};
    case PEER_NOTICE_BUFFER_FULL:
        return (struct grade){LOG_WARN, PROBLEM_ID("slow-link")};
    case PEER_NOTICE_CLOCK:
        return (struct grade){LOG_WARN, PROBLEM_ID("clock")};
    case PEER_NOTICE_ID_MISMATCH:
        return (struct grade){LOG_WARN, PROBLEM_ID("wrong-member")};
    case PEER_NOTICE_REFUSED:
    case PEER_NOTICE_MALFORMED:
        return (struct grade){LOG_WARN, PROBLEM_ID("peer-request")};
    case PEER_NOTICE_SNAPSHOT_NOT_SENT:
    case PEER_NOTICE_SNAPSHOT_NOT_RECEIVED:
        return (struct grade){LOG_WARN, PROBLEM_ID("snapshot-transfer")};
    }
    return (struct grade){LOG_INFO};
}

const char *event_log_peer_problem(enum peer_notice_kind kind)
{
    return grade_of(kind).problem;
}

void event_log_peer(uint64_t member_id, uint64_t now_ms, const struct peer_notice *notice)
{
    const struct grade grade = grade_of(notice->kind);
    if (notice->kind == PEER_NOTICE_ACTIVE || notice->kind == PEER_NOTICE_INACTIVE)
        CHRONICLE_UNLOGGED(CHRONICLE_PEER, grade.level,
                           notice->kind == PEER_NOTICE_ACTIVE ? "connected to a member"
                                                              : "lost the connection to a member",
                           LOG_HEX("member-id", notice->peer), LOG_PROBLEM(grade.problem));
    if (!log_enabled(grade.level))
        return;
    struct log_field fields[16];
    unsigned count = 0;
    fields[count++] = LOG_HEX("local-member-id", member_id);
    if (notice->peer)
        fields[count++] = LOG_HEX("remote-peer-id", notice->peer);
    if (notice->way)
        fields[count++] = LOG_STR("way", notice->way);
    if (notice->kind == PEER_NOTICE_STREAM_UP || notice->kind == PEER_NOTICE_STREAM_DOWN ||
        notice->kind == PEER_NOTICE_INACTIVE)
        fields[count++] = LOG_STR("direction", direction_text(notice->direction));
    if (notice->since_ms && notice->since_ms <= now_ms)
        fields[count++] = LOG_NS("for", (int64_t)(now_ms - notice->since_ms) * 1000000);
    if (notice->kind == PEER_NOTICE_CLOCK) {
        fields[count++] = LOG_NS("clock-difference", notice->difference_ns);
        fields[count++] = LOG_NS("rtt", (int64_t)notice->round_trip_ns);
    }
    if (notice->urls.len)
        fields[count++] = LOG_BYTES("remote-peer-urls", notice->urls);
    if (notice->kind == PEER_NOTICE_CLUSTER_MISMATCH) {
        fields[count++] = LOG_HEX("remote-peer-cluster-id", notice->theirs);
        fields[count++] = LOG_STR("hint",
                                  "that member belongs to another cluster: it first started with "
                                  "another --initial-cluster-token or --initial-cluster, or only "
                                  "one of the two was restored");
    }
    /* Bitnami's start script deletes the data of a member that logs this field. So, as in etcd, a
     * member that a stranger has dialed does not log it. Nor does either side of a restore, whose
     * default bump has changed the ID. */
    if (notice->kind == PEER_NOTICE_CLUSTER_REJECTED && notice->origin.revision <= DEFAULT_BUMP &&
        notice->detail && strstr(notice->detail, "cluster ID mismatch"))
        fields[count++] = LOG_STR("error", "cluster ID mismatch");
    char ours[HISTORY_TEXT_BYTES], theirs[HISTORY_TEXT_BYTES];
    if (notice->kind == PEER_NOTICE_HISTORY_MISMATCH) {
        fields[count++] = LOG_STR("local", history_describe(notice->history, ours));
        fields[count++] = LOG_STR("remote", history_describe(notice->their_history, theirs));
        fields[count++] = LOG_STR("way-out", HISTORY_REMEDY);
    }
    if (notice->kind == PEER_NOTICE_ORIGIN_MISMATCH) {
        fields[count++] = LOG_STR("local-origin", origin_describe(notice->origin, ours));
        fields[count++] = LOG_STR("remote-origin", origin_describe(notice->their_origin, theirs));
        fields[count++] = LOG_STR("way-out",
                                  "to go back to a snapshot, stop all members and restore each "
                                  "from the same file with the same --bump-revision; or keep the "
                                  "data of a running majority. " REMEDY_DIFFERS);
    }
    if (notice->index)
        fields[count++] = LOG_UINT("snapshot-index", notice->index);
    if (notice->bytes)
        fields[count++] = LOG_UINT("bytes", notice->bytes);
    if (notice->detail)
        fields[count++] = LOG_STR("detail", notice->detail);
    if (notice->error.code)
        fields[count++] = LOG_ERR(notice->error);
    if (grade.problem)
        fields[count++] = LOG_PROBLEM(grade.problem);
    log_line(grade.level, NULL, __FILE__, __LINE__, peer_notice_text(notice->kind), fields, count);
}

void event_log_opened(const struct boot *boot)
{
    if (boot->log_recovery.cut_bytes)
        CHRONICLE(CHRONICLE_REPAIR, LOG_WARN,
                  "truncated an incomplete write at the end of the WAL, as after a crash",
                  LOG_UINT("bytes", boot->log_recovery.cut_bytes), LOG_PROBLEM("torn-write"));
    if (boot->imported_from)
        LOGI("took over the store of another etcd", LOG_STR("path", boot->imported_from),
             LOG_UINT("index", boot->store_index));
    if (boot->installed_index) {
        LOGI("applySnapshot: opened snapshot backend");
        CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "applied snapshot",
                  LOG_UINT("incoming-leader-snapshot-index", boot->installed_index));
    }
}

void event_log_start(const struct config *config, struct boot *boot)
{
    char origin[ORIGIN_TEXT_BYTES];
    LOGI(boot->is_new ? "starting local member" : "restarting local member",
         LOG_HEX("local-member-id", boot->member_id), LOG_HEX("cluster-id", boot->cluster_id),
         LOG_UINT("commit-index", boot->start.hard_state.commit),
         LOG_STR("origin", origin_describe(boot->origin, origin)));
    CHRONICLE_UNLOGGED(CHRONICLE_START, LOG_INFO,
                       boot->is_new ? "this member started for the first time"
                                    : "this member restarted");
    LOGI("starting etcd server", LOG_HEX("local-member-id", boot->member_id),
         LOG_STR("local-server-version", ETCD_VERSION),
         LOG_STR("cluster-version", "to_be_decided"));
    LOGI("now serving peer/client/metrics", LOG_HEX("local-member-id", boot->member_id),
         LOG_STR("listen-peer-urls", url_list_join(&boot->arena, &config->listen_peer_urls)),
         LOG_STR("advertise-client-urls",
                 url_list_join(&boot->arena, &config->advertise_client_urls)),
         LOG_STR("listen-client-urls", url_list_join(&boot->arena, &config->listen_client_urls)));
}

/* The member was first started before its cluster was configured. */
static void warn_if_alone(const struct config *config, size_t member_count)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    struct cluster_list list;
    const char *unused;
    if (member_count != 1 ||
        cluster_list_parse(&arena, config->initial_cluster, &list, &unused).code || list.count < 2)
        return;
    const char *way_out = arena_printf(
        &arena,
        "to bootstrap that cluster without this member's keys: stop it, move %s/member%s%s away, "
        "and start it again; to keep the keys: give it its peer URL with `etcdctl member update`, "
        "then `etcdctl member add` each of the others",
        config->data_dir, config->wal_dir[0] ? " and " : "", config->wal_dir);
    LOGW(
        "this member is a cluster of one; ETCD_INITIAL_CLUSTER (--initial-cluster) names others, "
        "but counts only at the first start",
        LOG_STR("initial-cluster", config->initial_cluster), LOG_STR("way-out", way_out),
        LOG_PROBLEM("single-member"));
}

/* ENOSPC has two causes, and `df` shows only one of them. */
static const char *lack_in(const char *dir)
{
    struct io_disk disk;
    return err_ok(io_disk_of_path(dir, &disk)) && disk.free_inodes < STORAGE_RESERVE_INODES &&
                   disk.free_bytes >= WAL_SEGMENT_BYTES
               ? "inodes"
               : "disk space";
}

void event_log_disk(const struct boot *boot, enum core_notice kind,
                    const struct revlog_fault *fault)
{
    switch (kind) {
    case CORE_LOG_FULL:
        CHRONICLE(
            CHRONICLE_DISK, LOG_ERROR,
            "disk full: no room for the write-ahead log; rejecting writes until space is freed",
            LOG_STR("lacks", lack_in(boot->log_dir)), LOG_PROBLEM("disk-full"));
        return;
    case CORE_STORE_FULL:
        CHRONICLE(CHRONICLE_DISK, LOG_ERROR,
                  "disk full: no room for the store; rejecting writes until space is freed",
                  LOG_STR("lacks", lack_in(boot->store_parent)), LOG_PROBLEM("disk-full"));
        return;
    case CORE_LOG_SPACE:
        CHRONICLE(CHRONICLE_DISK, LOG_INFO, "there is room for the write-ahead log again");
        return;
    case CORE_STORE_SPACE:
        CHRONICLE(CHRONICLE_DISK, LOG_INFO, "there is room for the store again");
        return;
    case CORE_STORE_FAULT:
        CHRONICLE(CHRONICLE_REPAIR, LOG_ERROR,
                  "bad bytes in the store: a file is corrupt; space reclamation stopped",
                  LOG_STR("file", fault->file), LOG_UINT("offset", fault->offset),
                  LOG_UINT("change", fault->seq), LOG_PROBLEM("damaged"));
        return;
    }
}

void event_log_slow_call(const struct front_slow_call *call)
{
    char path[128], remote[IO_ADDRESS_TEXT_BYTES_MAX] = "";
    (void)snprintf(path, sizeof(path), "/%s/%s", call->service, call->method);
    if (call->remote)
        io_address_text(call->remote, remote);
    LOGW("request stats", LOG_NS("time spent", (int64_t)call->took_ns), LOG_STR("remote", remote),
         LOG_STR("response type", path), LOG_UINT("request size", call->request_bytes),
         LOG_UINT("code", call->code), LOG_PROBLEM("slow-request"));
}

void event_log_snapshot(uint64_t bytes, const char *version)
{
    char size[SIZE_TEXT_MAX];
    size_text(bytes, size);
    LOGI("sending database snapshot to client", LOG_UINT("total-bytes", bytes),
         LOG_STR("size", size), LOG_STR("storage-version", version));
}

static void report_slow_apply(uint64_t took_ns, uint64_t limit_ns, const char *request)
{
    member_metrics_slow_apply();
    LOGW("apply request took too long", LOG_NS("took", (int64_t)took_ns),
         LOG_NS("expected-duration", (int64_t)limit_ns), LOG_STR("prefix", ""),
         LOG_STR("request", request), LOG_PROBLEM("slow-request"));
}

void event_log_slow_apply(uint64_t took_ns, uint64_t limit_ns, uint64_t index)
{
    char request[48];
    (void)snprintf(request, sizeof(request), "index:%llu", (unsigned long long)index);
    report_slow_apply(took_ns, limit_ns, request);
}

/* etcd's apply waits for the disk, so scripts and alerts find a slow disk by slow applies. Here the
 * writes wait for this sync before they are applied. */
void event_log_sync(uint64_t took_ns, uint64_t apply_limit_ns)
{
    if (apply_limit_ns && took_ns > apply_limit_ns)
        report_slow_apply(took_ns, apply_limit_ns, "wal:fdatasync");
    if (took_ns > SLOW_SYNC_NS)
        LOGW("slow fdatasync", LOG_NS("took", (int64_t)took_ns),
             LOG_NS("expected-duration", SLOW_SYNC_NS), LOG_PROBLEM("slow-disk"));
}

void member_watch_init(struct member_watch *self, const struct config *config, uint64_t member_id,
                       uint64_t cluster_id)
{
    *self =
        (struct member_watch){.config = config, .member_id = member_id, .cluster_id = cluster_id};
}

static void watch_leader(struct member_watch *self, const struct replica_view *view)
{
    if (view->leader_id == self->leader_id && view->term == self->term)
        return;
    char own[ID_TEXT_MAX], old[ID_TEXT_MAX], leader[ID_TEXT_MAX], line[160];
    id_text(self->member_id, own);
    id_text(self->leader_id, old);
    id_text(view->leader_id, leader);
    if (view->leader_id && !self->leader_id)
        (void)snprintf(line, sizeof(line), "raft.node: %s elected leader %s at term %llu", own,
                       leader, (unsigned long long)view->term);
    else if (view->leader_id && view->leader_id != self->leader_id)
        (void)snprintf(line, sizeof(line),
                       "raft.node: %s changed leader from %s to %s at term %llu", own, old, leader,
                       (unsigned long long)view->term);
    else if (!view->leader_id && self->leader_id)
        (void)snprintf(line, sizeof(line), "raft.node: %s lost leader %s at term %llu", own, old,
                       (unsigned long long)view->term);
    else
        line[0] = '\0';
    if (line[0])
        log_line(LOG_INFO, "raft", __FILE__, __LINE__, line, NULL, 0);
    if (line[0] && view->leader_id)
        CHRONICLE_UNLOGGED(CHRONICLE_ELECTION, LOG_INFO, "a leader was elected",
                           LOG_HEX("leader-id", view->leader_id), LOG_UINT("term", view->term));
    else if (line[0])
        CHRONICLE_UNLOGGED(CHRONICLE_ELECTION, LOG_WARN, "this member lost its leader",
                           LOG_HEX("leader-id", self->leader_id), LOG_UINT("term", view->term),
                           LOG_PROBLEM("no-leader"));
    self->leader_id = view->leader_id;
    self->had_leader |= view->leader_id != 0;
    self->term = view->term;
}

static void watch_version(struct member_watch *self, const struct replica_view *view)
{
    if (cluster_version_compare(view->version, self->version) == 0)
        return;
    char text[CLUSTER_VERSION_TEXT_MAX];
    cluster_version_text(view->version, text);
    LOGI(self->version.major ? "updated cluster version" : "set initial cluster version",
         LOG_HEX("cluster-id", self->cluster_id), LOG_HEX("local-member-id", self->member_id),
         LOG_STR("cluster-version", text));
    LOGI("enabled capabilities for version", LOG_STR("cluster-version", text));
    self->version = view->version;
}

static void watch_no_space(struct member_watch *self, const struct replica_view *view)
{
    uint64_t raised_for = 0;
    for (size_t i = 0; i < view->alarms->count; i++)
        if (view->alarms->items[i].type == ALARM_NOSPACE)
            raised_for = view->alarms->items[i].member_id;
    if (raised_for && !self->no_space)
        CHRONICLE(
            CHRONICLE_ALARM, LOG_ERROR,
            "the alarm NOSPACE is raised: the quota is reached or disks are full; rejecting writes "
            "that need space",
            LOG_HEX("alarm-member-id", raised_for),
            LOG_INT("bytes-in-use", view->size_in_use_bytes + view->uncounted_bytes),
            LOG_INT("quota-bytes", config_quota_bytes(self->config)),
            LOG_INT("revision", view->mvcc->revision),
            LOG_STR("hint",
                    "for the quota: delete keys that you do not need and run `etcdctl compact "
                    "REVISION`, or raise --quota-backend-bytes; then run `etcdctl alarm disarm`. "
                    "For full disks: free space"),
            LOG_PROBLEM("no-space"));
    else if (!raised_for && self->no_space)
        CHRONICLE(CHRONICLE_ALARM, LOG_INFO,
                  "the alarm NOSPACE is over; writes are accepted again");
    self->no_space = raised_for != 0;
}

static void watch_overload(struct member_watch *self, const struct replica_view *view,
                           uint64_t now_ms)
{
    bool is_overloaded = view->troubles & TROUBLE_OVERLOADED;
    if (is_overloaded == (self->overloaded_from_ms != 0))
        return;
    if (is_overloaded)
        LOGW("this member is overloaded; writes that would miss their deadlines are refused",
             LOG_UINT("pending-writes", view->proposals_pending),
             LOG_STR("way-out",
                     "find the busiest clients with `etcdctl top`, and check the disks and the "
                     "links between members"),
             LOG_PROBLEM("overload"));
    else
        LOGI("this member is no longer overloaded",
             LOG_NS("took", (int64_t)(now_ms - self->overloaded_from_ms) * 1000000));
    self->overloaded_from_ms = is_overloaded ? now_ms : 0;
}

static void watch_compaction(struct member_watch *self, const struct replica_view *view)
{
    if (!view->is_swept || view->mvcc->compact_revision <= self->compact_revision)
        return;
    self->compact_revision = view->mvcc->compact_revision;
    LOGI("finished scheduled compaction", LOG_INT("compact-revision", self->compact_revision),
         LOG_NS("took", (int64_t)view->compaction_took_ms * NS_PER_MS),
         LOG_INT("current-db-size-bytes", view->size_bytes),
         LOG_INT("current-db-size-in-use-bytes", view->size_in_use_bytes));
    if (view->compaction_done_ms) /* otherwise it happened before this start */
        CHRONICLE_UNLOGGED(CHRONICLE_COMPACTION, LOG_INFO, "compacted the history",
                           LOG_INT("revision", self->compact_revision),
                           LOG_INT("in-use-bytes", view->size_in_use_bytes));
}

static void watch_corrupt(struct member_watch *self, const struct replica_view *view)
{
    bool corrupt = false;
    uint64_t raised_for = 0;
    for (size_t i = 0; i < view->alarms->count; i++) {
        if (view->alarms->items[i].type != ALARM_CORRUPT)
            continue;
        raised_for = view->alarms->items[i].member_id;
        corrupt |= raised_for == self->member_id;
    }
    if (raised_for && raised_for != self->corrupt_id)
        CHRONICLE_UNLOGGED(CHRONICLE_ALARM, LOG_ERROR, "the alarm CORRUPT is raised",
                           LOG_HEX("member-id", raised_for), LOG_PROBLEM("corrupt"));
    else if (!raised_for && self->corrupt_id)
        CHRONICLE_UNLOGGED(CHRONICLE_ALARM, LOG_INFO, "the alarm CORRUPT is over");
    self->corrupt_id = raised_for;
    if (corrupt && !self->corrupt)
        LOGE("this member's data differ from those of the others",
             LOG_HEX("local-member-id", self->member_id), LOG_STR("alarm", "CORRUPT"),
             LOG_STR("way-out", REMEDY_DIFFERS), LOG_PROBLEM("corrupt"));
    self->corrupt = corrupt;
}

static void watch_stalls(struct member_watch *self, const struct replica_view *view)
{
    if (view->log_stalled && !self->stalled)
        CHRONICLE(CHRONICLE_DISK, LOG_WARN,
                  "the disk of the write-ahead log stalls; this member avoids leadership until the "
                  "disk responds",
                  LOG_NS("expected-duration", (int64_t)self->config->election_timeout_ms * 1000000),
                  LOG_PROBLEM("disk-stalled"));
    else if (!view->log_stalled && self->stalled)
        CHRONICLE(CHRONICLE_DISK, LOG_INFO, "the disk of the write-ahead log answers again");
    if (view->store_stalled && !self->store_stalled)
        CHRONICLE(
            CHRONICLE_DISK, LOG_WARN,
            "the disk of the store stalls; this member avoids leadership until the disk responds",
            LOG_PROBLEM("disk-stalled"));
    else if (!view->store_stalled && self->store_stalled)
        CHRONICLE(CHRONICLE_DISK, LOG_INFO, "the disk of the store answers again");
    self->stalled = view->log_stalled;
    self->store_stalled = view->store_stalled;
}

void member_watch_view(struct member_watch *self, const struct replica_view *view, uint64_t now_ms)
{
    watch_leader(self, view);
    watch_version(self, view);
    if (view->is_published && !self->published) {
        self->published = true;
        LOGI("published local member to cluster through raft",
             LOG_HEX("local-member-id", self->member_id), LOG_HEX("cluster-id", self->cluster_id));
    }
    watch_overload(self, view, now_ms);
    watch_compaction(self, view);
    watch_corrupt(self, view);
    watch_no_space(self, view);
    watch_stalls(self, view);
    if (!self->ready && replica_view_is_ready(view, now_ms)) {
        self->ready = true;
        warn_if_alone(self->config, view->members->count);
    }
}
