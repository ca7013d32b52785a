/* What the front's files offer each other. Each file calls only those listed before it. */
#pragma once

#include "front/audit.h"
#include "front/call_metrics.h"
#include "front/service.h"

/* ── service.c. The lookups return NULL if nothing is registered under the name. ── */
const struct method *method_find(struct bytes service, struct bytes name, bool *ret_service_known);
const struct method *method_find_gateway(struct bytes path);
const struct page *page_find(struct bytes path);
void services_open(struct front *front);
void services_free_spares(struct front *front);
void services_close(struct front *front);
void services_leave_store(struct front *front);
void services_enter_store(struct front *front);
void services_leader_wanted(struct front *front);

/* ── call_trace.c ── */
/* If the front has a tracer: decides whether the call is traced. */
void call_trace_begin(struct request *request);
/* Only for requests with trace.call. */
void call_trace_message(struct request *request, const ProtobufCMessage *message);
void call_trace_proposal(struct request *request);
void call_trace_reply(struct request *request);
void call_trace_end(struct request *request, unsigned code);

/* ── preconditions.c ── */
/* A stream begins: if its client requires a leader, the stream ends when there is none for long. */
void request_note_leader_wish(struct request *self);
/* etcd takes no connection before it has had a leader, so its start fails no call that requires
 * one. True if such a call is held instead. A stream is held only for the first election. */
bool request_awaits_first_leader(const struct request *self, const struct replica_view *view);
/* True if the call must fail because it requires a leader. */
bool request_lacks_leader(const struct request *self, const struct replica_view *view);
bool request_requires_leader(const struct request *self);

/* ── admission.c ── */
/* What a request costs beside its message. */
#define REQUEST_BYTES 1024
/* True if the member is ready and there is credit for a call whose message has just arrived. */
bool admission_has_credit(struct request *request);
/* Takes credit for the body of an exchange. Fails: ERR_AGAIN if a copy of it waits for `serve`;
 * ERR_REQUEST_TOO_MANY_REQUESTS above bounds.waiting_bodies. */
err admission_offer_body(struct request *request, struct bytes body, request_input_fn *serve);
/* The waiting request whose turn it is, if there is credit for it. Else NULL. */
struct request *admission_next(struct front *front);
/* Gives that request its credit. */
void admission_admit(struct request *request);
/* If bounds.waiting_bodies has shrunk below what waits: ends the wait of the newest body, which the
 * caller must refuse. Else NULL. */
struct request *admission_take_excess_body(struct front *front);
/* What this front compares with bounds.waiting. */
size_t admission_waiting_load(struct front *front);
/* Tells the other fronts how much credit this one uses. */
void admission_report(struct front *front);
/* Before input is read: lets the bounds follow what is left of the common share. */
void admission_rebalance(struct front *front);
/* The front has admitted waiting calls, or closes: the next front in line has its turn. */
void admission_leave_line(struct front *front);
/* At the end of a pass: gets in line if calls wait, and wakes the front that can go on. */
void admission_take_turns(struct front *front);
/* For client_conns_config.may_read. */
bool admission_may_read(struct client_conn *base);
/* True if three quarters of its connection's credit, or of all credit, are in use. */
bool request_crowds(const struct request *self);
/* Its proposal takes so much of the front's credit from now on. */
void request_count_entry(struct request *self, size_t bytes);
/* For an exchange. A large body never waits for credit. Fails: ERR_REQUEST_TOO_MANY_REQUESTS above
 * bounds.posted. */
err request_count_body(struct request *self, size_t bytes);
/* Counts the request against another limit. */
void request_set_credit(struct request *self, enum request_credit credit);
/* The same, after measuring again how much memory the request holds. */
void request_count_as(struct request *self, enum request_credit credit);

/* ── request.c ── */
struct request *request_new(struct front *front, struct front_conn *conn);
void request_free(struct request *self);
/* The call or exchange is gone. Frees the request as soon as neither core nor rpc refers to it. */
void request_lost(struct request *self);
/* rpc has released the data source of request_answer_source. */
void request_source_released(struct request *self);
uint64_t request_token(const struct request *self);
struct request *request_of_token(struct front *front, uint64_t token);
void requests_free_spares(struct front *front);
/* Frees all requests. */
void requests_done(struct front *front);

/* ── response.c ── */
/* An exchange's deadline has passed: tells the client, then gives the request up as request_lost.
 */
void request_time_out(struct request *self);
/* Like request_answer, but the bytes are made when the socket takes them. For gRPC calls only. */
void request_answer_source(struct request *self, const struct rpc_data_source *source);
/* Begin, end and abort a JSON answer whose pieces are sent with http_response_body. */
void request_begin_json(struct request *self, uint64_t length);
void request_end_json(struct request *self);
void request_break_json(struct request *self, err why);
/* For an exchange that admission has refused. */
void request_refuse_body(struct request *self, err why);

/* ── access.c ── */
/* Calls on_reply. After a read barrier, the request is checked again first. */
void access_deliver_reply(struct request *request, const struct replica_reply *reply);

/* ── to_core.c ── */
void to_core_init(struct front *self);
void to_core_free_spares(struct front *self);
void to_core_done(struct front *self);
/* Sends the batch that is being filled, if there is one. */
void to_core_flush(struct front *self);
/* Between these two, batches stay with the front. The second sends them, and flushes. */
void to_core_hold(struct front *self);
void to_core_let_go(struct front *self);
/* The client has given up: no write of the request is sent to the leader from now on. */
void to_core_withdraw(struct request *request);
/* No reply will come from the core that was asked. Asks again if that is harmless, and otherwise
 * replies with ERR_TIMEOUT. Inside a guard. */
void to_core_give_up(struct request *request);
/* The stage that takes the core's replies; ctx is the front. */
bool to_core_take_replies(void *ctx);

/* ── refusal.c ── */
/* A call's message has arrived. Inside a guard. */
void refusal_note_message(struct request *request, struct bytes message);
/* True if the core must let the request's next question wait, and not decline it. */
bool refusal_insists(const struct request *request, enum replica_reply_kind kind);
/* The error for the client, if the core has answered with this one. Inside a guard. */
err refusal_error(struct request *request, err e);
/* The code with which the request may end in place of this one. */
enum grpc_status refusal_status(const struct request *request, enum grpc_status status);

/* ── decoding.c ── */
/* Before a message in protobuf or JSON is decoded. Sets decoded_bytes.
 * Fails: ERR_TOO_MANY_OPS, ERR_REQUEST_TOO_LARGE; ERR_LIMIT as the decoder would. */
err decoding_check(struct request *request, struct bytes input);
/* Prepares the arena, and returns the bounds for the decoder. */
struct wire_decode_opts decoding_begin(struct request *request);

/* ── dispatch.c ── */
/* Checks the message, which was decoded from `input`, and runs the handler or refuses. If the
 * verdict has to wait, `again` is called later with a copy of `input`. */
void dispatch_message(struct request *request, const ProtobufCMessage *message, struct bytes input,
                      request_input_fn *again);
/* As the fields checked_once and checked_fresh of struct method. */
enum checked { CHECKED_PLAIN, CHECKED_ONCE, CHECKED_FRESH };
/* True if what `view` permits must be checked again after a read barrier. Every call and page that
 * is not open to all passes here. */
bool dispatch_must_hold(struct request *request, const struct replica_view *view,
                        enum checked checked);
/* Calls `again` with a copy of `input` after a read barrier, or once the member has stopped waiting
 * for its first leader. Or fails the request. */
void dispatch_hold(struct request *request, struct bytes input, request_input_fn *again);
/* Lets the requests in front.awaiting_leader go on, if the wait is over. */
void dispatch_look_for_leader(struct front *self);
/* If the request's token is costly to check and the stage has used its slice: calls `again` with a
 * copy of `input` in a later slice, and returns true. */
bool dispatch_defer(struct request *request, struct bytes input, request_input_fn *again);
/* Overwrites input that has been decoded, if the method's messages hold a password. */
void dispatch_wipe_input(const struct request *request, struct bytes input);
/* Calls `serve` with the body of an exchange, now or once it has credit. Or fails the request. */
void dispatch_body(struct request *request, struct bytes body, request_input_fn *serve);

/* ── pages.c ── */
void pages_serve(struct request *request, struct bytes body);

/* ── calls.c ── */
extern const struct rpc_handler calls_handler;
/* Serves requests that waited for credit, for one slice. */
void calls_admit_waiting(struct front *self);

/* ── store_switch.c ── */
/* While to_core holds its batches: ends that once it is time. Inside a guard. */
void store_switch_look_for_leader(struct front *self);

/* ── jobs.c ── */
/* Runs them for one pass. Inside a guard. */
void jobs_run(struct front *self);
/* For front.sort_timer. */
void jobs_resume_sorts(void *ctx);
