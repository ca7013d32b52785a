#include "conns/bounds.h"

#include "base/array.h"
#include "base/check.h"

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
#define WINDOWS_PARTS 16
#define LOANS_PARTS   8
/* Likewise for sorting. */
#define SORT_PARTS 64

/* The common share, in 32nds of the memory limit. Each bound that draws on it fits into it. */
#define COMMON_PORTIONS 9
#define COMMON_PARTS    32
/* Of these, queues leave one, so that a crowd slows no work and keeps out no watcher. */
#define QUEUES_LEAVE 1
/* What lasts leaves this much, or a third if that is less. It gives nothing back to a crowd that
 * connects later, and a small container has no other reserve. */
#define LASTING_LEAVE_BYTES (12 * MIB)
/* What a further front takes under load, for its buffers and tables and in malloc's caches. It
 * comes out of the common share, up to half of that. */
#define FRONT_BYTES ((size_t)512 << 10)
/* Connections draw up to this part of the limit, so that idle ones leave the others enough. */
#define CONNECTIONS_PARTS 8
/* The part of the limit of which a queue or a lasting bound is sure. */
#define SURE_PARTS 128

/* Parts of the memory limit for each client that does not read: 16 KiB and 4 KiB of 256 MiB. */
#define SOCKET_UNSENT_PARTS 16384
#define CROWDED_PARTS       65536
#define STALLED_BYTES_MIN   ((size_t)4 << 10)

#define WATCHERS_BYTES_FULL (4096 * MIB)
#define COPIES_BYTES_FULL   (128 * MIB)
#define STATUS_BYTES        (32 * MIB)
#define CONN_BYTES_FULL     (64 * MIB)
#define REPORT_STEP_BYTES   ((size_t)32 << 10)
#define DIGEST_FACTOR       UINT64_C(0x9e3779b97f4a7c15)
/* No bound shrinks below the headers and windows of a few calls. */
#define BOUND_BYTES_MIN ((size_t)512 << 10)

/* One of `parts` equal parts of a bound, if ALL_BYTES_FULL shrinks to space_bytes. */
static size_t part_of(size_t full_bytes, uint64_t space_bytes, unsigned parts)
{
    size_t bytes = (size_t)(full_bytes * space_bytes / ALL_BYTES_FULL / parts);
    return bytes > BOUND_BYTES_MIN ? bytes : BOUND_BYTES_MIN;
}

/* Without BOUND_BYTES_MIN, which many fronts would multiply. */
static size_t kept_part_of(size_t full_bytes, uint64_t space_bytes, unsigned front_count)
{
    return MIN(FRONTS_FEW * full_bytes * space_bytes / ALL_BYTES_FULL / front_count, full_bytes);
}

static uint64_t space_in(uint64_t memory_bytes)
{
    return memory_bytes / 2 < ALL_BYTES_FULL ? memory_bytes / 2 : ALL_BYTES_FULL;
}

static size_t common_in(uint64_t memory_bytes)
{
    if (memory_bytes == UINT64_MAX)
        return SIZE_MAX;
    return (size_t)MIN(memory_bytes / COMMON_PARTS * COMMON_PORTIONS, SIZE_MAX);
}

static size_t lasting_leave_of(size_t common_bytes)
{
    return MIN(common_bytes / 3, LASTING_LEAVE_BYTES);
}

static size_t watchers_in(size_t full_bytes, uint64_t memory_bytes)
{
    size_t common_bytes = common_in(memory_bytes);
    size_t bytes = MIN(memory_bytes / 4, common_bytes - lasting_leave_of(common_bytes));
    return MIN(MAX(bytes, BOUND_BYTES_MIN), full_bytes);
}

static size_t stalled_part_of(uint64_t memory_bytes, unsigned parts)
{
    return memory_bytes / parts > STALLED_BYTES_MIN ? memory_bytes / parts : STALLED_BYTES_MIN;
}

size_t bounds_fit(size_t full_bytes, uint64_t memory_bytes)
{
    return part_of(full_bytes, space_in(memory_bytes), 1);
}

static size_t half_of(size_t full_bytes, uint64_t memory_bytes)
{
    return bounds_fit(full_bytes, memory_bytes) / 2;
}

static size_t waiting_bodies_in(size_t full_bytes, uint64_t memory_bytes)
{
    return (size_t)(space_in(memory_bytes) / 4 * 3);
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

static size_t sorts_in(size_t full_bytes, uint64_t memory_bytes)
{
    return MIN(bounds_fit(full_bytes, memory_bytes), limit_part_of(memory_bytes, SORT_PARTS));
}

static size_t connections_in(size_t full_bytes, uint64_t memory_bytes)
{
    return limit_part_of(memory_bytes, CONNECTIONS_PARTS);
}

static size_t fixed(size_t full_bytes, uint64_t memory_bytes)
{
    return full_bytes;
}

#define AT(field) offsetof(struct bounds, field)
#define NOWHERE   SIZE_MAX

enum share_kind {
    SHARE_OWN, /* sure of all its bytes */
    /* These draw on the common share for what exceeds their sure bytes. */
    SHARE_WORK,    /* sure of half, because it empties the queues */
    SHARE_QUEUE,   /* gives its memory back as its requests go on */
    SHARE_LASTING, /* keeps it for as long as its clients like */
    /* Takes it without asking, even when the common share is used up. So what lasts need not yield
     * to it, which would only refuse the clients that came later. */
    SHARE_COUNTED,
    /* Gets what all others leave unused of the total, and must give that back at once. */
    SHARE_REST,
};

/* Every bound on memory that no other bound includes. A test compares docs/internals/overload.md
 * with this table. */
static const struct share {
    const char *purpose;
    const char *label; /* in the metrics */
    size_t offset;     /* of its struct shared_bound; NOWHERE if it has no counter here */
    size_t full_bytes;
    size_t (*fit)(size_t full_bytes, uint64_t memory_bytes);
    enum share_kind kind;
    unsigned cost; /* the bytes of memory for each byte that it counts */
} shares[] = {
    {"gRPC requests from the first connections", NULL, NOWHERE, 0, windows_in, SHARE_OWN, 1},
    {"HTTP bodies that are arriving", "arriving_bodies", AT(bodies), BODIES_BYTES_FULL, bounds_fit,
     SHARE_OWN, 1},
    {"HTTP bodies that skip the queue", "passing_bodies", AT(passing_bodies), WAITING_BYTES_FULL,
     half_of, SHARE_OWN, 1},
    {"sorted ranges", NULL, NOWHERE, SORT_BYTES_FULL, sorts_in, SHARE_OWN, 1},
    {"unsorted ranges", NULL, NOWHERE, REMEMBERING_BYTES_FULL, bounds_fit, SHARE_OWN, 1},
    {"caches of the client threads", NULL, NOWHERE, FRONTS_FEW * CACHES_BYTES_FULL, bounds_fit,
     SHARE_OWN, 1},
    {"requests in progress", "requests", AT(requests), REQUEST_BYTES_FULL, bounds_fit, SHARE_WORK,
     1},
    {"large messages that are arriving", "arriving_large", AT(large.granted), LARGE_BYTES_FULL,
     large_in, SHARE_WORK, 1},
    {"queued gRPC requests", "queued_requests", AT(waiting), WAITING_BYTES_FULL, bounds_fit,
     SHARE_QUEUE, 1},
    {"gRPC requests from further connections", "further_requests", AT(loans), 0, loans_in,
     SHARE_QUEUE, 1},
    {"small messages that are arriving", "arriving_small", AT(arriving), ARRIVING_BYTES_FULL,
     bounds_fit, SHARE_QUEUE, 1},
    {"large messages that arrive slowly", "arriving_slowly", AT(large.aside), LARGE_BYTES_FULL,
     aside_in, SHARE_LASTING, 1},
    /* Decoded, encoded again, and as an entry; each without base64. */
    {"large HTTP bodies in progress", "large_bodies", AT(posted), WAITING_BYTES_FULL, bounds_fit,
     SHARE_QUEUE, 2},
    {"queued HTTP bodies", "queued_bodies", AT(waiting_bodies), 0, waiting_bodies_in, SHARE_REST,
     1},
    {"unsent responses", "responses", AT(unread), UNSENT_BYTES_FULL, bounds_fit, SHARE_QUEUE, 1},
    {"responses from a replaced store", "rescued_responses", AT(copies), COPIES_BYTES_FULL,
     bounds_fit, SHARE_QUEUE, 1},
    {"responses of the status page", "status_page", AT(status), STATUS_BYTES, fixed, SHARE_QUEUE,
     1},
    /* Beside its request, a stream has the state of HTTP/2 and of its service. */
    {"streams and lock waiters", "streams", AT(resting), RESTING_BYTES_FULL, bounds_fit,
     SHARE_LASTING, 3},
    {"watchers", "watchers", AT(watchers), WATCHERS_BYTES_FULL, watchers_in, SHARE_LASTING, 1},
    {"connections", "connections", AT(connections), 0, connections_in, SHARE_COUNTED, 1},
};
#define SHARE_COUNT COUNT(shares)

static struct shared_bound *bound_of(const struct bounds *self, const struct share *share)
{
    return (struct shared_bound *)((uintptr_t)self + share->offset);
}

static size_t common_beside(unsigned front_count, uint64_t memory_bytes)
{
    size_t bytes = common_in(memory_bytes);
    return bytes == SIZE_MAX ? bytes : bytes - MIN((front_count - 1) * FRONT_BYTES, bytes / 2);
}

static size_t sure_part_of(size_t bytes, enum share_kind kind, uint64_t memory_bytes)
{
    if (kind == SHARE_COUNTED)
        return 0;
    if (kind == SHARE_OWN || memory_bytes == UINT64_MAX)
        return bytes;
    return kind == SHARE_WORK ? bytes / 2 : MIN(bytes, limit_part_of(memory_bytes, SURE_PARTS));
}

bool bounds_share(unsigned number, uint64_t memory_bytes, struct bound_share *ret_share)
{
    if (number >= SHARE_COUNT)
        return false;
    const struct share *share = &shares[number];
    size_t bytes = share->fit(share->full_bytes, memory_bytes) * share->cost;
    *ret_share =
        (struct bound_share){share->purpose, bytes, sure_part_of(bytes, share->kind, memory_bytes)};
    return true;
}

uint64_t bounds_total(uint64_t memory_bytes)
{
    if (memory_bytes == UINT64_MAX)
        return UINT64_MAX;
    uint64_t sure_bytes = 0, drawn_bytes = 0;
    struct bound_share share;
    for (unsigned i = 0; bounds_share(i, memory_bytes, &share); i++) {
        sure_bytes += share.sure_bytes;
        drawn_bytes += share.bytes - share.sure_bytes;
    }
    return sure_bytes + MIN(drawn_bytes, common_in(memory_bytes) + connections_in(0, memory_bytes));
}

bool bounds_use(const struct bounds *self, unsigned number, struct bound_use *ret_use)
{
    for (const struct share *share = shares; share < shares + SHARE_COUNT; share++) {
        if (share->offset == NOWHERE || number-- > 0)
            continue;
        const struct shared_bound *bound = bound_of(self, share);
        size_t max_bytes = bound->max_bytes;
        *ret_use = (struct bound_use){share->label, bound->used_bytes * share->cost,
                                      max_bytes * share->cost};
        return true;
    }
    return false;
}

/* The memory that a bound has drawn from the common share. */
static size_t drawn_by(const struct bounds *self, const struct share *share)
{
    if (share->kind == SHARE_OWN || share->kind == SHARE_REST)
        return 0;
    const struct shared_bound *bound = bound_of(self, share);
    size_t used_bytes = bound->used_bytes;
    /* Messages in windows and on loan count as `waiting` too, but have rows of their own. */
    if (share->kind == SHARE_COUNTED || bound == &self->waiting)
        used_bytes = MIN(used_bytes, bound->alone_bytes);
    return (used_bytes - MIN(used_bytes, bound->sure_bytes)) * share->cost;
}

static size_t held_by(const struct bounds *self, const struct share *share)
{
    if (share->offset == NOWHERE || share->kind == SHARE_REST)
        return 0;
    return bound_of(self, share)->used_bytes * share->cost;
}

static size_t left_of(size_t bytes, size_t taken_bytes)
{
    return bytes - MIN(bytes, taken_bytes);
}

uint64_t bounds_digest(const struct bounds *self)
{
    uint64_t digest = 0;
    for (const struct share *share = shares; share < shares + SHARE_COUNT; share++)
        if (share->offset != NOWHERE)
            digest = digest * DIGEST_FACTOR + bound_of(self, share)->used_bytes;
    return digest;
}

/* If two fronts race here, the next pass corrects the result. */
void bounds_rebalance(struct bounds *self)
{
    if (self->common_bytes == SIZE_MAX)
        return;
    size_t drawn_bytes[SHARE_COUNT], all_drawn_bytes = 0, counted_bytes = 0, all_held_bytes = 0;
    for (unsigned i = 0; i < SHARE_COUNT; i++) {
        all_drawn_bytes += drawn_bytes[i] = drawn_by(self, &shares[i]);
        counted_bytes += shares[i].kind == SHARE_COUNTED ? drawn_bytes[i] : 0;
        all_held_bytes += held_by(self, &shares[i]);
    }
    for (unsigned i = 0; i < SHARE_COUNT; i++) {
        const struct share *share = &shares[i];
        if (share->kind == SHARE_OWN || share->kind == SHARE_COUNTED)
            continue;
        size_t taken_bytes = all_drawn_bytes - drawn_bytes[i];
        if (share->kind == SHARE_QUEUE)
            taken_bytes += self->common_bytes / COMMON_PORTIONS * QUEUES_LEAVE;
        if (share->kind == SHARE_LASTING)
            taken_bytes = taken_bytes - counted_bytes + lasting_leave_of(self->common_bytes);
        size_t left_bytes = share->kind == SHARE_REST ? left_of(self->rest_bytes, all_held_bytes)
                                                      : left_of(self->common_bytes, taken_bytes);
        struct shared_bound *bound = bound_of(self, share);
        size_t max_bytes = MIN(bound->sure_bytes + left_bytes / share->cost, bound->alone_bytes);
        if (bound->max_bytes != max_bytes) /* or the fronts would fight over the cache line */
            bound->max_bytes = max_bytes;
    }
}

static void take_shares(struct bounds *self, uint64_t memory_bytes)
{
    struct bound_share share;
    for (unsigned i = 0; bounds_share(i, memory_bytes, &share); i++) {
        if (shares[i].offset == NOWHERE)
            continue;
        struct shared_bound *bound = bound_of(self, &shares[i]);
        bound->max_bytes = bound->alone_bytes = share.bytes / shares[i].cost;
        bound->sure_bytes = share.sure_bytes / shares[i].cost;
        self->rest_bytes += shares[i].kind == SHARE_REST ? 0 : share.sure_bytes;
    }
}

void bounds_init(struct bounds *self, unsigned front_count, uint64_t memory_bytes)
{
    CHECK(front_count > 0);
    uint64_t space = space_in(memory_bytes);
    /* These count items, or are parts of a share. */
    *self = (struct bounds){
        .front_count = front_count,
        .common_bytes = common_beside(front_count, memory_bytes),
        .window_bytes = windows_in(0, memory_bytes),
        .sort_bytes = sorts_in(SORT_BYTES_FULL, memory_bytes),
        .small_requests.max_bytes = part_of(REQUEST_BYTES_FULL, space, 2),
        .request_items.max_bytes = REQUESTS_MAX * BOUND_ITEM_BYTES,
        .request_line.lock = PTHREAD_MUTEX_INITIALIZER,
        .lease_items.max_bytes = LEASE_ASKS_MAX * BOUND_ITEM_BYTES,
        .large.lock = PTHREAD_MUTEX_INITIALIZER,
        .remembering_walks = (unsigned)(part_of(REMEMBERING_BYTES_FULL, space, front_count) /
                                        REMEMBERING_WALK_BYTES),
        .spare_block_bytes = kept_part_of(SPARE_BLOCK_BYTES_FULL, space, front_count),
        .spare_request_bytes = kept_part_of(SPARE_REQUEST_BYTES_FULL, space, front_count),
        .token_cache_bytes =
            MAX(kept_part_of(TOKEN_CACHE_BYTES_FULL, space, front_count), BOUND_BYTES_MIN),
        .conn_request_bytes = part_of(CONN_BYTES_FULL, space, 1),
        .conn_unread_bytes = part_of(CONN_BYTES_FULL, space, 1),
        .socket_unsent_bytes = stalled_part_of(memory_bytes, SOCKET_UNSENT_PARTS),
        .crowded_bytes = stalled_part_of(memory_bytes, CROWDED_PARTS),
    };
    take_shares(self, memory_bytes);
    self->rest_bytes += self->common_bytes + self->window_bytes; /* unused if there is no limit */
    self->unsent.max_bytes = self->unread.alone_bytes;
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
