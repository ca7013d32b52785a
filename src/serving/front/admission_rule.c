#include "front/admission_rule.h"

#include "base/bug.h"

#include <sys/param.h>

/* One small request may pass the bound on bytes for each so many bytes of that bound. */
#define SMALL_SHARE_BYTES ((size_t)8 << 10)
/* A body passes or waits only if so many of its size still fit. A crowd then leaves space for
 * smaller bodies. */
#define PASSING_LEFT 8
#define WAITING_LEFT 64

/* A front is sure of its equal part only for a message that fits into it, together with its entry.
 * One larger write from each front would exceed the bound many times in a small container. For the
 * rest of the bound fronts take turns, because a busy one is the first to see its credit return. */
static bool has_bytes(const struct bounds *bounds, const struct admission_loads *loads,
                      size_t bytes)
{
    size_t max_bytes = bounds->requests.max_bytes;
    return (loads->own_bytes + 2 * bytes) * bounds->front_count < max_bytes ||
           (loads->all_bytes < max_bytes && loads->is_next);
}

static bool is_small_enough(const struct bounds *bounds, const struct admission_loads *loads,
                            size_t message_bytes)
{
    bool small_are_many =
        loads->small_bytes >= bounds->small_requests.max_bytes && !BUG(credit_by_age);
    return message_bytes <= (small_are_many ? TINY_MESSAGE_BYTES : SMALL_MESSAGE_BYTES) &&
           loads->item_bytes / BOUND_ITEM_BYTES < bounds->requests.max_bytes / SMALL_SHARE_BYTES;
}

enum admission_choice admission_choose(const struct bounds *bounds,
                                       const struct admission_loads *loads,
                                       struct admission_ask ask)
{
    bool has_space = loads->item_bytes < bounds->request_items.max_bytes &&
                     (has_bytes(bounds, loads, MAX(ask.message_bytes, ask.decoded_bytes)) ||
                      is_small_enough(bounds, loads, ask.message_bytes));
    return has_space ? ADMISSION_TAKE : ADMISSION_DELAY;
}

size_t admission_passing_bytes(struct admission_ask ask)
{
    const size_t copies = 3; /* decoded, encoded again, and as an entry */
    return SMALL_SHARE_BYTES + MAX(copies * ask.message_bytes, ask.decoded_bytes);
}

enum admission_choice admission_choose_for_body(const struct bounds *bounds,
                                                const struct admission_loads *loads,
                                                struct admission_body_loads bodies,
                                                struct admission_ask ask)
{
    if (admission_choose(bounds, loads, ask) == ADMISSION_TAKE)
        return ADMISSION_TAKE;
    /* A few bodies are served without credit, so that a gRPC import delays no modest HTTP client.
     */
    if (bodies.passing_bytes + PASSING_LEFT * admission_passing_bytes(ask) <=
        bounds->passing_bodies.max_bytes)
        return ADMISSION_PASS;
    if (bodies.waiting_bytes + WAITING_LEFT * ask.message_bytes <= bounds->waiting_bodies.max_bytes)
        return ADMISSION_DELAY;
    return ADMISSION_REFUSE;
}
