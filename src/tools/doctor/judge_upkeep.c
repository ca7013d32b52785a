/* What goes wrong with time: leaders, alarms, the quota, certificates, backups. */
#include "doctor/judge_internal.h"

#include "health/quorum.h"
#include "tls/cert.h"

#include <inttypes.h>

#define QUOTA_PERCENT_MAX  80
#define PINNED_PERCENT_MAX 10
#define HOUR_S             3600

static void judge_alarm(const struct review *self, const char *alarm)
{
    const char *remedy =
        strcmp(alarm, "NOSPACE") == 0
            ? "Delete keys, compact and defragment, then run `etcdctl alarm disarm`."
            : "See \"Corruption checks\" in docs/upkeep.md.";
    review_say(self, FINDING_FAIL, "alarm", "cluster", TEXT(self, "the alarm %s is raised", alarm),
               remedy);
}

static bool is_seen_lagging(const struct charts *charts, uint64_t id)
{
    for (size_t i = 0; i < charts->count; i++) {
        const Doctorpb__Chart *observer = charts->items[i];
        for (size_t m = 0; m < observer->n_members; m++)
            if (observer->members[m]->id == id && observer->members[m]->lags)
                return true;
    }
    return false;
}

/* Other rules report a member that is not reached or has no leader. */
static unsigned troubles_of(const struct review *self, const Doctorpb__Chart *chart)
{
    unsigned troubles = troubles_of_condition(bytes_str(chart->condition));
    if (is_seen_lagging(self->charts, chart->member_id))
        troubles |= TROUBLE_BEHIND;
    return troubles == TROUBLE_BEHIND && chart->is_leaderless ? 0 : troubles;
}

/* A stall or a lag may pass by itself. */
static void judge_condition(const struct review *self, const Doctorpb__Chart *chart)
{
    unsigned troubles = troubles_of(self, chart);
    bool lasts = troubles & (TROUBLE_DISK_FULL | TROUBLE_DAMAGED);
    if (troubles)
        review_say(self, lasts ? FINDING_FAIL : FINDING_WARN, "health", chart->name,
                   troubles_text(troubles),
                   "Read its log. Ask `etcdctl member can-stop` before you stop any member.");
}

/* The doctor may fail to reach a member that works, so the word of its peer decides. */
static unsigned troubles_of_voter(const struct review *self, const Doctorpb__Chart *authority,
                                  const Doctorpb__Member *member)
{
    const Doctorpb__Link link = chart_link_to(member, self->arena);
    const Doctorpb__Chart *chart = charts_target(self->charts, &link);
    bool takes_part = chart && chart_runs(chart) && !chart->is_leaderless;
    if (member->is_unreachable && !authority->is_leaderless && !takes_part)
        return TROUBLE_UNREACHABLE;
    return chart ? troubles_of(self, chart) : 0;
}

static void judge_tolerance(const struct review *self)
{
    const Doctorpb__Chart *authority = charts_authority(self->charts);
    struct health_cluster cluster = {0};
    for (size_t i = 0; authority && i < authority->n_members && i < HEALTH_MEMBERS_MAX; i++) {
        const Doctorpb__Member *member = authority->members[i];
        if (!member->is_learner)
            cluster.members[cluster.count++] =
                (struct health_member){.id = i + 1,
                                       .is_voter = true,
                                       .troubles = troubles_of_voter(self, authority, member)};
    }
    if (cluster.count && health_margin(&cluster, NOT_HEALTHY, 0) < 0)
        review_say(self, FINDING_FAIL, "tolerance", "cluster", "the healthy voters are no majority",
                   "Take a snapshot at a healthy member, and stop none.");
}

static void judge_quota(const struct review *self, const Doctorpb__Chart *chart)
{
    double percent = 100.0 * (double)chart->used_bytes / (double)chart->quota_bytes;
    double pinned_percent = 100.0 * (double)chart->pinned_bytes / (double)chart->quota_bytes;
    bool is_history = chart->live_bytes > 0 && chart->live_bytes < chart->used_bytes / 2;
    if (percent > QUOTA_PERCENT_MAX)
        review_say(self, FINDING_WARN, "quota", chart->name,
                   TEXT(self, "has used %.0f %% of its quota", percent),
                   is_history
                       ? "Most of that is history: compact, or keep less of it."
                       : "Delete keys and compact, or raise --quota-backend-bytes on all members.");
    if (pinned_percent > PINNED_PERCENT_MAX)
        review_say(self, FINDING_WARN, "quota", chart->name,
                   TEXT(self, "keeps compacted data of %.0f %% of its quota for slow readers",
                        pinned_percent),
                   "`etcdctl du` at this member names them.");
}

static void judge_certificate(const struct review *self, const Doctorpb__Chart *chart,
                              const Doctorpb__Certificate *certificate)
{
    int64_t left_s = certificate->seconds_left;
    if (left_s > TLS_EXPIRY_WARNING_S)
        return;
    const char *when =
        left_s <= 0 ? "has expired"
        : left_s < TLS_DAY_S
            ? "expires within a day"
            : TEXT(self, "expires in %s", judge_count(self, (size_t)(left_s / TLS_DAY_S), "day"));
    review_say(self, left_s > 0 ? FINDING_WARN : FINDING_FAIL, "certificate", chart->name,
               TEXT(self, "a certificate in --%s %s", certificate->flag, when),
               "Replace the file; the member needs no restart.");
}

/* Another host may make the backups, so to have none is no fault. */
static void judge_backups(const struct review *self, const struct host_facts *host)
{
    const struct host_backups *backups = &host->backups;
    if (backups->is_unreadable)
        review_say(self, FINDING_UNKNOWN, "backup", host->name,
                   TEXT(self, "cannot read %s", backups->folder), "Run the doctor as root.");
    else if (!backups->has_snapshot)
        review_say(self, FINDING_UNKNOWN, "backup", host->name,
                   TEXT(self, "no snapshot of this host in %s", backups->folder),
                   "Unless backups go elsewhere, run `systemctl enable --now etcd-backup.timer`.");
    else if (backups->age_s > backups->age_max_s)
        review_say(self, FINDING_WARN, "backup", host->name,
                   TEXT(self, "the newest snapshot in %s is %s old", backups->folder,
                        judge_count(self, (size_t)(backups->age_s / HOUR_S), "hour")),
                   "Read `journalctl -u etcd-backup`.");
}

const char *judge_upkeep(const struct review *self)
{
    const char *leaderless = NULL;
    size_t told = 0, never_compacted = 0, running = 0;
    for (size_t i = 0; i < self->charts->count; i++) {
        const Doctorpb__Chart *chart = self->charts->items[i];
        if (chart->is_leaderless)
            leaderless = judge_list(self, leaderless, chart->name);
        judge_condition(self, chart);
        for (size_t a = 0; a < chart->n_alarms; a++)
            judge_alarm(self, chart->alarms[a]);
        if (chart->quota_bytes > 0)
            judge_quota(self, chart);
        for (size_t c = 0; c < chart->n_certificates; c++)
            judge_certificate(self, chart, chart->certificates[c]);
        told += chart->n_settings > 0;
        running += chart->kind == DOCTORPB__KIND__MEMBER;
        never_compacted += chart->is_never_compacted;
    }
    judge_tolerance(self);
    if (leaderless)
        review_say(self, FINDING_FAIL, "no-leader", leaderless, "no leader",
                   "A majority of the voters must run and reach each other.");
    if (told && never_compacted == told)
        review_say(self, FINDING_WARN, "compaction", "cluster",
                   "nothing compacts the history, so it will fill the quota",
                   "Set --auto-compaction-retention to 1h, unless Kubernetes will compact.");
    if (self->host && self->host->backups.folder)
        judge_backups(self, self->host);
    if (!told)
        return NULL;
    return running ? "has a leader and no alarm; history is compacted; no certificate ends soon"
                   : "history will be compacted; no certificate ends soon";
}
