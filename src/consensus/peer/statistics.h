/* The figures behind /v2/stats/self and /v2/stats/leader, since the process began. Unlike metrics,
 * they include rates and extremes.
 * Thread: any. */
#pragma once

#include "raft/types.h"

enum append_direction { APPENDS_SENT, APPENDS_RECEIVED, APPEND_DIRECTIONS };

struct append_statistics {
    uint64_t count;
    uint64_t count_per_s, bytes_per_s; /* in the last whole second; the bytes of entries */
};

struct peer_statistics {
    uint64_t appends_sent;
    /* Of the probes' round trips. */
    double current_ms, average_ms, deviation_ms, minimum_ms, maximum_ms;
};

/* Ignores messages other than appends. */
void statistics_note_message(enum append_direction direction, const struct raft_message *message,
                             uint64_t now_ms);
void statistics_note_round_trip(uint64_t peer, uint64_t took_ns);
void statistics_forget(uint64_t peer);

struct append_statistics statistics_of_appends(enum append_direction direction, uint64_t now_ms);
/* Zeros if nothing is known. */
struct peer_statistics statistics_of_peer(uint64_t peer);
