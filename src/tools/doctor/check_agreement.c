/* What must be equal on all members.
 *
 * --initial-cluster and its token are compared only to explain different cluster IDs. A member
 * with data ignores them, and they go stale as members change. */
#include "doctor/check_internal.h"

#include "base/array.h"
#include "datadir/newest.h"
#include "datadir/remedy.h"
#include "state/history.h"
#include "state/origin.h"

#include <inttypes.h>

/* What a difference leads to. Any other setting of a report gets a plain warning. */
static const struct {
    const char *flag;
    enum finding_level level;
    const char *harm;
} harms[] = {
    {"heartbeat-interval", FINDING_WARN, "there may be needless elections"},
    {"election-timeout", FINDING_WARN, "there may be needless elections"},
    {"quota-backend-bytes", FINDING_WARN, "the smallest quota stops all writes"},
    {"max-request-bytes", FINDING_WARN, "a request may pass at one member and fail at another"},
    {"max-txn-ops", FINDING_WARN, "a request may pass at one member and fail at another"},
    {"max-learners", FINDING_FAIL, "the members may disagree on a new learner"},
    {"auto-compaction-retention", FINDING_WARN, "the retention changes with the leader"},
    {"auth-token", FINDING_FAIL, "a login at one member is not valid at another"},
    {"client-cert-auth", FINDING_WARN, "a certificate names a user only at some members"},
};

/* NULL: the report does not say. */
typedef const char *value_fn(const struct review *self, const Doctorpb__Chart *report,
                             const char *flag);

static const char *setting_of(const struct review *self, const Doctorpb__Chart *report,
                              const char *flag)
{
    if (strcmp(flag, "quota-backend-bytes") == 0) /* etcd tells this one too */
        return report->quota_bytes ? TEXT(self, "%" PRId64, report->quota_bytes) : NULL;
    return report_setting(report, flag);
}

/* Major and minor. */
static const char *version_of(const struct review *self, const Doctorpb__Chart *report,
                              const char *unused)
{
    const char *dot = strchr(report->version, '.');
    return dot ? TEXT(self, "%.*s", (int)(dot + 1 - report->version + strcspn(dot + 1, ".")),
                      report->version)
               : NULL;
}

static const char *release_of(const struct review *self, const Doctorpb__Chart *report,
                              const char *unused)
{
    if (report->kind != DOCTORPB__KIND__MEMBER)
        return NULL;
    return report->release[0] ? report->release : "an earlier release";
}

/* "1000 on etcd1, etcd2; 5000 on etcd3", or NULL if all that say have the same value. */
static const char *difference(const struct review *self, value_fn *value_of, const char *flag)
{
    const char *values[REPORTS_MAX], *owners[REPORTS_MAX], *text = "";
    size_t count = 0;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        const char *value = value_of(self, report, flag);
        size_t at = 0;
        if (!value)
            continue;
        while (at < count && strcmp(values[at], value) != 0)
            at++;
        owners[at] = check_list(self, at < count ? owners[at] : NULL, report->name);
        values[at] = value;
        count += at == count;
    }
    for (size_t i = 0; i < count; i++)
        text = TEXT(self, "%.1000s%s%.200s on %s", text, i ? "; " : "", values[i], owners[i]);
    return count > 1 ? text : NULL;
}

static void check_setting(const struct review *self, const char *flag)
{
    const char *text = difference(self, setting_of, flag);
    enum finding_level level = FINDING_WARN;
    if (!text)
        return;
    for (size_t i = 0; i < COUNT(harms); i++) {
        if (strcmp(harms[i].flag, flag) == 0) {
            level = harms[i].level;
            text = TEXT(self, "%s, so %s", text, harms[i].harm);
        }
    }
    review_say(self, level, "differs", TEXT(self, "--%s", flag), text,
               "Set the same value on all members.");
}

/* ── One cluster ────────────────────────────────────────────────────────────────────────────── */

static bool have_same_origin(const Doctorpb__Chart *a, const Doctorpb__Chart *b)
{
    return a->cluster_id == b->cluster_id &&
           !origins_differ(origin_parse(bytes_str(a->origin)), origin_parse(bytes_str(b->origin)));
}

/* A report of the cluster that most members belong to. One with a leader wins a tie. */
static const Doctorpb__Chart *main_report(const struct reports *reports)
{
    const Doctorpb__Chart *best = NULL;
    size_t best_weight = 0;
    for (size_t i = 0; i < reports->count; i++) {
        const Doctorpb__Chart *report = reports->items[i];
        size_t weight = report_runs(report) + (report_runs(report) && !report->is_leaderless);
        for (size_t j = 0; j < reports->count; j++)
            if (have_same_origin(reports->items[j], report))
                weight += 3;
        if (report->cluster_id && weight > best_weight) {
            best = report;
            best_weight = weight;
        }
    }
    return best;
}

/* Such a side may take writes, so the number of its members says nothing about its worth. */
static bool side_has_leader(const struct reports *reports, const Doctorpb__Chart *report)
{
    for (size_t i = 0; i < reports->count; i++)
        if (have_same_origin(reports->items[i], report) && report_runs(reports->items[i]) &&
            !reports->items[i]->is_leaderless)
            return true;
    return false;
}

static const char *keep_both_sides(const struct review *self, const Doctorpb__Chart *report)
{
    return TEXT(self,
                "The side of %s has a leader, and may have taken writes. Do not wipe any member "
                "yet: " REMEDY_RECOVER ".",
                report->name);
}

static bool differ(const char *a, const char *b)
{
    return a[0] && b[0] && strcmp(a, b) != 0;
}

static void check_other_cluster(const struct review *self, const Doctorpb__Chart *report,
                                const Doctorpb__Chart *most)
{
    const char *cause = report->has_data ? "its data directory comes from another first start"
                                         : "that cluster was bootstrapped with other settings";
    const char *remedy = "Check --data-dir.";
    if (differ(report->token_fingerprint, most->token_fingerprint)) {
        cause = "--initial-cluster-token differs";
        remedy = "Set the same token on all members.";
    } else if (differ(report->initial_cluster, most->initial_cluster)) {
        cause = TEXT(self, "--initial-cluster is %s, and on %s it is %s", report->initial_cluster,
                     most->name, most->initial_cluster);
        remedy = "Set the same list on all members.";
    } else if (!report->has_data) {
        remedy = "To join it, run `etcdctl member add`.";
    }
    const char *first = self->host ? "" : "Check --endpoints first. ";
    if (side_has_leader(self->reports, report))
        remedy = TEXT(self, "%s%s", first, keep_both_sides(self, report));
    else if (report->has_data)
        remedy = TEXT(self,
                      "%s%s If %s holds no data that you need, stop it, move its data directory "
                      "away, and start it.",
                      first, remedy, report->name);
    review_say(self, FINDING_FAIL, "cluster-id", report->name,
               TEXT(self, "%s another cluster than %s: %s",
                    report->has_data ? "belongs to" : "would bootstrap", most->name, cause),
               remedy);
}

/* One finding for all, which blames no member: the majority may be the side that has lost data.
 * Returns true if histories differ. */
static bool check_histories(const struct review *self)
{
    const struct reports *reports = self->reports;
    const char *names = NULL, *held = NULL;
    for (size_t i = 0; i < reports->count; i++) {
        const Doctorpb__Chart *report = reports->items[i];
        struct history ours, theirs;
        char text[HISTORY_TEXT_BYTES];
        bool differs = false;
        if (history_parse(bytes_str(report->history), &ours).code)
            continue;
        for (size_t j = 0; j < reports->count && !differs; j++)
            differs = have_same_origin(report, reports->items[j]) &&
                      err_ok(history_parse(bytes_str(reports->items[j]->history), &theirs)) &&
                      histories_differ(&ours, &theirs);
        if (!differs)
            continue;
        names = check_list(self, names, report->name);
        held = check_list(self, held,
                          TEXT(self, "%s has %s", report->name, history_describe(&ours, text)));
    }
    if (names)
        review_say(self, FINDING_FAIL, "history", names,
                   TEXT(self, "have committed different entries: %s", held), HISTORY_REMEDY);
    return names;
}

/* An operator who must force a cluster needs the member that an election would choose. */
static void check_newest(const struct review *self)
{
    const char *names = NULL, *unreported = NULL;
    struct log_end reported[REPORTS_MAX];
    size_t count = 0;
    bool has_leader = false, has_rollback = false;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        struct history history;
        has_leader |= report_runs(report) && !report->is_leaderless;
        if (history_parse(bytes_str(report->history), &history).code || !history.newest.index) {
            if (report_runs(report))
                unreported = check_list(self, unreported, report->name);
            continue;
        }
        has_rollback |= history.is_rolled_back;
        names = check_list(self, names, report->name);
        reported[count++] =
            (struct log_end){report->name,        report->cluster_id,
                             history.id,          origin_parse(bytes_str(report->origin)),
                             history.newest.term, history.newest.index};
    }
    if (!count || (has_leader && !has_rollback))
        return;
    const struct newest found = newest_choose(reported, count);
    if (found.verdict != NEWEST_FOUND) {
        review_say(self, FINDING_UNKNOWN, "newest-data", names,
                   TEXT(self, "cannot be compared: %s", newest_refusal(found, self->arena)), NULL);
        return;
    }
    const char *newest = found.member->name;
    const char *ends = TEXT(self, "ends at term %" PRIu64 ", entry %" PRIu64, found.member->term,
                            found.member->index);
    if (unreported) /* etcd */
        review_say(
            self, FINDING_UNKNOWN, "newest-data", unreported,
            TEXT(self, "may have the newest data; the newest other log, on %s, %s", newest, ends),
            "Before you force a member, upgrade these, or compare their RAFT INDEX in `etcdctl "
            "endpoint status`.");
    else
        review_say(self, FINDING_OK, "newest-data", newest,
                   TEXT(self, "has the newest data among %s: its log %s", names, ends), NULL);
}

static void check_cluster(const struct review *self, const Doctorpb__Chart *report,
                          const Doctorpb__Chart *most)
{
    struct origin ours = origin_parse(bytes_str(report->origin));
    struct origin theirs = origin_parse(bytes_str(most->origin));
    char a[ORIGIN_TEXT_BYTES], b[ORIGIN_TEXT_BYTES];
    if (report->cluster_id && report->cluster_id != most->cluster_id)
        check_other_cluster(self, report, most);
    else if (origins_differ(ours, theirs))
        review_say(
            self, FINDING_FAIL, "origin", report->name,
            TEXT(self, "began with %s, and %s with %s", origin_describe(ours, a), most->name,
                 origin_describe(theirs, b)),
            side_has_leader(self->reports, report)
                ? keep_both_sides(self, report)
                : "Restore all members from one file, or replace this member. " REMEDY_DIFFERS);
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

static void check_gaps(const struct review *self)
{
    const char *others = NULL, *secrets = NULL, *absent = NULL;
    const Doctorpb__Chart *list = reports_authority(self->reports);
    size_t secret_count = 0;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        const char *token = report_setting(report, "auth-token");
        if (report->kind == DOCTORPB__KIND__OTHER)
            others = check_list(self, others, report->name);
        if (token && bytes_has_prefix(bytes_str(token), BYTES_LIT("jwt HS"))) {
            secrets = check_list(self, secrets, report->name);
            secret_count++;
        }
        if (!list && report->kind == DOCTORPB__KIND__STAND_IN)
            list = report;
    }
    for (size_t i = 0; list && i < list->n_members; i++) {
        const Doctorpb__Link link = report_link_to(list->members[i], self->arena);
        if (!reports_target(self->reports, &link))
            absent = check_list(self, absent, link.name);
    }
    if (absent)
        review_say(self, FINDING_UNKNOWN, "unheard", absent,
                   "no answer, so settings, clock and disk are not checked", NULL);
    if (others)
        review_say(self, FINDING_UNKNOWN, "etcd", others,
                   "etcd does not tell its settings, disks and certificates",
                   "Compare the settings by hand.");
    if (secret_count > 1)
        review_say(self, FINDING_UNKNOWN, "shared-secret", secrets,
                   "the tokens' shared secret is never sent, so it is not compared",
                   "Compare the key files by hand.");
}

const char *check_agreement(const struct review *self)
{
    const Doctorpb__Chart *most = main_report(self->reports), *fullest = NULL;
    size_t member_count = 0;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        if (most)
            check_cluster(self, report, most);
        if (!fullest || report->n_settings > fullest->n_settings)
            fullest = report;
        member_count += report->kind != DOCTORPB__KIND__CLIENT;
    }
    check_setting(self, "quota-backend-bytes");
    for (size_t i = 0; fullest && i < fullest->n_settings; i++)
        check_setting(self, fullest->settings[i]->flag);
    const char *versions = difference(self, version_of, NULL);
    if (versions)
        review_say(self, FINDING_WARN, "version", "versions", versions,
                   "Finish the upgrade; until then the cluster works as the oldest version does.");
    const char *releases = difference(self, release_of, NULL);
    if (releases)
        review_say(self, FINDING_WARN, "version", "Coracle", releases, "Finish the upgrade.");
    if (!check_histories(self))
        check_newest(self);
    check_gaps(self);
    return member_count > 1 ? TEXT(self, "%zu members have the same settings", member_count)
           : member_count   ? "there is one member"
                            : NULL;
}
