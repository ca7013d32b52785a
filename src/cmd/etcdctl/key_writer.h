/* Writes keys, each only if it has not changed since it was read.
 *
 * Functions that return int return an exit code, and have said their error.
 * Thread: that of the ctl's loop.  Owns: its batches, and what it knows of leases. */
#pragma once

#include "base/map.h"
#include "etcdctl/key_action.h"
#include "tool/ctl.h"

/* So many edits, or about so many bytes, are sent together, and must fit into one timeout. */
#define KEY_WRITER_ROUND_EDITS 4064
#define KEY_WRITER_ROUND_BYTES (1 << 20)

struct key_edit {
    struct bytes key, value;
    int64_t lease;
    int64_t mod_revision; /* that the key must still have; 0: it must not exist */
    enum key_action action;
    int64_t written_at;  /* 0: not yet */
    struct bytes before; /* for revert's report: the present value, if it is shown */
    int64_t deleted_at;  /* for undelete's report */
};

struct key_writer {
    struct ctl *ctl;
    struct map leases; /* that it has asked about */
    struct batch *batches;
    size_t batch_keys_max, batch_bytes_max; /* both shrink when the cluster refuses a batch */
    int64_t revision_count;                 /* that its writes have made */
    bool is_full;                           /* the quota refuses puts, so it only deletes */
};

void key_writer_init(struct key_writer *self, struct ctl *ctl);
void key_writer_done(struct key_writer *self);
/* key_action_of, after it has found out whether the target's lease has ended, if that matters. */
int key_writer_decide(struct key_writer *self, const struct key_rule *rule, struct key_case *key,
                      enum key_action *ret_action);
/* Fails if the user may not write the whole range, and sets is_full. Changes no key. */
int key_writer_check(struct key_writer *self, ProtobufCBinaryData key,
                     ProtobufCBinaryData range_end);
/* Carries out the edits whose action writes; their keys differ. Each is then written, or has become
 * KEY_CHANGED, KEY_LEASE_ENDED or KEY_TOO_LARGE, or is a put while is_full. After a failure, the
 * others may or may not be written. */
int key_writer_write(struct key_writer *self, struct key_edit *edits, size_t count);
