/* Clocks, and the time that a message takes. */
#include "doctor/check_internal.h"

#include "base/number.h"
#include "base/units.h"

#include <inttypes.h>

#define OFFSET_NS_MAX ((uint64_t)NS_PER_S)
/* An election timeout should hold ten round trips. One sample is noisy, so half as many pass. */
#define ROUND_TRIPS_MIN 5

static bool is_measured(const Doctorpb__Chart *from, const Doctorpb__Link *link)
{
    return link->is_peer && link->outcome == DOCTORPB__OUTCOME__OPEN && !link->usurper[0] &&
           !report_is_target(from, link);
}

static uint64_t distance_ns(const Doctorpb__Link *link)
{
    return link->clock_offset_ns < 0 ? -(uint64_t)link->clock_offset_ns
                                     : (uint64_t)link->clock_offset_ns;
}

/* The far clock was read at some moment of the round trip. A slow answer is not a wrong clock. */
static bool is_apart(const Doctorpb__Link *link)
{
    return distance_ns(link) > OFFSET_NS_MAX + link->round_trip_ns / 2;
}

/* What `from` has measured of the clock of `to`, if the two are apart. */
static const Doctorpb__Link *apart(const Doctorpb__Chart *from, const Doctorpb__Chart *to)
{
    for (size_t i = 0; i < from->n_links; i++)
        if (is_measured(from, from->links[i]) && report_is_target(to, from->links[i]) &&
            is_apart(from->links[i]))
            return from->links[i];
    return NULL;
}

static size_t quarrel_count(const struct reports *reports, const Doctorpb__Chart *report)
{
    size_t count = 0;
    for (size_t i = 0; i < reports->count; i++)
        count += apart(reports->items[i], report) || apart(report, reports->items[i]);
    return count;
}

/* Of two clocks that are apart, the line names the one that is apart from more others. */
static void check_offset(const struct review *self, const size_t *quarrels, size_t at)
{
    const Doctorpb__Chart *report = self->reports->items[at];
    const char *others[2] = {NULL, NULL}; /* that it is behind, and ahead of */
    uint64_t most_ns[2] = {0, 0};
    for (size_t i = 0; i < self->reports->count; i++) {
        const Doctorpb__Chart *other = self->reports->items[i];
        const Doctorpb__Link *seen = apart(other, report),
                             *link = seen ? seen : apart(report, other);
        if (!link || quarrels[i] > quarrels[at] || (quarrels[i] == quarrels[at] && i > at))
            continue;
        bool is_ahead = (link->clock_offset_ns > 0) == (link == seen);
        others[is_ahead] = check_list(self, others[is_ahead], other->name);
        if (distance_ns(link) > most_ns[is_ahead])
            most_ns[is_ahead] = distance_ns(link);
    }
    for (size_t is_ahead = 0; is_ahead < 2; is_ahead++)
        if (others[is_ahead])
            review_say(self, FINDING_WARN, "clock-offset", report->name,
                       TEXT(self, "its clock is %.1f s %s %s", (double)most_ns[is_ahead] / NS_PER_S,
                            is_ahead ? "ahead of" : "behind", others[is_ahead]),
                       "Run chrony or systemd-timesyncd on all hosts, with the same time servers.");
}

/* Returns how many clocks the report has measured. */
static size_t check_round_trips(const struct review *self, const Doctorpb__Chart *report)
{
    const char *setting = report_setting(report, "election-timeout");
    uint64_t timeout_ms = UINT64_MAX;
    size_t count = 0;
    if (setting)
        (void)number_read_unsigned(setting, 10, &timeout_ms);
    for (size_t i = 0; i < report->n_links; i++) {
        const Doctorpb__Link *link = report->links[i];
        uint64_t took_ms = link->round_trip_ns / NS_PER_MS;
        if (!is_measured(report, link))
            continue;
        count++;
        if (took_ms * ROUND_TRIPS_MIN > timeout_ms)
            review_say(self, FINDING_WARN, "slow-link",
                       TEXT(self, "%s → %s", report->name, link->name),
                       TEXT(self, "an answer took %" PRIu64 " ms, and --election-timeout is %s",
                            took_ms, setting),
                       "If that is usual, raise the timeout to ten round trips on all members.");
    }
    return count;
}

const char *check_clocks(const struct review *self)
{
    const struct host_facts *host = self->host;
    size_t quarrels[REPORTS_MAX], measured = 0, member_count = 0;
    for (size_t i = 0; i < self->reports->count; i++)
        quarrels[i] = quarrel_count(self->reports, self->reports->items[i]);
    for (size_t i = 0; i < self->reports->count; i++) {
        check_offset(self, quarrels, i);
        measured += check_round_trips(self, self->reports->items[i]);
        if (self->reports->items[i]->n_members > member_count)
            member_count = self->reports->items[i]->n_members;
    }
    if (host && host->clock == HOST_CLOCK_ADRIFT)
        review_say(self, FINDING_WARN, "clock-sync", host->name,
                   "the kernel says that nothing synchronises its clock",
                   "Start chrony or systemd-timesyncd.");
    if (host && host->clock == HOST_CLOCK_UNKNOWN)
        review_say(self, FINDING_UNKNOWN, "clock-sync", host->name,
                   "the kernel does not say whether its clock is synchronised", NULL);
    if (measured)
        return "less than 1 s apart";
    return host ? "this host's is synchronised" : member_count == 1 ? "there is one member" : NULL;
}
