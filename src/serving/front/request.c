/* A request's life: its slot, its token and its end.
 *
 *     FREE ─new─> OPEN ─message, no credit─> WAITING ─credit─> OPEN ─┬─> AT_CORE ─reply─> OPEN
 *                                                                    └─> ANSWERED
 *
 * When its call or exchange is over, a request is freed at once, except if the core still owes a
 * reply or rpc still holds its data source. */
#include "front/front_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/prefetch.h"
#include "base/sanitizer.h"

#include <stdlib.h>

/* A spare request with its first arena block, about. */
#define SPARE_BYTES (2 * (size_t)REQUEST_BYTES)

static void slot_take(struct request *self)
{
    struct request_table *table = &self->front->requests;
    if (!table->first_free) {
        table->slots =
            array_grow(table->slots, table->slot_count, &table->slot_cap, sizeof(table->slots[0]));
        table->slots[table->slot_count++] = (struct request_slot){.generation = 1};
        table->first_free = (uint32_t)table->slot_count;
    }
    self->slot = table->first_free - 1;
    struct request_slot *slot = &table->slots[self->slot];
    table->first_free = slot->next_free;
    slot->request = self;
    self->generation = slot->generation;
}

static void slot_release(const struct request *self)
{
    struct request_table *table = &self->front->requests;
    table->slots[self->slot] = (struct request_slot){
        .generation = token_next_generation(self->generation), .next_free = table->first_free};
    table->first_free = self->slot + 1;
}

uint64_t request_token(const struct request *self)
{
    return token_make(self->front->config.index, self->slot, self->generation);
}

struct request *request_of_token(struct front *front, uint64_t token)
{
    uint32_t slot = (uint32_t)(token >> 32) & TOKEN_SLOT_MASK;
    if (slot >= front->requests.slot_count)
        return NULL;
    struct request *request = front->requests.slots[slot].request;
    return request && request->generation == (uint32_t)token ? request : NULL;
}

struct request *request_new(struct front *front, struct front_conn *conn)
{
    struct request *self = front->requests.spare_requests;
    if (self) {
        front->requests.spare_requests = self->data;
        front->requests.spare_request_count--;
        if (self->data) /* calls come in runs */
            prefetch_bytes(self->data, sizeof(*self));
    } else {
        self = calloc(1, sizeof(*self));
        CHECK(self);
        arena_init(&self->arena, REQUEST_BYTES);
        list_init(&self->node);
    }
    self->data = NULL;
    list_push(&conn->requests, &self->conn_node);
    self->front = front;
    self->conn = conn;
    self->begin_ns = clock_mono_ns();
    self->bytes = REQUEST_BYTES;
    self->state = REQUEST_OPEN;
    self->tab.counts[TOP_CALLS] = 1;
    slot_take(self);
    return self;
}

static void wipe(struct request *self)
{
    if (self->kept && (self->state == REQUEST_WAITING || self->serve_body))
        explicit_bzero((void *)(uintptr_t)self->raw.data, self->raw.len);
    if (self->held.len)
        explicit_bzero(self->held.data, self->held.len);
    arena_wipe(&self->arena);
}

void request_free(struct request *self)
{
    struct front *front = self->front;
    CHECK(self->state != REQUEST_FREE);
    audit_close(self);
    if (self->wait)
        self->wait->cancel(self->wait);
    front->leader_wishes -= self->wants_leader;
    if (self->release)
        self->release(self);
    list_remove(&self->node);
    list_remove(&self->conn_node);
    fetcher_cancel(&self->fetcher);
    top_forget(&self->tab);
    request_count_entry(self, 0);
    request_set_credit(self, CREDIT_NONE);
    if (self->serve_body || (self->method && self->method->has_password))
        wipe(self);
    if (self->deadline) {
        io_loop_timer_stop(front->config.loop, self->deadline);
        free(self->deadline);
    }
    free(self->kept);
    free(self->access.long_name);
    buf_done(&self->held);
    slot_release(self);
    struct arena arena = self->arena;
    arena_reset(&arena);
    memset(self, 0, sizeof(*self));
    list_init(&self->node);
    self->arena = arena;
    size_t spare_bytes = front->requests.spare_request_count * SPARE_BYTES;
    if (!ADDRESS_SANITIZED && spare_bytes < front->config.bounds->spare_request_bytes) {
        self->data = front->requests.spare_requests;
        front->requests.spare_requests = self;
        front->requests.spare_request_count++;
    } else {
        arena_done(&self->arena);
        free(self);
    }
}

/* A call that ends without an answer is counted too, or dashboards would show it as open for ever.
 */
static void count_unanswered(struct request *self)
{
    uint64_t now_ms = io_loop_now_ms(self->front->config.loop);
    bool is_late = self->call ? rpc_call_deadline_ms(self->call) <= now_ms
                              : self->deadline && !self->deadline->deadline.armed;
    unsigned code = is_late ? GRPC_DEADLINE_EXCEEDED : GRPC_CANCELLED;
    self->tab.counts[TOP_ERRORS] += is_late;
    call_metrics_handled(self->method, code, clock_mono_ns() - self->begin_ns);
    if (self->trace.call)
        call_trace_end(self, code);
}

void request_lost(struct request *self)
{
    if (self->method && self->state != REQUEST_ANSWERED && (self->call || self->exchange))
        count_unanswered(self);
    top_settle(self);
    audit_close(self);
    large_messages_release(&self->large);
    window_loans_release(self);
    self->call = NULL;
    self->exchange = NULL;
    self->job = NULL;
    fetcher_cancel(&self->fetcher);
    list_remove(&self->node);
    if (self->state != REQUEST_AT_CORE && !self->source_pending)
        request_free(self); /* else with the reply, or with the data source */
}

void request_source_released(struct request *self)
{
    self->source_pending = false;
    if (!self->call)
        request_free(self);
}

void requests_free_spares(struct front *front)
{
    while (front->requests.spare_requests) {
        struct request *request = front->requests.spare_requests;
        front->requests.spare_requests = request->data;
        arena_done(&request->arena);
        free(request);
    }
    front->requests.spare_request_count = 0;
}

void requests_done(struct front *front)
{
    for (size_t i = 0; i < front->requests.slot_count; i++)
        if (front->requests.slots[i].request)
            request_free(front->requests.slots[i].request);
    requests_free_spares(front);
    free(front->requests.slots);
    front->requests = (struct request_table){0}; /* late replies find nothing */
}

struct mvcc_reader request_reader(const struct request *self)
{
    const char *page = self->tab.page ? self->tab.page : "other";
    struct mvcc_reader reader = {.call = self->method ? self->method->name : page};
    struct bytes user = self->access.caller.name;
    reader.user_len = (uint8_t)(user.len < sizeof(reader.user) ? user.len : sizeof(reader.user));
    if (user.len)
        memcpy(reader.user, user.data, reader.user_len);
    if (self->conn) {
        reader.ip_len = self->conn->host.ip_len;
        memcpy(reader.ip, self->conn->host.ip, sizeof(reader.ip));
    }
    return reader;
}

void request_pin(const struct request *self, uint64_t seq, struct mvcc_pin *ret_pin)
{
    const struct front_config *config = &self->front->config;
    const struct mvcc_reader reader = request_reader(self);
    mvcc_pin_take(config->pins, seq, io_loop_now_ms(config->loop), ret_pin);
    mvcc_pin_name(config->pins, ret_pin, &reader);
}
