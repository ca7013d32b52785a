/* Only a watch tells of past deletions, and only an answer to a progress request tells that the
 * watch has reached the present. A member ignores that request while the watch is behind, so we
 * repeat it. */
#include "etcdctl/key_watch.h"

#include "base/clock.h"
#include "etcdctl/key_pager.h"
#include "tool/command.h"
#include "wire/binary.h"

#include <stdlib.h>
#include <sys/param.h>

#define ASK_EVERY_MS_MAX 50
#define PROBE_EVERY_MS   2000
#define SILENCE_MS_MIN   30000 /* etcd's grpc-proxy answers no progress request */

static void on_response(void *ctx, const Etcdserverpb__WatchResponse *response)
{
    struct key_watch *self = ctx;
    int64_t reached = !response->n_events && response->header ? response->header->revision : 0;
    self->heard_ms = clock_mono_ms();
    if (response->canceled) {
        self->was_compacted = response->compact_revision > self->missed;
        self->missed = reached = response->compact_revision;
        if (!self->was_compacted)
            self->error = arena_printf(&self->ctl->arena, "the watch was canceled: %s",
                                       response->cancel_reason);
    }
    for (size_t i = 0; i < response->n_events && response->events[i]->kv; i++) {
        reached = response->events[i]->kv->mod_revision;
        self->visit(self->ctx, response->events[i]);
    }
    self->reached = MAX(self->reached, reached);
}

static void on_ended(void *ctx, const struct client_result *result)
{
    struct key_watch *self = ctx;
    if (result)
        self->error = ctl_error_text(self->ctl, result);
}

/* Older releases answer a progress request too early or never. A member that does not tell its
 * version, which may need the role root, is taken for a newer one. */
static bool is_too_old(struct ctl *ctl)
{
    static const struct {
        const char *series;
        long first_good_patch;
    } limits[] = {{"3.2.", LONG_MAX}, {"3.3.", LONG_MAX}, {"3.4.", 31}, {"3.5.", 13}};
    const Etcdserverpb__StatusResponse *status =
        (const void *)ctl_ask_status(ctl, CLIENT_ANY_ENDPOINT, ctl_timeout_ms(ctl)).response;
    for (unsigned i = 0; status && i < COUNT(limits); i++) {
        size_t len = strlen(limits[i].series);
        if (strncmp(status->version, limits[i].series, len) == 0)
            return strtol(status->version + len, NULL, 10) < limits[i].first_good_patch;
    }
    return false;
}

/* The ctl's client refuses large answers, which only a page can replace by smaller ones. */
static int open_client(struct key_watch *self)
{
    struct ctl *ctl = self->ctl;
    struct client *usual = TAKE(ctl->client);
    ctl->options.receive_bytes_max = 0;
    int code = ctl_client(ctl);
    self->client = ctl->client;
    ctl->client = usual;
    if (!code && is_too_old(ctl))
        self->mute = "etcd before 3.4.31 and 3.5.13 cannot tell where its history ends";
    return code;
}

static void start(struct key_watch *self)
{
    client_watch_stream_free(self->stream);
    self->stream = client_watch_stream_new(self->client, true);
    self->was_compacted = false;
    client_watch_start(self->stream, &(struct client_watch_request){
                                         .key = bytes_of_field(self->key),
                                         .range_end = bytes_of_field(self->range_end),
                                         .start_revision = self->reached + 1,
                                         .prev_kv = self->with_previous,
                                         .only_deletions = self->only_deletions,
                                         .reported = on_response,
                                         .ended = on_ended,
                                         .ctx = self,
                                     });
}

/* A watch waits for ever for a cluster that is gone, so a read now and then finds that out. */
static int wait_for(struct key_watch *self, int64_t revision)
{
    struct ctl *ctl = self->ctl;
    int code = CTL_OK;
    uint64_t began_ms = self->heard_ms = clock_mono_ms(), asked_ms = 0, probed_ms = began_ms;
    while (!code && self->reached < revision && !self->mute && !self->error) {
        uint64_t now_ms = clock_mono_ms();
        unsigned pause_ms = (unsigned)MIN(1 + (now_ms - began_ms) / 4, ASK_EVERY_MS_MAX);
        if (!self->stream || self->was_compacted)
            start(self);
        if (now_ms - asked_ms >= pause_ms) {
            client_watch_stream_progress(self->stream);
            asked_ms = now_ms;
        }
        if (now_ms - self->heard_ms >= MAX(ctl_timeout_ms(ctl), SILENCE_MS_MIN))
            self->mute = "the server does not tell where its history ends";
        if (now_ms - probed_ms >= PROBE_EVERY_MS) {
            code = key_probe(ctl, self->key, 0, &(int64_t){0});
            probed_ms = clock_mono_ms();
        }
        io_loop_run_once(ctl->loop, pause_ms);
    }
    return self->error && !code ? ctl_fail(CTL_ERROR, "%s", self->error) : code;
}

int key_watch_reach(struct key_watch *self, int64_t revision)
{
    int64_t from = self->reached, present = 1;
    bool is_first = !self->client;
    if (from >= revision)
        return CTL_OK;
    int code = is_first ? open_client(self) : CTL_OK;
    if (!code)
        code = wait_for(self, revision);
    /* A watch may start at a compacted revision, and then lacks its deletions or earlier values. */
    if (!code && is_first && !self->missed)
        code = key_probe(self->ctl, self->key, from, &present);
    if (!present || self->mute)
        self->missed = self->mute ? revision : from + 1;
    /* If it wants those values, Coracle cancels it instead, and names the next revision. */
    if (!code && self->with_previous && !self->mute && self->missed == from + 2) {
        code = key_probe(self->ctl, self->key, from + 1, &present);
        self->missed -= present != 0;
    }
    return code;
}

void key_watch_done(struct key_watch *self)
{
    client_watch_stream_free(TAKE(self->stream));
    client_free(TAKE(self->client));
}
