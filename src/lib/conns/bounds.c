#include "conns/bounds.h"

#include "base/check.h"

#include <string.h>
#include <sys/param.h>

#define MIB ((size_t)1 << 20)

/* The bounds of a process whose memory has no limit. */
#define REQUEST_BYTES_FULL     (256 * MIB)
#define WAITING_BYTES_FULL     (256 * MIB)
#define LARGE_BYTES_FULL       (64 * MIB)
#define ARRIVING_BYTES_FULL    (256 * MIB)
#define BODIES_BYTES_FULL      (256 * MIB)
#define SORT_BYTES_FULL        (256 * MIB)
#define REMEMBERING_BYTES_FULL (16 * MIB)
#define RESTING_BYTES_FULL     (256 * MIB)
/* Under a limit, these shrink until they fit half of it. Most other bounds shrink in proportion. */
#define ALL_BYTES_FULL                                                                   \
    (REQUEST_BYTES_FULL + WAITING_BYTES_FULL + LARGE_BYTES_FULL + ARRIVING_BYTES_FULL +  \
     BODIES_BYTES_FULL + SORT_BYTES_FULL + REMEMBERING_BYTES_FULL + RESTING_BYTES_FULL + \
     UNSENT_BYTES_FULL)

/* What each of up to FRONTS_FEW fronts may keep. */
#define SPARE_BLOCK_BYTES_FULL   (8 * MIB)
#define SPARE_REQUEST_BYTES_FULL (4 * MIB)
#define TOKEN_CACHE_BYTES_FULL   (4 * MIB)
#define CACHES_BYTES_FULL \
    (SPARE_BLOCK_BYTES_FULL + SPARE_REQUEST_BYTES_FULL + TOKEN_CACHE_BYTES_FULL)

#define REQUESTS_MAX   16384
#define LEASE_ASKS_MAX 8192

/* The part of the memory limit for slow uploads that are set aside. */
#define ASIDE_PARTS 8
/* A distant client's upload holds its memory for a round trip or more, so several must fit at once.
 * In a small container, up to half of that part goes to this floor. */
#define LARGE_BYTES_MIN (8 * MIB)

/* Parts of the memory limit for the windows of the first connections, and for loans to the rest. */
#define WINDOWS_PARTS 4
#define LOANS_PARTS   8

/* Parts of the memory limit for each client that does not read: 16 KiB and 4 KiB of 256 MiB. */
#define SOCKET_UNSENT_PARTS 16384
#define CROWDED_PARTS       65536
#define STALLED_BYTES_MIN   ((size_t)4 << 10)

#define WATCHERS_BYTES_FULL (4096 * MIB)
#define COPIES_BYTES_FULL   (128 * MIB)
#define STATUS_BYTES        (32 * MIB)
#define CONN_BYTES_FULL     (64 * MIB)
#define REPORT_STEP_BYTES   ((size_t)32 << 10)
/* No bound shrinks below the headers and windows of a few calls. */
#define BOUND_BYTES_MIN ((size_t)512 << 10)

/* One of `parts` equal parts of a bound, if ALL_BYTES_FULL shrinks to room_bytes. */
static size_t part_of(size_t full_bytes, uint64_t room_bytes, unsigned parts)
{
    size_t bytes = (size_t)(full_bytes * room_bytes / ALL_BYTES_FULL / parts);
    return bytes > BOUND_BYTES_MIN ? bytes : BOUND_BYTES_MIN;
}

static size_t kept_part_of(size_t full_bytes, uint64_t room_bytes, unsigned front_count)
{
    size_t bytes = part_of(FRONTS_FEW * full_bytes, room_bytes, front_count);
    return bytes < full_bytes ? bytes : full_bytes;
}

/* The other half is for the index, the log's newest entries and the page cache. */
static uint64_t room_in(uint64_t memory_bytes)
{
    return memory_bytes / 2 < ALL_BYTES_FULL ? memory_bytes / 2 : ALL_BYTES_FULL;
}

/* Watchers are many and last long, like the index's keys, and so share the index's half. */
static size_t watchers_in(size_t full_bytes, uint64_t memory_bytes)
{
    if (memory_bytes / 4 < BOUND_BYTES_MIN)
        return BOUND_BYTES_MIN;
    return MIN(memory_bytes / 4, full_bytes);
}

static size_t stalled_part_of(uint64_t memory_bytes, unsigned parts)
{
    return memory_bytes / parts > STALLED_BYTES_MIN ? memory_bytes / parts : STALLED_BYTES_MIN;
}

size_t bounds_fit(size_t full_bytes, uint64_t memory_bytes)
{
    return part_of(full_bytes, room_in(memory_bytes), 1);
}

static size_t half_of(size_t full_bytes, uint64_t memory_bytes)
{
    return bounds_fit(full_bytes, memory_bytes) / 2;
}

static size_t waiting_bodies_in(size_t full_bytes, uint64_t memory_bytes)
{
    return (size_t)(room_in(memory_bytes) / 4 * 3);
}

static size_t aside_part_of(size_t full_bytes, uint64_t memory_bytes)
{
    return MIN(memory_bytes / ASIDE_PARTS, full_bytes);
}

static size_t large_in(size_t full_bytes, uint64_t memory_bytes)
{
    return MAX(bounds_fit(full_bytes, memory_bytes),
               MIN(LARGE_BYTES_MIN, aside_part_of(full_bytes, memory_bytes) / 2));
}

static size_t aside_in(size_t full_bytes, uint64_t memory_bytes)
{
    return bounds_fit(full_bytes, memory_bytes) + aside_part_of(full_bytes, memory_bytes) -
           large_in(full_bytes, memory_bytes);
}

static size_t limit_part_of(uint64_t memory_bytes, unsigned parts)
{
    if (memory_bytes == UINT64_MAX)
        return SIZE_MAX;
    return (size_t)MIN(MAX(memory_bytes / parts, BOUND_BYTES_MIN), SIZE_MAX);
}

static size_t windows_in(size_t full_bytes, uint64_t memory_bytes)
{
    return limit_part_of(memory_bytes, WINDOWS_PARTS);
}

static size_t loans_in(size_t full_bytes, uint64_t memory_bytes)
{
    return memory_bytes == UINT64_MAX ? 0 : limit_part_of(memory_bytes, LOANS_PARTS);
}

static size_t fixed(size_t full_bytes, uint64_t memory_bytes)
{
    return full_bytes;
}

#define AT(field) offsetof(struct bounds, field)
#define NOWHERE   SIZE_MAX

/* Every bound on memory that no other bound includes. A test compares docs/reference/limits.md with
 * this table. */
static const struct {
    const char *purpose;
    size_t offset; /* of its size_t in struct bounds; NOWHERE if the fronts divide it */
    size_t full_bytes;
    size_t (*fit)(size_t full_bytes, uint64_t memory_bytes);
} shares[] = {
    {"requests in progress", AT(requests.max_bytes), REQUEST_BYTES_FULL, bounds_fit},
    {"queued gRPC requests", AT(waiting.max_bytes), WAITING_BYTES_FULL, bounds_fit},
    {"one gRPC request from each of the first connections", AT(window_bytes), 0, windows_in},
    {"gRPC requests from further connections", AT(loan_bytes), 0, loans_in},
    {"small messages that are arriving", AT(arriving.max_bytes), ARRIVING_BYTES_FULL, bounds_fit},
    {"large messages that are arriving", AT(large.max_bytes), LARGE_BYTES_FULL, large_in},
    {"large messages that arrive slowly", AT(large.aside_bytes_max), LARGE_BYTES_FULL, aside_in},
    {"HTTP bodies that are arriving", AT(bodies.max_bytes), BODIES_BYTES_FULL, bounds_fit},
    {"large HTTP bodies in progress", AT(posted.max_bytes), WAITING_BYTES_FULL, bounds_fit},
    {"HTTP bodies that skip the queue", AT(passing_bodies.max_bytes), WAITING_BYTES_FULL, half_of},
    {"queued HTTP bodies", AT(waiting_bodies.max_bytes), 0, waiting_bodies_in},
    {"unsent responses", AT(unsent.max_bytes), UNSENT_BYTES_FULL, bounds_fit},
    {"responses from a replaced store", AT(copies.max_bytes), COPIES_BYTES_FULL, bounds_fit},
    {"sorted ranges", AT(sort_bytes), SORT_BYTES_FULL, bounds_fit},
    {"unsorted ranges", NOWHERE, REMEMBERING_BYTES_FULL, bounds_fit},
    {"streams and lock waiters", AT(resting.max_bytes), RESTING_BYTES_FULL, bounds_fit},
    {"watchers", AT(watchers.max_bytes), WATCHERS_BYTES_FULL, watchers_in},
    {"caches of the client threads", NOWHERE, FRONTS_FEW *CACHES_BYTES_FULL, bounds_fit},
    {"responses of the status page", AT(status_bytes), STATUS_BYTES, fixed},
};
#define SHARE_COUNT (sizeof(shares) / sizeof(shares[0]))

bool bounds_share(unsigned number, uint64_t memory_bytes, struct bound_share *ret_share)
{
    if (number >= SHARE_COUNT)
        return false;
    ret_share->purpose = shares[number].purpose;
    ret_share->bytes = shares[number].fit(shares[number].full_bytes, memory_bytes);
    return true;
}

void bounds_init(struct bounds *self, unsigned front_count, uint64_t memory_bytes)
{
    CHECK(front_count > 0);
    uint64_t room = room_in(memory_bytes);
    /* These count items, or are parts of a share. */
    *self = (struct bounds){
        .front_count = front_count,
        .small_requests.max_bytes = part_of(REQUEST_BYTES_FULL, room, 2),
        .request_items.max_bytes = REQUESTS_MAX * BOUND_ITEM_BYTES,
        .request_line.lock = PTHREAD_MUTEX_INITIALIZER,
        .lease_items.max_bytes = LEASE_ASKS_MAX * BOUND_ITEM_BYTES,
        .large.lock = PTHREAD_MUTEX_INITIALIZER,
        .remembering_walks =
            (unsigned)(part_of(REMEMBERING_BYTES_FULL, room, front_count) / REMEMBERING_WALK_BYTES),
        .spare_block_bytes = kept_part_of(SPARE_BLOCK_BYTES_FULL, room, front_count),
        .spare_request_bytes = kept_part_of(SPARE_REQUEST_BYTES_FULL, room, front_count),
        .token_cache_bytes = kept_part_of(TOKEN_CACHE_BYTES_FULL, room, front_count),
        .conn_request_bytes = part_of(CONN_BYTES_FULL, room, 1),
        .conn_unread_bytes = part_of(CONN_BYTES_FULL, room, 1),
        .socket_unsent_bytes = stalled_part_of(memory_bytes, SOCKET_UNSENT_PARTS),
        .crowded_bytes = stalled_part_of(memory_bytes, CROWDED_PARTS),
    };
    struct bound_share share;
    for (unsigned i = 0; bounds_share(i, memory_bytes, &share); i++)
        if (shares[i].offset != NOWHERE)
            memcpy((char *)self + shares[i].offset, &share.bytes, sizeof(share.bytes));
    self->unread.max_bytes = self->unsent.max_bytes;
    self->conn_request_bytes = MIN(self->conn_request_bytes, self->requests.max_bytes / 2);
    list_init(&self->request_line.fronts);
    list_init(&self->large.waiting);
}

size_t shared_bound_update(struct shared_bound *self, size_t *reported_bytes, size_t bytes)
{
    size_t before = *reported_bytes;
    if (bytes > before + REPORT_STEP_BYTES || before > bytes + REPORT_STEP_BYTES ||
        (bytes == 0 && before != 0)) {
        /* If the front uses less than before, the difference wraps around and so subtracts. */
        atomic_fetch_add(&self->used_bytes, bytes - before); /* ordered before is_paused is read */
        *reported_bytes = bytes;
    }
    return atomic_load_explicit(&self->used_bytes, memory_order_relaxed) - *reported_bytes;
}

size_t bounds_load(const struct bounds *self, struct shared_bound *bound, size_t *reported_bytes,
                   size_t bytes)
{
    size_t all_bytes = bytes + shared_bound_update(bound, reported_bytes, bytes);
    return MIN(all_bytes, bytes * self->front_count);
}

void bound_line_move(struct bound_line *self, struct list *node, bool waits)
{
    pthread_mutex_lock(&self->lock);
    list_remove(node);
    if (waits)
        list_push(&self->fronts, node);
    self->first = list_empty(&self->fronts) ? NULL : self->fronts.next;
    pthread_mutex_unlock(&self->lock);
}

bool bounds_are_congested(const struct bounds *self)
{
    size_t request_bytes = self->requests.used_bytes;
    size_t excess_bytes = request_bytes - MIN(request_bytes, self->requests.max_bytes);
    return excess_bytes + self->waiting.used_bytes >= self->waiting.max_bytes;
}
