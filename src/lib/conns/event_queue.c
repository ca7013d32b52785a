#include "conns/event_queue.h"

#include "base/clock.h"
#include "conns/client_conns.h"

#include <sys/param.h>
#include <time.h>

/* About a slice of the loop. */
constexpr unsigned CONNS_PER_PASS = 200;
/* Times count in rounds: what it takes to write each connection of the queue once. The cost of a
 * write is measured, because it differs fivefold between hosts. */
constexpr uint64_t WRITE_NS_FIRST = 5'000;
constexpr uint64_t WRITE_NS_MAX = 15'000; /* other output of the same pass is measured too */
constexpr unsigned MEASURED_CONNS_MIN = 32;
/* Events that come within this many tenths of a round after the last write wait for the end of the
 * period. Slower ones would seldom get company. */
constexpr uint64_t BUSY_TENTHS = 25;
constexpr uint64_t PERIOD_ROUNDS = 4;
constexpr uint64_t PERIOD_NS_MIN = NS_PER_MS; /* the loop's timers cannot keep a shorter one */
/* The longest wait for an owner that is behind. */
constexpr uint64_t BEHIND_ROUNDS = 16;
/* No wait is longer, however many connections make a round. */
constexpr uint64_t WAIT_NS_MAX = 250 * NS_PER_MS;
/* A longer write saves little more. */
constexpr size_t CONN_BYTES_MAX = 32 << 10;
/* The queue's part of the bound on unsent responses. From a quarter on, streams would be cut short
 * as if their clients did not read (rpc_limits.crowded_bytes). */
constexpr size_t BOUND_PARTS = 8;

static struct client_conn *first_of(const struct list *conns)
{
    return list_empty(conns) ? NULL : LIST_ENTRY(conns->next, struct client_conn, event_node);
}

bool event_queue_accepts(const struct client_conn *conn)
{
    return list_empty(&conn->output_node) && conn->writable;
}

/* A stream must also stay writable, or its watchers would have to catch up from the history. */
static bool holds_too_much(const struct client_conn *conn)
{
    const struct client_conns *set = conn->set;
    const struct bounds *bounds = set->config.bounds;
    size_t bytes = rpc_conn_unsent_bytes(conn->rpc) + conn->held_bytes;
    return bytes >= MIN(CONN_BYTES_MAX, rpc_pool_call_unsent_bytes_max(set->pool)) ||
           (uint64_t)bytes * set->events.count * bounds->front_count * BOUND_PARTS >
               bounds->unread.max_bytes;
}

void event_queue_add(struct client_conn *conn)
{
    struct event_queue *self = &conn->set->events;
    if (conn->closing || holds_too_much(conn))
        return;
    list_remove(&conn->output_node);
    rpc_conn_postpone(conn->rpc);
    if (!list_empty(&conn->event_node))
        return;
    list_push(&self->prompt, &conn->event_node);
    conn->events_since_ns = self->clock_ns ?: (self->clock_ns = clock_mono_ns());
    self->count++;
}

/* When the first connection of the list is to be written; never if it has none. */
static uint64_t due_ns(const struct event_queue *self, const struct list *conns)
{
    const struct client_conn *first = first_of(conns);
    if (!first)
        return UINT64_MAX;
    uint64_t round_ns = self->count * self->write_ns;
    if (self->is_behind)
        return first->events_since_ns + MIN(BEHIND_ROUNDS * round_ns, WAIT_NS_MAX);
    bool waits = PERIOD_ROUNDS * round_ns >= PERIOD_NS_MIN &&
                 first->events_since_ns <= first->events_sent_ns + round_ns * BUSY_TENTHS / 10;
    return waits ? first->events_sent_ns + MIN(PERIOD_ROUNDS * round_ns, WAIT_NS_MAX) : 0;
}

static void pace_busy_conns(struct event_queue *self, uint64_t now_ns)
{
    struct client_conn *first;
    while (!self->is_behind && (first = first_of(&self->prompt)) &&
           due_ns(self, &self->prompt) > now_ns) {
        list_remove(&first->event_node);
        list_push(&self->paced, &first->event_node);
    }
}

/* NULL if none is due. The two lists take turns, so that neither starves. */
static struct client_conn *next_due(struct event_queue *self, uint64_t now_ns)
{
    pace_busy_conns(self, now_ns);
    bool is_prompt_due = due_ns(self, &self->prompt) <= now_ns;
    if (due_ns(self, &self->paced) <= now_ns && (!is_prompt_due || self->released % 2))
        return first_of(&self->paced);
    return is_prompt_due ? first_of(&self->prompt) : NULL;
}

/* Unlike the time of day, it stands still while another process has the processor. */
static uint64_t thread_cpu_ns(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)(now.tv_sec * NS_PER_S + now.tv_nsec);
}

void event_queue_release(struct client_conns *set)
{
    struct event_queue *self = &set->events;
    self->released = 0;
    if (self->count == 0)
        return;
    uint64_t now_ns = clock_mono_ns();
    struct client_conn *conn;
    while (self->released < CONNS_PER_PASS && (conn = next_due(self, now_ns))) {
        conn->events_sent_ns = now_ns;
        client_conn_leave_event_queue(conn);
        client_conn_has_output(conn);
        self->released++;
    }
    if (self->released >= MEASURED_CONNS_MIN)
        self->released_cpu_ns = thread_cpu_ns();
}

bool event_queue_arm(struct client_conns *set)
{
    struct event_queue *self = &set->events;
    self->clock_ns = 0;
    if (self->released >= MEASURED_CONNS_MIN) {
        uint64_t write_ns = (thread_cpu_ns() - self->released_cpu_ns) / self->released;
        self->write_ns = (3 * self->write_ns + MIN(write_ns, WRITE_NS_MAX)) / 4;
    }
    if (self->count == 0)
        return false;
    uint64_t now_ns = clock_mono_ns();
    pace_busy_conns(self, now_ns);
    uint64_t at_ns = MIN(due_ns(self, &self->prompt), due_ns(self, &self->paced));
    if (at_ns > now_ns)
        io_loop_timer_after(set->config.loop, &self->timer, (at_ns - now_ns) / NS_PER_MS + 1);
    return at_ns <= now_ns;
}

static void cause_pass(void *ctx)
{
}

void event_queue_init(struct client_conns *set)
{
    list_init(&set->events.prompt);
    list_init(&set->events.paced);
    set->events.write_ns = WRITE_NS_FIRST;
    io_timer_init(&set->events.timer, cause_pass, set);
}

void event_queue_done(struct client_conns *set)
{
    io_loop_timer_stop(set->config.loop, &set->events.timer);
}
