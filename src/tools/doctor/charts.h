/* The charts that the doctor has collected, one for each member, and questions about them.
 * Thread: one at a time.  Owns: nothing; all lies in the arena. */
#pragma once

#include "peer/chart.h"

/* Room for a cluster whose members disagree on who they are. */
#define CHARTS_MAX (2 * MEMBERS_MAX)

struct charts {
    Doctorpb__Chart *items[CHARTS_MAX]; /* by name */
    size_t count;
};

/* Of two charts of one member, the one that says more is kept. Returns that one, or NULL if the
 * chart is out of bounds or there is no room. */
Doctorpb__Chart *charts_add(struct charts *self, Doctorpb__Chart *chart);

/* Whether it describes a member that runs. */
bool chart_runs(const Doctorpb__Chart *self);
/* Whether the link was meant to reach the chart's owner. */
bool chart_is_target(const Doctorpb__Chart *self, const Doctorpb__Link *link);
/* A link that would lead to the member, for finding its chart. */
Doctorpb__Link chart_link_to(const Doctorpb__Member *member, struct arena *arena);
/* The entry of the member list that has one of the peer URLs of `other`; NULL if none has. */
const Doctorpb__Member *chart_find_listed(const Doctorpb__Chart *self,
                                          const Doctorpb__Chart *other);

/* NULL if that member has not answered anybody. */
Doctorpb__Chart *charts_target(const struct charts *self, const Doctorpb__Link *link);
/* The chart whose member list to believe: of a running member, if possible one that has a leader.
 * NULL if no running member has told its list. */
const Doctorpb__Chart *charts_authority(const struct charts *self);
