/* Members' health on the wire and in the metrics. health/quorum.h judges it.
 *
 * Each answer to /raft/probing names its member's condition in a header. Members of etcd and of
 * earlier releases send none.
 * A second header names the state of the member's files, for replica/renewal.h.
 * A third has Coracle's own version, which is only shown.
 * Thread: the core's. */
#pragma once

#include "health/quorum.h"
#include "replica/view.h"

#define CONDITION_HEADER "X-Coracle-Condition"
#define FILES_HEADER     "X-Coracle-Files"
#define RELEASE_HEADER   "X-Coracle-Version"

struct peers;

/* What an answer to a probe shows. */
unsigned fitness_troubles(struct bytes condition, uint64_t lag_entries);
struct bytes fitness_files_text(const struct replica_view *view);
/* An unknown word counts as FILES_DAMAGED, and a missing header as FILES_UNTOLD. */
enum files_state fitness_files_parse(struct bytes text);
/* Sets the metrics and the summary from the replica's records. */
void fitness_update(struct peers *peers);

struct fitness_summary {
    struct health_cluster cluster;
    int64_t clock_offsets_ns[HEALTH_MEMBERS_MAX]; /* in the same order */
    bool all_stream; /* all peers are known to send snapshots as streams */
};
/* As of the last update. Thread: any. */
struct fitness_summary fitness_summary(void);
