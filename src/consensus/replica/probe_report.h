/* What a peer has said in answer to a probe. Thread: the core's. */
#pragma once

#include "replica/view.h"

/* A probe asks for two pages. Each answer is reported at once, with the parts that it holds. */
enum probe_part {
    PROBE_ROUND_TRIP = 1 << 0,
    PROBE_TROUBLES = 1 << 1,
    PROBE_FILES = 1 << 2,
    PROBE_LEARNERS = 1 << 3,
    PROBE_AUTH = 1 << 4,
};

struct probe_report {
    unsigned parts; /* the fields that are set */
    uint64_t round_trip_us;
    unsigned troubles; /* health/trouble.h; they stand until the connection ends */
    enum files_state files;
    struct learner_report learners;
    struct auth_report auth;
};

/* For a periodic probe, or one that effects.probe_peers asked for. */
void replica_peer_probed(struct replica *self, uint64_t id, const struct probe_report *report,
                         uint64_t now_ms);
