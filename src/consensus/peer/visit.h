/* Dials one URL for the doctor, and says exactly how that went. A client port is only connected
 * to. A peer port is asked for its report:
 *
 *     GET /doctor ─┬─ 200 ─> [GET /doctor/links, if the visit is deep]
 *                  └─ 404 ─> GET /raft/probing ─> /version ─> /members      (etcd)
 *
 * The first answer that tells the time settles the link. Later ones only add to the report.
 * Thread: the net's.  Owns: its connection; it lies in the arena. */
#pragma once

#include "peer/peer_conn.h"
#include "peer/report.h"

/* For connecting, and again for an answer. */
#define VISIT_TIMEOUT_MS 2000u

struct visit;

struct visit_config {
    struct peer_conn_net *net;
    struct arena *arena;
    Doctorpb__Link *link; /* says where to go, and takes the outcome */
    const char *visitor;
    bool is_deep;
    /* The first answer of a member has come. May be NULL. */
    void (*met)(void *ctx, const Doctorpb__Link *link, const Doctorpb__Chart *report);
    /* Once, last, and never from inside visit_start. report is NULL if no member has answered. */
    void (*done)(void *ctx, Doctorpb__Link *link, Doctorpb__Chart *report);
    void *ctx;
};

struct visit *visit_start(const struct visit_config *config);
/* No event follows. Harmless after `done`. */
void visit_cancel(struct visit *self);
