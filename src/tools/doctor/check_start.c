/* Whether this host's member would start, and whether that start would do harm. */
#include "doctor/check_internal.h"

#include "cli/version.h"

/* A voter's start asks nobody, because the flag means that the others are lost. */
static void check_force(const struct review *self, const struct host_facts *host)
{
    const Doctorpb__Chart *list = reports_authority(self->reports);
    const char *others = NULL;
    size_t voters = 0, running = 0;
    for (size_t i = 0; list && i < list->n_members; i++) {
        const Doctorpb__Link link = report_link_to(list->members[i], self->arena);
        const Doctorpb__Chart *report = reports_target(self->reports, &link);
        bool is_own = report_is_target(host->planned, &link), runs = report && report_runs(report);
        if (list->members[i]->is_learner)
            continue;
        voters++;
        running += runs || is_own;
        if (runs && !is_own)
            others = check_list(self, others, report->name);
    }
    if (others && running > voters / 2)
        review_say(self, FINDING_FAIL, "force-new-cluster", host->name,
                   TEXT(self,
                        "--force-new-cluster is set, and the majority is not lost: the next start "
                        "would split this member from %s",
                        others),
                   "Remove the setting.");
}

void check_start(const struct review *self)
{
    const struct host_facts *host = self->host;
    for (size_t i = 0; i < host->start.count; i++) {
        struct finding finding = *host->start.items[i];
        if (self->is_preflight && strcmp(finding.rule, "guard") == 0) /* it was idle before, too */
            finding.level = FINDING_WARN;
        findings_add(self->out, finding);
    }
    if (!host->planned)
        return;
    check_opening(self);
    if (host->planned->has_data && host->planned->forces_new_cluster)
        check_force(self, host);
    if (!host->planned->has_data && host->running)
        review_say(self, FINDING_FAIL, "lost-data", host->name,
                   "runs, and the settings name an empty data directory",
                   "Correct --data-dir or --wal-dir before the next start.");
}

/* Only a rolling upgrade fails: this member serves with another program, beside a member that is
 * too old and serves too. Anything else may be a recovery, which must never wait for an upgrade. */
void check_upgrade_path(const struct review *self)
{
    const struct host_facts *host = self->host;
    const Doctorpb__Chart *own = host->running;
    const char *names = NULL;
    bool old_one_serves = false;
    for (size_t i = 0; host->planned && i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        if (report->kind != DOCTORPB__KIND__MEMBER || review_is_own_host(self, report->name) ||
            strverscmp(report->release, coracle_oldest_peer) >= 0)
            continue;
        names = check_list(self, names, report->name);
        old_one_serves |= !report->is_leaderless;
    }
    if (!names)
        return;
    bool is_rolling = old_one_serves && own && !own->is_leaderless &&
                      strcmp(own->release, host->planned->release) != 0;
    bool stops = is_rolling && !host->may_skip_release;
    review_say(
        self, stops ? FINDING_FAIL : FINDING_WARN, "upgrade-path", host->name,
        TEXT(self, "would run beside a release before %s, on %s", coracle_oldest_peer, names),
        stops ? TEXT(self,
                     "Upgrade all members to %s first; docs/operating/upgrade.md says how to build "
                     "that release. "
                     "Or stop them all and upgrade them together. CORACLE_PREFLIGHT=off overrides "
                     "this.",
                     coracle_oldest_peer)
              : "That mix is not tested, so upgrade those members too.");
}

void check_busy_port(const struct review *self)
{
    if (self->host->busy_port)
        review_say(self, FINDING_FAIL, "port-in-use", self->host->name,
                   TEXT(self, "%s, and this member does not answer", self->host->busy_port),
                   "Find the process with `ss -tlnp`.");
}

void check_owner(const struct review *self)
{
    const struct host_facts *host = self->host;
    if (host->blocked_path)
        review_say(self, FINDING_FAIL, "owner", host->name,
                   TEXT(self, "the user %s cannot write %s", host->user, host->blocked_path),
                   "Give the data directory to that user with `chown -R`, and check that its disk "
                   "is writable.");
}

/* Old connections outlive a certificate, and etcd 3.3 accepts certificates that we refuse. */
void check_handshakes(const struct review *self)
{
    const Doctorpb__Chart *planned = self->host->planned;
    const Doctorpb__Link *refused = NULL;
    bool reaches_one = false;
    for (size_t i = 0; planned && planned->has_data && i < planned->n_links; i++) {
        const Doctorpb__Link *link = planned->links[i];
        if (report_is_target(planned, link))
            continue;
        reaches_one |= link->outcome == DOCTORPB__OUTCOME__OPEN;
        if (link->outcome == DOCTORPB__OUTCOME__TLS)
            refused = link;
    }
    if (refused)
        review_say(self, reaches_one ? FINDING_WARN : FINDING_FAIL, "tls", self->host->name,
                   TEXT(self, "could not connect to %s after its next start: %s", refused->name,
                        refused->detail),
                   "Replace the certificate first; `etcd doctor` says which.");
}
