/* Which members could help to form a majority now, and so how many more may fail.
 *
 * Each answer to /raft/probing names its member's condition in a header. Members of etcd and of
 * earlier releases send none. The result is only for people: no decision depends on it.
 * A second header names the state of the member's files, for replica/renewal.h.
 * Thread: the core's. */
#pragma once

#include "replica/view.h"

#define CONDITION_HEADER "X-Coracle-Condition"
#define FILES_HEADER     "X-Coracle-Files"

struct peers;

enum member_condition {
    CONDITION_SOUND,
    CONDITION_DISK_FULL,
    CONDITION_DISK_STALLED,
    CONDITION_DAMAGED,
    CONDITION_BEHIND, /* it has no leader, or catches up */
};

/* This member's condition, as the value of the header. */
struct bytes fitness_condition_text(const struct replica_view *view);
/* An unknown word counts as CONDITION_BEHIND, and a missing header as CONDITION_SOUND. */
enum member_condition fitness_condition_parse(struct bytes text);
struct bytes fitness_files_text(const struct replica_view *view);
/* An unknown word counts as FILES_DAMAGED, and a missing header as FILES_UNTOLD. */
enum files_state fitness_files_parse(struct bytes text);
/* Sets the metrics from the newest view and probes. */
void fitness_update(struct peers *peers);
