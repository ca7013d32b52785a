/* Sends and serves lease requests that only the leader can answer.
 *
 *     peers_ask_leases ── queue ── line: POST /leases, /leases/internal ──> leader
 *                                    └─ answer ─> lease_answered, in the next input stage
 *     POST /leases, /leases/internal ──> lease_asked ─ … ─> peers_lease_reply ──> 200, 404, …
 *
 * A "line" is a reusable connection that carries one question at a time. When the leader changes,
 * lines drop their questions and turn to the new leader. A few lines suffice for a nearby leader.
 * While questions wait longer than LINE_WAIT_MS, each answer opens one more line.
 *
 * A leader whose apply is behind holds some questions for a second, and a lease could end while its
 * renewal waits behind them. So renewals go first, and a timer opens more lines for them.
 *
 * A failed question returns to the replica, which asks again. Questions beyond QUEUE_MAX or
 * SERVED_MAX fail at once.
 *
 * An answer about a lease or a promotion counts only with etcd's text, and from Coracle only
 * with our cluster's ID. Any web server answers 404, and a client gives up a lease that is
 * called expired. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "leasepb.pb-c.h"
#include "wire/decode.h"
#include "wire/encode.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#include <stdlib.h>

#define LINES            4u
#define LINES_MAX        256u
#define LINE_WAIT_MS     20
#define LINES_UNANSWERED 64u /* that the timer opens: fewer than the reserved descriptors */
#define QUEUE_MAX        LEASE_FORWARDS_MAX
#define SERVED_MAX       4096u
#define BODY_BYTES_MAX   ((size_t)64 << 10)
#define ANSWER_KEYS_MAX  ((size_t)8 << 20) /* bytes of keys in an answer */
#define PROTOBUF         "application/protobuf"
#define TIMED_OUT_TEXT   "waiting for node to catch up its applied index has timed out"
#define NOT_FOUND_TEXT   "lease not found"
#define LINE_IDLE_MS     30000

/* A question for the leader. */
struct question {
    struct list node;
    struct replica_lease_forward what;
    uint64_t since_ms;
    err error;
    struct replica_lease_answer answer;
};

struct line {
    struct peer_leases *leases;
    uint64_t peer_id; /* of the connection */
    struct peer_conn *conn;
    size_t url_at;
    struct question *question;
    uint64_t idle_since_ms;
};

/* A question from another member. */
struct lease_served {
    struct served served; /* first */
    int64_t lease_id;
    enum replica_lease_kind kind;
    bool keys;
};

struct peer_leases {
    struct peers *peers;
    struct list renewals, others; /* the queue, of struct question */
    unsigned queued;
    uint64_t leader_id;         /* of all questions in the queue and on the lines */
    struct list finished;       /* likewise, for the next input stage */
    struct io_timer wait_timer; /* runs while renewals are queued */
    struct line lines[LINES_MAX];
    struct served_list served;
};

/* ---- To the leader ---------------------------------------------------------------------- */

static void line_run(struct line *self);

static void question_end(struct peer_leases *self, struct question *question, err error)
{
    question->error = error;
    list_push(&self->finished, &question->node);
    peers_reports_later(self->peers);
}

static bool is_overdue(const struct peer_leases *self, const struct list *queue)
{
    return !list_empty(queue) &&
           io_loop_now_ms(self->peers->loop) >=
               LIST_ENTRY(queue->next, struct question, node)->since_ms + LINE_WAIT_MS;
}

/* One line more, if questions wait for too long. */
static void widen(struct peer_leases *self)
{
    if (!is_overdue(self, &self->renewals) && !is_overdue(self, &self->others))
        return;
    for (unsigned i = 0; i < LINES_MAX; i++) {
        if (self->lines[i].question)
            continue;
        line_run(&self->lines[i]);
        return;
    }
}

static void watch_renewals(struct peer_leases *self)
{
    if (!list_empty(&self->renewals) && !self->peers->shut_down)
        io_loop_timer_after(self->peers->loop, &self->wait_timer, LINE_WAIT_MS);
}

static void on_waited(void *ctx)
{
    struct peer_leases *self = ctx;
    for (unsigned i = 0; i < LINES_UNANSWERED && is_overdue(self, &self->renewals); i++)
        if (!self->lines[i].question)
            line_run(&self->lines[i]);
    watch_renewals(self);
}

static void line_end(struct line *self, err error)
{
    question_end(self->leases, TAKE(self->question), error);
    self->idle_since_ms = io_loop_now_ms(self->leases->peers->loop);
}

static void send_question(struct line *self)
{
    struct peers *peers = self->leases->peers;
    const struct replica_lease_forward *what = &self->question->what;
    struct http_header headers[REQUEST_HEADERS_MAX];
    static_assert(KEEP_ALIVE_FIELD_ID == TIME_TO_LIVE_FIELD_ID, "one encoding serves both");
    uint8_t ask[1 + VARINT_BYTES_MAX];
    uint8_t wrapped[sizeof(ask) + 2];
    bool alive = what->kind == LEASE_KEEP_ALIVE;
    struct bytes body = bytes_of(
        ask,
        (size_t)(wire_put_varint_field(ask, KEEP_ALIVE_FIELD_ID, (uint64_t)what->lease_id) - ask));
    if (!alive) /* LeaseInternalRequest around LeaseTimeToLiveRequest */
        body = bytes_of(
            wrapped, (size_t)(wire_put_message_field(wrapped, PEER_LEASE_FIELD_TIME_TO_LIVE, body) -
                              wrapped));
    err e = peer_conn_fetch(
        self->conn, &(struct http_fetch_start){
                        .method = BYTES_LIT("POST"),
                        .target = alive ? BYTES_LIT("/leases") : BYTES_LIT("/leases/internal"),
                        .headers = headers,
                        .header_count = peer_request_headers(peers, NULL, PROTOBUF, headers),
                        .body = body,
                        .timeout_ms = peers->read_timeout_ms});
    CHECK(err_ok(e)); /* only a usable connection comes here */
}

static err read_alive(struct bytes body, struct arena *arena, struct replica_lease_answer *answer)
{
    Etcdserverpb__LeaseKeepAliveResponse *response = NULL;
    TRY(wire_decode(&etcdserverpb__lease_keep_alive_response__descriptor, body, arena, NULL,
                    WIRE_OUT(&response), NULL));
    answer->ttl_s = response->ttl;
    return OK;
}

static err read_time_left(struct bytes body, struct arena *arena,
                          struct replica_lease_answer *answer)
{
    Leasepb__LeaseInternalResponse *response = NULL;
    TRY(wire_decode(&leasepb__lease_internal_response__descriptor, body, arena, NULL,
                    WIRE_OUT(&response), NULL));
    if (!response->leasetimetoliveresponse)
        return ERR_SYNTAX;
    answer->ttl_s = response->leasetimetoliveresponse->ttl;
    answer->granted_s = response->leasetimetoliveresponse->grantedttl;
    return OK;
}

/* Fails: ERR_REFUSED the leader cannot answer now; ERR_MISMATCH, or as the decoder: another server
 * has answered. */
static err read_answer(struct line *self)
{
    struct question *question = self->question;
    struct peer *leader = peers_find(self->leases->peers, self->peer_id);
    unsigned status = peer_conn_status(self->conn);
    struct bytes body = peer_conn_body(self->conn);
    bool alive = question->what.kind == LEASE_KEEP_ALIVE;
    if (!leader || !peer_is_answering(leader, self->conn))
        return ERR_MISMATCH;
    if (status == 404 && bytes_has_prefix(body, BYTES_LIT(NOT_FOUND_TEXT))) {
        question->answer.ttl_s = alive ? 0 : -1;
        return OK;
    }
    if (status == 400 || status == 408 || status == 500)
        return ERR_REFUSED;
    if (status != 200 || body.len == 0) /* an empty body would decode as a TTL of 0 */
        return ERR_MISMATCH;
    struct arena arena;
    arena_init(&arena, 1024);
    err e = alive ? read_alive(body, &arena, &question->answer)
                  : read_time_left(body, &arena, &question->answer);
    arena_done(&arena);
    return e;
}

static void on_opened(void *ctx, struct peer_conn *conn)
{
    (void)conn;
    line_run(ctx);
}

static void try_next_url(struct line *self)
{
    struct peer *peer = peers_find(self->leases->peers, self->peer_id);
    if (peer)
        peer_url_failed(peer, self->url_at);
}

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct line *self = ctx;
    if (self->conn != conn || !self->question)
        return;
    err e = err_ok(result) ? read_answer(self) : result;
    bool is_stranger = err_ok(result) && !err_ok(e) && !err_is(e, ERR_REFUSED);
    line_end(self, e);
    if (is_stranger)
        try_next_url(self);
    if (is_stranger || !err_ok(result) || !peer_conn_usable(conn))
        peer_conn_close(TAKE(self->conn));
    line_run(self);
    widen(self->leases);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct line *self = ctx;
    if (self->conn != conn)
        return;
    self->conn = NULL;
    if (self->question) {
        try_next_url(self);
        line_end(self, why);
    }
    line_run(self);
}

static const struct peer_conn_owner owner = {
    .opened = on_opened, .fetched = on_fetched, .closed = on_closed};

static void line_dial(struct line *self)
{
    struct peer *peer = peers_find(self->leases->peers, self->question->what.leader_id);
    self->peer_id = self->question->what.leader_id;
    self->conn = peer ? peer_dial(peer, &self->url_at, &owner, self) : NULL;
}

static void line_run(struct line *self)
{
    struct peer_leases *leases = self->leases;
    while (!leases->peers->shut_down) {
        if (!self->question) {
            struct list *node =
                list_pop(list_empty(&leases->renewals) ? &leases->others : &leases->renewals);
            if (!node)
                return;
            leases->queued--;
            self->question = LIST_ENTRY(node, struct question, node);
        }
        if (self->conn && self->peer_id != self->question->what.leader_id)
            peer_conn_close(TAKE(self->conn));
        if (!self->conn)
            line_dial(self);
        if (self->conn) {
            if (peer_conn_usable(self->conn))
                send_question(self);
            return;
        }
        line_end(self, ERR_UNREACHABLE);
    }
}

static void give_up_queue(struct peer_leases *self, struct list *queue)
{
    struct list *node;
    while ((node = list_pop(queue))) {
        self->queued--;
        question_end(self, LIST_ENTRY(node, struct question, node), ERR_UNREACHABLE);
    }
}

/* Drops the questions for a former leader, which may hang and whose answers are not needed. */
static void turn_to(struct peer_leases *self, uint64_t leader_id)
{
    if (leader_id == self->leader_id)
        return;
    self->leader_id = leader_id;
    give_up_queue(self, &self->renewals);
    give_up_queue(self, &self->others);
    for (unsigned i = 0; i < LINES_MAX; i++) {
        struct line *line = &self->lines[i];
        if (!line->question)
            continue;
        peer_conn_close(TAKE(line->conn));
        line_end(line, ERR_UNREACHABLE);
    }
}

void peers_ask_leases(struct peers *self, const struct replica_lease_forward *asks, size_t count)
{
    struct peer_leases *leases = self->leases;
    bool is_watched = !list_empty(&leases->renewals);
    for (size_t i = 0; i < count; i++) {
        turn_to(leases, asks[i].leader_id);
        struct question *question = calloc(1, sizeof(*question));
        CHECK(question);
        question->what = asks[i];
        question->since_ms = io_loop_now_ms(self->loop);
        if (leases->queued == QUEUE_MAX) {
            question_end(leases, question, ERR_LIMIT);
            continue;
        }
        list_push(asks[i].kind == LEASE_KEEP_ALIVE ? &leases->renewals : &leases->others,
                  &question->node);
        leases->queued++;
    }
    /* Use the first LINES lines, and any other line that is still connected. */
    for (unsigned i = 0; i < LINES_MAX && leases->queued; i++) {
        struct line *line = &leases->lines[i];
        if (!line->question && (i < LINES || line->conn))
            line_run(line);
    }
    if (!is_watched)
        watch_renewals(leases);
}

void peer_leases_deliver(struct peer_leases *self)
{
    struct list *node;
    while ((node = list_pop(&self->finished))) {
        struct question *question = LIST_ENTRY(node, struct question, node);
        self->peers->handler.lease_answered(self->peers->ctx, question->what.ask, question->error,
                                            &question->answer);
        free(question);
    }
}

void peer_leases_sweep(struct peer_leases *self)
{
    uint64_t now_ms = io_loop_now_ms(self->peers->loop);
    for (unsigned i = 0; i < LINES_MAX; i++) {
        struct line *line = &self->lines[i];
        if (line->conn && !line->question && now_ms - line->idle_since_ms > LINE_IDLE_MS)
            peer_conn_close(TAKE(line->conn));
    }
}

void peer_leases_close_outdated(struct peer_leases *self, const struct peer *peer)
{
    for (unsigned i = 0; i < LINES_MAX; i++) {
        struct line *line = &self->lines[i];
        if (line->peer_id != peer->id || !peer_conn_is_outdated(peer, line->conn))
            continue;
        peer_conn_close(TAKE(line->conn));
        line_run(line); /* its question may be asked twice */
    }
}

/* ---- From others ------------------------------------------------------------------------ */

static err read_question(struct lease_served *self, struct bytes body, bool internal)
{
    struct arena arena;
    err e;
    arena_init(&arena, 1024);
    if (internal) {
        Leasepb__LeaseInternalRequest *request = NULL;
        e = wire_decode(&leasepb__lease_internal_request__descriptor, body, &arena, NULL,
                        WIRE_OUT(&request), NULL);
        if (err_ok(e) && request->leasetimetoliverequest) {
            self->lease_id = request->leasetimetoliverequest->id;
            self->keys = request->leasetimetoliverequest->keys;
        }
        self->kind = LEASE_TIME_LEFT;
    } else {
        Etcdserverpb__LeaseKeepAliveRequest *request = NULL;
        e = wire_decode(&etcdserverpb__lease_keep_alive_request__descriptor, body, &arena, NULL,
                        WIRE_OUT(&request), NULL);
        if (err_ok(e))
            self->lease_id = request->id;
        self->kind = LEASE_KEEP_ALIVE;
    }
    arena_done(&arena);
    return e;
}

bool peer_leases_serve(struct peers *self, struct http_exchange *exchange, struct bytes path,
                       struct bytes body)
{
    struct peer_leases *leases = self->leases;
    bool internal = bytes_equal(path, BYTES_LIT("/leases/internal"));
    if (!internal && !bytes_equal(path, BYTES_LIT("/leases")))
        return false;
    struct lease_served parsed = {0};
    if (!bytes_equal(http_exchange_method(exchange), BYTES_LIT("POST")))
        peer_serve_text(self, exchange, 405, "Method Not Allowed");
    else if (body.len > BODY_BYTES_MAX)
        peer_serve_text(self, exchange, 413, "http: request body too large");
    else if (!err_ok(read_question(&parsed, body, internal)))
        peer_serve_text(self, exchange, 400, "error unmarshalling request");
    else if (served_list_is_full(&leases->served))
        peer_serve_text(self, exchange, 500, "too many requests");
    else {
        struct lease_served *kept = malloc(sizeof(*kept));
        CHECK(kept);
        *kept = parsed;
        served_keep(&leases->served, &kept->served, exchange);
        self->handler.lease_asked(self->ctx, kept->served.number, kept->kind, kept->lease_id);
    }
    return true;
}

/* Adds the lease's keys. Returns false if they do not fit in one answer. */
static bool put_keys(const struct replica_view *view, const struct lease_served *self,
                     struct arena *arena, Etcdserverpb__LeaseTimeToLiveResponse *response)
{
    struct lease_keys at;
    size_t count = self->keys ? lease_keys_count(view->lease_keys, self->lease_id) : 0;
    size_t bytes = count * sizeof(ProtobufCBinaryData);
    if (bytes > ANSWER_KEYS_MAX)
        return false;
    response->keys = ARENA_ARRAY(arena, ProtobufCBinaryData, count);
    lease_keys_seek(&at, view->lease_keys, self->lease_id, BYTES_NONE);
    for (; response->n_keys < count && lease_keys_valid(&at); lease_keys_next(&at)) {
        bytes += lease_keys_bytes(&at) + LEASE_KEY_BYTES;
        if (bytes > ANSWER_KEYS_MAX)
            return false;
        uint8_t *scratch = arena_alloc_bytes(arena, lease_keys_bytes(&at) + LEASE_KEY_BYTES);
        struct bytes key = lease_keys_key(&at, scratch);
        response->keys[response->n_keys++] = (ProtobufCBinaryData){key.len, (uint8_t *)key.data};
    }
    return true;
}

static void serve_time_left(struct peers *peers, const struct lease_served *self,
                            const struct replica_lease_answer *answer)
{
    struct arena arena;
    arena_init(&arena, 4096);
    Leasepb__LeaseInternalResponse wrapped = LEASEPB__LEASE_INTERNAL_RESPONSE__INIT;
    Etcdserverpb__LeaseTimeToLiveResponse response =
        ETCDSERVERPB__LEASE_TIME_TO_LIVE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    wrapped.leasetimetoliveresponse = &response;
    response.header = &header;
    response.id = self->lease_id;
    response.ttl = answer->ttl_s;
    response.grantedttl = answer->granted_s;
    if (put_keys(peers->handler.view(peers->ctx), self, &arena, &response))
        peer_serve_body(peers, self->served.exchange, 200, PROTOBUF,
                        wire_encode_arena(&wrapped.base, &arena));
    else
        peer_serve_text(peers, self->served.exchange, 500,
                        "the lease has too many keys for one answer");
    arena_done(&arena);
}

static void serve_alive(struct peers *peers, const struct lease_served *self,
                        const struct replica_lease_answer *answer)
{
    uint8_t body[2 * (1 + VARINT_BYTES_MAX)];
    uint8_t *at = wire_put_varint_field(body, KEEP_ALIVE_ANSWER_FIELD_ID, (uint64_t)self->lease_id);
    at = wire_put_varint_field(at, KEEP_ALIVE_ANSWER_FIELD_TTL, (uint64_t)answer->ttl_s);
    peer_serve_body(peers, self->served.exchange, 200, PROTOBUF,
                    bytes_of(body, (size_t)(at - body)));
}

static void serve_answer(struct peers *peers, const struct lease_served *self, err error,
                         const struct replica_lease_answer *answer)
{
    bool alive = self->kind == LEASE_KEEP_ALIVE;
    if (err_is(error, ERR_TIMEOUT_WAIT_APPLIED_INDEX))
        peer_serve_text(peers, self->served.exchange, 408, TIMED_OUT_TEXT);
    else if (err_is(error, ERR_NOT_LEADER))
        peer_serve_text(peers, self->served.exchange, 400, err_text(ERR_NOT_PRIMARY_LESSOR));
    else if (!err_ok(error))
        peer_serve_text(peers, self->served.exchange, 500, err_text(error));
    else if (answer->ttl_s == (alive ? 0 : -1))
        peer_serve_text(peers, self->served.exchange, 404, NOT_FOUND_TEXT);
    else if (alive)
        serve_alive(peers, self, answer);
    else
        serve_time_left(peers, self, answer);
}

void peers_lease_reply(struct peers *self, uint64_t number, err error,
                       const struct replica_lease_answer *answer)
{
    struct served *served = served_take(&self->leases->served, number);
    if (!served)
        return;
    if (served->exchange)
        serve_answer(self, (const void *)served, error, answer);
    free(served);
}

/* ---- Life ------------------------------------------------------------------------------- */

struct peer_leases *peer_leases_new(struct peers *peers)
{
    struct peer_leases *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->peers = peers;
    list_init(&self->renewals);
    list_init(&self->others);
    io_timer_init(&self->wait_timer, on_waited, self);
    list_init(&self->finished);
    served_list_init(&self->served, SERVED_MAX);
    for (unsigned i = 0; i < LINES_MAX; i++)
        self->lines[i].leases = self;
    return self;
}

static void questions_free(struct list *list)
{
    LIST_FOREACH_SAFE (node, after, list) {
        free(LIST_ENTRY(node, struct question, node));
    }
    list_init(list);
}

void peer_leases_free(struct peer_leases *self)
{
    io_loop_timer_stop(self->peers->loop, &self->wait_timer);
    for (unsigned i = 0; i < LINES_MAX; i++) {
        peer_conn_close(TAKE(self->lines[i].conn));
        free(self->lines[i].question);
    }
    questions_free(&self->renewals);
    questions_free(&self->others);
    questions_free(&self->finished);
    served_list_done(&self->served);
    free(self);
}
