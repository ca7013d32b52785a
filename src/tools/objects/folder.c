/* Objects as files. A put writes and syncs a hidden file at the top, and then gives it its name in
 * a step that fails if the name is taken. Only the owner may read files and folders.
 *
 * Each call opens the top anew, so a file system that was mounted again is used again. */
#include "base/array.h"
#include "base/seed.h"
#include "io/bulk.h"
#include "objects/objects_internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define UNFINISHED_PREFIX ".unfinished-object-"
#define UNFINISHED_AGE_S  (24 * 60 * 60)
#define PIECE_BYTES       (64 << 10)
#define PAGE_ENTRIES      50000
#define PUBLISH_TRIES     10

struct folder_upload {
    struct objects_upload base;
    int top;
    struct io_bulk bulk;
    uint64_t size_bytes;
    char hidden_name[sizeof UNFINISHED_PREFIX + 16]; /* "": there is no such file */
};

static void close_fd(const int *fd)
{
    if (*fd >= 0)
        close(*fd);
}

static void close_dir(DIR **dir)
{
    if (*dir)
        closedir(*dir);
}

static err fail_errno(struct objects *self, const char *verb, const char *name)
{
    err error = err_from_errno(errno);
    if (err_is(error, ERR_NOT_FOUND) || err_is(error, ERR_EXISTS) || err_is(error, ERR_LIMIT))
        error = ERR_IO;
    return objects_fail(self, error, verb, name, "%s", strerror(errno));
}

static int open_folder(int dir, const char *name)
{
    return openat(dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static DIR *open_listing(int dir, const char *name)
{
    int fd = open_folder(dir, name);
    if (fd < 0)
        return NULL;
    DIR *listing = fdopendir(fd);
    CHECK(listing);
    return listing;
}

static err open_top(struct objects *self, const char *verb, const char *name, int *ret_top)
{
    int top = open_folder(AT_FDCWD, self->place);
    if (top < 0 && errno == ENOENT)
        return objects_fail(self, ERR_UNREACHABLE, verb, name, "the folder does not exist");
    if (top < 0)
        return fail_errno(self, verb, name);
    *ret_top = top;
    return OK;
}

/* Makes the name of a file or folder durable. Returns false and sets errno if that fails. */
static bool sync_parent(int dir, const char *path)
{
    char copy[PATH_MAX];
    snprintf(copy, sizeof copy, "%s", path);
    AUTO(close_fd) int parent = open_folder(dir, dirname(copy));
    /* Some network file systems cannot sync a folder, and do not need to. */
    return parent >= 0 && (fsync(parent) == 0 || errno == EINVAL);
}

/* Makes every folder of the path that a slash follows. */
static bool make_parents(int dir, const char *path)
{
    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        char parent[PATH_MAX];
        snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        if (mkdirat(dir, parent, 0700) == 0 ? !sync_parent(dir, parent) : errno != EEXIST)
            return false;
    }
    return true;
}

static void remove_unfinished(int top)
{
    AUTO(close_dir) DIR *listing = open_listing(top, ".");
    for (struct dirent *entry; listing && (entry = readdir(listing));) {
        struct stat status;
        if (bytes_has_prefix(bytes_str(entry->d_name), BYTES_LIT(UNFINISHED_PREFIX)) &&
            fstatat(top, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
            status.st_mtime < time(NULL) - UNFINISHED_AGE_S)
            unlinkat(top, entry->d_name, 0);
    }
}

static err folder_open(struct objects *self)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/", self->place);
    if (self->settings.for_writing && !make_parents(AT_FDCWD, path))
        return fail_errno(self, "create", "");
    AUTO(close_fd) int top = -1;
    TRY(open_top(self, "open", "", &top));
    if (self->settings.for_writing)
        remove_unfinished(top);
    self->state = self;
    return OK;
}

static void folder_close(struct objects *self)
{
}

/* ── Writing ── */

static err folder_upload_begin(struct objects_upload *base)
{
    struct folder_upload *self = (struct folder_upload *)base;
    self->top = self->bulk.file = -1;
    TRY(open_top(base->objects, "write", base->name, &self->top));
    char name[sizeof self->hidden_name];
    snprintf(name, sizeof name, UNFINISHED_PREFIX "%016" PRIx64, seed_new());
    self->bulk.file = openat(self->top, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (self->bulk.file < 0)
        return fail_errno(base->objects, "write", base->name);
    memcpy(self->hidden_name, name, sizeof name);
    return OK;
}

static err folder_upload_write(struct objects_upload *base, struct bytes piece)
{
    struct folder_upload *self = (struct folder_upload *)base;
    err result = io_bulk_write(&io_fs_real, &self->bulk, piece, self->size_bytes);
    if (!err_ok(result))
        return objects_fail(base->objects, result, "write", base->name, "%s", err_text(result));
    self->size_bytes += piece.len;
    return OK;
}

/* NFS cannot rename without replacing, and some other file systems have no links. */
static bool publish(struct folder_upload *self)
{
    const char *name = self->base.name;
    if (renameat2(self->top, self->hidden_name, self->top, name, RENAME_NOREPLACE) == 0) {
        self->hidden_name[0] = '\0';
        return true;
    }
    return (errno == EINVAL || errno == ENOSYS) &&
           linkat(self->top, self->hidden_name, self->top, name, 0) == 0;
}

static err folder_upload_finish(struct objects_upload *base)
{
    struct folder_upload *self = (struct folder_upload *)base;
    if (fsync(self->bulk.file) != 0)
        return fail_errno(base->objects, "write", base->name);
    /* Another process removes a folder with its last object, perhaps just after we have made it. */
    for (int tries = 1; !make_parents(self->top, base->name) || !publish(self); tries++) {
        if (errno == EEXIST)
            return objects_fail(base->objects, ERR_EXISTS, "write", base->name,
                                "it exists already");
        if (errno != ENOENT || tries == PUBLISH_TRIES)
            return fail_errno(base->objects, "write", base->name);
    }
    if (!sync_parent(self->top, base->name))
        return fail_errno(base->objects, "write", base->name);
    return OK;
}

static void folder_upload_done(struct objects_upload *base)
{
    struct folder_upload *self = (struct folder_upload *)base;
    close_fd(&self->bulk.file);
    if (*self->hidden_name)
        unlinkat(self->top, self->hidden_name, 0);
    close_fd(&self->top);
}

static err folder_delete(struct objects *self, const char *name)
{
    AUTO(close_fd) int top = -1;
    TRY(open_top(self, "delete", name, &top));
    if (unlinkat(top, name, 0) != 0 && errno != ENOENT)
        return fail_errno(self, "delete", name);
    char path[OBJECTS_NAME_BYTES_MAX + 1];
    snprintf(path, sizeof path, "%s", name);
    for (char *slash; (slash = strrchr(path, '/'));) {
        *slash = '\0';
        if (unlinkat(top, path, AT_REMOVEDIR) != 0)
            break;
    }
    return OK;
}

/* ── Reading ── */

static err folder_get(struct objects *self, const char *name,
                      err (*take)(void *ctx, struct bytes piece), void *ctx)
{
    AUTO(close_fd) int top = -1;
    TRY(open_top(self, "read", name, &top));
    /* Without O_NONBLOCK, opening a FIFO would wait for ever. */
    AUTO(close_fd) int file = openat(top, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0 && (errno == ENOENT || errno == ENOTDIR))
        return objects_fail(self, ERR_NOT_FOUND, "read", name, "it does not exist");
    struct stat status;
    if (file < 0 || fstat(file, &status) != 0)
        return fail_errno(self, "read", name);
    if (!S_ISREG(status.st_mode))
        return objects_fail(self, ERR_IO, "read", name, "it is not a file");
    for (uint64_t offset = 0;;) {
        uint8_t piece[PIECE_BYTES];
        size_t len;
        err result = io_read(&io_fs_real, file, piece, sizeof piece, offset, &len);
        if (!err_ok(result))
            return objects_fail(self, result, "read", name, "%s", err_text(result));
        if (len == 0)
            return OK;
        TRY(take(ctx, bytes_of(piece, len)));
        offset += len;
    }
}

/* The smallest names behind a given one. A slash ends the name of a folder. */
struct page {
    char **names;
    size_t count;
    size_t cap;
    size_t count_max;
    bool has_more;
};

static void page_cut(struct page *self, size_t count)
{
    while (self->count > count)
        free(self->names[--self->count]);
}

static void page_done(struct page *self)
{
    page_cut(self, 0);
    free(self->names);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void page_sort_and_trim(struct page *self)
{
    if (self->count)
        qsort(self->names, self->count, sizeof *self->names, compare_names);
    self->has_more |= self->count > self->count_max;
    page_cut(self, self->count_max);
}

static bool is_folder(DIR *listing, const struct dirent *entry)
{
    if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK)
        return entry->d_type == DT_DIR;
    struct stat status;
    return fstatat(dirfd(listing), entry->d_name, &status, 0) == 0 && S_ISDIR(status.st_mode);
}

/* A folder has no order, so each page costs a pass over all names. Sets errno if it fails. */
static bool page_read(struct page *self, DIR *listing, const char *after)
{
    rewinddir(listing);
    for (struct dirent *entry; errno = 0, (entry = readdir(listing));) {
        char name[NAME_MAX + 2];
        size_t len = strnlen(entry->d_name, NAME_MAX);
        memcpy(name, entry->d_name, len);
        if (is_folder(listing, entry))
            name[len++] = '/';
        name[len] = '\0';
        bool is_beyond = self->has_more && strcmp(name, self->names[self->count_max - 1]) > 0;
        if (is_beyond || strcmp(name, after) <= 0 || !objects_name_is_valid(entry->d_name))
            continue;
        self->names = array_grow(self->names, self->count, &self->cap, sizeof *self->names);
        self->names[self->count] = strdup(name);
        CHECK(self->names[self->count]);
        if (++self->count == 2 * self->count_max)
            page_sort_and_trim(self);
    }
    if (errno)
        return false;
    page_sort_and_trim(self);
    return true;
}

/* Returns false and sets errno if it fails. Takes the slash off a folder's name. */
static bool describe(DIR *listing, char *name, struct objects_entry *ret_entry)
{
    char *slash = strchr(name, '/');
    struct stat status = {0};
    if (slash)
        *slash = '\0';
    else if (fstatat(dirfd(listing), name, &status, 0) != 0)
        return false;
    *ret_entry = (struct objects_entry){.name = name,
                                        .is_folder = slash != NULL,
                                        .size_bytes = (uint64_t)status.st_size,
                                        .modified_s = status.st_mtime};
    return true;
}

static err folder_list(struct objects *self, const char *folder, const char *stem,
                       const char *after,
                       err (*visit)(void *ctx, const struct objects_entry *entry), void *ctx)
{
    CHECK(!stem || !*stem);
    AUTO(close_fd) int top = -1;
    TRY(open_top(self, "list", folder, &top));
    AUTO(close_dir) DIR *listing = open_listing(top, *folder ? folder : ".");
    if (!listing)
        return errno == ENOENT || errno == ENOTDIR ? OK : fail_errno(self, "list", folder);
    char last[NAME_MAX + 2];
    snprintf(last, sizeof last, "%s", after);
    err result = OK;
    size_t visited = 0;
    for (bool has_more = true; has_more && err_ok(result);) {
        struct page page = {.count_max = PAGE_ENTRIES};
        if (self->settings.keeps_names) /* few passes, however large the folder is */
            page.count_max += visited / 4;
        if (!page_read(&page, listing, last))
            result = fail_errno(self, "list", folder);
        for (size_t i = 0; i < page.count && err_ok(result); i++) {
            struct objects_entry entry;
            snprintf(last, sizeof last, "%s", page.names[i]);
            if (describe(listing, page.names[i], &entry))
                result = visit(ctx, &entry);
            else if (errno != ENOENT) /* else it was deleted meanwhile */
                result = fail_errno(self, "list", folder);
        }
        has_more = page.has_more;
        visited += page.count;
        page_done(&page);
    }
    return result;
}

const struct objects_kind objects_kind_folder = {
    .upload_bytes = sizeof(struct folder_upload),
    .open = folder_open,
    .close = folder_close,
    .upload_begin = folder_upload_begin,
    .upload_write = folder_upload_write,
    .upload_finish = folder_upload_finish,
    .upload_done = folder_upload_done,
    .get = folder_get,
    .list = folder_list,
    .delete = folder_delete,
};
