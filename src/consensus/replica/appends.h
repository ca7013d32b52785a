/* Batches for the write-ahead log, and the messages to other members.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct append {
    struct replica_append out; /* first: the part that the log sees */
    struct append *next;
    uint64_t issued_ms;
    size_t bytes;
    struct raft_conf_state snapshot_conf;
    struct raft_message **responses; /* owned; delivered once the batch is durable */
    size_t response_count;
    bool ends_life; /* it records a received store */
    struct raft_entry entries[];
};

struct appends {
    struct append *first; /* the batches that are not durable yet, oldest first */
    struct append **end;
    uint64_t next_batch;
    uint64_t after_change_batch; /* the first one after the commit of a change of members */
    size_t bytes;
    unsigned count;
    uint64_t snapshot_recorded; /* index of the newest snapshot record given to the log */
    uint64_t life_bytes;        /* of all entries that were given to the log since the start */
    uint64_t released;          /* the newest release_index */
    uint64_t early_index;       /* as replica_release_early has it */
    uint64_t filler_after_ms;   /* when it may propose the next entry */
    uint64_t held_by_all;       /* the newest entry that every member holds, as a leader has said */
    const struct replica_append **out; /* this pass's, for effects.appends */
    size_t out_count, out_cap;
};

/* Messages for effects.sends. The first `given` of each array were lent out by the last pass. */
struct sends {
    struct raft_message *items;
    size_t count, cap, given;
    struct raft_message **spent; /* owned messages that `items` points into */
    size_t spent_count, spent_cap, spent_given;
};

/* True if so much waits for the log that it should be given no more. */
bool appends_are_many(const struct replica *self);
/* True while a power cut could take back the commit of a change of members. */
bool appends_change_is_unsynced(const struct replica *self);
void appends_issue(struct replica *self, const struct raft_message *storage_append, bool must_sync);
/* Makes the hard state that was issued last durable. */
void appends_sync_state(struct replica *self);
/* Records a received store whose entries the log holds and has committed. The log stays whole. */
void appends_record_received(struct replica *self, const struct raft_snapshot *snapshot);
void appends_send(struct replica *self, const struct raft_message *message);
/* Raft has accepted the message. */
void appends_heard(struct replica *self, const struct raft_message *message);
void appends_note_frame(struct replica *self);
/* Whether a snapshot record at index would be worth its sync. */
bool appends_record_due(const struct replica *self, uint64_t index);
void appends_done(struct replica *self, uint64_t batch);
void appends_free(struct replica *self);
