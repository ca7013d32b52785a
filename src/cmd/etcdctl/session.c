#include "etcdctl/session.h"

#include "base/check.h"
#include "base/clock.h"
#include "etcdctl/kv.h"

#include <inttypes.h>
#include <signal.h>

#define EXPIRED_TEXT "mutex: session is expired"

/* ---- waiting ---------------------------------------------------------------------------- */

static void on_signal(void *ctx, int number)
{
    struct session *self = ctx;
    self->interrupted = true;
    io_loop_stop(self->ctl->loop);
}

static void on_lost(void *ctx)
{
    struct session *self = ctx;
    self->lost = true;
    io_loop_stop(self->ctl->loop);
}

/* A late first answer proves nothing, and the next renewal follows at once. */
static void on_renewed(void *ctx, const Etcdserverpb__LeaseKeepAliveResponse *response)
{
    struct session *self = ctx;
    uint64_t safe_until_ms = client_keepalive_safe_until_ms(self->keepalive);
    if (safe_until_ms <= clock_mono_ms())
        return;
    self->safe_until_ms = safe_until_ms;
    io_loop_timer_at(self->ctl->loop, &self->expiry, safe_until_ms);
    io_loop_stop(self->ctl->loop);
}

bool session_is_lost(struct session *self)
{
    self->lost |= self->safe_until_ms && clock_mono_ms() >= self->safe_until_ms;
    return self->lost;
}

static bool is_over(struct session *self)
{
    return session_is_lost(self) || self->interrupted;
}

/* The error of a wait that is_over has ended. */
static int canceled(const struct session *self)
{
    if (!self->interrupted)
        return ctl_fail(CTL_ERROR, EXPIRED_TEXT);
    if (self->quiet)
        return CTL_ERROR;
    return ctl_fail(CTL_ERROR, "context canceled");
}

/* ---- calls ------------------------------------------------------------------------------ */

struct asked {
    struct session *session;
    struct client_result result;
    bool over;
};

static void on_done(void *ctx, const struct client_result *result)
{
    struct asked *self = ctx;
    self->result = *result;
    self->over = true;
    io_loop_stop(self->session->ctl->loop);
}

/* interruptible: a signal or the loss of the session ends it. */
static int call(struct session *self, const struct client_method *method,
                const ProtobufCMessage *message, bool interruptible,
                const ProtobufCMessage **ret_response)
{
    struct ctl *ctl = self->ctl;
    struct asked asked = {.session = self};
    const struct client_request request = {
        .method = method,
        .message = message,
        .timeout_ms = interruptible ? CLIENT_NO_TIMEOUT : ctl_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .arena = &ctl->arena,
        .done = on_done,
        .ctx = &asked,
    };
    if (interruptible && is_over(self))
        return canceled(self);
    io_loop_refresh(ctl->loop);
    struct client_call *started = client_call_start(ctl->client, &request);
    bool cancelled = false;
    while (!asked.over) {
        io_loop_run(ctl->loop);
        if (!asked.over && !cancelled && interruptible && is_over(self)) {
            cancelled = true;
            client_call_cancel(started);
        }
    }
    if (asked.result.status == GRPC_OK) {
        *ret_response = asked.result.response;
        return CTL_OK;
    }
    if (cancelled)
        return canceled(self);
    if (!asked.result.local)
        ctl_log_failure(ctl, method->path, &asked.result);
    return ctl_fail(CTL_ERROR, "%s", ctl_error_text(ctl, &asked.result));
}

int session_call(struct session *self, const struct client_method *method,
                 const ProtobufCMessage *message, const ProtobufCMessage **ret_response)
{
    return call(self, method, message, true, ret_response);
}

int session_range(struct session *self, const Etcdserverpb__RangeRequest *request,
                  const Etcdserverpb__RangeResponse **ret_response)
{
    const ProtobufCMessage *response = NULL;
    int code = session_call(self, &client_kv_range, &request->base, &response);
    *ret_response = (const Etcdserverpb__RangeResponse *)response;
    return code;
}

/* ---- birth and death -------------------------------------------------------------------- */

int session_begin(struct session *self, struct ctl *ctl, int64_t ttl_s)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    *self = (struct session){.ctl = ctl};
    io_timer_init(&self->expiry, on_lost, self);
    int code = ctl_client(ctl);
    if (code)
        return code;
    ctl_report_outages(ctl);
    if (!err_ok(io_loop_signal_add(ctl->loop, SIGINT, on_signal, self)) ||
        !err_ok(io_loop_signal_add(ctl->loop, SIGTERM, on_signal, self)))
        return ctl_fail(CTL_ERROR, "signals cannot be caught");
    self->watches = client_watch_stream_new(ctl->client, false);
    if (ttl_s == 0)
        return CTL_OK;
    grant.ttl = ttl_s;
    code = session_call(self, &client_lease_grant, &grant.base, &response);
    if (code)
        return code;
    const Etcdserverpb__LeaseGrantResponse *granted =
        (const Etcdserverpb__LeaseGrantResponse *)response;
    const struct client_keepalive_request keep = {
        .lease = granted->id,
        .patience_ms = granted->ttl > 0 ? (uint64_t)granted->ttl * 1000 : 1000,
        .renewed = on_renewed,
        .lost = on_lost,
        .ctx = self,
    };
    self->lease = granted->id;
    self->keepalive = client_keepalive_new(ctl->client, &keep);
    /* The grant may have waited for a leader, so only a renewal shows how long the lease lasts. */
    while (!self->safe_until_ms && !is_over(self))
        io_loop_run(ctl->loop);
    return is_over(self) ? canceled(self) : CTL_OK;
}

void session_end(struct session *self)
{
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    client_watch_stream_free(TAKE(self->watches));
    client_key_monitor_free(TAKE(self->key_monitor));
    client_keepalive_free(TAKE(self->keepalive));
    if (self->lease)
        io_loop_timer_stop(self->ctl->loop, &self->expiry);
    revoke.id = self->lease;
    if (self->lease && !self->lost)
        (void)call(self, &client_lease_revoke, &revoke.base, false, &response);
}

/* ---- the queue -------------------------------------------------------------------------- */

static void below(struct ctl *ctl, const char *name, Etcdserverpb__RangeRequest *request)
{
    struct bytes prefix = bytes_str(arena_printf(&ctl->arena, "%s/", name));
    request->key = field_of_bytes(prefix);
    request->range_end = key_prefix_end(ctl, prefix);
    request->sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE;
    request->limit = 1;
}

int session_first(struct session *self, const char *name,
                  const Etcdserverpb__RangeResponse **ret_response)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    below(self->ctl, name, &request);
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__ASCEND;
    return session_range(self, &request, ret_response);
}

static bool is_delete(void *ctx, const Etcdserverpb__WatchResponse *response,
                      const Mvccpb__Event *event)
{
    return event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
}

/* Until the turn's key is the oldest below name. One read shows both that key and the one before
 * it, because the key may go at any time. */
static int wait_for_older(struct session *self, const char *name, struct session_turn *turn)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    below(self->ctl, name, &request);
    request.sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    request.max_create_revision = turn->created;
    request.limit = 2;
    for (bool waited = false;; waited = true) {
        const Etcdserverpb__RangeResponse *response = NULL;
        int code = session_range(self, &request, &response);
        if (code)
            return code;
        if (session_is_lost(self) || !response->n_kvs ||
            response->kvs[0]->create_revision != turn->created)
            return ctl_fail(CTL_ERROR, EXPIRED_TEXT);
        int64_t revision = response->header ? response->header->revision : 0;
        if (waited)
            turn->revision = revision;
        if (response->n_kvs == 1)
            return CTL_OK;
        code = session_watch(self, bytes_of_field(response->kvs[1]->key), BYTES_NONE, revision + 1,
                             is_delete, NULL);
        if (code)
            return code;
    }
}

/* Puts the key unless it is there. */
static int enqueue(struct session *self, const char *value, struct session_turn *turn)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest get = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT, *thens[] = {&then};
    Etcdserverpb__RequestOp or = ETCDSERVERPB__REQUEST_OP__INIT, *ors[] = {&or};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    const ProtobufCMessage *message = NULL;
    const ProtobufCBinaryData key = field_of_bytes(bytes_str(turn->key));
    compare.key = key;
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    put.key = key;
    put.value = field_of_bytes(bytes_str(value));
    put.lease = self->lease;
    get.key = key;
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    then.request_put = &put;
    or.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    or.request_range = &get;
    txn.n_compare = txn.n_success = txn.n_failure = 1;
    txn.compare = compares;
    txn.success = thens;
    txn.failure = ors;
    int code = session_call(self, &client_kv_txn, &txn.base, &message);
    if (code)
        return code;
    const Etcdserverpb__TxnResponse *response = (const Etcdserverpb__TxnResponse *)message;
    turn->revision = turn->created = response->header ? response->header->revision : 0;
    if (!response->succeeded && response->n_responses == 1 &&
        response->responses[0]->response_range && response->responses[0]->response_range->n_kvs)
        turn->created = response->responses[0]->response_range->kvs[0]->create_revision;
    return CTL_OK;
}

int session_take_turn(struct session *self, const char *name, const char *value,
                      struct session_turn *ret_turn)
{
    struct session_turn turn = {
        .key = arena_printf(&self->ctl->arena, "%s/%" PRIx64, name, (uint64_t)self->lease),
    };
    int code = enqueue(self, value, &turn);
    if (!code)
        code = wait_for_older(self, name, &turn);
    if (code)
        return code;
    const struct client_key_monitor_request own = {bytes_str(turn.key), turn.created, on_lost,
                                                   self};
    self->key_monitor = client_key_monitor_new(self->ctl->client, &own);
    *ret_turn = turn;
    return CTL_OK;
}

int session_hold(struct session *self, const struct session_turn *turn, const char *lost_text)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const Etcdserverpb__RangeResponse *response = NULL;
    request.key = field_of_bytes(bytes_str(turn->key));
    int code = session_range(self, &request, &response);
    if (code)
        return code;
    self->lost |= response->n_kvs == 0;
    if (!session_is_lost(self))
        code = print_range(self->ctl, response, false);
    (void)fflush(stdout);
    while (!code && !is_over(self))
        io_loop_run(self->ctl->loop);
    return code || self->interrupted ? code : ctl_fail(CTL_ERROR, "%s", lost_text);
}

int session_give_up(struct session *self, const struct session_turn *turn)
{
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares[] = {&compare};
    Etcdserverpb__DeleteRangeRequest del = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp then = ETCDSERVERPB__REQUEST_OP__INIT, *thens[] = {&then};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    compare.key = del.key = field_of_bytes(bytes_str(turn->key));
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    compare.create_revision = turn->created;
    then.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    then.request_delete_range = &del;
    txn.n_compare = txn.n_success = 1;
    txn.compare = compares;
    txn.success = thens;
    /* From here on only the answer counts: a slow release loses nothing. */
    client_key_monitor_free(TAKE(self->key_monitor));
    bool was_lost = self->lost;
    int code = call(self, &client_kv_txn, &txn.base, false, &response);
    if (response)
        self->lost = was_lost || !((const Etcdserverpb__TxnResponse *)response)->succeeded;
    return code;
}

/* ---- watching --------------------------------------------------------------------------- */

struct watched {
    struct session *session;
    bool (*event)(void *ctx, const Etcdserverpb__WatchResponse *response,
                  const Mvccpb__Event *event);
    void *ctx;
    bool over;  /* event said true */
    bool ended; /* the watch is gone */
};

static void on_report(void *ctx, const Etcdserverpb__WatchResponse *response)
{
    struct watched *self = ctx;
    for (size_t i = 0; i < response->n_events && !self->over; i++)
        self->over = self->event(self->ctx, response, response->events[i]);
    if (self->over)
        io_loop_stop(self->session->ctl->loop);
}

static void on_ended(void *ctx, const struct client_result *result)
{
    struct watched *self = ctx;
    self->ended = true;
    io_loop_stop(self->session->ctl->loop);
}

int session_watch(struct session *self, struct bytes key, struct bytes range_end, int64_t revision,
                  bool (*event)(void *ctx, const Etcdserverpb__WatchResponse *response,
                                const Mvccpb__Event *event),
                  void *ctx)
{
    struct watched watched = {.session = self, .event = event, .ctx = ctx};
    const struct client_watch_request request = {
        .key = key,
        .range_end = range_end,
        .start_revision = revision,
        .reported = on_report,
        .ended = on_ended,
        .ctx = &watched,
    };
    struct client_watch *watch = client_watch_start(self->watches, &request);
    while (!watched.over && !watched.ended && !is_over(self))
        io_loop_run(self->ctl->loop);
    if (!watched.ended)
        client_watch_cancel(watch);
    if (watched.over)
        return CTL_OK;
    if (is_over(self))
        return canceled(self);
    return ctl_fail(CTL_ERROR, "lost watcher waiting for delete");
}
