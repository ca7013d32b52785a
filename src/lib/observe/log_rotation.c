#include "observe/log_rotation.h"

#include "base/check.h"
#include "base/clock.h"
#include "io/file.h"
#include "io/worker.h"
#include "observe/gzip.h"
#include "wire/json_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define DEFAULT_MIB    100
#define PIECE_BYTES    ((size_t)1 << 20)
#define STAMP_FORMAT   "%Y-%m-%dT%H-%M-%S"
#define JSON_DEPTH_MAX 32
#define S_PER_DAY      86400

struct log_rotation {
    struct io_job tidy; /* first: the job finds its object by a cast */
    struct io_workers *worker;
    atomic_bool tidy_is_posted, stopping;
    struct log_rotation_policy policy;
    struct arena arena;
    const char *path, *stem, *extension;
    const char *folder; /* ends with a slash */
    int fd;             /* -1: the next line opens the file */
    uint64_t rotated_ms;
};

/* ── The policy ─────────────────────────────────────────────────────────────────────────────── */

/* Returns what the value should have been, or NULL if it is good. */
static const char *take_number(const struct json *value, uint64_t *ret_number)
{
    int64_t number = json_int64(value);
    if (value->kind != JSON_INTEGER || number < 0)
        return "a whole number, 0 or more";
    *ret_number = number < INT32_MAX ? (uint64_t)number : INT32_MAX; /* it will be multiplied */
    return NULL;
}

static const char *take_bool(const struct json *value, bool *ret_bool)
{
    if (value->kind != JSON_TRUE && value->kind != JSON_FALSE)
        return "true or false";
    *ret_bool = value->kind == JSON_TRUE;
    return NULL;
}

err log_rotation_policy_parse(const char *json, struct arena *arena,
                              struct log_rotation_policy *ret_policy, const char **ret_reason)
{
    const struct json *root;
    err e = json_read_first(bytes_str(json), JSON_DEPTH_MAX, arena, &root);
    if (!err_ok(e)) {
        *ret_reason = arena_printf(arena, "improperly formatted log rotation config: %s",
                                   err_is(e, ERR_TORN)    ? "unexpected end of data"
                                   : err_is(e, ERR_LIMIT) ? "nesting too deep"
                                                          : "unexpected character");
        return ERR_SYNTAX;
    }
    if (root->kind != JSON_OBJECT) {
        *ret_reason = "invalid log rotation config: a JSON object is expected";
        return ERR_SYNTAX;
    }
    struct log_rotation_policy policy = {0};
    uint64_t mib = 0;
    for (size_t i = 0; i < root->count; i++) {
        const struct json *value = &root->items[i];
        const char *key = arena_copy_str(arena, value->name), *expected = NULL;
        if (strcasecmp(key, "maxsize") == 0)
            expected = take_number(value, &mib);
        else if (strcasecmp(key, "maxage") == 0)
            expected = take_number(value, &policy.age_days_max);
        else if (strcasecmp(key, "maxbackups") == 0)
            expected = take_number(value, &policy.backups_max);
        else if (strcasecmp(key, "localtime") == 0)
            expected = take_bool(value, &policy.local_time);
        else if (strcasecmp(key, "compress") == 0)
            expected = take_bool(value, &policy.compress);
        if (expected && json_is_set(value)) {
            const char *quote = value->kind == JSON_STRING ? "\"" : "";
            *ret_reason =
                arena_printf(arena, "invalid log rotation config: %s is %s%s%s and must be %s", key,
                             quote, arena_copy_str(arena, value->text), quote, expected);
            return ERR_SYNTAX;
        }
    }
    policy.file_bytes_max = (mib ? mib : DEFAULT_MIB) << 20;
    *ret_policy = policy;
    return OK;
}

/* ── Backups, on the worker ─────────────────────────────────────────────────────────────────── */

struct backup {
    int64_t made_ms;
    bool is_compressed;
};

/* False for every name that is not exactly STEM-STAMP.EXTENSION[.gz]: other files share the folder.
 */
static bool backup_of(const struct log_rotation *self, const char *name, struct backup *ret_backup)
{
    size_t stem_len = strlen(self->stem), extension_len = strlen(self->extension);
    if (strncmp(name, self->stem, stem_len) != 0)
        return false;
    struct tm tm = {.tm_isdst = -1};
    const char *ms = strptime(name + stem_len, "-" STAMP_FORMAT ".", &tm);
    if (!ms || strspn(ms, "0123456789") != 3 ||
        strncmp(ms + 3, self->extension, extension_len) != 0)
        return false;
    const char *rest = ms + 3 + extension_len;
    if (*rest && strcmp(rest, ".gz") != 0)
        return false;
    int64_t seconds = self->policy.local_time ? mktime(&tm) : timegm(&tm);
    *ret_backup = (struct backup){seconds * 1000 + strtol(ms, NULL, 10), *rest != '\0'};
    return true;
}

static err compress_file(struct log_rotation *self, int from, int to)
{
    AUTO(buf_done) struct buf plain = {0};
    AUTO(buf_done) struct buf packed = {0};
    uint64_t read_bytes = 0, written_bytes = 0;
    TRY(buf_reserve(&plain, PIECE_BYTES));
    do {
        if (atomic_load(&self->stopping))
            return ERR_AGAIN;
        TRY(io_read(&io_fs_real, from, plain.data, PIECE_BYTES, read_bytes, &plain.len));
        buf_clear(&packed);
        TRY(gzip_append(buf_bytes(&plain), &packed));
        TRY(io_write_bytes(&io_fs_real, to, buf_bytes(&packed), written_bytes));
        read_bytes += plain.len;
        written_bytes += packed.len;
    } while (plain.len == PIECE_BYTES);
    return io_sync(&io_fs_real, to);
}

/* The plain backup goes only when the compressed one is durable. After a failure it stays, and the
 * next rotation tries again. */
static void compress_backup(struct log_rotation *self, int dir, const char *name)
{
    char packed[NAME_MAX + sizeof(".gz")];
    struct stat status;
    int from, to;
    (void)snprintf(packed, sizeof(packed), "%s.gz", name);
    if (io_open(&io_fs_real, dir, name, IO_READ, 0, &from).code)
        return;
    unsigned mode = fstat(from, &status) == 0 ? status.st_mode & 0666 : 0600;
    if (err_ok(io_open(&io_fs_real, dir, packed, IO_WRITE | IO_CREATE | IO_TRUNCATE, mode, &to))) {
        bool is_whole =
            err_ok(compress_file(self, from, to)) && err_ok(io_sync_dir(&io_fs_real, dir));
        (void)unlinkat(dir, is_whole ? name : packed, 0);
        io_close(&io_fs_real, to);
    }
    io_close(&io_fs_real, from);
}

static void remove_old_backups(const struct log_rotation *self, int dir,
                               const struct io_names *names)
{
    const struct log_rotation_policy *policy = &self->policy;
    int64_t oldest_ms =
        (int64_t)(clock_wall_ns() / 1000000) - (int64_t)policy->age_days_max * S_PER_DAY * 1000;
    int64_t previous_ms = -1;
    uint64_t count = 0;
    for (size_t i = names->count; i-- > 0;) { /* the names are sorted, so the newest comes first */
        struct backup backup;
        if (!backup_of(self, names->names[i].text, &backup))
            continue;
        count += backup.made_ms != previous_ms; /* a crash can leave both forms of one backup */
        previous_ms = backup.made_ms;
        if ((policy->backups_max && count > policy->backups_max) ||
            (policy->age_days_max && backup.made_ms < oldest_ms))
            (void)unlinkat(dir, names->names[i].text, 0);
    }
}

static void tidy_backups(struct io_job *job)
{
    struct log_rotation *self = (struct log_rotation *)job;
    struct io_names names;
    int dir;
    atomic_store(&self->tidy_is_posted, false);
    if (io_open(&io_fs_real, IO_CWD, self->folder, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return;
    if (err_ok(io_list(&io_fs_real, dir, &names))) {
        remove_old_backups(self, dir, &names);
        for (size_t i = 0; i < names.count && self->policy.compress; i++) {
            struct backup backup;
            if (backup_of(self, names.names[i].text, &backup) && !backup.is_compressed)
                compress_backup(self, dir, names.names[i].text);
        }
        io_names_done(&names);
    }
    io_close(&io_fs_real, dir);
}

/* ── The file that is written ───────────────────────────────────────────────────────────────── */

static err open_file(struct log_rotation *self, mode_t mode)
{
    for (const char *slash = strchr(self->folder + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        char parent[PATH_MAX];
        (void)snprintf(parent, sizeof(parent), "%.*s", (int)(slash - self->folder), self->folder);
        (void)mkdir(parent, 0755);
    }
    self->fd = open(self->path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, mode);
    if (self->fd < 0)
        return err_from_errno(errno);
    if (!atomic_exchange(&self->tidy_is_posted, true))
        io_workers_post(self->worker, &self->tidy);
    return OK;
}

static err rename_to_backup(struct log_rotation *self)
{
    uint64_t now_ms = clock_wall_ns() / 1000000;
    self->rotated_ms =
        now_ms > self->rotated_ms ? now_ms : self->rotated_ms + 1; /* no name twice */
    time_t seconds = (time_t)(self->rotated_ms / 1000);
    struct tm tm;
    char stamp[32], backup[PATH_MAX + 64];
    (void)strftime(stamp, sizeof(stamp), STAMP_FORMAT,
                   self->policy.local_time ? localtime_r(&seconds, &tm) : gmtime_r(&seconds, &tm));
    (void)snprintf(backup, sizeof(backup), "%s%s-%s.%03u%s", self->folder, self->stem, stamp,
                   (unsigned)(self->rotated_ms % 1000), self->extension);
    return rename(self->path, backup) == 0 || errno == ENOENT ? OK : err_from_errno(errno);
}

/* The size is asked anew for each line, because an operator with a full disk truncates or removes
 * the file. */
err log_rotation_write(struct log_rotation *self, struct bytes line)
{
    struct stat status;
    if (self->fd < 0)
        TRY(open_file(self, 0600));
    if (self->fd < 0 || fstat(self->fd, &status) != 0)
        return ERR_IO;
    if (status.st_nlink == 0 || (uint64_t)status.st_size + line.len > self->policy.file_bytes_max) {
        TRY(rename_to_backup(self));
        (void)close(self->fd);
        TRY(open_file(self, status.st_mode & 0666));
        status.st_size = 0;
    }
    ssize_t written = TEMP_FAILURE_RETRY(write(self->fd, line.data, line.len));
    if (written < 0)
        return err_from_errno(errno);
    if ((size_t)written == line.len)
        return OK;
    return ftruncate(self->fd, status.st_size) == 0 ? ERR_DISK_FULL : ERR_IO;
}

err log_rotation_new(const char *path, const struct log_rotation_policy *policy,
                     struct log_rotation **ret_rotation)
{
    struct io_workers *worker;
    TRY(io_workers_new(1, &worker));
    struct log_rotation *self = calloc(1, sizeof(*self));
    CHECK(self);
    *self = (struct log_rotation){
        .tidy.work = tidy_backups, .worker = worker, .policy = *policy, .fd = -1};
    arena_init(&self->arena, 256);
    self->path = arena_printf(&self->arena, "%s%s", path[0] == '/' ? "" : "./", path);
    const char *name = strrchr(self->path, '/') + 1;
    const char *dot = strrchr(name, '.');
    self->extension = dot ? dot : "";
    self->folder = arena_copy_str(&self->arena, bytes_of(self->path, (size_t)(name - self->path)));
    self->stem =
        arena_copy_str(&self->arena, bytes_of(name, strlen(name) - strlen(self->extension)));
    *ret_rotation = self;
    return OK;
}

void log_rotation_free(struct log_rotation *self)
{
    if (!self)
        return;
    atomic_store(&self->stopping, true);
    io_workers_free(self->worker);
    if (self->fd >= 0)
        (void)close(self->fd);
    arena_done(&self->arena);
    free(self);
}
