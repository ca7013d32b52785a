/* The reports that the doctor has collected, one for each member, and questions about them.
 * Thread: one at a time.  Owns: nothing; all lies in the arena. */
#pragma once

#include "peer/report.h"

/* Space for a cluster whose members disagree on who they are. */
#define REPORTS_MAX (2 * MEMBERS_MAX)

struct reports {
    Doctorpb__Chart *items[REPORTS_MAX]; /* by name */
    size_t count;
};

/* Of two reports of one member, the one that says more is kept. Returns that one, or NULL if the
 * report is out of bounds or there is no space. */
Doctorpb__Chart *reports_add(struct reports *self, Doctorpb__Chart *report);

/* Whether it describes a member that runs. */
bool report_runs(const Doctorpb__Chart *self);
/* Whether the link was meant to reach the report's owner. */
bool report_is_target(const Doctorpb__Chart *self, const Doctorpb__Link *link);
/* A link that would lead to the member, for finding its report. */
Doctorpb__Link report_link_to(const Doctorpb__Member *member, struct arena *arena);
/* The entry of the member list that has one of the peer URLs of `other`; NULL if none has. */
const Doctorpb__Member *report_find_listed(const Doctorpb__Chart *self,
                                           const Doctorpb__Chart *other);

/* NULL if that member has not answered anybody. */
Doctorpb__Chart *reports_target(const struct reports *self, const Doctorpb__Link *link);
/* The report whose member list to believe: of a running member, if possible one that has a leader.
 * NULL if no running member has reported its list. */
const Doctorpb__Chart *reports_authority(const struct reports *self);
