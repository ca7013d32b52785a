/* etcdctl revert: makes a range of keys equal to an earlier state. undelete uses the same walk.
 *
 * It walks the target and the present side by side in the order of their keys, and decides, writes
 * and reports one round of keys at a time. So it holds a page of values, whatever the range's size.
 * Functions that return int return an exit code, and have said their error. */
#pragma once

#include "etcdctl/key_history.h"
#include "etcdctl/key_writer.h"
#include "tool/command.h"

struct revert_options {
    bool prefix, from_key, apply, leased, unknown, conflicts, values, lost_writes;
    int64_t revision, seen, shared;
    const char *snapshot, *undo;
};
extern const struct flag revert_flags[];
int command_run_revert(struct ctl *ctl, const void *options, struct strings args);

struct revert {
    struct ctl *ctl;
    struct key_watch range; /* from which its histories begin */
    struct key_rule rule;
    bool applies, shows_values;
    /* Of the cluster; 0: none. Without a source, the target is read at `target`. With one, the
     * values that it lacks are. */
    int64_t target, now;
    int64_t seen; /* at which keys are looked up for key_case.was_seen */
    bool has_source;
    struct key_history source;
    struct key_history ours;  /* from key_rule_base until now */
    struct key_history later; /* deletions after now */
    /* For undelete: sets the key's target, and edit->deleted_at. False if the key is not wanted. */
    bool (*choose)(const struct revert *self, struct key_case *key, struct key_edit *edit);
    void (*report)(struct revert *self, const struct key_edit *edit); /* NULL: silent */

    struct key_writer writer;
    int write_code; /* after a failed write, undelete goes on to list its keys */
    uint64_t key_count, compared_count; /* of the present */
    bool has_met_key;
    uint64_t counts[KEY_ACTION_COUNT]; /* of the reported keys; of applied writes, those done */
    uint64_t unwritten_count, put_count;
    struct revisions *written; /* what an undo takes back, in any order */
    size_t written_count, written_cap;
};

/* revert_walk.c */
/* Takes the range from the arguments, and connects. Call revert_done in any case. */
int revert_init(struct revert *self, struct ctl *ctl, struct strings args, bool prefix,
                bool from_key);
void revert_done(struct revert *self);
/* Handles one part of the range. The parts come in the order of their keys. */
int revert_walk(struct revert *self, ProtobufCBinaryData key, ProtobufCBinaryData range_end);
/* To end a message that no key matches. */
const char *revert_range_hint(const struct revert *self);

/* revert_report.c */
struct revert_command {
    struct revert revert; /* first, so that its hooks find the rest */
    const struct revert_options *options;
    struct strings args;
    bool has_reported;
};
void revert_report_key(struct revert *revert, const struct key_edit *edit);
/* Prints the counts and the next command. Returns the exit code, given that of the walk. */
int revert_report_end(struct revert_command *self, int code);
/* Prints the way through a full quota. */
int revert_report_full(const struct revert_command *self);
