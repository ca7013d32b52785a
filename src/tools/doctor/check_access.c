/* Ways around the guards that a cluster has. A cluster without any guard is open by choice, and
 * gets no finding. Neither does a port that only its own host can reach. */
#include "doctor/check_internal.h"

#include <inttypes.h>

enum side { CLIENTS, PEERS, SIDES };

static const struct {
    const char *callers, *listen_flag, *ca_flag, *crl_flag;
} words[SIDES] = {
    {"clients", "--listen-client-urls", "--trusted-ca-file", "--client-crl-file"},
    {"members", "--listen-peer-urls", "--peer-trusted-ca-file", "--peer-crl-file"},
};

/* NULL: the report does not say. */
static const Doctorpb__Access *access_of(const Doctorpb__Chart *report, enum side side)
{
    return side == PEERS ? report->peer_access : report->client_access;
}

static bool demands_certificate(const Doctorpb__Chart *report, enum side side)
{
    return access_of(report, side) && access_of(report, side)->demands_certificate;
}

/* Where other hosts get in without a certificate; NULL if they do nowhere. */
static const char *open_url(const Doctorpb__Chart *report, enum side side)
{
    char **urls = side == PEERS ? report->listen_peer_urls : report->listen_client_urls;
    size_t count = side == PEERS ? report->n_listen_peer_urls : report->n_listen_client_urls;
    bool admits_all = access_of(report, side) && !demands_certificate(report, side);
    for (size_t i = 0; i < count; i++)
        if (report_url_scope(urls[i]) != REPORT_SCOPE_OWN_HOST &&
            (admits_all || bytes_has_prefix(bytes_str(urls[i]), BYTES_LIT("http://"))))
            return urls[i];
    return NULL;
}

/* Of the members that demand a certificate, the one that has revoked most; NULL if none does. */
static const Doctorpb__Chart *find_strictest(const struct reports *reports, enum side side)
{
    const Doctorpb__Chart *best = NULL;
    for (size_t i = 0; i < reports->count; i++) {
        const Doctorpb__Chart *report = reports->items[i];
        if (demands_certificate(report, side) &&
            (!best ||
             access_of(report, side)->revoked_count > access_of(best, side)->revoked_count))
            best = report;
    }
    return best;
}

static void check_side(const struct review *self, const Doctorpb__Chart *report,
                       const Doctorpb__Chart *strictest, enum side side)
{
    const char *url = open_url(report, side), *callers = words[side].callers;
    if (url) /* with users, such a client still needs a password */
        review_say(self, side == CLIENTS && report->has_users ? FINDING_WARN : FINDING_FAIL,
                   "open-port", report->name,
                   TEXT(self,
                        "admits %s without a certificate at %s, though other ports demand one",
                        callers, url),
                   TEXT(self, "Use only https or loopback in %s, and give %s.",
                        words[side].listen_flag, words[side].ca_flag));
    if (!demands_certificate(report, side))
        return;
    const Doctorpb__Access *own = access_of(report, side), *model = access_of(strictest, side);
    if (own->revoked != model->revoked)
        review_say(self, FINDING_FAIL, "revoked", report->name,
                   TEXT(self,
                        "admits %s whose certificates %s has revoked: its list has %" PRIu32
                        " entries, and the other %" PRIu32,
                        callers, strictest->name, own->revoked_count, model->revoked_count),
                   TEXT(self, "Give all members the newest %s.", words[side].crl_flag));
    if (!own->authorities)
        review_say(self, FINDING_WARN, "trust", report->name,
                   TEXT(self, "admits %s of every authority that the system trusts", callers),
                   TEXT(self, "Give %s.", words[side].ca_flag));
    else if (own->authorities != model->authorities || own->allowed_names != model->allowed_names)
        review_say(self, FINDING_WARN, "trust", report->name,
                   TEXT(self, "admits %s of other %s than %s does", callers,
                        own->authorities != model->authorities ? "authorities" : "names",
                        strictest->name),
                   "Make that the same on all members.");
}

/* The peer port knows no users. These are warnings, because a firewall may guard it. */
static void check_peer_port(const struct review *self, const Doctorpb__Chart *report)
{
    const char *url = open_url(report, PEERS);
    if (url && (report->has_users || demands_certificate(report, CLIENTS)))
        review_say(
            self, FINDING_WARN, "open-peer-port", report->name,
            TEXT(self,
                 "checks its clients, but anybody who reaches %s can change all keys and users",
                 url),
            "Use https with --peer-trusted-ca-file, or let only members through a firewall.");
    if (report->has_users && demands_certificate(report, CLIENTS) &&
        demands_certificate(report, PEERS) &&
        report->peer_access->authorities == report->client_access->authorities &&
        !report->peer_access->allowed_names)
        review_say(self, FINDING_WARN, "open-peer-port", report->name,
                   "has users, but a client's certificate also opens the peer port, which checks "
                   "no permissions",
                   "Give the members an authority of their own, or set --peer-cert-allowed-cn.");
}

/* At etcd a stranger can make itself the v3 root. */
static void check_v2_users(const struct review *self)
{
    bool has_only_v2_users = false;
    for (size_t i = 0; i < self->reports->count; i++)
        has_only_v2_users |=
            self->reports->items[i]->has_v2_users && !self->reports->items[i]->has_users;
    for (size_t i = 0; has_only_v2_users && i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        bool runs = report->kind == DOCTORPB__KIND__MEMBER || report->kind == DOCTORPB__KIND__OTHER;
        if (runs && !report->has_v2_users)
            review_say(self, FINDING_FAIL, "v2-users", report->name,
                       "lets v3 clients get around v2 authentication",
                       "Move it to this release, or enable v3 authentication.");
    }
}

/* etcd does not say whom it admits. For this host the settings do. */
static struct reports with_own_settings(const struct review *self)
{
    const struct host_facts *host = self->host;
    struct reports reports = *self->reports;
    for (size_t i = 0; host && host->planned && host->running && i < reports.count; i++) {
        if (reports.items[i]->client_access || strcmp(reports.items[i]->name, host->name) != 0)
            continue;
        Doctorpb__Chart *own = ARENA_NEW(self->arena, Doctorpb__Chart);
        *own = *host->planned;
        own->has_users = reports.items[i]->has_users;
        reports.items[i] = own;
    }
    return reports;
}

void check_opening(const struct review *self)
{
    const struct host_facts *host = self->host;
    for (enum side side = 0; host->running && side < SIDES; side++) {
        const char *url = open_url(host->planned, side);
        if (url && demands_certificate(host->running, side) && !open_url(host->running, side))
            review_say(self, FINDING_FAIL, "open-port", host->name,
                       TEXT(self,
                            "demands a certificate of %s, and after its next start would not at %s",
                            words[side].callers, url),
                       TEXT(self, "Check %s and %s. If that is intended, restart the member.",
                            words[side].listen_flag, words[side].ca_flag));
    }
}

void check_access(const struct review *self)
{
    const struct reports reports = with_own_settings(self);
    const Doctorpb__Chart *strictest[SIDES] = {find_strictest(&reports, CLIENTS),
                                               find_strictest(&reports, PEERS)};
    check_v2_users(self);
    for (size_t i = 0; i < reports.count; i++) {
        const Doctorpb__Chart *report = reports.items[i];
        for (enum side side = 0; side < SIDES; side++)
            if (strictest[side])
                check_side(self, report, strictest[side], side);
        check_peer_port(self, report);
        bool is_reported = self->host && self->host->planned && self->host->planned->idle_guards &&
                           strcmp(report->name, self->host->name) == 0;
        for (size_t p = 0; p < report->n_problems && !is_reported; p++)
            if (strcmp(report->problems[p]->rule, "guard") == 0)
                review_say_problem(self, report->problems[p]);
    }
}
