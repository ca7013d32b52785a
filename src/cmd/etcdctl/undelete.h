/* etcdctl undelete, in steps: find a deletion, load its keys, judge them, and write them.
 *
 * All keys are loaded before the first is written, so a compaction cannot leave the work half done.
 * The steps return an exit code, and have said their error. */
#pragma once

#include "etcdctl/key_writer.h"
#include "etcdserverpb.pb-c.h"
#include "tool/command.h"

#define UNDELETE_DELETIONS_SHOWN 5

struct undelete_options {
    bool prefix, from_key, apply;
    int64_t revision;
    const char *since, *until;
    const char *snapshot;
};
extern const struct flag undelete_flags[];
int command_run_undelete(struct ctl *ctl, const void *options, struct strings args);

struct undelete {
    struct ctl *ctl;
    ProtobufCBinaryData key, range_end;
    struct key_writer writer;
    struct key_edit *keys; /* sorted; malloc, with their bytes in the ctl's arena */
    size_t count, cap;
};

/* Revisions, including both ends. */
struct undelete_span {
    int64_t first, last;
};

struct undelete_deletion {
    int64_t revision;
    uint64_t key_count;
};

/* The deletions in the range that no compaction has passed. */
struct undelete_history {
    struct undelete_deletion newest[UNDELETE_DELETIONS_SHOWN]; /* the newest first; 0: no more */
    struct undelete_deletion largest;
    int64_t compacted; /* 0: never */
};

/* undelete_history.c */
int undelete_read_history(struct undelete *self, struct undelete_history *ret_history);
/* Loads each key that was deleted in the span, as its last deletion there found it. Lowers the
 * span's end to the present. */
int undelete_load_span(struct undelete *self, struct undelete_span *span);

/* undelete_keys.c */
/* Appends a copy of the key. */
void undelete_add(struct undelete *self, struct key_edit key);
/* Loads the keys that a revision has deleted. */
int undelete_load_revision(struct undelete *self, int64_t revision);
/* Gives each key its action. */
int undelete_decide(struct undelete *self);

/* undelete_snapshot.c: loads a span from a snapshot's history, or its live keys if first is 0. */
int undelete_load_snapshot(struct undelete *self, const char *path, struct undelete_span span);
