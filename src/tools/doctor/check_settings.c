/* Settings that are wrong by themselves, or that do not fit the cluster that runs. */
#include "doctor/check_internal.h"

#include "base/log.h"

#include <inttypes.h>

/* ── This host ──────────────────────────────────────────────────────────────────────────────── */

static void check_host(const struct review *self, const struct host_facts *host)
{
    check_start(self);
    if (host->uninvited)
        review_say(self, FINDING_WARN, "uninvited", host->name,
                   TEXT(self, "%s lists it as a member, but is missing from its member list",
                        host->uninvited),
                   "Set the same --initial-cluster on all members.");
    if (host->uncertified_url)
        review_say(self, FINDING_WARN, "certificate-name", host->name,
                   TEXT(self, "--cert-file is not valid for the host of %s", host->uncertified_url),
                   "Make a certificate that names this host, or advertise a name that it has.");
}

static void check_restart(const struct review *self, const struct host_facts *host)
{
    for (size_t i = 0; i < host->planned->n_settings; i++) {
        const Doctorpb__Setting *planned = host->planned->settings[i];
        const char *value = report_setting(host->running, planned->flag);
        if (value && strcmp(value, planned->value) != 0)
            review_say(self, FINDING_WARN, "restart", host->name,
                       TEXT(self, "runs with --%s %s, and the settings say %s", planned->flag,
                            value, planned->value),
                       "Restart the member.");
    }
}

/* ── Any member ─────────────────────────────────────────────────────────────────────────────── */

static bool has_far_member(const Doctorpb__Chart *report)
{
    for (size_t i = 0; i < report->n_members; i++)
        if (report_urls_leave_host(report->members[i]->peer_urls, report->members[i]->n_peer_urls))
            return true;
    return false;
}

static void check_advertised(const struct review *self, const Doctorpb__Chart *report)
{
    if (!has_far_member(report) || !report->n_peer_urls || !report->n_client_urls)
        return;
    if (!report_urls_leave_host(report->peer_urls, report->n_peer_urls))
        review_say(self, FINDING_FAIL, "advertised", report->name,
                   TEXT(self, "tells members to dial %s, which other hosts cannot use",
                        report->peer_urls[0]),
                   "Put this host's address into --initial-advertise-peer-urls.");
    if (!report_urls_leave_host(report->client_urls, report->n_client_urls))
        review_say(self, FINDING_WARN, "advertised", report->name,
                   TEXT(self, "tells clients to dial %s, which other hosts cannot use",
                        report->client_urls[0]),
                   "Put this host's address into --advertise-client-urls.");
}

static void check_risks(const struct review *self, const Doctorpb__Chart *report)
{
    if (report->skips_syncs)
        review_say(self, FINDING_WARN, "no-fsync", report->name,
                   "--unsafe-no-fsync is set, so a crash of the host can lose acknowledged writes",
                   "Remove the setting.");
    if (report->forces_new_cluster && report_runs(report))
        review_say(self, FINDING_WARN, "force-new-cluster", report->name,
                   "was started with --force-new-cluster",
                   "Remove the setting, and restart the member before you add others.");
}

/* ── The member list ────────────────────────────────────────────────────────────────────────── */

/* A learner is usually the missing voter, as after an interrupted `member replace`. */
static void say_even_voters(const struct review *self, const Doctorpb__Chart *report, size_t voters)
{
    struct finding finding = {.level = FINDING_WARN, .rule = "even-voters", .subject = "cluster"};
    const char *text =
        TEXT(self, "%zu voters survive no more failures than %zu", voters, voters - 1);
    if (voters == report->n_members)
        review_say(self, finding.level, finding.rule, finding.subject, text,
                   "Add a member, or remove one.");
    for (size_t i = 0; i < report->n_members; i++) {
        const Doctorpb__Member *member = report->members[i];
        if (!member->is_learner)
            continue;
        finding.text =
            TEXT(self, "%s, and %s is a learner", text, report_member_name(member, self->arena));
        finding.remedy = TEXT(self,
                              "%s `etcdctl member promote %" PRIx64
                              "`. If it is a read replica, add a voter instead.",
                              member->name[0] ? "Run" : "Start it, and run", member->id);
        finding.problem = PROBLEM_ID("learner");
        findings_add(self->out, finding);
    }
}

static void check_members(const struct review *self, const Doctorpb__Chart *report)
{
    size_t voters = 0;
    for (size_t i = 0; i < report->n_members; i++) {
        const Doctorpb__Member *member = report->members[i];
        voters += !member->is_learner;
        for (size_t j = 0; j < i; j++)
            if (member->name[0] && strcmp(member->name, report->members[j]->name) == 0)
                review_say(self, FINDING_WARN, "same-name", member->name,
                           TEXT(self, "is the name of both %" PRIx64 " and %" PRIx64,
                                report->members[j]->id, member->id),
                           "Give each member its own --name.");
    }
    if (voters > 0 && voters % 2 == 0)
        say_even_voters(self, report, voters);
}

const char *check_settings(const struct review *self)
{
    const struct host_facts *host = self->host;
    const Doctorpb__Chart *list = reports_authority(self->reports);
    const char *names = NULL;
    if (host)
        check_host(self, host);
    if (host && host->planned && host->running)
        check_restart(self, host);
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        check_advertised(self, report);
        check_risks(self, report);
        if (report->kind == DOCTORPB__KIND__STAND_IN && !report->has_data && !report->joins &&
            !list)
            list = report;
        if (report->n_settings)
            names = check_list(self, names, report->name);
    }
    check_access(self);
    if (list)
        check_members(self, list);
    if (names && host && host->plan && !host->running)
        return TEXT(self, "no mistake on %s; %s %s", names, host->name, host->plan);
    return names ? TEXT(self, "no mistake on %s", names) : NULL;
}
