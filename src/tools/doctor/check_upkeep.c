/* What goes wrong with time: the problems that members list, compaction, backups. */
#include "doctor/check_internal.h"

#include "health/quorum.h"
#include "server/problems.h"

#define HOUR_S 3600

/* A member knows its own problems best. Only its peers can see that it lags or has split off. */
static bool is_first_hand(const Doctorpb__Chart *report, const Doctorpb__Problem *problem)
{
    return !problem->member_id || problem->member_id == report->member_id ||
           (problem_troubles(problem) & (TROUBLE_LAGS | TROUBLE_SPLIT_BRAIN | TROUBLE_CORRUPT));
}

/* Other subjects have said more of these. `earlier` findings are theirs. */
static bool is_reported(const struct review *self, const Doctorpb__Problem *problem, size_t earlier)
{
    for (size_t i = 0; i < earlier && problem_troubles(problem) == TROUBLE_SPLIT_BRAIN; i++)
        if (strcmp(self->out->items[i]->rule, "history") == 0 ||
            strcmp(self->out->items[i]->rule, "origin") == 0)
            return true;
    return !problem->rule[0] || strcmp(problem->rule, "guard") == 0;
}

/* The doctor may fail to reach a member that works, so the word of its peer decides. A missing
 * leader and a split brain have findings of their own. */
static unsigned troubles_of_voter(const struct review *self, const Doctorpb__Chart *authority,
                                  const Doctorpb__Member *member)
{
    const Doctorpb__Link link = report_link_to(member, self->arena);
    const Doctorpb__Chart *own = reports_target(self->reports, &link);
    bool takes_part = own && report_runs(own) && !own->is_leaderless;
    if (member->is_unreachable && !authority->is_leaderless && !takes_part)
        return TROUBLE_UNREACHABLE;
    unsigned troubles = 0;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        for (size_t p = 0; p < report->n_problems; p++)
            if (report->problems[p]->member_id == member->id &&
                is_first_hand(report, report->problems[p]))
                troubles |= problem_troubles(report->problems[p]);
    }
    return troubles & ~(unsigned)(TROUBLE_NO_LEADER | TROUBLE_SPLIT_BRAIN);
}

static void check_tolerance(const struct review *self)
{
    const Doctorpb__Chart *authority = reports_authority(self->reports);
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
        review_say(self, FINDING_FAIL, "tolerance", "cluster",
                   "too few voters are healthy for a quorum",
                   "Take a snapshot at a healthy member, and do not stop any member.");
}

/* All members without a leader share one line. */
static void say_problems(const struct review *self)
{
    const char *leaderless = NULL, *remedy = NULL;
    size_t earlier = self->out->count;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        for (size_t p = 0; p < report->n_problems; p++) {
            const Doctorpb__Problem *problem = report->problems[p];
            if (problem_troubles(problem) == TROUBLE_NO_LEADER) {
                leaderless = check_list(self, leaderless, problem->name);
                remedy = problem->remedy;
            } else if (is_first_hand(report, problem) && !is_reported(self, problem, earlier)) {
                review_say_problem(self, problem);
            }
        }
    }
    check_tolerance(self);
    if (leaderless)
        review_say(self, FINDING_FAIL, "no-leader", leaderless, "no leader", remedy);
}

/* Another host may make the backups, so to have none is no fault. */
static void check_backups(const struct review *self, const struct host_facts *host)
{
    const struct host_backups *backups = &host->backups;
    if (backups->is_unreadable)
        review_say(self, FINDING_UNKNOWN, "backup", host->name,
                   TEXT(self, "cannot read %s", backups->folder), "Run the doctor as root.");
    else if (!backups->has_snapshot)
        review_say(self, FINDING_UNKNOWN, "backup", host->name,
                   TEXT(self, "no snapshot of this host in %s", backups->folder),
                   "Unless backups go elsewhere, run `systemctl enable --now etcd-backup.timer`. "
                   "If cron should take them, write each % in its line as \\%.");
    else if (backups->age_s > backups->age_max_s)
        review_say(self, FINDING_WARN, "backup", host->name,
                   TEXT(self, "the newest snapshot in %s is %s old", backups->folder,
                        check_count(self, (size_t)(backups->age_s / HOUR_S), "hour")),
                   "Read `journalctl -u etcd-backup`.");
}

const char *check_upkeep(const struct review *self)
{
    say_problems(self);
    size_t reported = 0, never_compacted = 0, running = 0;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        reported += report->n_settings > 0;
        running += report->kind == DOCTORPB__KIND__MEMBER;
        never_compacted += report->is_never_compacted;
    }
    if (reported && never_compacted == reported)
        review_say(self, FINDING_WARN, "compaction", "cluster",
                   "nothing compacts the history, so it will fill the quota",
                   "Set --auto-compaction-retention to 1h, unless Kubernetes will compact.");
    if (self->host && self->host->backups.folder)
        check_backups(self, self->host);
    if (!reported)
        return NULL;
    return running ? "has a leader and no alarm; history is compacted; no certificate ends soon"
                   : "history will be compacted; no certificate ends soon";
}
