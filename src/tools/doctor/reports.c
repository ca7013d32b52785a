#include "doctor/reports.h"

#include "state/origin.h"

static bool is_same_member(const Doctorpb__Chart *a, const Doctorpb__Chart *b)
{
    if (a->kind == DOCTORPB__KIND__CLIENT || b->kind == DOCTORPB__KIND__CLIENT)
        return false;
    /* A cluster and its restored copy may have the same names, and even the same IDs. */
    if ((a->cluster_id && b->cluster_id && a->cluster_id != b->cluster_id) ||
        origins_differ(origin_parse(bytes_str(a->origin)), origin_parse(bytes_str(b->origin))))
        return false;
    if (a->kind == DOCTORPB__KIND__OTHER || b->kind == DOCTORPB__KIND__OTHER)
        return (a->member_id && a->member_id == b->member_id) || strcmp(a->name, b->name) == 0;
    return a->member_id == b->member_id && a->cluster_id == b->cluster_id &&
           strcmp(a->name, b->name) == 0 && a->n_peer_urls == b->n_peer_urls &&
           (a->n_peer_urls == 0 || strcmp(a->peer_urls[0], b->peer_urls[0]) == 0);
}

static int worth(const Doctorpb__Chart *self)
{
    return 4 * (self->kind != DOCTORPB__KIND__OTHER) + 2 * self->is_examined +
           (self->n_members > 0);
}

Doctorpb__Chart *reports_add(struct reports *self, Doctorpb__Chart *report)
{
    if (!report_is_bounded(report))
        return NULL;
    for (size_t i = 0; i < self->count; i++) {
        if (!is_same_member(self->items[i], report))
            continue;
        if (worth(report) > worth(self->items[i]))
            self->items[i] = report;
        return self->items[i];
    }
    if (self->count == REPORTS_MAX)
        return NULL;
    size_t at = self->count++;
    for (; at > 0 && strcmp(self->items[at - 1]->name, report->name) > 0; at--)
        self->items[at] = self->items[at - 1];
    self->items[at] = report;
    return report;
}

bool report_runs(const Doctorpb__Chart *self)
{
    return self->kind == DOCTORPB__KIND__MEMBER || self->kind == DOCTORPB__KIND__OTHER;
}

/* A member that was just added has no name in the list, and its stand-in does not know its ID. */
bool report_is_target(const Doctorpb__Chart *self, const Doctorpb__Link *link)
{
    if (self->kind == DOCTORPB__KIND__CLIENT)
        return false;
    for (size_t i = 0; self->kind == DOCTORPB__KIND__STAND_IN && i < self->n_peer_urls; i++)
        if (strcmp(self->peer_urls[i], link->url) == 0)
            return true;
    return (link->member_id && link->member_id == self->member_id) ||
           (link->name[0] && strcmp(link->name, self->name) == 0);
}

Doctorpb__Link report_link_to(const Doctorpb__Member *member, struct arena *arena)
{
    Doctorpb__Link link = DOCTORPB__LINK__INIT;
    link.member_id = member->id;
    link.name = report_member_name(member, arena);
    if (member->n_peer_urls)
        link.url = member->peer_urls[0];
    return link;
}

const Doctorpb__Member *report_find_listed(const Doctorpb__Chart *self,
                                           const Doctorpb__Chart *other)
{
    for (size_t m = 0; m < self->n_members; m++)
        for (size_t i = 0; i < self->members[m]->n_peer_urls; i++)
            for (size_t j = 0; j < other->n_peer_urls; j++)
                if (strcmp(self->members[m]->peer_urls[i], other->peer_urls[j]) == 0)
                    return self->members[m];
    return NULL;
}

Doctorpb__Chart *reports_target(const struct reports *self, const Doctorpb__Link *link)
{
    for (size_t i = 0; i < self->count; i++)
        if (report_is_target(self->items[i], link))
            return self->items[i];
    return NULL;
}

const Doctorpb__Chart *reports_authority(const struct reports *self)
{
    const Doctorpb__Chart *best = NULL;
    for (size_t i = 0; i < self->count; i++) {
        const Doctorpb__Chart *report = self->items[i];
        if (report_runs(report) && report->n_members &&
            (!best || (best->is_leaderless && !report->is_leaderless)))
            best = report;
    }
    return best;
}
