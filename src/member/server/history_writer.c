#include "server/history_writer.h"

#include "base/log.h"
#include "storage/origin_mark.h"

#define RETRY_MS 5000

static void write_file(struct io_job *job)
{
    struct history_writer *self = LIST_ENTRY(job, struct history_writer, job);
    self->error =
        store_history_write(self->fs, self->store_dir, self->log_id, &self->writing.history);
    self->had_peers_ahead |= self->writing.peers_ahead.count > 0;
    if (err_ok(self->error) && self->had_peers_ahead)
        self->error = store_peers_ahead_write(self->fs, self->store_dir, self->log_id,
                                              &self->writing.peers_ahead);
}

static void post_if_due(struct history_writer *self)
{
    if (!self->is_due || self->is_busy || !self->workers ||
        io_loop_now_ms(self->job.loop) < self->retry_ms)
        return;
    self->is_due = false;
    self->is_busy = true;
    self->writing = self->newest;
    io_workers_post(self->workers, &self->job);
}

static void written(struct io_job *job)
{
    struct history_writer *self = LIST_ENTRY(job, struct history_writer, job);
    if (self->error.code && !self->retry_ms)
        LOGW(
            "cannot write the store's history file, which split-brain detection needs after a "
            "restart",
            LOG_STR("dir", self->store_dir), LOG_ERR(self->error), LOG_PROBLEM("disk-error"));
    self->retry_ms = self->error.code ? io_loop_now_ms(job->loop) + RETRY_MS : 0;
    self->is_due |= !err_ok(self->error);
    self->is_busy = false;
    if (self->workers) {
        post_if_due(self);
    } else if (self->is_due && err_ok(self->error)) {
        self->writing = self->newest;
        write_file(job);
    }
}

void history_writer_start(struct history_writer *self, struct boot *boot,
                          const struct boot_config *config, struct io_loop *loop)
{
    *self = (struct history_writer){.job = {.work = write_file, .done = written, .loop = loop},
                                    .workers = config->workers,
                                    .fs = config->fs,
                                    .store_dir = boot_store_dir(boot, boot->store_index),
                                    .log_id = boot->log_id,
                                    .newest.history = boot->start.history,
                                    .had_peers_ahead = boot->start.peers_ahead.count > 0};
}

void history_writer_view_changed(struct history_writer *self, const struct replica *replica)
{
    const struct replica_view *view = replica_view_get(replica);
    if (view->history_version != self->version) {
        if (view->history_id != self->newest.history.id)
            LOGI("learned the ID of this history", LOG_HEX("history-id", view->history_id));
        self->version = view->history_version;
        self->newest =
            (struct history_facts){*replica_history(replica), *replica_peers_ahead(replica)};
        self->is_due = true;
    }
    post_if_due(self);
}

void history_writer_stop(struct history_writer *self)
{
    self->workers = NULL;
}
