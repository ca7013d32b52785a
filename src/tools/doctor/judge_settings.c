/* Settings that are wrong by themselves, or that do not fit the cluster that runs. */
#include "doctor/judge_internal.h"

#include "base/log.h"

#include <inttypes.h>

/* ── This host ──────────────────────────────────────────────────────────────────────────────── */

static void judge_host(const struct review *self, const struct host_facts *host)
{
    judge_start(self);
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

static void judge_restart(const struct review *self, const struct host_facts *host)
{
    for (size_t i = 0; i < host->planned->n_settings; i++) {
        const Doctorpb__Setting *planned = host->planned->settings[i];
        const char *value = chart_setting(host->running, planned->flag);
        if (value && strcmp(value, planned->value) != 0)
            review_say(self, FINDING_WARN, "restart", host->name,
                       TEXT(self, "runs with --%s %s, and the settings say %s", planned->flag,
                            value, planned->value),
                       "Restart the member.");
    }
}

/* ── Any member ─────────────────────────────────────────────────────────────────────────────── */

static bool has_far_member(const Doctorpb__Chart *chart)
{
    for (size_t i = 0; i < chart->n_members; i++)
        if (chart_urls_leave_host(chart->members[i]->peer_urls, chart->members[i]->n_peer_urls))
            return true;
    return false;
}

static void judge_advertised(const struct review *self, const Doctorpb__Chart *chart)
{
    if (!has_far_member(chart) || !chart->n_peer_urls || !chart->n_client_urls)
        return;
    if (!chart_urls_leave_host(chart->peer_urls, chart->n_peer_urls))
        review_say(self, FINDING_FAIL, "advertised", chart->name,
                   TEXT(self, "tells members to dial %s, which other hosts cannot use",
                        chart->peer_urls[0]),
                   "Put this host's address into --initial-advertise-peer-urls.");
    if (!chart_urls_leave_host(chart->client_urls, chart->n_client_urls))
        review_say(self, FINDING_WARN, "advertised", chart->name,
                   TEXT(self, "tells clients to dial %s, which other hosts cannot use",
                        chart->client_urls[0]),
                   "Put this host's address into --advertise-client-urls.");
}

static void judge_risks(const struct review *self, const Doctorpb__Chart *chart)
{
    if (chart->skips_syncs)
        review_say(self, FINDING_WARN, "no-fsync", chart->name,
                   "--unsafe-no-fsync is set, so a crash of the host can lose acknowledged writes",
                   "Remove the setting.");
    if (chart->forces_new_cluster && chart_runs(chart))
        review_say(self, FINDING_WARN, "force-new-cluster", chart->name,
                   "was started with --force-new-cluster",
                   "Remove the setting, and restart the member before you add others.");
}

/* ── The member list ────────────────────────────────────────────────────────────────────────── */

/* A learner is usually the missing voter, as after an interrupted `member replace`. */
static void say_even_voters(const struct review *self, const Doctorpb__Chart *chart, size_t voters)
{
    struct finding finding = {.level = FINDING_WARN, .rule = "even-voters", .subject = "cluster"};
    const char *text =
        TEXT(self, "%zu voters survive no more failures than %zu", voters, voters - 1);
    if (voters == chart->n_members)
        review_say(self, finding.level, finding.rule, finding.subject, text,
                   "Add a member, or remove one.");
    for (size_t i = 0; i < chart->n_members; i++) {
        const Doctorpb__Member *member = chart->members[i];
        if (!member->is_learner)
            continue;
        finding.text =
            TEXT(self, "%s, and %s is a learner", text, chart_member_name(member, self->arena));
        finding.remedy = TEXT(self,
                              "%s `etcdctl member promote %" PRIx64
                              "`. If it is a read replica, add a voter instead.",
                              member->name[0] ? "Run" : "Start it, and run", member->id);
        finding.problem = PROBLEM_ID("learner");
        findings_add(self->out, finding);
    }
}

static void judge_members(const struct review *self, const Doctorpb__Chart *chart)
{
    size_t voters = 0;
    for (size_t i = 0; i < chart->n_members; i++) {
        const Doctorpb__Member *member = chart->members[i];
        voters += !member->is_learner;
        for (size_t j = 0; j < i; j++)
            if (member->name[0] && strcmp(member->name, chart->members[j]->name) == 0)
                review_say(self, FINDING_WARN, "same-name", member->name,
                           TEXT(self, "is the name of both %" PRIx64 " and %" PRIx64,
                                chart->members[j]->id, member->id),
                           "Give each member its own --name.");
    }
    if (voters > 0 && voters % 2 == 0)
        say_even_voters(self, chart, voters);
}

const char *judge_settings(const struct review *self)
{
    const struct host_facts *host = self->host;
    const Doctorpb__Chart *list = charts_authority(self->charts);
    const char *names = NULL;
    if (host)
        judge_host(self, host);
    if (host && host->planned && host->running)
        judge_restart(self, host);
    for (size_t i = 0; i < self->charts->count; i++) {
        const Doctorpb__Chart *chart = self->charts->items[i];
        judge_advertised(self, chart);
        judge_risks(self, chart);
        if (chart->kind == DOCTORPB__KIND__STAND_IN && !chart->has_data && !chart->joins && !list)
            list = chart;
        if (chart->n_settings)
            names = judge_list(self, names, chart->name);
    }
    judge_access(self);
    if (list)
        judge_members(self, list);
    if (names && host && host->plan && !host->running)
        return TEXT(self, "no mistake on %s; %s %s", names, host->name, host->plan);
    return names ? TEXT(self, "no mistake on %s", names) : NULL;
}
