/* What the files of libcoracle share.
 *
 * src/clients/client belongs to one event loop. That loop runs on the client's background thread,
 * and callers hand work to it with library_run and library_call. Data that both threads use lies
 * under a monitor. */
#pragma once

#include "client/client.h"
#include "etcdserverpb.pb-c.h"
#include "library/coracle.h"

#include <pthread.h>

#define LIBRARY_ARENA_BYTES 2048
#define LIBRARY_ERROR_BYTES 1024

/* TRY for a status. */
#define LIBRARY_TRY(call)                     \
    do {                                      \
        enum coracle_status status_ = (call); \
        if (status_ != CORACLE_OK)            \
            return status_;                   \
    } while (0)

struct coracle {
    struct io_loop *loop;
    struct tls_context *tls;
    struct client *client;
    pthread_t thread;
    int64_t request_timeout_ms;
    unsigned paused_streams; /* of watches; the background thread's */
};

struct coracle_lock {
    struct coracle *client;
    struct coracle_lease *lease;
    struct arena arena;
    struct coracle_bytes key;               /* NAME/LEASE */
    int64_t create_revision;                /* of the key; 0 until it is known to exist */
    struct client_key_monitor *key_monitor; /* the background thread's, while the lock is held */
};

struct coracle_result {
    struct list node; /* in the queue of a watch */
    struct arena arena;
    int64_t revision;
    size_t count;
    struct coracle_entry entries[];
};

/* ── monitor.c ── */

struct monitor {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
};

void monitor_init(struct monitor *self);
void monitor_done(struct monitor *self);
void monitor_enter(struct monitor *self);
/* Also wakes the thread that waits. */
void monitor_leave(struct monitor *self);
/* Between enter and leave. False if the deadline has passed. */
bool monitor_wait(struct monitor *self, uint64_t deadline_ms);
/* A time of clock_mono_ms; UINT64_MAX for a negative timeout. */
uint64_t monitor_deadline(int64_t timeout_ms);

/* ── status.c ── */

/* Sets the text of coracle_error and returns the status. */
enum coracle_status library_fail(enum coracle_status status, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for the result of a call, if the call failed. */
enum coracle_status library_status(const struct client_result *result);

/* ── connection.c; never called on the background thread ── */

/* Calls fn on the background thread and waits for it. */
void library_run(struct coracle *self, void (*fn)(void *ctx), void *ctx);
/* A unary call. The response lives in the arena. */
enum coracle_status library_call(struct coracle *self, const struct client_method *method,
                                 const ProtobufCMessage *message, struct arena *arena,
                                 const void **ret_response);

/* ── lease.c ── */

/* From now on coracle_lease_hold fails. On any thread. */
void library_lease_mark_lost(struct coracle_lease *self);

/* ── result.c ── */

struct coracle_result *library_result_new(size_t capacity, int64_t revision);
void library_result_add(struct coracle_result *self, const Mvccpb__KeyValue *kv);

/* ── keys.c ── */

/* Turns a key or a prefix into the two fields of a request, in the arena. */
void library_span(struct arena *arena, struct coracle_bytes key, enum coracle_match match,
                  ProtobufCBinaryData *ret_key, ProtobufCBinaryData *ret_range_end);
/* As coracle_put, but gives the revision that has created the key. */
enum coracle_status library_put_created(struct coracle *client, struct coracle_bytes key,
                                        struct coracle_bytes value, int64_t lease_id,
                                        int64_t *ret_create_revision);
enum coracle_status library_range(struct coracle *client, const Etcdserverpb__RangeRequest *request,
                                  struct coracle_result **ret_result);
