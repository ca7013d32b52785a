/* Only a watch tells of past deletions, and only an answer to a progress request tells that the
 * watch has reached the present. A member ignores that request while the watch is behind, so we
 * repeat it.
 *
 * Choices, with their reasons:
 *  - A watch finds the deletion, but two reads find its keys. Counts of keys cannot show a
 *    deletion, since later puts hide it. Reads come in pages, and need no answer to a progress
 *    request.
 *  - --since takes the values from the watch. Two reads for each of thousands of revisions
 *    would lose the race with the next compaction. */
#include "etcdctl/undelete.h"

#include "base/clock.h"
#include "client/watch.h"
#include "wire/binary.h"

#include <inttypes.h>
#include <stdlib.h>

#define ASK_EVERY_MS   50
#define PROBE_EVERY_MS 2000

struct scan {
    struct undelete *undelete;
    struct undelete_history *history;
    int64_t from_revision, until_revision;
    int64_t load_from; /* the deleted keys are loaded from this revision on; 0: none */
    bool is_created, is_complete, was_compacted;
    const char *error;
};

static void count_deletion(struct undelete_history *self, int64_t revision)
{
    if (self->newest[0].revision != revision) {
        memmove(self->newest + 1, self->newest, sizeof self->newest - sizeof *self->newest);
        self->newest[0] = (struct undelete_deletion){.revision = revision};
    }
    if (++self->newest[0].key_count >= self->largest.key_count)
        self->largest = self->newest[0];
}

/* A compaction that overtakes the watch takes away the values, and may leave the events. */
static void load_key(struct scan *self, const Mvccpb__Event *event)
{
    const Mvccpb__KeyValue *before = event->prev_kv;
    int64_t revision = event->kv->mod_revision;
    if (!self->load_from || revision < self->load_from || revision > self->until_revision)
        return;
    if (before)
        undelete_add(self->undelete,
                     (struct key_edit){bytes_of_field(before->key), bytes_of_field(before->value),
                                       before->lease, .deleted_at = revision});
    else
        self->error = arena_printf(&self->undelete->ctl->arena,
                                   "a value that revision %" PRId64
                                   " deleted is gone; name a snapshot with --from",
                                   revision);
}

static void on_told(void *ctx, const Etcdserverpb__WatchResponse *response)
{
    struct scan *self = ctx;
    if (response->canceled && response->compact_revision > self->history->compacted) {
        *self->history = (struct undelete_history){.compacted = response->compact_revision};
        self->was_compacted = true;
        return;
    }
    if (response->canceled) {
        self->error = arena_printf(&self->undelete->ctl->arena, "the watch was canceled: %s",
                                   response->cancel_reason);
        return;
    }
    int64_t reached = !response->n_events && response->header ? response->header->revision : 0;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__Event *event = response->events[i];
        reached = event->kv ? event->kv->mod_revision : 0;
        if (reached && event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE) {
            count_deletion(self->history, reached);
            load_key(self, event);
        }
    }
    self->is_complete |= reached >= self->until_revision;
}

static void on_created(void *ctx, int64_t revision)
{
    ((struct scan *)ctx)->is_created = true;
}

static void on_ended(void *ctx, const struct client_result *result)
{
    struct scan *self = ctx;
    if (result)
        self->error = ctl_error_text(self->undelete->ctl, result);
}

static int read_revision(struct undelete *self, int64_t *ret_revision)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    const ProtobufCMessage *message;
    request.key = self->key;
    request.count_only = true;
    int code = ctl_call(self->ctl, &client_kv_range, &request.base, &message);
    if (code)
        return code;
    const Etcdserverpb__RangeResponse *response = (const void *)message;
    *ret_revision = response->header ? response->header->revision : 0;
    return CTL_OK;
}

/* Older releases answer a progress request too early or never. A member that does not tell its
 * version, which may need the role root, is taken for a newer one. */
static int check_version(struct ctl *ctl)
{
    static const struct {
        const char *series;
        long first_good_patch;
    } limits[] = {{"3.2.", LONG_MAX}, {"3.3.", LONG_MAX}, {"3.4.", 31}, {"3.5.", 13}};
    const Etcdserverpb__StatusRequest message = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct client_request request = {.method = &client_maintenance_status,
                                           .message = &message.base,
                                           .timeout_ms = ctl_timeout_ms(ctl),
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = &ctl->arena};
    const Etcdserverpb__StatusResponse *status =
        (const void *)client_call_wait(ctl->client, &request).response;
    for (unsigned i = 0; status && i < COUNT(limits); i++) {
        size_t len = strlen(limits[i].series);
        if (strncmp(status->version, limits[i].series, len) == 0 &&
            strtol(status->version + len, NULL, 10) < limits[i].first_good_patch)
            return ctl_fail(CTL_ERROR,
                            "etcd before 3.4.31 and 3.5.13 cannot tell where its history "
                            "ends; name the deletion with --rev");
    }
    return CTL_OK;
}

/* A watch waits for ever for a cluster that is gone, so a read now and then finds that out. */
static int scan_run(struct scan *self)
{
    struct ctl *ctl = self->undelete->ctl;
    struct client_watch_stream *stream = client_watch_stream_new(ctl->client, true);
    client_watch_start(stream, &(struct client_watch_request){
                                   .key = bytes_of_field(self->undelete->key),
                                   .range_end = bytes_of_field(self->undelete->range_end),
                                   .start_revision = self->from_revision,
                                   .prev_kv = self->load_from != 0,
                                   .only_deletions = true,
                                   .told = on_told,
                                   .created = on_created,
                                   .ended = on_ended,
                                   .ctx = self,
                               });
    int code = CTL_OK;
    uint64_t asked_ms = 0, probed_ms = clock_mono_ms();
    while (!code && !self->is_complete && !self->was_compacted && !self->error) {
        io_loop_run_once(ctl->loop, ASK_EVERY_MS);
        uint64_t now_ms = clock_mono_ms();
        if (self->is_created && now_ms - asked_ms >= ASK_EVERY_MS) {
            client_watch_stream_progress(stream);
            asked_ms = now_ms;
        }
        if (now_ms - probed_ms >= PROBE_EVERY_MS) {
            code = read_revision(self->undelete, &(int64_t){0});
            probed_ms = clock_mono_ms();
        }
    }
    client_watch_stream_free(stream);
    return self->error && !code ? ctl_fail(CTL_ERROR, "%s", self->error) : code;
}

int undelete_read_history(struct undelete *self, struct undelete_history *ret_history)
{
    struct undelete_history history = {0};
    int64_t revision = 0;
    int code = read_revision(self, &revision);
    if (!code)
        code = check_version(self->ctl);
    for (bool again = true; !code && again && history.compacted < revision;) {
        struct scan scan = {.undelete = self,
                            .history = &history,
                            .from_revision = history.compacted + 1,
                            .until_revision = revision};
        code = scan_run(&scan);
        again = scan.was_compacted;
    }
    if (!code)
        *ret_history = history;
    return code;
}

static int by_key_then_newest(const void *left, const void *right)
{
    const struct key_edit *a = left, *b = right;
    int by_key = bytes_compare(a->key, b->key);
    return by_key ? by_key : (a->deleted_at < b->deleted_at) - (a->deleted_at > b->deleted_at);
}

static void keep_last_deletions(struct undelete *self)
{
    size_t kept = 0;
    if (self->count)
        qsort(self->keys, self->count, sizeof *self->keys, by_key_then_newest);
    for (size_t i = 0; i < self->count; i++)
        if (!kept || !bytes_equal(self->keys[kept - 1].key, self->keys[i].key))
            self->keys[kept++] = self->keys[i];
    self->count = kept;
}

int undelete_load_span(struct undelete *self, struct undelete_span *span)
{
    struct undelete_history history = {0};
    int64_t revision = 0;
    int code = read_revision(self, &revision);
    if (!code)
        code = check_version(self->ctl);
    if (code)
        return code;
    if (span->first > revision)
        return ctl_fail(CTL_ERROR, "--since is a future revision: the cluster is at %" PRId64,
                        revision);
    span->last = span->last < revision ? span->last : revision;
    /* The values are those of the revision before, so the watch must fail if that is compacted. */
    struct scan scan = {.undelete = self,
                        .history = &history,
                        .from_revision = span->first > 1 ? span->first - 1 : 1,
                        .until_revision = span->last,
                        .load_from = span->first};
    code = scan_run(&scan);
    if (!code && scan.was_compacted)
        return ctl_fail(CTL_ERROR,
                        "after a compaction, the history reaches back only to --since %" PRId64
                        "; for older deletions, name a snapshot with --from",
                        history.compacted + 1);
    keep_last_deletions(self);
    return code;
}
