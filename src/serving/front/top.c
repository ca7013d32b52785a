/* Choices, with their reasons:
 *  - The minute is four periods with tables of their own. A sliding window within the rows
 *    would let a name's error bound expire before its load.
 *  - A request gathers its costs in a tab, and settles once. Streams settle twice a second. A
 *    watch event then costs two additions, and a row that is replaced during a call loses
 *    nothing.
 *  - A client's address has no port. A script that connects for each call would be thousands of
 *    light clients. */
#include "front/top.h"

#include "base/check.h"
#include "base/seed.h"
#include "front/service.h"
#include "index/key_prefix.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"
#include "wire/binary.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

#define PERIODS   4
#define PERIOD_MS 15000
#define SETTLE_MS 500
/* Tabs that are settled in one go. */
#define SETTLE_TABS_MAX 2048

/* A clock would cost more than all the counting, so only jobs are timed. The rest is charged at
 * these round figures. They serve to compare clients, and are no measurement. */
#define CALL_NS         5000
#define MESSAGE_NS      1000
#define WRITTEN_BYTE_NS 4
#define SENT_BYTE_NS    1

struct period {
    uint64_t end_ms; /* 0: never used */
    struct top_table tables[TOP_TABLES];
};

struct top {
    struct list node; /* in `fronts` */
    struct io_loop *loop;
    uint64_t begin_ms;
    struct list unsettled;
    struct io_timer timer, forget_timer;
    pthread_mutex_t lock; /* against readers, while a row or a period changes hands */
    struct period *current;
    struct period *periods; /* mapped, so that only the pages in use take memory */
};

static pthread_mutex_t fronts_lock = PTHREAD_MUTEX_INITIALIZER; /* before any top.lock */
static struct list fronts = {&fronts, &fronts};
static uint64_t seed; /* of all tags; set before the first front runs */

/* ── Tags ───────────────────────────────────────────────────────────────────────────────────── */

/* Quick, and no defence: a client that makes its prefix collide with another could as well have
 * asked for that other one. */
static inline uint64_t tag_mix(uint64_t tag, uint64_t word)
{
    return ((tag ^ tag >> 29 ^ word) * UINT64_C(0x9e3779b97f4a7c15)) | 1;
}

static inline uint64_t tag_of(uint64_t tag, struct bytes name)
{
    uint64_t last = 0;
    for (size_t at = 0; at + 8 < name.len; at += 8)
        tag = tag_mix(tag, bytes_get_le64(name.data + at));
    if (name.len >= 8)
        last = bytes_get_le64(name.data + name.len - 8);
    else
        for (size_t at = 0; at < name.len; at++)
            last = last << 8 | name.data[at];
    return tag_mix(tag_mix(tag, last), name.len);
}

void top_host_init(struct top_host *host, const struct io_socket *socket)
{
    struct io_address remote;
    struct bytes ip = err_ok(io_socket_peer(socket, &remote)) ? io_address_ip(&remote) : BYTES_NONE;
    CHECK(ip.len <= sizeof(host->ip));
    *host = (struct top_host){.tag = tag_of(seed, ip), .ip_len = (uint8_t)ip.len};
    if (ip.len)
        memcpy(host->ip, ip.data, ip.len);
}

/* ── Settling ───────────────────────────────────────────────────────────────────────────────── */

/* Periods end at the same times on all fronts. */
static void begin_period(struct top *self, uint64_t now_ms)
{
    uint64_t number = now_ms / PERIOD_MS;
    struct period *period = &self->periods[number % PERIODS];
    (void)pthread_mutex_lock(&self->lock);
    for (unsigned by = 0; by < TOP_TABLES && period->end_ms; by++)
        top_table_clear(&period->tables[by]);
    period->end_ms = (number + 1) * PERIOD_MS;
    (void)pthread_mutex_unlock(&self->lock);
    self->current = period;
    io_loop_timer_lazy(self->loop, &self->forget_timer, (uint64_t)PERIODS * PERIOD_MS);
}

/* No report includes the newest period any more. The pages are zero when they are next used. */
static void forget_periods(void *ctx)
{
    struct top *self = ctx;
    (void)pthread_mutex_lock(&self->lock);
    (void)madvise(self->periods, PERIODS * sizeof(*self->periods), MADV_DONTNEED);
    (void)pthread_mutex_unlock(&self->lock);
}

static void name_append(struct top_name *name, struct bytes text)
{
    size_t capacity = sizeof(name->text) - name->len,
           len = text.len < capacity ? text.len : capacity;
    if (len)
        memcpy(name->text + name->len, text.data, len);
    name->len += (uint8_t)len;
    name->cut |= len < text.len;
}

__attribute__((noinline)) static struct top_row *admit(const struct request *request,
                                                       enum top_by by, uint64_t tag)
{
    struct top *self = request->front->top;
    const struct top_tab *tab = &request->tab;
    struct top_name name = {0};
    if (by == TOP_BY_CLIENT) {
        name.ip_len = request->conn->host.ip_len;
        memcpy(name.ip, request->conn->host.ip, sizeof(name.ip));
        name_append(&name, request->access.caller.name);
    } else if (by == TOP_BY_PREFIX) {
        name_append(&name, bytes_of(tab->prefix, tab->prefix_len));
    } else if (request->method) {
        name_append(&name, bytes_str(request->method->service));
        name_append(&name, BYTES_LIT("/"));
        name_append(&name, bytes_str(request->method->name));
    } else {
        name_append(&name, bytes_str(tab->page ? tab->page : "other"));
    }
    (void)pthread_mutex_lock(&self->lock);
    struct top_row *row = top_table_admit(&self->current->tables[by], tag, &name);
    (void)pthread_mutex_unlock(&self->lock);
    return row;
}

__attribute__((always_inline)) static inline void
charge(const struct request *request, struct period *period, enum top_by by, uint64_t tag)
{
    const uint64_t *counts = request->tab.counts;
    struct top_row *row = top_table_find(&period->tables[by], tag);
    if (!row)
        row = admit(request, by, tag);
    top_row_add(row, TOP_CALLS, counts[TOP_CALLS]);
    top_row_add(row, TOP_CPU_NS, counts[TOP_CPU_NS]);
    top_row_add(row, TOP_WRITTEN_BYTES, counts[TOP_WRITTEN_BYTES]);
    top_row_add(row, TOP_SENT_BYTES, counts[TOP_SENT_BYTES]);
    if (counts[TOP_WATCHES] | counts[TOP_ERRORS]) {
        top_row_add(row, TOP_WATCHES, counts[TOP_WATCHES]);
        top_row_add(row, TOP_ERRORS, counts[TOP_ERRORS]);
    }
}

void top_settle(struct request *request)
{
    struct top *self = request->front->top;
    struct top_tab *tab = &request->tab;
    uint64_t *counts = tab->counts;
    if (!request->conn)
        return;
    if (request->exchange) { /* what it has really sent is JSON or a page */
        counts[TOP_SENT_BYTES] = http_response_body_bytes(request->exchange) - tab->body_bytes;
        tab->body_bytes += counts[TOP_SENT_BYTES];
    }
    counts[TOP_CPU_NS] += counts[TOP_CALLS] * CALL_NS + counts[TOP_SENT_BYTES] * SENT_BYTE_NS +
                          counts[TOP_WRITTEN_BYTES] * WRITTEN_BYTE_NS;
    uint64_t now_ms = io_loop_now_ms(self->loop);
    if (now_ms >= self->current->end_ms)
        begin_period(self, now_ms);
    struct period *period = self->current;
    struct bytes user = request->access.caller.name;
    uint64_t host_tag = request->conn->host.tag;
    uintptr_t method = request->method ? (uintptr_t)request->method : (uintptr_t)tab->page;
    charge(request, period, TOP_BY_CLIENT, user.len ? tag_of(host_tag, user) : host_tag);
    charge(request, period, TOP_BY_METHOD, tag_mix(0, method));
    if (tab->prefix_tag)
        charge(request, period, TOP_BY_PREFIX, tab->prefix_tag);
    memset(tab->counts, 0, sizeof(tab->counts));
}

static void settle_some(void *ctx)
{
    struct top *self = ctx;
    for (unsigned i = 0; i < SETTLE_TABS_MAX && !list_empty(&self->unsettled); i++) {
        struct request *request = LIST_ENTRY(list_pop(&self->unsettled), struct request, tab.node);
        request->tab.is_listed = false;
        if (request->call || request->exchange)
            top_settle(request);
    }
    if (!list_empty(&self->unsettled))
        io_loop_timer_after(self->loop, &self->timer, 1);
}

void top_settle_soon(struct request *request)
{
    if (request->tab.is_listed)
        return;
    struct top *self = request->front->top;
    request->tab.is_listed = true;
    list_push(&self->unsettled, &request->tab.node);
    if (!self->timer.deadline.armed)
        io_loop_timer_after(self->loop, &self->timer, SETTLE_MS);
}

void top_note_sent(struct request *request, size_t bytes)
{
    request->tab.counts[TOP_CPU_NS] += MESSAGE_NS;
    request->tab.counts[TOP_SENT_BYTES] += bytes;
    top_settle_soon(request);
}

/* ── Prefixes ───────────────────────────────────────────────────────────────────────────────── */

/* A key's own last part is left out. Otherwise /users/1 to /users/1000000 would be a million light
 * names in place of one heavy one. */
static inline void set_prefix(struct top_tab *tab, struct bytes key)
{
    if (key.len > sizeof(tab->prefix))
        key.len = sizeof(tab->prefix);
    size_t start = key_first_part(key), first = key_folder_end(key, start);
    size_t second = first ? key_folder_end(key, first) : 0;
    key.len = second ? second : first ? first : start;
    if (key.len)
        memcpy(tab->prefix, key.data, key.len);
    tab->prefix_len = (uint8_t)key.len;
    tab->prefix_tag = tag_of(seed, key);
}

/* A transaction counts for its first key. */
static ProtobufCBinaryData first_key(const Etcdserverpb__TxnRequest *txn)
{
    while (!txn->n_compare && txn->n_success + txn->n_failure > 0) {
        const Etcdserverpb__RequestOp *op = txn->n_success ? txn->success[0] : txn->failure[0];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            return op->request_range->key;
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            return op->request_put->key;
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            return op->request_delete_range->key;
        if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            break;
        txn = op->request_txn;
    }
    return txn->n_compare ? txn->compare[0]->key : (ProtobufCBinaryData){0};
}

/* A rule that is named after a request tells the message's type. Empty: it names no key. */
static ProtobufCBinaryData key_of(enum auth_rule rule, const void *message)
{
    if (rule == AUTH_RULE_RANGE)
        return ((const Etcdserverpb__RangeRequest *)message)->key;
    if (rule == AUTH_RULE_PUT)
        return ((const Etcdserverpb__PutRequest *)message)->key;
    if (rule == AUTH_RULE_TXN)
        return first_key(message);
    if (rule == AUTH_RULE_DELETE)
        return ((const Etcdserverpb__DeleteRangeRequest *)message)->key;
    if (rule == AUTH_RULE_LOCK)
        return ((const V3lockpb__LockRequest *)message)->name;
    if (rule == AUTH_RULE_CAMPAIGN)
        return ((const V3electionpb__CampaignRequest *)message)->name;
    return (ProtobufCBinaryData){0};
}

void top_note_message(struct request *request, const ProtobufCMessage *message)
{
    struct bytes key = bytes_of_field(key_of(request->method->rule, message));
    if (key.len)
        set_prefix(&request->tab, key);
}

/* The watcher counts for its own prefix. From then on the stream's events count for the folder that
 * all its watchers have in common, because a look at each event's key would cost too much. */
void top_note_watch(struct request *request, struct bytes key)
{
    struct top_tab *tab = &request->tab;
    struct top_tab own = {0};
    set_prefix(&own, key);
    if (!tab->prefix_tag)
        set_prefix(tab, key);
    if (tab->prefix_tag == own.prefix_tag) {
        tab->counts[TOP_WATCHES]++;
        return;
    }
    struct bytes common = bytes_of(own.prefix, own.prefix_len);
    common.len = key_shared_bytes(common, bytes_of(tab->prefix, tab->prefix_len));
    top_settle(request);
    set_prefix(tab, key);
    tab->counts[TOP_WATCHES]++;
    top_settle(request);
    set_prefix(tab, common);
}

/* ── All fronts ─────────────────────────────────────────────────────────────────────────────── */

struct top *top_new(struct io_loop *loop)
{
    struct period *periods = mmap(NULL, PERIODS * sizeof(*periods), PROT_READ | PROT_WRITE,
                                  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (periods == MAP_FAILED)
        return NULL;
    (void)madvise(periods, PERIODS * sizeof(*periods), MADV_NOHUGEPAGE);
    struct top *self = calloc(1, sizeof(*self));
    CHECK(self && pthread_mutex_init(&self->lock, NULL) == 0);
    self->loop = loop;
    self->begin_ms = io_loop_now_ms(loop);
    self->current = self->periods = periods;
    list_init(&self->unsettled);
    io_timer_init(&self->timer, settle_some, self);
    io_timer_init(&self->forget_timer, forget_periods, self);
    (void)pthread_mutex_lock(&fronts_lock);
    if (list_empty(&fronts))
        seed = seed_new();
    list_push(&fronts, &self->node);
    (void)pthread_mutex_unlock(&fronts_lock);
    return self;
}

void top_free(struct top *self)
{
    CHECK(list_empty(&self->unsettled));
    (void)pthread_mutex_lock(&fronts_lock);
    list_remove(&self->node);
    (void)pthread_mutex_unlock(&fronts_lock);
    io_loop_timer_stop(self->loop, &self->timer);
    io_loop_timer_stop(self->loop, &self->forget_timer);
    (void)pthread_mutex_destroy(&self->lock);
    (void)munmap(self->periods, PERIODS * sizeof(*self->periods));
    free(self);
}

/* When the oldest period of a report began. */
static uint64_t window_begin_ms(const struct top *self)
{
    uint64_t number = io_loop_now_ms(self->loop) / PERIOD_MS;
    return number < PERIODS ? 0 : (number - (PERIODS - 1)) * PERIOD_MS;
}

uint64_t top_window_ms(const struct top *self)
{
    uint64_t begin_ms = window_begin_ms(self);
    return io_loop_now_ms(self->loop) - (begin_ms > self->begin_ms ? begin_ms : self->begin_ms);
}

void top_read_set(const struct top *self, enum top_by by, unsigned set, struct top_report *report)
{
    uint64_t begin_ms = window_begin_ms(self);
    (void)pthread_mutex_lock(&fronts_lock);
    LIST_FOREACH (node, &fronts) {
        struct top *front = LIST_ENTRY(node, struct top, node);
        (void)pthread_mutex_lock(&front->lock);
        for (unsigned i = 0; i < PERIODS; i++) {
            const struct period *period = &front->periods[i];
            if (period->end_ms <= begin_ms)
                continue;
            top_report_take(report, &period->tables[by], set);
            /* Every request has a method, and there are too few of them to fill a set. */
            top_report_take_total(report, &period->tables[TOP_BY_METHOD], set);
        }
        (void)pthread_mutex_unlock(&front->lock);
    }
    (void)pthread_mutex_unlock(&fronts_lock);
    top_report_end_set(report);
}
