/* A client, its background thread, and how callers hand work to that thread. */
#include "library/library_internal.h"

#include "base/check.h"
#include "io/standard_files.h"
#include "io/thread.h"
#include "tls/context.h"
#include "tls/providers.h"

#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>

#define REQUEST_TIMEOUT_MS 5000
#define PING_MS            10000
/* The size of the first released struct coracle_options. */
#define OPTIONS_BYTES_MIN (offsetof(struct coracle_options, request_timeout_ms) + sizeof(int64_t))

/* ── Work for the background thread ─────────────────────────────────────────────────────────── */

/* Lives on the stack of the caller, which waits until the job is finished. A condition variable
 * would wake the caller while the background thread still holds the mutex. */
struct job {
    struct io_task task;
    sem_t finished;
};

static void job_finish(struct job *self)
{
    CHECK(sem_post(&self->finished) == 0);
}

static void job_perform(struct job *self, struct io_loop *loop)
{
    CHECK(sem_init(&self->finished, 0, 0) == 0);
    io_loop_post(loop, &self->task);
    while (sem_wait(&self->finished) != 0)
        CHECK(errno == EINTR);
    (void)sem_destroy(&self->finished);
}

struct function_job {
    struct job job;
    void (*fn)(void *ctx);
    void *ctx;
};

static void run_function(struct io_task *task)
{
    struct function_job *self = LIST_ENTRY(task, struct function_job, job.task);
    self->fn(self->ctx);
    job_finish(&self->job);
}

void library_run(struct coracle *self, void (*fn)(void *ctx), void *ctx)
{
    struct function_job work = {.job.task.run = run_function, .fn = fn, .ctx = ctx};
    job_perform(&work.job, self->loop);
}

struct call_job {
    struct job job;
    struct client *client;
    struct client_request request;
    struct client_result result;
};

static void start_call(struct io_task *task)
{
    struct call_job *self = LIST_ENTRY(task, struct call_job, job.task);
    (void)client_call_start(self->client, &self->request);
}

static void on_call_done(void *ctx, const struct client_result *result)
{
    struct call_job *self = ctx;
    self->result = *result;
    job_finish(&self->job);
}

enum coracle_status library_call(struct coracle *self, const struct client_method *method,
                                 const ProtobufCMessage *message, struct arena *arena,
                                 const void **ret_response)
{
    struct call_job call = {
        .job.task.run = start_call,
        .client = self->client,
        .request = {.method = method,
                    .message = message,
                    .timeout_ms = self->request_timeout_ms < 0 ? CLIENT_NO_TIMEOUT
                                                               : (uint64_t)self->request_timeout_ms,
                    .endpoint = CLIENT_ANY_ENDPOINT,
                    .arena = arena,
                    .done = on_call_done,
                    .ctx = &call},
    };
    job_perform(&call.job, self->loop);
    LIBRARY_TRY(library_status(&call.result));
    *ret_response = call.result.response;
    return CORACLE_OK;
}

/* ── Opening and closing ────────────────────────────────────────────────────────────────────── */

/* A program may be built with an older or a newer header. An option that this library does not
 * know is refused if it is set, because ignoring it could weaken security. */
static enum coracle_status copy_options(const struct coracle_options *given,
                                        struct coracle_options *ret_options)
{
    if (!given || given->size < OPTIONS_BYTES_MIN)
        return library_fail(CORACLE_INVALID, "options.size must be sizeof(struct coracle_options)");
    for (size_t i = sizeof(*given); i < given->size; i++)
        if (((const char *)given)[i])
            return library_fail(CORACLE_INVALID, "an option needs a newer libcoracle");
    if (given->user && *given->user && !(given->password && *given->password))
        return library_fail(CORACLE_INVALID, "a user needs a password");
    memcpy(ret_options, given, given->size < sizeof(*given) ? given->size : sizeof(*given));
    return CORACLE_OK;
}

static enum coracle_status load_tls(struct coracle *self, const struct coracle_options *options)
{
    const struct tls_settings settings = {.ca_file = options->ca_file,
                                          .cert_file = options->cert_file,
                                          .key_file = options->key_file};
    struct tls_refusal refusal;
    if (!options->ca_file && !options->cert_file && !options->key_file)
        return CORACLE_OK;
    if (tls_context_new(&settings, &self->tls, &refusal).code)
        return library_fail(CORACLE_INVALID, "%s", refusal.reason.text);
    return CORACLE_OK;
}

static enum coracle_status make_client(struct coracle *self, const struct coracle_options *options)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, LIBRARY_ARENA_BYTES);
    const char *list = options->endpoints ? options->endpoints : "127.0.0.1:2379";
    const char **endpoints = ARENA_ARRAY(&arena, const char *, strlen(list) / 2 + 1);
    struct client_config config = {.endpoints = endpoints,
                                   .user = options->user,
                                   .password = options->password,
                                   .tls = self->tls,
                                   .user_agent = "libcoracle",
                                   .keepalive_time_ms = PING_MS,
                                   .eager = true};
    for (char *rest = arena_copy_str(&arena, bytes_str(list)); rest;) {
        const char *endpoint = strsep(&rest, ", ");
        if (*endpoint)
            endpoints[config.endpoint_count++] = endpoint;
    }
    if (client_new(self->loop, &config, &self->client).code)
        return library_fail(CORACLE_INVALID, "no usable endpoint in \"%s\"", list);
    return CORACLE_OK;
}

static void *run_loop(void *loop)
{
    io_loop_run(loop);
    return NULL;
}

static enum coracle_status start_thread(struct coracle *self)
{
    if (!io_thread_start_masked(run_loop, self->loop, &self->thread))
        return library_fail(CORACLE_EXHAUSTED, "cannot start a thread");
    return CORACLE_OK;
}

static enum coracle_status start(struct coracle *self, const struct coracle_options *given)
{
    struct coracle_options options = {0};
    LIBRARY_TRY(copy_options(given, &options));
    self->request_timeout_ms =
        options.request_timeout_ms ? options.request_timeout_ms : REQUEST_TIMEOUT_MS;
    io_standard_files_ensure();
    tls_providers_keep_at_exit();
    err e = io_loop_new(&self->loop);
    if (e.code)
        return library_fail(CORACLE_EXHAUSTED, "cannot make an event loop: %s", err_text(e));
    LIBRARY_TRY(load_tls(self, &options));
    LIBRARY_TRY(make_client(self, &options));
    return start_thread(self);
}

static void destroy(struct coracle *self)
{
    client_free(self->client);
    if (self->loop)
        io_loop_run_tasks(self->loop);
    io_loop_free(self->loop);
    tls_context_free(self->tls);
    free(self);
}

enum coracle_status coracle_open(const struct coracle_options *options, struct coracle **ret_client)
{
    struct coracle *self = calloc(1, sizeof(*self));
    CHECK(self);
    enum coracle_status status = start(self, options);
    if (status == CORACLE_OK)
        *ret_client = self;
    else
        destroy(self);
    return status;
}

void coracle_close(struct coracle *client)
{
    if (!client)
        return;
    library_run(client, io_loop_stop_fn, client->loop);
    pthread_join(client->thread, NULL);
    destroy(client);
}
