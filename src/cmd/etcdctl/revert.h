/* etcdctl revert: makes a range of keys equal to an earlier state.
 *
 * It walks the target and the present side by side in the order of their keys, and decides, writes
 * and reports one round of keys at a time. So it holds a page of each, whatever the range's size.
 * Functions that return int return an exit code, and have said their error. */
#pragma once

#include "etcdctl/key_writer.h"
#include "etcdctl/snapshot_history.h"
#include "tool/command.h"

struct revert_options {
    bool prefix, from_key, apply, leased, values;
    int64_t revision, seen, shared;
    const char *snapshot;
};
extern const struct flag revert_flags[];
int command_run_revert(struct ctl *ctl, const void *options, struct strings args);

struct revert {
    struct ctl *ctl;
    const struct revert_options *options;
    struct strings args;
    struct snapshot_history history; /* if there is a snapshot */
    size_t history_at;
    struct key_writer writer;
    int64_t now, seen;                  /* revisions; without --apply they are equal */
    uint64_t key_count, compared_count; /* of the present */
    uint64_t counts[KEY_ACTION_COUNT];  /* of the reported keys; of writes, only those done */
    uint64_t reported_count;
};

/* revert_walk.c: handles one part of the range. The parts come in the order of their keys. */
int revert_walk(struct revert *self, ProtobufCBinaryData key, ProtobufCBinaryData range_end);

/* revert_report.c. `before` is the key's present value, if it has one and --values asks for it. */
void revert_report_key(struct revert *self, const struct key_edit *edit, struct bytes before);
void revert_report_end(struct revert *self, bool is_complete);
