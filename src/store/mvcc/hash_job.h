/* Computes a hash in slices, with a pin on the changes that it has yet to see.
 * Thread: any, one at a time, each call inside a guard. */
#pragma once

#include "mvcc/hash.h"
#include "mvcc/view_pin.h"

struct mvcc_hash_job {
    struct mvcc_hash hash;
    struct mvcc_pins *pins;
    struct mvcc_pin pin;
    int64_t revision;                    /* the current one when it began */
    uint64_t now_ms;                     /* of the running slice */
    uint64_t value_bytes;                /* that mvcc_hash_job_begin_on's limit has counted */
    unsigned unasked_left, unasked_next; /* values to skip: now, and after the next cold one */
};

/* HashKV at a revision as mvcc_hash_begin has it. Fails: as that, and then leaves nothing to
 * free. */
err mvcc_hash_job_begin(struct mvcc_hash_job *self, const struct mvcc_view *view, int64_t revision,
                        struct mvcc_pins *pins, uint64_t now_ms);
/* The same, as mvcc_hash_begin_on; mvcc_hash_leave(&self->hash, base) once it is done. This is for
 * the core, which must not wait for the disk and must answer a peer within seconds. So of the first
 * 256 MiB of values it checks those that are in memory, except a few after a run of cold ones. The
 * job must not move. */
err mvcc_hash_job_begin_on(struct mvcc_hash_job *self, const struct mvcc_view *view,
                           int64_t revision, struct mvcc_hash_base *base, struct mvcc_pins *pins,
                           uint64_t now_ms);
/* The rpc Hash. */
void mvcc_hash_job_begin_all(struct mvcc_hash_job *self, const struct mvcc_view *view,
                             struct mvcc_pins *pins, uint64_t now_ms);
/* A slice of the reader (revlog/slice.h). Fails: ERR_TIMEOUT (the pin was broken), ERR_CORRUPT. */
err mvcc_hash_job_run(struct mvcc_hash_job *self, const struct mvcc_view *view,
                      struct revlog_reader *reader, uint64_t now_ms, bool *ret_done);
/* Legal after a failure. Idempotent. */
void mvcc_hash_job_done(struct mvcc_hash_job *self);
