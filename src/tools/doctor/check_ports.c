/* Who reaches whom. Members that fail at one URL in the same way share a line. */
#include "doctor/check_internal.h"

#include "base/url.h"
#include "io/address.h"
#include "peer/visit.h"
#include "tls/causes.h"

#include <inttypes.h>

#define OPEN DOCTORPB__OUTCOME__OPEN

/* All links to one URL that have ended alike. */
struct fault {
    const Doctorpb__Link *link;    /* the first */
    const Doctorpb__Chart *from;   /* its owner */
    const Doctorpb__Chart *target; /* NULL: it has answered nobody */
    const char *sources;
    const char *reached_by; /* NULL: nobody else reaches the URL */
    const char *host;       /* for people: the member's name */
    const char *port;
    bool way_back_works;
};

static bool parse(const struct review *self, const char *text, struct url *ret_url)
{
    const char *unused;
    return err_ok(url_parse(self->arena, bytes_str(text), ret_url, &unused));
}

static const Doctorpb__Link *link_to(const Doctorpb__Chart *report, const char *url)
{
    for (size_t i = 0; i < report->n_links; i++)
        if (strcmp(report->links[i]->url, url) == 0)
            return report->links[i];
    return NULL;
}

static bool reaches_peer_port(const Doctorpb__Chart *from, const Doctorpb__Chart *to)
{
    for (size_t i = 0; i < from->n_links; i++)
        if (from->links[i]->is_peer && from->links[i]->outcome == OPEN &&
            report_is_target(to, from->links[i]))
            return true;
    return false;
}

/* ── Failed links ───────────────────────────────────────────────────────────────────────────── */

/* A member need not reach itself at its public address, as behind NAT. So its own link counts only
 * if nobody else has tried. */
static bool counts(const struct review *self, const Doctorpb__Chart *from,
                   const Doctorpb__Link *link)
{
    if (!report_is_target(from, link))
        return true;
    for (size_t i = 0; i < self->reports->count; i++)
        if (self->reports->items[i] != from && link_to(self->reports->items[i], link->url))
            return false;
    return true;
}

/* False if an earlier report has the same fault, and has named it. */
static bool gather(const struct review *self, struct fault *fault)
{
    const Doctorpb__Link *first = fault->link;
    fault->way_back_works = fault->target && first->is_peer;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        const Doctorpb__Link *link = link_to(report, first->url);
        if (!link || !counts(self, report, link))
            continue;
        if (link->outcome == OPEN)
            fault->reached_by = check_list(self, fault->reached_by, report->name);
        if (link->outcome != first->outcome || strcmp(link->detail, first->detail) != 0)
            continue;
        if (!fault->sources && report != fault->from)
            return false;
        fault->sources = check_list(self, fault->sources, report->name);
        fault->way_back_works = fault->way_back_works && reaches_peer_port(fault->target, report);
    }
    return true;
}

static bool has_never_started(const struct review *self, const Doctorpb__Link *link)
{
    const Doctorpb__Chart *cluster = reports_authority(self->reports);
    for (size_t i = 0; cluster && i < cluster->n_members; i++)
        if (cluster->members[i]->id == link->member_id)
            return !cluster->members[i]->name[0];
    return false;
}

/* Before the first start, and without --wait, nothing is expected to listen. */
static bool is_too_early(const struct review *self, const struct fault *fault)
{
    const struct host_facts *host = self->host;
    return fault->link->outcome == DOCTORPB__OUTCOME__REFUSED && !fault->target && host &&
           !host->has_waited && host->planned && !host->planned->has_data && !host->running &&
           !reports_authority(self->reports);
}

static const char *firewall_remedy(const struct review *self, const struct fault *fault)
{
    if (fault->reached_by)
        return TEXT(self, "Let %s through the firewalls to port %s of %s.", fault->sources,
                    fault->port, fault->host);
    if (fault->target)
        return TEXT(self, "Open port %s on %s.", fault->port, fault->host);
    return TEXT(self, "Check that %s is up and has this address, and open port %s there.",
                fault->host, fault->port);
}

static const char *refusal_remedy(const struct review *self, const struct fault *fault)
{
    if (fault->reached_by)
        return firewall_remedy(self, fault);
    if (fault->target)
        return TEXT(self, "Check the listen URLs of %s, and whether its firewall rejects port %s.",
                    fault->host, fault->port);
    if (has_never_started(self, fault->link))
        return TEXT(self,
                    "It was added and has never run. Start it, or run `etcdctl member remove "
                    "%" PRIx64 "`.",
                    fault->link->member_id);
    return TEXT(self, "Start the member on %s. If it fails, `systemctl status etcd` says why.",
                fault->host);
}

static const char *tls_remedy(const struct review *self, const struct fault *fault)
{
    const char *detail = fault->link->detail;
    if (strstr(detail, TLS_CAUSE_OTHER_NAMES) || strstr(detail, TLS_CAUSE_NO_NAMES))
        return TEXT(self, "Give %s a certificate that names this address.", fault->host);
    if (strstr(detail, TLS_CAUSE_UNTRUSTED) || strstr(detail, TLS_CAUSE_UNTRUSTED_ALERT))
        return "Use certificates of one authority, and trust it on both ends.";
    if (strstr(detail, TLS_CAUSE_EXPIRED) || strstr(detail, TLS_CAUSE_EXPIRED_ALERT))
        return "Renew the certificate, or set the clock.";
    if (strstr(detail, TLS_CAUSE_PLAIN_SERVER) || strstr(detail, TLS_CAUSE_PLAIN_MEMBER))
        return "Use the same scheme, http or https, on both ends.";
    return "Compare the TLS settings of both ends: see docs/deploying/security.md.";
}

static const char *closed_remedy(const struct review *self, const struct fault *fault)
{
    if (bytes_has_prefix(bytes_str(fault->link->url), BYTES_LIT("https")))
        return TEXT(self,
                    "The certificate of %s must name the address that it dials from; the log "
                    "of %s says more.",
                    fault->sources, fault->host);
    return TEXT(self, "If %s listens on https, put https into this URL.", fault->host);
}

/* Whether several peers accept this member's connections and stay mute, and none answers. */
static bool hears_no_peer(const Doctorpb__Chart *from)
{
    const char *mute = NULL;
    bool has_several = false;
    for (size_t i = 0; i < from->n_links; i++) {
        const Doctorpb__Link *link = from->links[i];
        if (!link->is_peer || report_is_target(from, link))
            continue;
        if (link->outcome == OPEN)
            return false;
        if (link->outcome == DOCTORPB__OUTCOME__MUTE) {
            has_several |= mute && strcmp(mute, link->name) != 0;
            mute = link->name;
        }
    }
    return has_several;
}

/* Small packets open a connection, and large ones carry the answer. A member that answers others
 * is not frozen, and one bad network interface is likelier than several frozen hosts. */
static const char *mute_remedy(const struct review *self, const struct fault *fault)
{
    bool is_peer = fault->link->is_peer;
    if (is_peer && (fault->reached_by || hears_no_peer(fault->from)))
        return TEXT(self, "Large packets are probably lost: check the MTU of %s and its network.%s",
                    fault->sources,
                    fault->reached_by ? "" : " Otherwise the other members are frozen.");
    return TEXT(self, "%s is frozen or overloaded, or %s. %s", fault->host,
                is_peer ? "loses large packets (check its MTU)" : "has no quorum",
                review_next_step(self, fault->host));
}

static struct finding describe(const struct review *self, const struct fault *fault)
{
    const Doctorpb__Link *link = fault->link;
    const char *host = fault->host;
    switch (link->outcome) {
    case DOCTORPB__OUTCOME__REFUSED:
        return (struct finding){
            .rule = "refused", .text = "connection refused", .remedy = refusal_remedy(self, fault)};
    case DOCTORPB__OUTCOME__SILENT:
        return (struct finding){.rule = "silent",
                                .text = TEXT(self, "no answer in %u s", VISIT_TIMEOUT_MS / 1000),
                                .remedy = firewall_remedy(self, fault)};
    case DOCTORPB__OUTCOME__NO_ROUTE:
        return (struct finding){.rule = "no-route",
                                .text = "no route to the host",
                                .remedy = firewall_remedy(self, fault)};
    case DOCTORPB__OUTCOME__NO_NAME:
        return (struct finding){.rule = "no-name",
                                .text = TEXT(self, "the name in %s has no address", link->url),
                                .remedy = "Enter it in DNS or /etc/hosts, or use an address."};
    case DOCTORPB__OUTCOME__TLS:
        return (struct finding){
            .rule = "tls", .text = link->detail, .remedy = tls_remedy(self, fault)};
    case DOCTORPB__OUTCOME__CLOSED:
        return (struct finding){.rule = "closed",
                                .text = "connects, and is cut off without an answer",
                                .remedy = closed_remedy(self, fault)};
    case DOCTORPB__OUTCOME__MUTE:
        return (struct finding){.rule = "mute",
                                .text = "connects, and gets no answer",
                                .remedy = mute_remedy(self, fault)};
    case DOCTORPB__OUTCOME__STRANGER:
        return (struct finding){
            .rule = "stranger",
            .text = TEXT(self, "is not an etcd peer port: %s", link->detail),
            .remedy = "Check the URL's scheme and port; clients have another port than members."};
    case DOCTORPB__OUTCOME__DENIED:
        return (struct finding){
            .rule = "denied",
            .text = link->detail,
            .remedy =
                "Log in as a user with the role root, or run `etcd doctor` on a member's host."};
    case DOCTORPB__OUTCOME__STARTING:
        return (struct finding){
            .rule = "starting",
            .text = "is starting, and has not joined a cluster yet",
            .remedy = TEXT(
                self, "Check the URL's port, or read in the log of %s what it waits for.", host)};
    case DOCTORPB__OUTCOME__OPEN:
    case DOCTORPB__OUTCOME__UNTRIED:
    case _DOCTORPB__OUTCOME_IS_INT_SIZE:
        break;
    }
    return (struct finding){.rule = "untried", .text = TEXT(self, "not tried: %s", link->detail)};
}

/* Members need each other's peer ports. A client port matters once nobody reaches it. */
static enum finding_level level_of(const struct review *self, const struct fault *fault)
{
    const Doctorpb__Link *link = fault->link;
    if (link->outcome >= DOCTORPB__OUTCOME__UNTRIED)
        return FINDING_UNKNOWN;
    if (report_is_target(fault->from, link))
        return FINDING_WARN;
    if (link->is_peer)
        return fault->target && reaches_peer_port(fault->from, fault->target) ? FINDING_WARN
                                                                              : FINDING_FAIL;
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Link *other = link_to(self->reports->items[i], link->url);
        if (other && other->is_given && other->outcome == link->outcome)
            return FINDING_FAIL;
    }
    return fault->reached_by ? FINDING_WARN : FINDING_FAIL;
}

/* One line is enough for a member that is down. A firewall may hide two ports, so both are named.
 */
static bool repeats_peer_fault(const struct fault *fault)
{
    const Doctorpb__Link *link = fault->link;
    if (link->is_peer || fault->target || link->outcome == DOCTORPB__OUTCOME__SILENT)
        return false;
    for (size_t i = 0; i < fault->from->n_links; i++) {
        const Doctorpb__Link *peer = fault->from->links[i];
        if (peer->is_peer && peer->outcome == link->outcome && strcmp(peer->name, link->name) == 0)
            return true;
    }
    return false;
}

/* The others find this host's ports closed while its member does not run, which is no news. */
static bool is_own_absence(const struct review *self, const struct fault *fault)
{
    const struct host_facts *host = self->host;
    return fault->link->outcome == DOCTORPB__OUTCOME__REFUSED && host && !host->has_waited &&
           !host->running && !host->is_log_locked && fault->target &&
           strcmp(fault->target->name, host->name) == 0;
}

static void check_failed_link(const struct review *self, const Doctorpb__Chart *from,
                              const Doctorpb__Link *link)
{
    struct fault fault = {
        .link = link, .from = from, .target = reports_target(self->reports, link)};
    struct url url;
    if (!gather(self, &fault) || !fault.sources || repeats_peer_fault(&fault) ||
        is_own_absence(self, &fault))
        return;
    bool has_port = parse(self, link->url, &url) && url.port;
    /* A peer of --join is named by its URL. */
    bool has_name =
        link->name[0] && strcmp(link->name, link->url) != 0 && !has_never_started(self, link);
    fault.host = has_name ? link->name : has_port ? url.host : link->url;
    fault.port = has_port ? TEXT(self, "%u", url.port) : link->url;
    struct finding finding = describe(self, &fault);
    finding.level = level_of(self, &fault);
    finding.subject = has_port && has_name
                          ? TEXT(self, "%s → %s:%s", fault.sources, fault.host, fault.port)
                          : TEXT(self, "%s → %s", fault.sources, link->url);
    if (fault.reached_by && link->outcome <= DOCTORPB__OUTCOME__NO_NAME)
        finding.text = TEXT(self, "%s; it is open to %s", finding.text, fault.reached_by);
    if (fault.way_back_works)
        finding.text = TEXT(self, "%s; the way back works", finding.text);
    if (is_too_early(self, &fault))
        finding = (struct finding){FINDING_UNKNOWN, "refused", finding.subject,
                                   "nothing listens there yet",
                                   "Run `etcd doctor --wait 2m` on all hosts at once."};
    findings_add(self->out, finding);
}

/* ── Listeners ──────────────────────────────────────────────────────────────────────────────── */

static bool is_other_address(const struct url *listen, const struct url *advertised)
{
    struct io_address a, b;
    return report_url_scope(listen->text) == REPORT_SCOPE_NETWORK &&
           err_ok(io_address_parse(listen->host, 0, &a)) &&
           err_ok(io_address_parse(advertised->host, 0, &b)) && !io_address_equal(&a, &b);
}

/* Why no listener takes what is sent to the URL; NULL if one does. Of several reasons, that of the
 * listener that comes nearest. */
static const char *listener_fault(const struct review *self, const struct url *advertised,
                                  char *const *listen_urls, size_t count)
{
    const char *const faults[] = {
        "listens on no such port", "listens on loopback only", "listens on another address",
        url_is_secure(advertised) ? "listens without TLS" : "listens with TLS"};
    size_t nearest = 0;
    for (size_t i = 0; i < count; i++) {
        struct url url;
        if (!parse(self, listen_urls[i], &url) || url.port != advertised->port)
            continue;
        size_t fault = report_url_scope(url.text) == REPORT_SCOPE_OWN_HOST &&
                               report_url_scope(advertised->text) == REPORT_SCOPE_NETWORK
                           ? 1
                       : is_other_address(&url, advertised) ? 2
                                                            : 3;
        if (fault == 3 && url_is_secure(&url) == url_is_secure(advertised))
            return NULL;
        nearest = fault > nearest ? fault : nearest;
    }
    return faults[nearest];
}

/* A relay or a container's port may stand between the two URLs. So a difference is a fault only
 * while nobody gets through. */
static void check_listener(const struct review *self, const Doctorpb__Chart *report,
                           const char *text, bool is_peer)
{
    struct url url;
    if (!parse(self, text, &url) || !url.port)
        return;
    const char *fault =
        is_peer
            ? listener_fault(self, &url, report->listen_peer_urls, report->n_listen_peer_urls)
            : listener_fault(self, &url, report->listen_client_urls, report->n_listen_client_urls);
    bool has_failed = false;
    for (size_t i = 0; fault && i < self->reports->count; i++) {
        const Doctorpb__Chart *from = self->reports->items[i];
        const Doctorpb__Link *link = link_to(from, text);
        if (!link || !counts(self, from, link))
            continue;
        /* Members only connect to a client port, and learn nothing of its scheme. */
        bool proves = is_peer || from->kind == DOCTORPB__KIND__CLIENT || !strstr(fault, "TLS");
        if (link->outcome == OPEN && proves)
            return;
        has_failed |= link->outcome != OPEN;
    }
    if (fault)
        review_say(self, has_failed ? FINDING_FAIL : FINDING_WARN, "listener", report->name,
                   TEXT(self, "advertises %s, and %s", text, fault),
                   TEXT(self, "Put this URL into --listen-%s-urls.", is_peer ? "peer" : "client"));
}

/* ── Addresses ──────────────────────────────────────────────────────────────────────────────── */

/* --initial-advertise-peer-urls does not change the member list after the first start. */
static void check_moved(const struct review *self, const Doctorpb__Chart *report)
{
    if (report->kind != DOCTORPB__KIND__MEMBER || report_find_listed(report, report))
        return;
    for (size_t i = 0; i < report->n_links && report->n_peer_urls; i++) {
        const Doctorpb__Link *link = report->links[i];
        if (link->is_peer && link->member_id == report->member_id && link->outcome != OPEN)
            review_say(self, FINDING_FAIL, "moved", report->name,
                       TEXT(self, "advertises %s, and the member list has %s", report->peer_urls[0],
                            link->url),
                       TEXT(self, "Run `etcdctl member update %" PRIx64 " --peer-urls URL`.",
                            report->member_id));
    }
}

static size_t check_links(const struct review *self, const Doctorpb__Chart *report)
{
    size_t open_count = 0;
    for (size_t i = 0; i < report->n_links; i++) {
        const Doctorpb__Link *link = report->links[i];
        if (link->usurper[0])
            review_say(self, FINDING_FAIL, "wrong-member", link->url,
                       TEXT(self, "should be %s, and another member answers, named %s", link->name,
                            link->usurper),
                       "Give that host its own --name, address and data directory.");
        if (!counts(self, report, link))
            continue;
        if (link->outcome == OPEN)
            open_count++;
        else
            check_failed_link(self, report, link);
    }
    return open_count;
}

static void check_own_ports(const struct review *self, const struct host_facts *host)
{
    /* The settings come first, so a failure so far may be one of the start. */
    bool should_start = !findings_have_failure(self->out) && !host->blocked_path;
    check_busy_port(self);
    if (!host->busy_port && host->planned && host->planned->has_data && !host->running &&
        !host->is_log_locked)
        review_say(self, host->has_waited ? FINDING_WARN : FINDING_FAIL, "stopped", host->name,
                   "has data, but is not running",
                   should_start ? "Start it. If it exits again, `journalctl -u etcd` says why."
                                : "Correct the other failures before you start it.");
}

static void say_unexamined(const struct review *self, const char *names)
{
    review_say(self, FINDING_UNKNOWN, "untried", TEXT(self, "%s → others", names),
               "no report on these links", review_next_step(self, names));
}

const char *check_ports(const struct review *self)
{
    size_t open_count = 0;
    const char *unexamined = NULL;
    if (self->host)
        check_own_ports(self, self->host);
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        check_moved(self, report);
        for (size_t u = 0; u < report->n_peer_urls; u++)
            check_listener(self, report, report->peer_urls[u], true);
        for (size_t u = 0; u < report->n_client_urls; u++)
            check_listener(self, report, report->client_urls[u], false);
    }
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *report = self->reports->items[i];
        open_count += check_links(self, report);
        if (!report->is_examined && review_is_own_host(self, report->name))
            say_unexamined(self, report->name);
        else if (!report->is_examined)
            unexamined = check_list(self, unexamined, report->name);
    }
    if (unexamined)
        say_unexamined(self, unexamined);
    return open_count ? TEXT(self, "%s open", check_count(self, open_count, "link")) : NULL;
}
