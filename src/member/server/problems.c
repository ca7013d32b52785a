#include "server/problems.h"

#include "base/array.h"
#include "base/check.h"
#include "base/metrics.h"
#include "datadir/remedy.h"
#include "state/history.h"

#include <inttypes.h>
#include <stdio.h>

#define QUOTA_PERCENT_MAX  80
#define PINNED_PERCENT_MAX 10
#define CLOCK_OFFSET_S_MAX 1

#define WARNING  DOCTORPB__PROBLEM__SEVERITY__WARNING
#define CRITICAL DOCTORPB__PROBLEM__SEVERITY__CRITICAL

#define ASK_FIRST " Ask `etcdctl member can-stop` before you stop any member."
#define RENEW     "Replace the file; no member needs a restart."

/* Scripts rely on kinds and rules. A member has one problem of a kind for all of its troubles in
 * that row. Rows without troubles follow from the facts of a report. */
static const struct row {
    const char *kind;
    Doctorpb__Problem__Severity severity;
    const char *rule; /* the doctor's */
    const char *remedy;
    unsigned trouble;  /* as which it counts */
    unsigned variants; /* further troubles */
} rows[] = {
    {"reverted-founder", CRITICAL, "health", REMEDY_FENCED, TROUBLE_FENCED},
    {"split-brain", CRITICAL, "history", HISTORY_REMEDY, TROUBLE_SPLIT_BRAIN, TROUBLE_OTHER_CALLER},
    {"other-cluster", CRITICAL, "other-cluster",
     "If a recovery has replaced that cluster, disable its members and keep their data: clients "
     "may still write there. Otherwise run `etcd doctor` on the caller's host."},
    {"no-leader", CRITICAL, "no-leader",
     "A majority of the voters must run and reach each other. " REMEDY_RECOVER ".",
     TROUBLE_NO_LEADER},
    {"unreachable", WARNING, "",
     "Start the member. If it runs, ask `etcdctl doctor`. If it cannot start, " REMEDY_RECOVER ".",
     TROUBLE_UNREACHABLE, TROUBLE_SILENT},
    {"disk-full", CRITICAL, "health", "Free some disk space or inodes." ASK_FIRST,
     TROUBLE_DISK_FULL},
    {"disk-stalled", WARNING, "health", "Check its disk." ASK_FIRST, TROUBLE_LOG_STALLED,
     TROUBLE_STORE_STALLED | TROUBLE_STORE_HUNG},
    {"slow-disk", WARNING, "slow-disk",
     "Move other work off the disk, or give the WAL its own SSD.", TROUBLE_LOG_SLOW},
    {"damaged", CRITICAL, "health", "Its log says whether it can repair itself." ASK_FIRST,
     TROUBLE_DAMAGED, TROUBLE_HALTED | TROUBLE_AWAITS_REPAIR | TROUBLE_UNREADABLE},
    {"corrupt", CRITICAL, "health", REMEDY_DIFFERS, TROUBLE_CORRUPT},
    {"rolled-back", WARNING, "health", REMEDY_ROLLED_BACK, TROUBLE_ROLLED_BACK},
    {"lagging", WARNING, "health", "Check its disk and network." ASK_FIRST, TROUBLE_LAGS},
    {"behind", WARNING, "health", "Read its log." ASK_FIRST, TROUBLE_BEHIND,
     TROUBLE_STOPPING | TROUBLE_UNREPORTED},
    {"users-differ", CRITICAL, "health", "See docs/reference/mixed-clusters.md.",
     TROUBLE_WRITES_DROPPED, TROUBLE_LACKS_USERS},
    {"overload", WARNING, "health", "`etcdctl top` at this member names the busiest clients.",
     TROUBLE_OVERLOADED},
    {"no-space", CRITICAL, "alarm",
     "Delete keys, compact and defragment, raise --quota-backend-bytes on all members, or free the "
     "disk; then run `etcdctl alarm disarm`."},
    {"alarm", CRITICAL, "alarm", "See \"Corruption checks\" in docs/operating/maintenance.md."},
    {"quota", WARNING, "quota",
     "Delete keys and compact, or raise --quota-backend-bytes on all members."},
    {"slow-readers", WARNING, "quota", "`etcdctl du` at this member names them."},
    {"memory", WARNING, "memory",
     "Lists and watches may become too slow for Kubernetes. Add memory, or delete keys, compact "
     "and defragment."},
    {"memory-limit", WARNING, "memory-limit",
     "Restart the member, so that its bounds follow the new limit." ASK_FIRST},
    {"retention", WARNING, "compaction",
     "Give a duration with --auto-compaction-mode=periodic, and a number with revision."},
    {"certificate-expiring", WARNING, "certificate", RENEW},
    {"certificate-expired", CRITICAL, "certificate", RENEW},
    {"client-certificate", WARNING, "certificate",
     "Renew it, and restart the client if it stays connected. The warning may last a day more."},
    {"tls-files", CRITICAL, "certificate", "Its log says why. Correct them before any restart."},
    {"security-setting", CRITICAL, "guard", "Correct or remove the settings that its log names."},
    {"clock", WARNING, "", "Run chrony or systemd-timesyncd on all hosts."},
};
#define ROW_COUNT COUNT(rows)

static const struct row *row_of(const char *kind)
{
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (strcmp(rows[i].kind, kind) == 0)
            return &rows[i];
    return NULL;
}

unsigned problem_troubles(const Doctorpb__Problem *problem)
{
    const struct row *row = row_of(problem->kind);
    if (!problem->is_unhealthy)
        return 0;
    return row && troubles_imply(row->trouble, NOT_HEALTHY) ? row->trouble : TROUBLE_BEHIND;
}

/* Whose problems are being added to the report. */
struct subject {
    Doctorpb__Chart *report;
    struct arena *arena;
    uint64_t id;
    const char *name;
};

static Doctorpb__Problem *add(const struct subject *self, const char *kind, const char *text)
{
    const struct row *row = row_of(kind);
    CHECK(row);
    Doctorpb__Problem *problem = REPORT_NEW(self->arena, Problem, problem);
    problem->kind = report_text(self->arena, kind);
    problem->severity = row->severity;
    problem->member_id = self->id;
    problem->name = report_text(self->arena, self->name);
    problem->text = report_text(self->arena, text);
    problem->remedy = report_text(self->arena, row->remedy);
    problem->rule = report_text(self->arena, row->rule);
    REPORT_ADD(self->arena, self->report, problems, problem);
    return problem;
}
#define ADD(self, kind, ...) add((self), (kind), arena_printf((self)->arena, __VA_ARGS__))

/* A trouble that only follows from another is left out. */
static void add_troubles(const struct subject *self, unsigned troubles)
{
    if (troubles & TROUBLE_SPLIT_BRAIN)
        troubles = TROUBLE_SPLIT_BRAIN;
    if (troubles & TROUBLE_DISK_FULL)
        troubles &= ~(unsigned)(TROUBLE_LOG_STALLED | TROUBLE_STORE_STALLED | TROUBLE_STORE_HUNG);
    if (self->report->is_leaderless || troubles_imply(troubles, CANNOT_STORE))
        troubles &= ~(unsigned)(TROUBLE_BEHIND | TROUBLE_LAGS | TROUBLE_UNREPORTED);
    for (const struct row *row = rows; row < rows + ROW_COUNT; row++) {
        unsigned found = troubles & (row->trouble | row->variants);
        if (found)
            add(self, row->kind, troubles_text(found))->is_unhealthy =
                troubles_imply(found, NOT_HEALTHY);
    }
}

static void add_quota(const struct subject *self, const Doctorpb__Chart *report)
{
    double percent = 100.0 * (double)report->used_bytes / (double)report->quota_bytes;
    double pinned_percent = 100.0 * (double)report->pinned_bytes / (double)report->quota_bytes;
    if (percent > QUOTA_PERCENT_MAX) {
        Doctorpb__Problem *problem = ADD(self, "quota", "has used %.0f %% of its quota", percent);
        if (report->live_bytes > 0 && report->live_bytes < report->used_bytes / 2)
            problem->remedy = "Most of that is history: compact, or keep less of it.";
    }
    if (pinned_percent > PINNED_PERCENT_MAX)
        ADD(self, "slow-readers", "keeps compacted data of %.0f %% of its quota for slow readers",
            pinned_percent);
}

static const char *expiry_text(int64_t left_s, struct arena *arena)
{
    int64_t days = left_s / TLS_DAY_S;
    if (days <= 0)
        return left_s > 0 ? "expires within a day" : "has expired";
    return arena_printf(arena, "expires in %" PRId64 " day%s", days, days == 1 ? "" : "s");
}

static void add_certificate(const struct subject *self, const Doctorpb__Certificate *certificate)
{
    int64_t left_s = certificate->seconds_left;
    const struct tls_expiry from_now = {left_s, certificate->notice_seconds ?: TLS_NOTICE_S};
    if (tls_expiry_is_near(from_now, 0))
        ADD(self, left_s > 0 ? "certificate-expiring" : "certificate-expired",
            "a certificate in --%s %s", certificate->flag, expiry_text(left_s, self->arena));
}

void problems_add_client(Doctorpb__Chart *report, const struct tls_late_client *client,
                         int64_t now_s, struct arena *arena)
{
    const struct subject cluster = {report, arena, 0, ""};
    ADD(&cluster, "client-certificate", "the certificate of the client \"%s\"%s%s %s",
        client->subject.text, client->ip.text[0] ? " at " : "", client->ip.text,
        expiry_text(client->expiry.at_s - now_s, arena));
}

void problems_add_own(Doctorpb__Chart *report, unsigned troubles, struct arena *arena)
{
    const struct subject own = {report, arena, report->member_id, report->name};
    const struct subject cluster = {report, arena, 0, ""};
    report->lists_problems = true;
    add_troubles(&own, troubles | (report->is_leaderless ? TROUBLE_NO_LEADER : 0));
    for (size_t i = 0; i < report->n_alarms; i++) {
        const char *alarm = report->alarms[i];
        size_t first = 0;
        while (strcmp(report->alarms[first], alarm) != 0)
            first++;
        if (first == i)
            ADD(&cluster, strcmp(alarm, "NOSPACE") == 0 ? "no-space" : "alarm",
                "the alarm %s is raised", alarm);
    }
    if (report->quota_bytes > 0)
        add_quota(&own, report);
    if (report->has_endless_retention)
        add(&own, "retention",
            "has an --auto-compaction-retention that is too long to take effect");
    for (size_t i = 0; i < report->n_certificates; i++)
        add_certificate(&own, report->certificates[i]);
    if (report->refuses_tls_files)
        add(&own, "tls-files", "cannot use its new TLS files, and may not start again");
    if (report->idle_guards)
        ADD(&own, "security-setting", "has %" PRIu32 " security setting%s without effect",
            report->idle_guards, report->idle_guards == 1 ? "" : "s");
}

void problems_add_memory(Doctorpb__Chart *report, int64_t store_bytes, uint64_t cache_bytes,
                         struct arena *arena)
{
    const struct subject own = {report, arena, report->member_id, report->name};
    if (store_bytes > (int64_t)cache_bytes)
        ADD(&own, "memory", "has a store of %.0f MB, but memory to cache only %.0f MB",
            (double)store_bytes / 1e6, (double)cache_bytes / 1e6);
}

static const char *limit_text(uint64_t bytes, struct arena *arena)
{
    return bytes == UINT64_MAX ? "none" : arena_printf(arena, "%" PRIu64 " MiB", bytes >> 20);
}

void problems_add_memory_limit(Doctorpb__Chart *report, uint64_t start_bytes, uint64_t now_bytes,
                               struct arena *arena)
{
    const struct subject own = {report, arena, report->member_id, report->name};
    if (now_bytes >> 20 != start_bytes >> 20)
        ADD(&own, "memory-limit", "has had its memory limit changed from %s to %s, %s",
            limit_text(start_bytes, arena), limit_text(now_bytes, arena),
            now_bytes < start_bytes ? "so many clients can get it killed"
                                    : "but gives its clients no more");
}

void problems_add_other_cluster(Doctorpb__Chart *report, uint64_t cluster_id, const char *urls,
                                struct arena *arena)
{
    const struct subject own = {report, arena, report->member_id, report->name};
    ADD(&own, "other-cluster", "is called by a member of the cluster %" PRIx64 "%s%s", cluster_id,
        urls[0] ? " at " : "", urls);
}

void problems_add_peer(Doctorpb__Chart *report, const Doctorpb__Member *peer, unsigned troubles,
                       int64_t clock_offset_ns, struct arena *arena)
{
    const struct subject other = {report, arena, peer->id, report_member_name(peer, arena)};
    double offset_s = (double)clock_offset_ns / (clock_offset_ns < 0 ? -1e9 : 1e9);
    add_troubles(&other, troubles);
    if (offset_s > CLOCK_OFFSET_S_MAX)
        ADD(&other, "clock", "has a clock that differs by %.0f s", offset_s);
}

static struct metric gauges[ROW_COUNT];

void problems_register_metrics(void)
{
    static char labels[ROW_COUNT][64];
    for (size_t i = 0; i < ROW_COUNT; i++) {
        (void)snprintf(labels[i], sizeof(labels[i]), "kind=\"%s\",severity=\"%s\"", rows[i].kind,
                       rows[i].severity == CRITICAL ? "critical" : "warning");
        gauges[i] = (struct metric){"coracle_problems", "Problems that this member lists.",
                                    METRIC_GAUGE, labels[i]};
        metric_register(&gauges[i]);
    }
}

void problems_set_metrics(const Coraclepb__HealthResponse *health)
{
    for (size_t i = 0; i < ROW_COUNT; i++) {
        int64_t count = 0;
        for (size_t p = 0; p < health->n_problems; p++)
            count += strcmp(health->problems[p]->kind, rows[i].kind) == 0;
        metric_set(&gauges[i], count);
    }
}
