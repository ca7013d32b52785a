#include "server/superseded.h"

#include "base/clock.h"
#include "base/log.h"
#include "datadir/import.h"
#include "datadir/placeholder.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define LOOK_MS      1000
#define INDEX_DIGITS 16
#define SUFFIX       ".superseded-"

static bool is_received_db(const char *name)
{
    return strspn(name, "0123456789abcdef") == INDEX_DIGITS &&
           strcmp(name + INDEX_DIGITS, ".snap.db") == 0;
}

static void warn_of(const char *path)
{
    LOGW(
        "an outdated store of etcd is kept; it is not a backup, and still holds keys and passwords "
        "that were deleted since; this member does not need it, so you may remove it",
        LOG_STR("path", path), LOG_PROBLEM("outdated-store"));
}

/* A start script must find a `db` wherever a kill interrupts this. So the file gets its new name as
 * a second one. The rename serves filesystems without hard links; after an interrupted attempt both
 * names are of one file, and it does nothing. */
static err give_way_to_placeholder(const struct io_fs *fs, int dir, const char *path,
                                   const char *to)
{
    TRY(placeholder_prepare(fs, dir));
    if (linkat(IO_CWD, path, IO_CWD, to, 0) != 0)
        TRY(io_rename(fs, IO_CWD, path, IO_CWD, to));
    TRY(io_sync_dir(fs, dir));
    return placeholder_name(fs, dir);
}

/* A failure is reported once, and the next start tries again. */
static void rename_away(const struct superseded *self, int dir, const char *path, bool is_db,
                        uint64_t index, struct arena *arena)
{
    const char *to = arena_printf(arena, "%s" SUFFIX "%016" PRIx64, path, index);
    err e = is_db && self->config->snap_db_placeholder
                ? give_way_to_placeholder(self->fs, dir, path, to)
                : io_rename(self->fs, IO_CWD, path, IO_CWD, to);
    if (err_ok(e))
        e = io_sync_dir(self->fs, dir);
    if (e.code) {
        LOGE(
            "cannot rename an outdated store of etcd; move it away, or tools will take it for "
            "current data",
            LOG_STR("path", path), LOG_STR("error", err_text(e)), LOG_PROBLEM("outdated-store"));
        return;
    }
    LOGI("renamed an outdated store of etcd; to go back to etcd, run etcdutl export",
         LOG_STR("from", path), LOG_STR("to", to));
    if (self->has_served)
        warn_of(to);
}

static void rename_below(struct superseded *self, uint64_t limit, bool reminds)
{
    struct arena arena;
    struct io_names names AUTO(io_names_done) = {0};
    int dir;
    arena_init(&arena, 1024);
    const char *snap_dir = arena_printf(&arena, "%s/member/snap", self->config->data_dir);
    err e = io_open(self->fs, IO_CWD, snap_dir, IO_READ | IO_DIRECTORY, 0, &dir);
    bool is_open = err_ok(e);
    if (is_open)
        e = io_list(self->fs, dir, &names);
    if (err_ok(e) || err_is(e, ERR_NOT_FOUND) || err_is(e, ERR_ACCESS))
        self->oldest_index = UINT64_MAX; /* else the next look tries again */
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.names[i].text;
        const char *path = arena_printf(&arena, "%s/%s", snap_dir, name);
        bool is_db = strcmp(name, "db") == 0 && !placeholder_is_at(self->fs, path);
        if (reminds && strstr(name, SUFFIX))
            warn_of(path);
        if (!is_db && !is_received_db(name))
            continue;
        uint64_t index = is_db ? import_db_index(self->fs, path) : strtoull(name, NULL, 16);
        if (index < limit)
            rename_away(self, dir, path, is_db, index, &arena);
        else if (index < self->oldest_index)
            self->oldest_index = index;
    }
    if (is_open)
        io_close(self->fs, dir);
    arena_done(&arena);
}

static int64_t wall_ms(void)
{
    return (int64_t)(clock_wall_ns() / 1000000);
}

/* Files below this index are due. */
static uint64_t limit_now(const struct superseded *self)
{
    struct replica_status status;
    replica_status_get(self->replica, &status);
    if (self->has_served && llabs(wall_ms() - self->begin_ms) >= SUPERSEDED_GRACE_MS)
        return UINT64_MAX;
    return status.recorded_index ? status.recorded_index : 1;
}

static void look(void *ctx)
{
    struct superseded *self = ctx;
    const struct replica_view *view = replica_view_get(self->replica);
    bool begins_to_serve = !self->has_served && view->leader_id && view->has_caught_up &&
                           !view->auth_standing.differs &&
                           replica_view_is_ready(view, io_loop_now_ms(self->loop));
    self->has_served |= begins_to_serve;
    uint64_t limit = limit_now(self);
    if (self->oldest_index < limit || begins_to_serve)
        rename_below(self, limit, begins_to_serve);
    if (self->oldest_index != UINT64_MAX || !self->has_served)
        io_loop_timer_lazy(self->loop, &self->timer, LOOK_MS);
}

void superseded_start(struct superseded *self, struct io_loop *loop, const struct replica *replica,
                      const struct io_fs *fs, const struct config *config)
{
    *self = (struct superseded){
        .loop = loop, .replica = replica, .fs = fs, .config = config, .begin_ms = wall_ms()};
    io_timer_init(&self->timer, look, self);
    look(self);
}

void superseded_stop(struct superseded *self)
{
    if (self->loop)
        io_loop_timer_stop(self->loop, &self->timer);
}
