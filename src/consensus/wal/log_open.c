/* Creates a log atomically, opens one without changing it, and prepares it for appending. */
#include "wal/log_internal.h"

#include "base/bug.h"
#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

#define READ_BYTES ((size_t)1 << 20)
#define HEAD_BYTES 4096

static uint64_t segment_bytes_of(const struct wal_log_config *config)
{
    return config->segment_bytes ? config->segment_bytes : WAL_SEGMENT_BYTES;
}

static uint64_t space_bytes_of(const struct wal_log_config *config)
{
    uint64_t segment_bytes = segment_bytes_of(config);
    return (segment_bytes + LOG_SLACK_BYTES(segment_bytes) + 4095) & ~(uint64_t)4095;
}

/* ---- names ------------------------------------------------------------------------------------
 */

/* The names of the segments in a directory, ascending; the caller frees them. */
static err segment_names(const struct io_fs *fs, int dir, struct wal_name **ret_names,
                         size_t *ret_count)
{
    struct io_names names;
    TRY(io_list(fs, dir, &names));
    struct wal_name *found = calloc(names.count ? names.count : 1, sizeof(*found));
    CHECK(found);
    size_t count = 0;
    for (size_t i = 0; i < names.count; i++)
        if (wal_name_parse(names.names[i].text, &found[count]))
            count++;
    io_names_done(&names);
    *ret_names = found;
    *ret_count = count;
    return OK;
}

err wal_log_exists(const struct io_fs *fs, const char *dir, bool *ret_exists)
{
    int file;
    err e = io_open(fs, IO_CWD, dir, IO_READ | IO_DIRECTORY, 0, &file);
    if (err_is(e, ERR_NOT_FOUND)) {
        *ret_exists = false;
        return OK;
    }
    TRY(e);
    struct wal_name *names = NULL;
    size_t count = 0;
    e = segment_names(fs, file, &names, &count);
    free(names);
    io_close(fs, file);
    TRY(e);
    *ret_exists = count > 0;
    return OK;
}

/* ---- creation -----------------------------------------------------------------------------------
 */

static err bootstrap_plan(struct wal_plan *plan, const struct wal_log_bootstrap *bootstrap)
{
    const struct wal_snapshot none = {0};
    wal_plan_open(plan, 0);
    TRY(wal_plan_snapshot(plan, &none));
    for (size_t i = 0; i < bootstrap->entry_count; i++) {
        struct wal_place place;
        TRY(wal_plan_entry(plan, &bootstrap->entries[i], &place));
    }
    /* Before the state, which then says that the snapshot counts. */
    if (bootstrap->snapshot)
        TRY(wal_plan_snapshot(plan, bootstrap->snapshot));
    wal_plan_state(plan, &bootstrap->state);
    return OK;
}

/* The log exists once its first segment has its name, so the name is given after the sync. */
static err bootstrap_write(const struct wal_log_config *config, int dir, struct wal_plan *plan)
{
    static const char tmp[] = LOG_NEXT_NAME;
    const struct io_fs *fs = config->fs;
    char name[WAL_NAME_BYTES];
    int file;
    wal_name_format((struct wal_name){0, 0}, name);
    TRY(io_open(fs, dir, tmp, IO_READ | IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    size_t count = 0;
    struct iovec *pieces = wal_plan_pieces(plan, &count);
    /* Only allocated, not written with zeros: a new member starts within milliseconds. */
    err e = io_allocate(fs, file, IO_ALLOCATE_GROW, 0, space_bytes_of(config));
    if (err_is(e, ERR_UNSUPPORTED))
        e = io_truncate(fs, file, space_bytes_of(config));
    if (err_ok(e))
        e = io_write(fs, file, pieces, count, 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    if (err_ok(e))
        e = io_rename(fs, dir, tmp, dir, name);
    if (!err_ok(e)) {
        (void)io_unlink(fs, dir, tmp);
        return e;
    }
    return io_sync_dir(fs, dir);
}

/* Splits DIR into its parent, open, and its last name, which lies in the copy of the path. */
static err parent_open(const struct io_fs *fs, char *path, int *ret_parent, const char **ret_name)
{
    size_t len = strlen(path);
    while (len > 1 && path[len - 1] == '/')
        path[--len] = 0;
    char *slash = strrchr(path, '/');
    const char *parent = ".";
    if (slash == path) {
        parent = "/";
    } else if (slash) {
        *slash = 0;
        parent = path;
    }
    *ret_name = slash ? slash + 1 : path;
    return io_open(fs, IO_CWD, parent, IO_READ | IO_DIRECTORY, 0, ret_parent);
}

static err create_in(const struct wal_log_config *config, int parent, const char *name,
                     struct wal_plan *plan)
{
    const struct io_fs *fs = config->fs;
    /* Keep an existing directory. It may be a mount point, which cannot be replaced, and hold a
     * lost+found. */
    err e = io_mkdir(fs, parent, name, 0700);
    if (!err_is(e, ERR_EXISTS))
        TRY(e);
    int dir;
    TRY(io_open(fs, parent, name, IO_READ | IO_DIRECTORY, 0, &dir));
    e = bootstrap_write(config, dir, plan);
    io_close(fs, dir);
    TRY(e);
    return io_sync_dir(fs, parent);
}

err wal_log_create(const struct wal_log_config *config, const struct wal_log_bootstrap *bootstrap)
{
    bool exists;
    TRY(wal_log_exists(config->fs, config->dir, &exists));
    if (exists)
        return ERR_EXISTS;
    struct wal_plan plan;
    wal_plan_init(&plan, bootstrap->metadata);
    err e = bootstrap_plan(&plan, bootstrap);
    char *path = strdup(config->dir);
    CHECK(path);
    int parent;
    const char *name;
    if (err_ok(e))
        e = parent_open(config->fs, path, &parent, &name);
    if (err_ok(e)) {
        e = create_in(config, parent, name, &plan);
        io_close(config->fs, parent);
    }
    free(path);
    wal_plan_done(&plan);
    return e;
}

/* Whether the file begins with the plan's bytes, and no record follows them. */
static bool holds_only(const struct io_fs *fs, int dir, const char *name, struct wal_plan *plan)
{
    static const uint8_t no_record[8];
    AUTO(buf_done) struct buf wanted = {0};
    AUTO(buf_done) struct buf found = {0};
    size_t count = 0;
    const struct iovec *pieces = wal_plan_pieces(plan, &count);
    for (size_t i = 0; i < count; i++)
        CHECK(err_ok(buf_append(&wanted, bytes_of(pieces[i].iov_base, pieces[i].iov_len))));
    CHECK(err_ok(buf_append(&wanted, bytes_of(no_record, sizeof(no_record)))));
    CHECK(err_ok(buf_reserve(&found, wanted.len)));
    int file;
    if (!err_ok(io_open(fs, dir, name, IO_READ, 0, &file)))
        return false;
    err e = io_read(fs, file, found.data, wanted.len, 0, &found.len);
    io_close(fs, file);
    return err_ok(e) && bytes_equal(buf_bytes(&found), buf_bytes(&wanted));
}

bool wal_log_is_unused(const struct wal_log_config *config,
                       const struct wal_log_bootstrap *bootstrap)
{
    struct io_names names AUTO(io_names_done) = {0};
    struct wal_plan plan AUTO(wal_plan_done);
    wal_plan_init(&plan, bootstrap->metadata);
    int dir;
    if (!err_ok(bootstrap_plan(&plan, bootstrap)) ||
        !err_ok(io_open(config->fs, IO_CWD, config->dir, IO_READ | IO_DIRECTORY, 0, &dir)))
        return false;
    bool unused = err_ok(io_list(config->fs, dir, &names));
    for (size_t i = 0; unused && i < names.count; i++) {
        const char *name = names.names[i].text;
        unused = strcmp(name, LOG_NEXT_NAME) == 0 || strcmp(name, "lost+found") == 0 ||
                 holds_only(config->fs, dir, name, &plan);
    }
    io_close(config->fs, dir);
    return unused;
}

/* ---- opening
 * -------------------------------------------------------------------------------------- */

/* If this process has paused since it listed the segments, a running member may have closed all of
 * them, and their locks prove nothing. */
static err locks_confirm(struct wal_log *self)
{
    struct wal_name *names;
    size_t count;
    TRY(segment_names(self->config.fs, self->dir, &names, &count));
    uint64_t locked = self->held[self->held_count - 1].name.sequence;
    bool is_overtaken = count && names[count - 1].sequence - locked >= LOG_OPEN_SEGMENTS_MAX;
    free(names);
    return is_overtaken ? ERR_LOCKED : OK;
}

/* Finds the last run of consecutive segments, and locks its newest ones. Segments before a gap were
 * being removed. */
static err segments_hold(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    struct wal_name *names;
    size_t count;
    TRY(segment_names(fs, self->dir, &names, &count));
    size_t start = wal_names_run(names, count);
    err e = count ? OK : ERR_NOT_FOUND;
    for (size_t i = start; err_ok(e) && i < count; i++) {
        if (count - i > LOG_OPEN_SEGMENTS_MAX) {
            log_held_add(self, names[i], -1);
            continue;
        }
        char text[WAL_NAME_BYTES];
        int file;
        wal_name_format(names[i], text);
        e = io_open(fs, self->dir, text, IO_READ | IO_WRITE, 0, &file);
        if (err_ok(e)) {
            log_held_add(self, names[i], file);
            e = io_lock(fs, file);
        }
    }
    free(names);
    TRY(e);
    return locks_confirm(self);
}

/* Reads a file from the device, bypassing the page cache. After a failed sync the cache can hold
 * clean pages that the device lacks. The zeros of a prewritten file are not copied, so that their
 * pages cost no memory. Holes are read too, because virtiofs and ZFS have reported data as holes.
 */
static err device_read(const struct io_fs *fs, int file, uint64_t to, uint8_t *part, uint8_t *bytes,
                       size_t *used, uint64_t *at)
{
    for (uint64_t from = 0; from < to;) {
        size_t wanted = to - from < READ_BYTES ? (size_t)(to - from) : READ_BYTES, got = 0;
        *at = from;
        TRY(io_read_device(fs, file, part, wanted, from, &got));
        if (got == 0)
            return OK; /* it shrank: the rest reads as zeros */
        /* All equal to its first byte, and that is zero. */
        if (part[0] || memcmp(part, part + 1, got - 1) != 0) {
            memcpy(bytes + from, part, got);
            *used = (size_t)from + got;
        }
        from += got;
    }
    return OK;
}

/* The last segment's bytes; only zeros lie behind the first *ret_used of *ret_len.
 * *at: how far it came, also where it failed. */
static err tail_read(const struct io_fs *fs, int file, uint8_t **ret_bytes, size_t *ret_used,
                     size_t *ret_len, uint64_t *at)
{
    struct io_stat stat;
    TRY(io_stat(fs, file, &stat));
    if (stat.size_bytes > UINT32_MAX)
        return ERR_CORRUPT;
    size_t len = (size_t)stat.size_bytes, used = 0;
    uint8_t *bytes = calloc(1, len ? len : 1);
    uint8_t *part = aligned_alloc(4096, READ_BYTES); /* or each read would need a bounce buffer */
    CHECK(bytes && part);
    err e = device_read(fs, file, len, part, bytes, &used, at);
    free(part);
    if (!err_ok(e)) {
        free(bytes);
        return e;
    }
    *ret_bytes = bytes;
    *ret_used = used;
    *ret_len = len;
    return OK;
}

/* A closed segment was synced before its successor was made: the page cache will do. */
static err closed_replay(struct wal_log *self, const struct log_held *held, uint64_t *ret_len)
{
    const struct io_fs *fs = self->config.fs;
    struct io_stat stat;
    void *address = NULL;
    char text[WAL_NAME_BYTES];
    int file = held->file;
    wal_name_format(held->name, text);
    if (held->file < 0)
        TRY(io_open(fs, self->dir, text, IO_READ | IO_WRITE, 0, &file)); /* as its recycling will */
    err e = io_stat(fs, file, &stat);
    size_t len = err_ok(e) ? (size_t)stat.size_bytes : 0;
    if (len)
        e = io_map(fs, file, IO_MAP_READ, 0, len, &address);
    if (held->file < 0)
        io_close(fs, file);
    TRY(e);
    e = wal_replay_segment(&self->replay, held->name, bytes_of(address, len), false, NULL);
    if (len)
        io_unmap(fs, address, len);
    *ret_len = len;
    return e;
}

static err tail_replay(struct wal_log *self, const struct log_held *held)
{
    uint8_t *bytes;
    size_t used, len;
    uint64_t at = 0;
    err e = tail_read(self->config.fs, held->file, &bytes, &used, &len, &at);
    if (err_is(e, ERR_IO))
        self->replay.fault =
            (struct wal_fault){held->name, at, 0, "the disk does not give it back"};
    TRY(e);
    e = wal_replay_segment(&self->replay, held->name, bytes_of(bytes, used), true, &self->tail);
    free(bytes);
    self->file_bytes = len;
    return e;
}

static err segments_replay(struct wal_log *self)
{
    for (size_t i = 0; i + 1 < self->held_count; i++) {
        uint64_t len;
        TRY(closed_replay(self, &self->held[i], &len));
        log_segment_add(self, self->held[i].name, len);
    }
    const struct log_held *last = &self->held[self->held_count - 1];
    TRY(tail_replay(self, last));
    log_segment_add(self, last->name, self->tail.offset);
    return OK;
}

static void recovery_fill(struct wal_log *self, struct wal_log_recovery *ret_recovery)
{
    const struct wal_places *entries = &self->places;
    *ret_recovery = (struct wal_log_recovery){
        .metadata = buf_bytes(&self->replay.metadata),
        .state = self->replay.state,
        .snapshot = wal_replay_snapshot(&self->replay),
        .first_index = entries->base_index + 1,
        .last_index = wal_places_last_index(entries),
        .last_term = wal_places_last_term(entries),
    };
    if (self->tail.cut) {
        ret_recovery->cut = self->replay.fault;
        ret_recovery->cut_bytes = self->tail.cut_bytes;
    }
}

static struct wal_log *log_new(const struct wal_log_config *config)
{
    struct wal_log *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    self->config.segment_bytes = segment_bytes_of(config);
    if (!self->config.batch_bytes_max)
        self->config.batch_bytes_max = (uint64_t)8 << 20;
    if (!self->config.idle_mark_ms)
        self->config.idle_mark_ms = 100;
    self->dir_path = strdup(config->dir);
    CHECK(self->dir_path);
    self->config.dir = self->dir_path;
    self->dir = -1;
    self->space_bytes = space_bytes_of(config);
    self->waiting_end = &self->waiting;
    wal_replay_init(&self->replay);
    buf_init(&self->head_metadata, HEAD_BYTES);
    wal_places_init(&self->places, 0, 0);
    wal_plan_init(&self->plan, BYTES_NONE);
    CHECK(sem_init(&self->wake, 0, 0) == 0);
    CHECK(pthread_mutex_init(&self->jobs_lock, NULL) == 0);
    CHECK(pthread_cond_init(&self->jobs_ended, NULL) == 0);
    mailbox_init(&self->inbox, log_thread_wake, self);
    return self;
}

/* The metadata in the head of the last segment; what is wrong with it shows when it is read. */
static err head_read(struct wal_log *self)
{
    const struct log_held *last = &self->held[self->held_count - 1];
    uint8_t head[HEAD_BYTES];
    size_t got = 0;
    TRY(io_read(self->config.fs, last->file, head, sizeof(head), 0, &got));
    struct wal_record crc, metadata;
    struct bytes bytes = bytes_of(head, got);
    if (err_ok(wal_record_parse(bytes, &crc)) && crc.type == WAL_CRC &&
        err_ok(wal_record_parse(bytes_skip(bytes, crc.frame_bytes), &metadata)) &&
        metadata.type == WAL_METADATA)
        CHECK(err_ok(buf_append(&self->head_metadata, metadata.data)));
    return OK;
}

err wal_log_lock(const struct wal_log_config *config, struct wal_log **ret_log,
                 struct bytes *ret_metadata)
{
    struct wal_log *self = log_new(config);
    err e = io_open(config->fs, IO_CWD, config->dir, IO_READ | IO_DIRECTORY, 0, &self->dir);
    if (!err_ok(e))
        self->dir = -1;
    if (err_ok(e))
        e = segments_hold(self);
    if (err_ok(e))
        e = head_read(self);
    if (!err_ok(e)) {
        wal_log_free(self);
        return e;
    }
    *ret_log = self;
    *ret_metadata = buf_bytes(&self->head_metadata);
    return OK;
}

err wal_log_read(struct wal_log *self, struct wal_log_recovery *ret_recovery,
                 struct wal_fault *ret_fault)
{
    err e = segments_replay(self);
    if (!err_ok(e)) {
        *ret_fault = self->replay.fault;
        return e;
    }
    uint64_t restored_index = wal_replay_restored_index(&self->replay);
    self->places = self->replay.entries;
    wal_places_init(&self->replay.entries, 0, 0);
    /* etcd's restore writes the members' entries too. Whoever applied them would lack the
     * snapshot's keys, be it a member that joins or this one after the loss of its store. */
    wal_places_release(&self->places, restored_index);
    recovery_fill(self, ret_recovery);
    ret_recovery->restored_index = restored_index;
    return OK;
}

err wal_log_open(const struct wal_log_config *config, struct wal_log **ret_log,
                 struct wal_log_recovery *ret_recovery, struct wal_fault *ret_fault)
{
    struct wal_log *self;
    struct bytes metadata;
    TRY(wal_log_lock(config, &self, &metadata));
    err e = wal_log_read(self, ret_recovery, ret_fault);
    if (!err_ok(e)) {
        wal_log_free(self);
        return e;
    }
    *ret_log = self;
    return OK;
}

/* ---- preparing
 * -------------------------------------------------------------------------------------- */

/* Saves the bytes that are about to be cut as NAME.broken, for the operator. */
static err cut_keep(struct wal_log *self, const struct log_held *last)
{
    const struct io_fs *fs = self->config.fs;
    char name[WAL_NAME_BYTES + 8];
    int kept;
    wal_name_format(last->name, name);
    (void)snprintf(name + strlen(name), 8, ".broken");
    uint8_t *bytes;
    size_t used, len;
    uint64_t at;
    TRY(tail_read(fs, last->file, &bytes, &used, &len, &at));
    err e = io_open(fs, self->dir, name, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &kept);
    if (err_ok(e)) {
        uint64_t end = self->tail.offset + self->tail.cut_bytes;
        e = io_write_bytes(fs, kept, bytes_of(bytes, end < len ? (size_t)end : len), 0);
        if (err_ok(e))
            e = io_sync(fs, kept);
        io_close(fs, kept);
    }
    free(bytes);
    TRY(e);
    return io_sync_dir(fs, self->dir);
}

/* The last segment's file as appending wants it: zeros to the end of its space, all synced. */
static err tail_prepare(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    const struct log_held *last = &self->held[self->held_count - 1];
    const struct wal_tail *tail = &self->tail;
    if (tail->cut && !BUG(log_tail_left)) {
        TRY(cut_keep(self, last));
        TRY(log_files_zero(fs, last->file, tail->offset, tail->offset + tail->cut_bytes));
    }
    if (self->file_bytes < self->space_bytes) {
        err e = io_allocate(fs, last->file, IO_ALLOCATE_GROW, 0, self->space_bytes);
        if (err_is(e, ERR_UNSUPPORTED))
            e = io_truncate(fs, last->file, self->space_bytes);
        TRY(e);
        self->file_bytes = self->space_bytes;
    }
    return io_sync(fs, last->file);
}

/* Removes unfinished segments, ours and etcd's; the spare is zeroed again before use. Also removes
 * released segments that a power cut left before a gap, because etcd cannot read past the gap. */
static err leftovers_remove(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    struct io_names names;
    TRY(io_list(fs, self->dir, &names));
    err e = OK;
    for (size_t i = 0; err_ok(e) && i < names.count; i++) {
        const char *text = names.names[i].text;
        struct wal_name name;
        bool is_temporary = strcmp(text, LOG_NEXT_NAME) == 0 || strcmp(text, "0.tmp") == 0 ||
                            strcmp(text, "1.tmp") == 0;
        bool is_released =
            wal_name_parse(text, &name) && name.sequence < self->held[0].name.sequence;
        if (is_released || is_temporary)
            e = io_unlink(fs, self->dir, text);
    }
    io_names_done(&names);
    return e;
}

/* The previous process may have ended after naming a segment or the log, but before syncing the
 * directory. A power cut could then lose the file with everything that we sync into it. */
static err names_sync(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    const char *name;
    int parent;
    TRY(io_sync_dir(fs, self->dir));
    char *path = strdup(self->dir_path);
    CHECK(path);
    err e = parent_open(fs, path, &parent, &name);
    free(path);
    TRY(e);
    e = io_sync_dir(fs, parent);
    io_close(fs, parent);
    return e;
}

err wal_log_prepare(struct wal_log *self)
{
    const struct log_held *last = &self->held[self->held_count - 1];
    TRY(tail_prepare(self));
    TRY(leftovers_remove(self));
    TRY(names_sync(self));
    log_files_measure_disk(self);
    self->plan.metadata = buf_bytes(&self->replay.metadata);
    wal_plan_resume(&self->plan, last->name.sequence, self->tail.offset, self->tail.crc,
                    &self->replay.state);
    wal_plan_written(&self->plan, true);
    self->last_index = wal_places_last_index(&self->places);
    return OK;
}

void wal_log_free(struct wal_log *self)
{
    if (!self)
        return;
    CHECK(!self->thread_runs && !self->flying);
    log_files_done(self);
    for (struct mailbox_node *node = self->waiting; node;) {
        struct wal_log_reply *reply = LIST_ENTRY(node, struct wal_log_reply, node);
        node = node->next;
        wal_log_batch_free(LIST_ENTRY(reply, struct wal_log_batch, reply));
    }
    if (atomic_load(&self->spare_state) == LOG_SPARE_READY)
        io_close(self->config.fs, self->spare_file);
    for (size_t i = 0; i < self->held_count; i++)
        if (self->held[i].file >= 0)
            io_close(self->config.fs, self->held[i].file);
    if (self->dir >= 0)
        io_close(self->config.fs, self->dir);
    log_scrub_done(&self->scrub);
    log_read_done(self);
    wal_replay_done(&self->replay);
    buf_done(&self->head_metadata);
    wal_plan_done(&self->plan);
    sem_destroy(&self->wake);
    pthread_mutex_destroy(&self->jobs_lock);
    pthread_cond_destroy(&self->jobs_ended);
    free(self->held);
    free(self->dir_path);
    free(self);
}
