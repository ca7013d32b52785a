#include "doctor/backups.h"

#include "base/check.h"
#include "base/child.h"
#include "base/duration.h"
#include "base/number.h"
#include "base/units.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"
#include "tls/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#define HOUR_S      INT64_C(3600)
#define DAY         "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]"
#define PATIENCE_MS 3000

/* 90s, 30m, 26h, 2d, or seconds. etcd-backup itself refuses anything else. */
static int64_t age_max_s(const char *text, struct arena *arena)
{
    int64_t number, ns;
    size_t digits = strspn(text, "0123456789");
    if (err_ok(duration_parse(text, &ns)))
        return ns / NS_PER_S;
    if (!err_ok(number_read_signed(arena_copy_str(arena, bytes_of(text, digits)), 10, &number)) ||
        number > INT32_MAX)
        return 26 * HOUR_S;
    return text[digits] == 'd' ? number * 24 * HOUR_S : number;
}

/* A snapshot from a night with a wrong clock must not hide that backups have ended. */
static void find_newest(struct host_backups *self, struct arena *arena)
{
    struct utsname names;
    DIR *listing = uname(&names) == 0 ? opendir(self->folder) : NULL;
    self->is_unreadable = !listing && errno != ENOENT;
    if (!listing)
        return;
    const int folder = dirfd(listing);
    CHECK(folder >= 0);
    const char *pattern = arena_printf(arena, "etcd-snapshot-" DAY "-%s.db", names.nodename);
    for (const struct dirent *entry; (entry = readdir(listing));) {
        struct stat facts;
        if (fnmatch(pattern, entry->d_name, 0) != 0 ||
            fstatat(folder, entry->d_name, &facts, 0) != 0)
            continue;
        int64_t age_s = time(NULL) - facts.st_mtime;
        if (age_s < -HOUR_S || (self->has_snapshot && age_s >= self->age_s))
            continue;
        self->has_snapshot = true;
        self->age_s = age_s;
    }
    (void)closedir(listing);
}

static bool has_recent_snapshot(const struct host_backups *self)
{
    return self->has_snapshot && self->age_s <= self->age_max_s;
}

struct search {
    struct host_backups *found; /* shared */
    struct arena *arena;
};

static int search_in_child(void *ctx)
{
    const struct search *self = ctx;
    struct host_backups found = *self->found;
    found.is_unreadable = false;
    find_newest(&found, self->arena);
    *self->found = found;
    return 0;
}

/* The folder is often on a file server, and a dead one blocks its callers for good. */
static void look_in_child(struct host_backups *self, struct arena *arena)
{
    struct host_backups *found = child_share(sizeof(*found));
    self->is_unreadable = true;
    *found = *self;
    pid_t child = child_fork(search_in_child, &(struct search){found, arena});
    if (child > 0 && child_wait(child, PATIENCE_MS, NULL))
        *self = *found;
    else if (child > 0)
        (void)kill(child, SIGKILL);
    (void)munmap(found, sizeof(*found));
}

static bool is_roots_certificate(const char *path)
{
    AUTO(tls_contents_done) struct tls_contents contents = {0};
    AUTO(buf_done) struct buf name = {0};
    struct tls_reason unused = {0};
    if (*path && err_ok(tls_contents_load(&contents, path, NULL, &unused)))
        tls_cert_common_name(sk_X509_value(contents.certs, 0), &name);
    return bytes_equal(buf_bytes(&name), BYTES_LIT("root"));
}

static const struct environment_line *join_lines(const struct environment_line *first,
                                                 const struct environment_line *second,
                                                 struct arena *arena)
{
    struct environment_line head = {0}, *last = &head;
    for (; first; first = first->next) {
        struct environment_line *copy = ARENA_NEW(arena, struct environment_line);
        *copy = *first;
        last->next = copy;
        last = copy;
    }
    last->next = second;
    return head.next;
}

struct host_backups backups_look(const char *settings_path, const char *secrets_path,
                                 struct arena *arena)
{
    struct bytes text = BYTES_NONE, secrets = BYTES_NONE;
    err e = io_text_read(settings_path, arena, &text);
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return (struct host_backups){.folder = settings_path, .is_unreadable = true};
    e = io_text_read(secrets_path, arena, &secrets);
    bool knows_secrets = err_ok(e) || err_is(e, ERR_NOT_FOUND);
    const struct environment_line *variables =
        join_lines(environment_file_parse(text, ENVIRONMENT_LENIENT, arena),
                   environment_file_parse(secrets, ENVIRONMENT_LENIENT, arena), arena);
    struct host_backups self = {
        .folder = environment_file_value(variables, "BACKUP_DIR", "/backups"),
        .age_max_s = age_max_s(environment_file_value(variables, "BACKUP_MAX_AGE", "26h"), arena)};
    look_in_child(&self, arena);
    bool is_used =
        has_recent_snapshot(&self) || *environment_file_value(variables, "BACKUP_ARCHIVE", "");
    self.lack_user = is_used && knows_secrets &&
                     !*environment_file_value(variables, "ETCDCTL_USER", "") &&
                     !is_roots_certificate(environment_file_value(variables, "ETCDCTL_CERT", ""));
    return self;
}
