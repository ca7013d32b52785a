#include "conns/profile_page.h"

#include "base/array.h"
#include "base/check.h"
#include "base/log.h"
#include "base/number.h"
#include "observe/heap_profile.h"
#include "observe/profile_job.h"
#include "rpc/http_target.h"

#include <stdlib.h>

#define POLL_MS         20
#define SECONDS_DEFAULT 30
#define SECONDS_MAX     3600
#define TEXT_PLAIN      "text/plain; charset=utf-8"

struct profile_page {
    struct io_loop *loop;
    struct http_exchange *exchange;
    struct profile_job *job;
    struct io_timer timer;
    bool as_text;
};

static const struct {
    const char *path;
    enum profile_kind kind;
} profiles[] = {
    {PROFILE_PAGE_PATH "/profile", PROFILE_CPU},
    {PROFILE_PAGE_PATH "/heap", PROFILE_HEAP},
    {PROFILE_PAGE_PATH "/allocs", PROFILE_ALLOCS},
    {PROFILE_PAGE_PATH "/goroutine", PROFILE_THREADS},
    {PROFILE_PAGE_PATH "/threadcreate", PROFILE_THREADS},
};

static const char index_html[] =
    "<!DOCTYPE html>\n<html lang=en><title>Profiles</title><h1>Profiles</h1><ul>\n"
    "<li><a href=/debug/pprof/profile>profile</a>: CPU time, for 30 s or ?seconds=N\n"
    "<li><a href='/debug/pprof/heap?debug=1'>heap</a>: memory in use\n"
    "<li><a href='/debug/pprof/allocs?debug=1'>allocs</a>: memory allocated since the start\n"
    "<li><a href='/debug/pprof/goroutine?debug=1'>goroutine</a>: the stack of each thread\n"
    "</ul><p>Without ?debug=1 a profile is in the format that <code>go tool pprof</code> reads.\n";

void profile_page_enable(void)
{
    heap_profile_start();
    LOGI("pprof is enabled", LOG_STR("path", PROFILE_PAGE_PATH));
}

/* pprof shows the text of a refusal only if it has this header. */
static void refuse(struct http_exchange *exchange, unsigned status, const char *text)
{
    const struct http_header headers[] = {{BYTES_LIT("Content-Type"), BYTES_LIT(TEXT_PLAIN)},
                                          {BYTES_LIT("X-Go-Pprof"), BYTES_LIT("1")}};
    http_response_begin(exchange, status, headers, 2, strlen(text));
    http_response_body(exchange, bytes_str(text));
    http_response_end(exchange);
}

/* 0 if the parameter is absent or no number; never more than max. */
static uint64_t number_in_query(struct bytes query, const char *wanted, uint64_t max)
{
    struct bytes name, value;
    do {
        if (!http_query_next(&query, &name, &value))
            return 0;
    } while (!bytes_equal(name, bytes_str(wanted)));
    uint64_t number;
    if (!number_from_bytes(value, 10, UINT64_MAX, &number))
        return 0;
    return number < max ? number : max;
}

static void poll_job(void *ctx)
{
    struct profile_page *self = ctx;
    struct bytes profile;
    err e = profile_job_result(self->job, &profile);
    if (err_is(e, ERR_AGAIN))
        io_loop_timer_after(self->loop, &self->timer, POLL_MS);
    else if (e.code)
        refuse(self->exchange, 500,
               err_is(e, ERR_LOCKED) ? "profiling already in use\n" : err_text(e));
    else
        http_response(self->exchange, 200, self->as_text ? TEXT_PLAIN : "application/octet-stream",
                      profile);
}

static struct profile_page *begin(struct io_loop *loop, struct http_exchange *exchange,
                                  enum profile_kind kind)
{
    struct bytes query = http_target_query(http_exchange_target(exchange));
    uint64_t seconds = number_in_query(query, "seconds", SECONDS_MAX);
    bool as_text = number_in_query(query, "debug", 1);
    struct profile_job *job;
    if (seconds && kind != PROFILE_CPU) {
        refuse(exchange, 400,
               "seconds is for the CPU profile only; compare two profiles with pprof -base\n");
        return NULL;
    }
    if (profile_job_new(kind, (seconds ? seconds : SECONDS_DEFAULT) * 1000, as_text, &job).code) {
        refuse(exchange, 503, "too many profiles are being taken\n");
        return NULL;
    }
    struct profile_page *self = malloc(sizeof(*self));
    CHECK(self);
    *self =
        (struct profile_page){.loop = loop, .exchange = exchange, .job = job, .as_text = as_text};
    io_timer_init(&self->timer, poll_job, self);
    io_loop_timer_after(loop, &self->timer, POLL_MS);
    return self;
}

struct profile_page *profile_page_serve(struct io_loop *loop, struct http_exchange *exchange)
{
    struct bytes path = http_target_path(http_exchange_target(exchange));
    for (size_t i = 0; i < COUNT(profiles); i++)
        if (bytes_equal(path, bytes_str(profiles[i].path)))
            return begin(loop, exchange, profiles[i].kind);
    if (path.len <= strlen(PROFILE_PAGE_PATH "/"))
        http_response(exchange, 200, "text/html; charset=utf-8", bytes_str(index_html));
    else
        refuse(exchange, 404, "Unknown profile; there are profile, heap, allocs and goroutine\n");
    return NULL;
}

void profile_page_free(struct profile_page *self)
{
    if (!self)
        return;
    io_loop_timer_stop(self->loop, &self->timer);
    profile_job_free(self->job);
    free(self);
}
