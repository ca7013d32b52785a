#include "tls/acceptor.h"

#include "base/check.h"
#include "base/clock.h"
#include "tls/name_check.h"
#include "tls/socket_internal.h"
#include "tls/verify.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/param.h>

#define SILENCE_MS       10000
#define HANDSHAKE_MS     20000 /* as long as gRPC's clients wait */
#define HANDSHAKES_MAX   512
#define STEPS_PER_THREAD 16 /* that may wait for a thread when a handshake begins */
#define PATIENCE_MS      1000
#define PAUSE_MS         10000 /* a client that is silent for longer is not just busy */
#define BURST_MS         500
#define LATECOMERS_MAX   64 /* so many can overtake a burst in the queue */
#define QUEUE_POLL_MS    100
#define SLICE_NS         500000
#define CHECKS_MAX       256 /* that wait for a name server */

/* In the order in which connections are given up if there are too many. */
enum phase { SILENT, QUEUED, STALLED, HANDSHAKE, ADDRESS_CHECK, PHASES };

struct arrival {
    struct tls_acceptor *acceptor;
    const struct tls_port *port;
    struct io_address from;
    struct io_socket socket;
    struct io_timer deadline;
    enum phase phase;
    uint64_t since_ms; /* in this phase */
    struct list node;  /* among those of its phase, oldest first */
    struct address_check *check;
};

struct address_check {
    struct tls_name_check lookups;
    struct arrival *arrival;
    struct buf names;
    struct tls_reason reason;
};

struct tls_acceptor {
    struct tls_acceptor_config config;
    struct io_workers *workers;
    struct tls_name_checker names;
    struct io_stage stage;
    struct io_timer queue_timer;
    bool queue_timer_set;
    bool newest_is_next;
    unsigned newest_owed;      /* places that go to the newest connections out of turn */
    uint64_t patient_until_ms; /* no handshake loses its place before */
    uint64_t wary_until_ms;    /* until then, stalled clients are not expected to finish */
    struct list ready;
    struct list arrivals[PHASES];
    unsigned counts[PHASES], count;
};

static struct arrival *oldest(struct tls_acceptor *self, enum phase phase)
{
    return LIST_ENTRY(self->arrivals[phase].next, struct arrival, node);
}

static void enter(struct arrival *self, enum phase phase)
{
    self->phase = phase;
    self->since_ms = io_loop_now_ms(self->acceptor->config.loop);
    self->acceptor->counts[phase]++;
    self->acceptor->count++;
    list_push(&self->acceptor->arrivals[phase], &self->node);
}

static void leave(struct arrival *self)
{
    self->acceptor->counts[self->phase]--;
    self->acceptor->count--;
    list_remove(&self->node);
}

static void move_to(struct arrival *self, enum phase phase)
{
    leave(self);
    enter(self, phase);
}

static bool has_waited_long(const struct arrival *self)
{
    return io_loop_now_ms(self->acceptor->config.loop) >= self->since_ms + PATIENCE_MS;
}

static bool may_set_aside(const struct tls_acceptor *self)
{
    return self->counts[STALLED] < self->config.stalled_max;
}

static void become_wary(struct tls_acceptor *self)
{
    self->wary_until_ms = io_loop_now_ms(self->config.loop) + HANDSHAKE_MS;
}

/* ---- The ways out ------------------------------------------------------------------------ */

static void arrival_free(struct arrival *self)
{
    if (self->check) {
        tls_name_check_cancel(&self->check->lookups);
        buf_done(&self->check->names);
        free(self->check);
    }
    io_loop_timer_stop(self->acceptor->config.loop, &self->deadline);
    io_socket_close(&self->socket);
    leave(self);
    free(self);
}

static void hand_over(struct arrival *self)
{
    const struct tls_port *port = self->port;
    struct tls_session *session = self->socket.transport_state;
    int fd = io_socket_release(&self->socket);
    arrival_free(self);
    port->accepted(port->ctx, fd, session);
}

static void reject(struct arrival *self, err why, const char *reason)
{
    const struct tls_engine *engine = tls_socket_engine(&self->socket);
    const char *name =
        engine && engine->ssl ? SSL_get_servername(engine->ssl, TLSEXT_NAMETYPE_host_name) : NULL;
    self->port->rejected(self->port->ctx, &self->from, name ? name : "", why, reason);
    /* The client may have sent its request already. A reset would take the alert away. */
    if (err_is(why, ERR_MISMATCH))
        io_socket_part(&self->socket);
    arrival_free(self);
}

static void on_deadline(void *ctx)
{
    struct arrival *self = ctx;
    if (self->phase == STALLED && !may_set_aside(self->acceptor))
        become_wary(self->acceptor);
    reject(self, ERR_TIMED_OUT,
           self->phase == SILENT ? "tls: the handshake was not finished within 10s"
                                 : "tls: the handshake was not finished within 20s");
}

/* ---- The address check ------------------------------------------------------------------- */

static void names_checked(struct tls_name_check *lookups, bool belongs)
{
    struct address_check *check = LIST_ENTRY(lookups, struct address_check, lookups);
    if (belongs)
        hand_over(check->arrival);
    else
        reject(check->arrival, ERR_MISMATCH, check->reason.text);
}

static void check_names(struct arrival *self)
{
    static const char too_many[] = "tls: too many connections wait for the name server";
    struct tls_acceptor *acceptor = self->acceptor;
    /* The oldest one's client is the most likely to have given up. */
    if (acceptor->counts[ADDRESS_CHECK] >= CHECKS_MAX)
        reject(oldest(acceptor, ADDRESS_CHECK), ERR_LIMIT, too_many);
    io_loop_timer_stop(acceptor->config.loop, &self->deadline);
    io_socket_want(&self->socket, 0);
    move_to(self, ADDRESS_CHECK);
    self->check->lookups = (struct tls_name_check){.ip = io_address_ip(&self->from),
                                                   .names = buf_bytes(&self->check->names),
                                                   .done = names_checked};
    if (!err_ok(tls_name_check_start(&self->check->lookups, &acceptor->names)))
        reject(self, ERR_LIMIT, too_many);
}

static void check_address(struct arrival *self, X509 *leaf)
{
    struct address_check *check = self->check = calloc(1, sizeof(*check));
    CHECK(check);
    check->arrival = self;
    buf_init(&check->names, 0);
    err e = tls_verify_address(leaf, &self->from, &check->names, &check->reason);
    if (err_is(e, ERR_AGAIN))
        check_names(self);
    else
        names_checked(&check->lookups, err_ok(e));
}

/* ---- The way in -------------------------------------------------------------------------- */

/* Slow clients that finish are only busy, and more handshakes would slow them further. Each earns
 * just its share of the time that all places have, so that a few cannot shield stalled ones. */
static void extend_patience(struct tls_acceptor *self)
{
    uint64_t now_ms = io_loop_now_ms(self->config.loop);
    if (self->patient_until_ms < now_ms)
        self->patient_until_ms = now_ms;
    if (self->patient_until_ms < now_ms + PATIENCE_MS)
        self->patient_until_ms += HANDSHAKE_MS / HANDSHAKES_MAX;
}

/* While the queue waits for stalled clients, its oldest connections are likely to stall too. They
 * would soon hold every place that prompt clients leave, and keep further prompt ones out. */
static void pass_place_on(struct tls_acceptor *self)
{
    if (!may_set_aside(self) && self->newest_owed < self->counts[QUEUED])
        self->newest_owed++;
}

static void on_handshake_end(struct arrival *self)
{
    err e = self->socket.error;
    if (!err_ok(e)) {
        const char *failure = tls_socket_failure(&self->socket);
        reject(self, e, failure ? failure : "EOF");
        return;
    }
    if (self->phase == STALLED || has_waited_long(self))
        extend_patience(self->acceptor);
    else
        pass_place_on(self->acceptor);
    /* Nothing answers the client's last handshake message. A client with Nagle's algorithm would
     * hold its request back for 40 ms, until the delayed acknowledgement. */
    (void)setsockopt(self->socket.fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
    X509 *leaf = sk_X509_value(tls_socket_engine(&self->socket)->remote.chain, 0);
    if (leaf && self->port->check_address)
        check_address(self, leaf);
    else
        hand_over(self);
}

/* A gRPC client gets an alert, from which our own client tells its user what is wrong. HTTP/1.1
 * gets no byte, as from etcd: scripts take any answer that curl accepts for a healthy member. */
static void reject_plain_text(struct arrival *self, struct bytes first)
{
    static const uint8_t alert[] = {
        SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL, SSL3_AD_UNEXPECTED_MESSAGE};
    if (bytes_equal(first, BYTES_LIT("PRI ")))
        (void)send(self->socket.fd, alert, sizeof(alert), MSG_NOSIGNAL);
    reject(self, ERR_MISMATCH, "tls: first record does not look like a TLS handshake");
}

static void on_first_bytes(struct arrival *self)
{
    uint8_t first[4];
    ssize_t len = recv(self->socket.fd, first, sizeof(first), MSG_PEEK);
    if (len < 0 && (errno == EAGAIN || errno == EINTR) && !self->socket.broken)
        return;
    if (len <= 0 || self->socket.broken) {
        reject(self, ERR_CLOSED, "EOF");
    } else if (first[0] == SSL3_RT_HANDSHAKE) {
        io_socket_want(&self->socket, 0);
        io_loop_timer_stop(self->acceptor->config.loop, &self->deadline);
        move_to(self, QUEUED);
    } else if (self->port->plain_too) {
        hand_over(self);
    } else {
        reject_plain_text(self, bytes_of(first, (size_t)len));
    }
}

/* ---- The queue --------------------------------------------------------------------------- */

/* A new client overtakes a burst. In a steady stream it is soon no longer the newest, and would
 * wait until the stalled clients are given up. */
static bool queue_keeps_growing(struct tls_acceptor *self, uint64_t stalled_at_ms)
{
    if (self->counts[QUEUED] <= LATECOMERS_MAX)
        return false;
    struct list *node = self->arrivals[QUEUED].prev;
    for (unsigned i = 0; i < LATECOMERS_MAX; i++)
        node = node->prev;
    return LIST_ENTRY(node, struct arrival, node)->since_ms >
           MAX(stalled_at_ms, oldest(self, QUEUED)->since_ms + BURST_MS);
}

/* If no more handshakes can be set aside: whether the queue waits for this one. */
static bool is_worth_waiting_for(const struct arrival *arrival)
{
    struct tls_acceptor *self = arrival->acceptor;
    uint64_t now_ms = io_loop_now_ms(self->config.loop);
    return self->counts[STALLED] + self->counts[QUEUED] <= self->config.storm_max &&
           now_ms < arrival->since_ms + PAUSE_MS && now_ms >= self->wary_until_ms &&
           !queue_keeps_growing(self, arrival->since_ms + PATIENCE_MS);
}

/* Clients that begin a handshake and fall silent would otherwise hold all places for 20 s. While
 * the queue waits for them, each call still frees one place, so that new clients get in. That
 * exceeds stalled_max by HANDSHAKE_MS / QUEUE_POLL_MS at most. */
static void set_stalled_aside(void *ctx)
{
    struct tls_acceptor *self = ctx;
    self->queue_timer_set = false;
    if (io_loop_now_ms(self->config.loop) < self->patient_until_ms)
        return;
    LIST_FOREACH_SAFE (node, after, &self->arrivals[HANDSHAKE]) {
        struct arrival *arrival = LIST_ENTRY(node, struct arrival, node);
        if (self->counts[HANDSHAKE] + self->counts[QUEUED] <= HANDSHAKES_MAX ||
            !has_waited_long(arrival))
            return;
        if (may_set_aside(self)) {
            move_to(arrival, STALLED);
        } else if (is_worth_waiting_for(arrival)) {
            move_to(arrival, STALLED);
            return;
        } else {
            become_wary(self);
            reject(arrival, ERR_LIMIT, "tls: the handshake was too slow while others waited");
        }
    }
}

static bool client_has_left(const struct arrival *self)
{
    return poll(&(struct pollfd){.fd = self->socket.fd, .events = POLLRDHUP}, 1, 0) > 0;
}

/* The two ends of the queue take turns. The oldest alone may all be about to give up, so that no
 * handshake would finish. The newest alone could starve the others. */
static void begin_next(struct tls_acceptor *self)
{
    const struct list *queue = &self->arrivals[QUEUED];
    struct list *node = self->newest_owed || self->newest_is_next ? queue->prev : queue->next;
    struct arrival *arrival = LIST_ENTRY(node, struct arrival, node);
    if (self->newest_owed)
        self->newest_owed = MIN(self->newest_owed, self->counts[QUEUED]) - 1;
    else
        self->newest_is_next = !self->newest_is_next;
    if (has_waited_long(arrival) && client_has_left(arrival)) {
        reject(arrival, ERR_CLOSED, "EOF");
        return;
    }
    move_to(arrival, HANDSHAKE);
    io_loop_timer_after(self->config.loop, &arrival->deadline, HANDSHAKE_MS);
    tls_socket_serve(&arrival->socket, self->config.context, self->workers, arrival->port->http2);
}

static bool has_work(const struct tls_acceptor *self)
{
    return !list_empty(&self->ready) ||
           (self->counts[QUEUED] > 0 && self->counts[HANDSHAKE] < HANDSHAKES_MAX &&
            io_workers_queued(self->workers) < STEPS_PER_THREAD * self->config.threads);
}

static void work_once(struct tls_acceptor *self)
{
    struct io_socket *socket = io_socket_take_ready(&self->ready);
    struct arrival *arrival = socket ? socket->owner : NULL;
    if (!arrival) {
        begin_next(self);
    } else if (arrival->phase == SILENT) {
        on_first_bytes(arrival);
    } else if (arrival->phase == HANDSHAKE || arrival->phase == STALLED) {
        CHECK(!socket->handshaking);
        on_handshake_end(arrival);
    }
}

static bool run(void *ctx)
{
    struct tls_acceptor *self = ctx;
    if (!has_work(self) && self->counts[QUEUED] == 0)
        return false;
    for (uint64_t end_ns = clock_mono_ns() + SLICE_NS; has_work(self) && clock_mono_ns() < end_ns;)
        work_once(self);
    if (self->counts[QUEUED] > 0 && !self->queue_timer_set) {
        self->queue_timer_set = true;
        io_loop_timer_after(self->config.loop, &self->queue_timer, QUEUE_POLL_MS);
    }
    return has_work(self);
}

void tls_acceptor_add(struct tls_acceptor *self, const struct tls_port *port, int fd,
                      const struct io_address *from)
{
    for (enum phase phase = 0; phase < PHASES; phase++)
        if (self->count >= self->config.connections_max && self->counts[phase] > 0)
            reject(oldest(self, phase), ERR_LIMIT,
                   "tls: too many connections wait for a handshake");
    struct arrival *arrival = malloc(sizeof(*arrival));
    CHECK(arrival);
    *arrival =
        (struct arrival){.acceptor = self, .port = port, .from = *from, .socket.owner = arrival};
    if (!err_ok(io_socket_adopt(&arrival->socket, self->config.loop, fd, &self->ready))) {
        free(arrival);
        return;
    }
    io_timer_init(&arrival->deadline, on_deadline, arrival);
    io_loop_timer_after(self->config.loop, &arrival->deadline, SILENCE_MS);
    enter(arrival, SILENT);
}

/* ---- Life -------------------------------------------------------------------------------- */

err tls_acceptor_new(const struct tls_acceptor_config *config, struct tls_acceptor **ret_acceptor)
{
    struct io_workers *workers;
    TRY(io_workers_new(config->threads, &workers));
    struct tls_acceptor *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct tls_acceptor){.config = *config,
                                  .workers = workers,
                                  .stage = {.order = config->stage_order, .run = run, .ctx = self}};
    tls_name_checker_init(&self->names, config->loop);
    list_init(&self->ready);
    for (enum phase phase = 0; phase < PHASES; phase++)
        list_init(&self->arrivals[phase]);
    io_timer_init(&self->queue_timer, set_stalled_aside, self);
    io_loop_stage_add(config->loop, &self->stage);
    *ret_acceptor = self;
    return OK;
}

void tls_acceptor_clear(struct tls_acceptor *self)
{
    for (enum phase phase = 0; self && phase < PHASES; phase++) {
        LIST_FOREACH_SAFE (node, after, &self->arrivals[phase])
            arrival_free(LIST_ENTRY(node, struct arrival, node));
    }
}

void tls_acceptor_free(struct tls_acceptor *self)
{
    if (!self)
        return;
    tls_acceptor_clear(self);
    io_loop_timer_stop(self->config.loop, &self->queue_timer);
    io_loop_stage_remove(self->config.loop, &self->stage);
    io_workers_free(self->workers);
    tls_name_checker_done(&self->names);
    free(self);
}
