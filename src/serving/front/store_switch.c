/* Takes a front from one store to the next, after the member has received a snapshot. Connections
 * stay. Nothing that refers to the old store does:
 *
 *     messages being sent from the store    copied, or their call is reset (store_source.h)
 *     read barriers, questions of leases    asked again of the next core
 *     proposals, changes of members         ERR_TIMEOUT, because the snapshot hides their outcome
 *     other requests that hold anything     ended, unless they say that they outlive a store
 *     services' states                      closed and opened anew, unless they have hooks for this
 *
 * The next core knows no leader at first. New calls and all questions wait until it does, for an
 * election timeout at most. Otherwise they would fail with "no leader" or "leader changed".
 * They also wait until the sockets are read: a call that lay there may have its cancellation behind
 * it.
 *
 * A stream ends if its user has another password in a received snapshot. The snapshot cannot
 * tell a new password from a new user with the old name. */
#include "front/front_internal.h"

#include "base/check.h"
#include "base/crc.h"
#include "front/store_source.h"

/* For what a full socket has kept back at the client. */
#define READ_ON_MS 100

static void for_each_request(struct front *self, void (*what)(struct request *request))
{
    for (size_t i = 0; i < self->requests.slot_count; i++)
        if (self->requests.slots[i].request)
            what(self->requests.slots[i].request);
}

/* Frees the request now. Its call may stay for as long as the client does not read. */
static void cut_short(struct request *request)
{
    bool unanswered = request->state != REQUEST_ANSWERED;
    if (request->exchange && http_response_has_begun(request->exchange) && !request->streaming) {
        if (unanswered || request->job)
            request_break_json(request, ERR_TIMEOUT);
    } else if (unanswered && request->fail) {
        request_fail(request, ERR_TIMEOUT);
    } else if (unanswered) {
        request_fail_text(request, GRPC_UNAVAILABLE,
                          BYTES_LIT("etcdserver: the member has installed a snapshot during the "
                                    "call; a write may have been applied"));
    }
    if (request->call)
        rpc_call_set_data(request->call, NULL);
    if (request->exchange)
        http_exchange_set_data(request->exchange, NULL);
    CHECK(!request->source_pending);
    request->state = REQUEST_ANSWERED;
    request_lost(request);
}

static bool outlives_store(const struct request *request)
{
    if (request->outlives_store)
        return request->outlives_store(request);
    return !request->release && !request->job && !request->wait;
}

/* A store does not say when a user was added. The salted hash of the password tells the caller from
 * a later user of the same name. 0: there is no such user, or the caller is not known by a token.
 */
static uint32_t password_mark(struct request *request)
{
    if (!request->access.caller.revision || request->access.by_certificate)
        return 0;
    const struct replica_view *view = front_view(request->front);
    struct auth_caller caller = access_waiting_caller(request, view);
    const struct auth_user *user = auth_user_find(&view->auth, caller.name);
    return user ? crc32c(0, user->password_hash) : 0;
}

static void request_leave(struct request *request)
{
    fetcher_cancel(&request->fetcher);
    if (outlives_store(request))
        request->password_mark = password_mark(request);
    else
        cut_short(request);
}

static void request_enter(struct request *request)
{
    request->access.token_has_ended =
        request->access.caller.revision && request->front->identity.token_kind == TOKEN_KIND_SIMPLE;
    if (request->password_mark != password_mark(request))
        cut_short(request);
}

static void set_store(struct front *self, const struct front_store *store)
{
    struct front_config *config = &self->config;
    config->epoch = store->epoch;
    config->epoch_slot = store->epoch_slot;
    config->replica = store->replica;
    config->pins = store->pins;
    config->core = store->core;
    config->workers = store->workers;
    config->readers = store->readers;
    self->fetching = (struct fetcher_config){config->loop, store->epoch, store->readers};
}

void front_leave_store(struct front *self)
{
    (void)to_core_take_replies(self);
    to_core_let_go(self); /* all that has been asked so far is the old core's, and is lost */
    to_core_hold(self);
    front_guard_enter(self);
    for_each_request(self, to_core_give_up);
    store_sources_leave(self);
    for_each_request(self, request_leave);
    front_guard_leave(self);
    services_leave_store(self);
    set_store(self, &(struct front_store){0});
}

void front_enter_store(struct front *self, const struct front_store *store)
{
    set_store(self, store);
    io_loop_refresh(self->config.loop);
    self->known_index = 0;
    self->admission.ready = false;
    self->entered_ms = io_loop_now_ms(self->config.loop);
    front_guard_enter(self);
    services_enter_store(self);
    for_each_request(self, request_enter);
    front_guard_leave(self);
}

void store_switch_look_for_leader(struct front *self)
{
    uint64_t held_ms = io_loop_now_ms(self->config.loop) - self->entered_ms;
    bool has_read = held_ms >= READ_ON_MS && list_empty(&self->conns.sockets_ready);
    if ((has_read && front_view(self)->leader_id) || held_ms >= self->config.election_timeout_ms)
        to_core_let_go(self);
}
