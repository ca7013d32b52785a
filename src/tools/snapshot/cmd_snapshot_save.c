/* A file gets its name only when all of it is there and on the disk, and what the disk gives back
 * has the right digest: whatever ends this half-way leaves no file of that name, and what was saved
 * can be restored. */
#include "snapshot/snapshot.h"
#include "snapshot/snapshot_digest.h"
#include "snapshot/snapshot_output.h"

#include "base/clock.h"
#include "base/crc.h"
#include "base/size.h"
#include "etcdserverpb.pb-c.h"
#include "io/background.h"
#include "tool/progress.h"
#include "tool/tool_log.h"

#include <unistd.h>

#define YIELDING_NICE     10
#define STATUS_TIMEOUT_MS 5000

struct saving {
    struct ctl *ctl;
    const char *path;
    void (*prepare)(void *ctx, uint64_t bytes); /* may be NULL */
    void *ctx;
    struct snapshot_output output;
    uint64_t offset; /* bytes that are written */
    int64_t revision;
    char version[64];
    size_t newest_bytes; /* the digest comes as a piece of its own */
    uint32_t crc;        /* tells whether the disk is to blame for a wrong digest */
    err error;
};

static void on_piece(void *ctx, const ProtobufCMessage *message)
{
    struct saving *self = ctx;
    const Etcdserverpb__SnapshotResponse *piece = (const void *)message;
    struct bytes blob = bytes_of(piece->blob.data, piece->blob.len);
    if (self->error.code)
        return;
    if (self->prepare && !self->offset && blob.len)
        self->prepare(self->ctx, blob.len + piece->remaining_bytes);
    self->newest_bytes = blob.len;
    self->crc = crc32c(self->crc, blob);
    self->error = io_bulk_write(&io_fs_real, &self->output.file, blob, self->offset);
    self->offset += blob.len;
    progress_set(self->offset, self->offset + piece->remaining_bytes);
    if (piece->version && strlen(piece->version) < sizeof(self->version))
        memcpy(self->version, piece->version, strlen(piece->version) + 1);
}

static const char *receive(struct saving *self)
{
    struct ctl *ctl = self->ctl;
    Etcdserverpb__SnapshotRequest message = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    const char *error = NULL;
    const struct client_request request = {
        .method = &client_maintenance_snapshot,
        .message = &message.base,
        .timeout_ms =
            flag_given(&ctl->flags, "command-timeout") ? ctl_timeout_ms(ctl) : CLIENT_NO_TIMEOUT,
        .endpoint = CLIENT_ANY_ENDPOINT,
        .piece = on_piece,
        .pieces_pass = true,
        .ctx = self,
    };
    int code = ctl_connect(ctl, ctl->options.endpoints);
    if (!code && request.timeout_ms == CLIENT_NO_TIMEOUT)
        ctl_tell_outages(ctl);
    if (!code)
        code = ctl_try(ctl, &request, &response, &error);
    if (code)
        return error ? error : "no connection";
    return self->error.code
               ? arena_printf(&ctl->arena, "write %s: %s", self->path, err_text(self->error))
               : NULL;
}

static const char *check(struct saving *self)
{
    if (!snapshot_digest_ends(self->offset, self->newest_bytes))
        return arena_printf(&self->ctl->arena, "sha256 checksum not found [bytes: %llu]",
                            (unsigned long long)self->offset);
    return NULL;
}

static const char *save(struct saving *self)
{
    const char *endpoint =
        self->ctl->options.endpoints.count ? self->ctl->options.endpoints.items[0] : "";
    TOOL_LOG(LOG_JSON, LOG_INFO, "created temporary db file",
             LOG_STR("path", self->output.scratch));
    TOOL_LOG(LOG_JSON, LOG_INFO, "fetching snapshot", LOG_STR("endpoint", endpoint));
    progress_step("Saving");
    const char *why = receive(self);
    if (!why)
        why = check(self);
    if (why)
        return why;
    TOOL_LOG(LOG_JSON, LOG_INFO, "fetched snapshot", LOG_STR("endpoint", endpoint));
    progress_step("Reading the file back");
    err e = snapshot_output_check(&self->output, self->offset, &self->ctl->arena, &self->revision);
    if (err_is(e, ERR_MISMATCH) && self->output.read_crc == self->crc)
        return "the snapshot's sha256 does not match what was received";
    if (err_is(e, ERR_MISMATCH))
        return arena_printf(&self->ctl->arena,
                            "could not save %s: the disk gives back other bytes than were written",
                            self->path);
    if (err_ok(e))
        e = snapshot_output_publish(&self->output);
    return e.code
               ? arena_printf(&self->ctl->arena, "could not save %s: %s", self->path, err_text(e))
               : NULL;
}

/* For people and the mail of cron: what was saved, how large, at which revision. */
static void tell(struct saving *self, uint64_t begin_ns)
{
    char size[SIZE_TEXT_MAX];
    size_text(self->offset, size);
    tool_log_begin(LOG_JSON);
    LOGI("saved", LOG_STR("path", self->path), LOG_STR("size", size),
         LOG_INT("revision", self->revision),
         LOG_NS("took", (int64_t)(clock_mono_ns() - begin_ns)));
    log_done();
}

/* Returns an exit code, and has said its error. */
static int saving_run(struct saving *self)
{
    /* A backup is nobody's hurry: on a member's host the member comes first. */
    io_background_enter(YIELDING_NICE);
    err e = snapshot_output_open(&self->output, self->path, &self->ctl->arena);
    if (e.code)
        return ctl_fail(CTL_INTERRUPTED, "could not open %s: %s", self->path,
                        err_is(e, ERR_USAGE) ? "not a plain file" : err_text(e));
    const char *why = save(self);
    progress_end();
    snapshot_output_done(&self->output);
    return why ? ctl_fail(CTL_INTERRUPTED, "%s", why) : CTL_OK;
}

int snapshot_save_quietly(struct ctl *ctl, const char *path,
                          void (*prepare)(void *ctx, uint64_t bytes), void *ctx)
{
    return saving_run(&(struct saving){.ctl = ctl, .path = path, .prepare = prepare, .ctx = ctx});
}

/* A shell's ETCDCTL_ENDPOINTS usually lists all members. Keeps the one with the newest data among
 * those that have a leader. Returns why there is none, or NULL. */
static const char *choose_endpoint(struct ctl *ctl)
{
    const struct strings all = ctl->options.endpoints;
    const Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct strings chosen = {0};
    uint64_t cluster_id = 0;
    int64_t revision = 0;
    const char *refusal = "no voter answers";
    for (unsigned i = 0; i < all.count; i++) {
        const struct strings one = {all.items + i, 1};
        const struct client_request call = {.method = &client_maintenance_status,
                                            .message = &request.base,
                                            .timeout_ms = STATUS_TIMEOUT_MS,
                                            .endpoint = CLIENT_ANY_ENDPOINT};
        const ProtobufCMessage *response = NULL;
        const char *error = NULL;
        if (ctl_connect(ctl, one) || ctl_try(ctl, &call, &response, &error))
            continue;
        const Etcdserverpb__StatusResponse *status = (const void *)response;
        if (!status->leader)
            refusal = arena_printf(
                &ctl->arena,
                "no member has a leader; to save what %s holds, name only that endpoint",
                one.items[0]);
        if (!status->header || !status->leader || status->islearner)
            continue;
        if (chosen.count && status->header->cluster_id != cluster_id)
            return "they belong to different clusters";
        if (!chosen.count || status->header->revision > revision) {
            chosen = one;
            cluster_id = status->header->cluster_id;
            revision = status->header->revision;
        }
    }
    if (chosen.count)
        ctl->options.endpoints = chosen;
    return chosen.count ? NULL : refusal;
}

int command_run_snapshot_save(struct ctl *ctl, const void *options, struct strings args)
{
    uint64_t begin_ns = clock_mono_ns();
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "snapshot save expects one argument <filename>");
    const char *refusal = ctl->options.endpoints.count > 1 ? choose_endpoint(ctl) : NULL;
    if (refusal)
        return ctl_fail(
            CTL_INTERRUPTED,
            "snapshot must be requested to one selected node, not multiple [%s ...]: %s",
            ctl->options.endpoints.items[0], refusal);
    struct saving saving = {.ctl = ctl, .path = args.items[0]};
    int code = saving_run(&saving);
    if (code)
        return code;
    tell(&saving, begin_ns);
    (void)printf("Snapshot saved at %s\n", saving.path);
    if (saving.version[0])
        (void)printf("Server version %s\n", saving.version);
    return CTL_OK;
}
