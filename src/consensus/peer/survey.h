/* Visits the members of a report, all at once, and adds a link to the report for each URL.
 *
 * It dials only URLs of that member list. The one exception is a member that has published no
 * client URLs yet: those in its own report are dialled if they are on the host of its peer URL. So
 * no answer can send a survey to another host.
 *
 * Thread: the net's.  Owns: its visits; it lies in the arena. */
#pragma once

#include "peer/visit.h"

struct survey;

enum survey_depth {
    SURVEY_REPORTS, /* asks the peer ports for their reports */
    SURVEY_LINKS,   /* also connects to the client ports */
    SURVEY_DEEP,    /* also has each other member make a survey of links */
};

struct survey_result {
    Doctorpb__Chart **reports; /* the own one first, then one for each answer */
    size_t n_reports;
};

struct survey_config {
    struct peer_conn_net *net;
    struct arena *arena;
    Doctorpb__Chart *report;
    enum survey_depth depth;
    /* Once, and never from inside survey_start. It may free the arena. */
    void (*done)(void *ctx, const struct survey_result *result);
    void *ctx;
};

struct survey *survey_start(const struct survey_config *config);
/* Only before `done`, which then does not come. */
void survey_cancel(struct survey *self);
