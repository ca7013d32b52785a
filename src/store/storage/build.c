#include "storage/build.h"

#include "base/bug.h"
#include "base/check.h"
#include "mvcc/store_checkpoint.h"
#include "revlog/revision_key.h"
#include "state/snapshot_load.h"
#include "state/snapshot_stream.h"
#include "storage/sorted_import.h"
#include "storage/storage_internal.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define UNWRITTEN_BYTES   ((size_t)1 << 20)
#define SWEPT_CHANGES_MIN 1000

struct storage_build {
    const struct io_fs *fs;
    char *parent;
    uint64_t index;
    const char *suffix;
    const atomic_bool *given_up;
    char name[STORAGE_STORE_NAME_BYTES]; /* of the unfinished directory */
    struct epoch epoch;
    struct mailbox completions;
    struct storage_store *storage;
    struct revlog *log;
    struct tail *tail;
    struct mvcc_store *store;
    struct mvcc_checkpoint_source source;
    struct sorted_import *sorted; /* NULL: the store has an index */
    struct snapshot_stream stream;
    bool omits_bumps;
    struct bytes key_prefix;
    bool store_is_open;
    bool is_closed;
    bool named; /* the directory has its final name */
};

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

static err parent_open(const struct storage_build *self, int *ret_dir)
{
    return io_open(self->fs, IO_CWD, self->parent, IO_READ | IO_DIRECTORY, 0, ret_dir);
}

static err remove_unfinished(const struct storage_build *self)
{
    int dir;
    TRY(parent_open(self, &dir));
    err e = store_dir_remove(self->fs, dir, self->name);
    io_close(self->fs, dir);
    return e;
}

static err build_open(struct storage_build *self, const struct storage_build_config *config)
{
    char path[PATH_MAX];
    struct storage_store_recovery recovery;
    struct revlog_fault fault;
    TRY(remove_unfinished(self));
    int n = snprintf(path, sizeof(path), "%s/%s", self->parent, self->name);
    if (n < 0 || (size_t)n >= sizeof(path))
        return ERR_LIMIT;
    struct storage_store_config storage = {.fs = self->fs,
                                           .dir = path,
                                           .owner = config->owner,
                                           .epoch = &self->epoch,
                                           .completions = &self->completions,
                                           .seed = config->seed,
                                           .fatal = config->fatal,
                                           .fatal_ctx = config->fatal_ctx};
    TRY(storage_store_open(&storage, 0, &self->storage, &recovery, &fault));
    CHECK(recovery.is_new);
    self->storage->expected_bytes = config->expected_bytes;
    self->log = recovery.log;
    struct tail_limits limits = {.keep_bytes = 1};
    self->tail = tail_new(&self->epoch, 0, &limits);
    storage_store_loaded(self->storage, self->tail);
    struct mvcc_store_config store = {&self->epoch, self->log, self->tail};
    self->store = mvcc_store_new(&store);
    mvcc_checkpoint_source_init(&self->source, self->store, &self->epoch);
    if (config->without_index)
        self->sorted = sorted_import_new(self->fs, self->parent, self->store, &self->source.source);
    self->stream = (struct snapshot_stream){.store = self->store,
                                            .import = sorted_import_append_linked,
                                            .import_ctx = self->sorted,
                                            .index = self->index};
    storage_store_set_source(self->storage, self->sorted ? sorted_import_source(self->sorted)
                                                         : &self->source.source);
    if (config->history.index || config->history.replaced_ids[0])
        TRY(store_history_write(self->fs, path, config->mark.log_id, &config->history));
    return store_mark_write(self->fs, path, config->mark);
}

err storage_build_begin(const struct storage_build_config *config, struct storage_build **ret_build)
{
    struct storage_build *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->fs = config->fs;
    self->parent = strdup(config->parent);
    CHECK(self->parent);
    self->index = config->index;
    self->suffix = config->suffix ? config->suffix : "";
    self->given_up = config->given_up;
    self->omits_bumps = config->omits_bumps;
    self->key_prefix = config->key_prefix;
    storage_store_name(config->index, STORE_UNFINISHED, self->name);
    epoch_init(&self->epoch);
    mailbox_init(&self->completions, NULL, NULL);
    err e = build_open(self, config);
    if (e.code) {
        storage_build_free(self);
        return e;
    }
    *ret_build = self;
    return OK;
}

static void build_close(struct storage_build *self)
{
    if (self->is_closed)
        return;
    self->is_closed = true;
    if (self->store)
        mvcc_checkpoint_source_done(&self->source);
    mvcc_store_free(self->store);
    revlog_free(self->log);
    epoch_done(&self->epoch);
    tail_free(self->tail);
    storage_store_free(self->storage);
    sorted_import_free(self->sorted);
    snapshot_stream_done(&self->stream);
}

void storage_build_free(struct storage_build *self)
{
    if (!self)
        return;
    build_close(self);
    if (!self->named)
        (void)remove_unfinished(self);
    free(self->parent);
    free(self);
}

struct mvcc_store *storage_build_store(struct storage_build *self)
{
    return self->store;
}

err storage_build_open_store(struct storage_build *self)
{
    self->store_is_open = true;
    return mvcc_store_import_end(self->store);
}

struct epoch *storage_build_epoch(struct storage_build *self)
{
    return &self->epoch;
}

/* ── Writing out ────────────────────────────────────────────────────────────────────────────── */

static void settle(struct storage_build *self, struct storage_store_status *status)
{
    struct mailbox_node *node = mailbox_take(&self->completions);
    while (node) {
        struct storage_store_reply *reply = LIST_ENTRY(node, struct storage_store_reply, node);
        node = node->next;
        storage_store_settle(self->storage, reply, status);
    }
    while (epoch_reclaim(&self->epoch, 1000))
        ;
}

/* Runs the store's steps until it has written everything. */
static err write_out(struct storage_build *self)
{
    struct storage_store_status status = {0};
    bool more = true;
    while (more) {
        uint64_t before = status.written_seq;
        more = storage_store_begin(self->storage);
        storage_store_finish(self->storage);
        settle(self, &status);
        if (status.disk_full && status.written_seq == before)
            return ERR_DISK_FULL;
    }
    return OK;
}

err storage_build_spill(struct storage_build *self)
{
    if (tail_unwritten_bytes(self->tail) < UNWRITTEN_BYTES)
        return OK;
    storage_store_spill(self->storage, tail_last(self->tail));
    return write_out(self);
}

err storage_build_sweep(struct storage_build *self)
{
    if (!mvcc_store_buckets_are_due(self->store, SWEPT_CHANGES_MIN))
        return OK;
    storage_store_spill(self->storage, tail_last(self->tail));
    TRY(write_out(self));
    return mvcc_store_import_sweep(self->store);
}

static err load_all(struct storage_build *self, struct snapshot_load load, struct bolt_fault *fault)
{
    for (bool done = false; !done;) {
        unsigned budget = 1; /* a value may be large, and the tail's bound is not far */
        TRY(snapshot_load_run(&load, self->store, &budget, &done, fault));
        TRY(storage_build_spill(self));
        if (self->given_up && atomic_load_explicit(self->given_up, memory_order_relaxed))
            return ERR_CANCELED;
    }
    return OK;
}

err storage_build_load(struct storage_build *self, const struct bolt_file *file,
                       bool without_members, struct bolt_fault *fault)
{
    struct snapshot_load load;
    snapshot_load_begin(&load, file);
    load.without_members = without_members;
    load.omits_bumps = self->omits_bumps;
    load.key_prefix = self->key_prefix;
    if (self->sorted) {
        load.import = sorted_import_note;
        load.import_ctx = self->sorted;
        TRY(load_all(self, load, fault));
        TRY(sorted_import_link(self->sorted, self->given_up));
        load.import = sorted_import_append;
        load.keys_alone = true;
    }
    return load_all(self, load, fault);
}

err storage_build_feed(struct storage_build *self, struct bytes piece, bool *ret_is_whole)
{
    CHECK(self->sorted);
    TRY(snapshot_stream_feed(&self->stream, piece));
    TRY(storage_build_spill(self));
    *ret_is_whole = self->stream.has_ended;
    return OK;
}

err storage_build_skip(struct storage_build *self, int64_t revision)
{
    const struct mvcc_import change = {.main = revision};
    return self->sorted ? sorted_import_append_linked(self->sorted, &change, 0, false)
                        : mvcc_store_import(self->store, &change);
}

err storage_build_bump(struct storage_build *self, int64_t revision)
{
    uint8_t scratch[REVISION_KEY_BYTES_MAX];
    TRY(storage_build_skip(self, revision));
    return mvcc_store_import_bucket(
        self->store, MVCC_BUCKET_META, BYTES_LIT("scheduledCompactRev"),
        revision_key_put((struct revision_key){.main = revision}, scratch));
}

static err give_name(struct storage_build *self)
{
    int dir;
    char name[STORAGE_STORE_NAME_BYTES];
    storage_store_name(self->index, self->suffix, name);
    TRY(parent_open(self, &dir));
    err e = io_rename(self->fs, dir, self->name, dir, name);
    if (err_ok(e)) {
        self->named = true;
        e = BUG(snapshot_unstaged) ? OK : io_sync_dir(self->fs, dir);
    }
    io_close(self->fs, dir);
    return e;
}

err storage_build_end(struct storage_build *self, uint64_t term, struct bytes conf_state)
{
    if (self->store_is_open) {
        (void)mvcc_store_publish(self->store);
        mvcc_store_retire(self->store);
    } else {
        TRY(storage_build_open_store(self));
    }
    struct mvcc_frame frame = {
        .seq = mvcc_store_seq(self->store),
        .index = self->index,
        .term = term,
        .revision = mvcc_store_revision(self->store),
        .compact_revision = mvcc_store_compact_revision(self->store),
        .conf_state = conf_state,
    };
    struct storage_store_status status;
    storage_store_flush(self->storage, &frame);
    err e = storage_store_complete(self->storage);
    settle(self, &status);
    TRY(e);
    if (self->sorted)
        TRY(sorted_import_outcome(self->sorted));
    build_close(self); /* a Windows share refuses to rename a directory with open files */
    return give_name(self);
}
