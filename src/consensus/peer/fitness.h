/* Members' health on the wire and in the metrics. health/quorum.h checks it.
 *
 * Each answer to /raft/probing names its member's condition in a header. Members of etcd send
 * none.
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
/* An unknown word counts as FILES_DAMAGED, and a missing header as FILES_UNREPORTED. */
enum files_state fitness_files_parse(struct bytes text);
/* Notes a refused call of raft. */
void fitness_note_other_cluster(struct peers *peers, uint64_t cluster_id, struct bytes urls);
/* Sets the metrics and the summary from the replica's records. */
void fitness_update(struct peers *peers);

/* A member of another cluster takes this one for its peer, as after a recovery with a new ID. */
struct other_cluster {
    uint64_t id;    /* 0: none has called lately */
    char urls[128]; /* of the last caller; printable */
};

struct fitness_summary {
    struct other_cluster other_cluster;
    struct health_cluster cluster;
    int64_t clock_offsets_ns[HEALTH_MEMBERS_MAX]; /* in the same order */
    bool all_stream; /* all peers are known to send snapshots as streams */
};
/* As of the last update. Thread: any. */
struct fitness_summary fitness_summary(void);
