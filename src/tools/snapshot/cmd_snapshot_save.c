/* A file gets its name only when all of it is there and on the disk, and what the disk gives back
 * has the right digest: whatever ends this half-way leaves no file of that name, and what was saved
 * can be restored. */
#include "snapshot/snapshot.h"
#include "snapshot/snapshot_digest.h"
#include "snapshot/snapshot_output.h"
#include "snapshot/source_member.h"

#include "base/clock.h"
#include "base/crc.h"
#include "base/size.h"
#include "etcdserverpb.pb-c.h"
#include "io/background.h"
#include "tool/progress.h"
#include "tool/tool_log.h"

#include <unistd.h>

#define YIELDING_NICE 10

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
        .timeout_ms = ctl_long_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .piece = on_piece,
        .pieces_pass = true,
        .ctx = self,
    };
    int code = ctl_connect(ctl, ctl->options.endpoints);
    if (!code && request.timeout_ms == CLIENT_NO_TIMEOUT)
        ctl_report_outages(ctl);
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
static void announce(struct saving *self, uint64_t begin_ns)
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

int command_run_snapshot_save(struct ctl *ctl, const void *options, struct strings args)
{
    uint64_t begin_ns = clock_mono_ns();
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "snapshot save expects one argument <filename>");
    const char *refusal = source_member_choose(ctl, args.items[0]);
    if (refusal)
        return ctl_fail(CTL_INTERRUPTED, "%s", refusal);
    struct saving saving = {.ctl = ctl, .path = args.items[0]};
    int code = saving_run(&saving);
    if (code)
        return code;
    announce(&saving, begin_ns);
    (void)printf("Snapshot saved at %s\n", saving.path);
    if (saving.version[0])
        (void)printf("Server version %s\n", saving.version);
    return CTL_OK;
}
