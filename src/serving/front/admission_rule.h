/* What happens to a request whose message has arrived. Pure functions of the bounds' sizes and
 * their loads; admission.c does the counting. Thread: any. */
#pragma once

#include "conns/bounds.h"

/* A small message may pass the bound on bytes, or large writes that wait at the core would hold up
 * all reads, locks and leases. A decoded transaction can be many times as large as its message, and
 * a flood of them would starve larger messages. So once small messages hold half of the bound, only
 * tiny ones pass. */
#define SMALL_MESSAGE_BYTES 2048
#define TINY_MESSAGE_BYTES  256
/* An HTTP body up to this size waits for credit as a call does. A tiny one never waits, because it
 * costs less than its connection, and may be an operator's question. */
#define WAITING_BODY_BYTES ((size_t)64 << 10)

struct admission_ask {
    size_t message_bytes;
    size_t decoded_bytes; /* of a large transaction; else 0 */
};

/* The credit in use, as one front sees it. */
struct admission_loads {
    size_t own_bytes, all_bytes; /* of bounds.requests: this front's, and those of all fronts */
    size_t item_bytes;           /* bounds_load of bounds.request_items */
    size_t small_bytes;          /* bounds_load of bounds.small_requests */
    bool is_next;                /* no front waits in line, or this request is the first there */
};

struct admission_body_loads {
    size_t passing_bytes; /* of bounds.passing_bodies */
    size_t waiting_bytes; /* bounds_load of bounds.waiting_bodies */
};

enum admission_choice {
    ADMISSION_TAKE,  /* it is served with credit */
    ADMISSION_PASS,  /* it is served, and counts against bounds.passing_bodies */
    ADMISSION_DELAY, /* it waits for credit */
    ADMISSION_REFUSE,
};

/* For a call, and for a body that has waited: ADMISSION_TAKE or ADMISSION_DELAY. */
enum admission_choice admission_choose(const struct bounds *bounds,
                                       const struct admission_loads *loads,
                                       struct admission_ask ask);
/* For a new HTTP body above TINY_MESSAGE_BYTES, and up to WAITING_BODY_BYTES. */
enum admission_choice admission_choose_for_body(const struct bounds *bounds,
                                                const struct admission_loads *loads,
                                                struct admission_body_loads bodies,
                                                struct admission_ask ask);
/* What a body counts after ADMISSION_PASS. */
size_t admission_passing_bytes(struct admission_ask ask);
