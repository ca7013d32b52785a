#include "systemd/service_process.h"

#include "base/number.h"
#include "io/text_file.h"
#include "systemd/environment_file.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <grp.h>
#include <limits.h>
#include <linux/capability.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ── Reading /proc ──────────────────────────────────────────────────────────────────────────── */

/* Empty if it cannot be read. */
static struct bytes file_of(const char *folder, const char *name, struct arena *arena)
{
    struct bytes text;
    err e = io_text_read_raw(arena_printf(arena, "%s/%s", folder, name), arena, &text);
    return e.code ? BYTES_LIT("") : text;
}

/* Empty if it cannot be read. */
static const char *link_of(const char *folder, const char *name, struct arena *arena)
{
    char target[PATH_MAX] = "";
    if (readlink(arena_printf(arena, "%s/%s", folder, name), target, sizeof(target) - 1) < 0)
        return "";
    char *remark = strstr(target, " (deleted)");
    if (remark)
        *remark = '\0';
    return arena_copy_str(arena, bytes_str(target));
}

static bool shares(const char *folder, const char *namespace, struct arena *arena)
{
    return strcmp(link_of(folder, namespace, arena), link_of("/proc/self", namespace, arena)) == 0;
}

/* Adds the words of a text in which each ends with a NUL. */
static err take_words(struct service_words *words, struct bytes text, bool skips_first,
                      struct arena *arena)
{
    char *copy = arena_copy_str(arena, text);
    for (size_t at = 0; at < text.len; at += strlen(copy + at) + 1)
        if (at || !skips_first)
            TRY(service_words_add(words, copy + at));
    return OK;
}

/* ── Finding it ─────────────────────────────────────────────────────────────────────────────── */

/* dpkg and `install -b` rename a running program to etcd.distrib and etcd~. */
static bool is_server(const char *name)
{
    return strcmp(name, "etcd") == 0 || fnmatch("etcd[.~]*", name, 0) == 0;
}

const struct service_process *service_process_find(struct arena *arena)
{
    glob_t AUTO(globfree) all = {0};
    if (glob("/proc/[0-9]*", 0, NULL, &all) != 0)
        return NULL;
    const char *own = link_of("/proc", "self", arena); /* ExecStartPre= may run the doctor */
    for (size_t i = 0; i < all.gl_pathc; i++) {
        const char *folder = all.gl_pathv[i], *program = link_of(folder, "exe", arena);
        if (!is_server(basename(program)) || strcmp(basename(folder), own) == 0 ||
            !shares(folder, "ns/pid", arena))
            continue;
        /* Every user may run a service of this name below user@UID.service. */
        const char *groups = arena_copy_str(arena, file_of(folder, "cgroup", arena));
        if (!strstr(groups, "/etcd.service\n") || strstr(groups, "/user@"))
            continue;
        struct service_process *self = ARENA_NEW(arena, struct service_process);
        self->folder = arena_copy_str(arena, bytes_str(folder));
        self->program = program;
        self->home = link_of(folder, "cwd", arena);
        if (err_ok(take_words(&self->flags, file_of(folder, "cmdline", arena), true, arena)) &&
            err_ok(take_words(&self->variables, file_of(folder, "environ", arena), false, arena)))
            return self;
    }
    return NULL;
}

/* ── Taking its place ───────────────────────────────────────────────────────────────────────── */

struct identity {
    uint32_t uid, gid, capabilities;
    uint32_t groups[SERVICE_WORDS_MAX];
    unsigned group_count;
};

/* Reads up to `most` numbers behind a label of /proc/PID/status, and returns their count. */
static unsigned read_numbers(const char *status, const char *label, int base, unsigned most,
                             struct arena *arena, uint32_t *ret_numbers)
{
    const char *line = strstr(status, label);
    line = line ? line + strlen(label) : "";
    char *rest = arena_copy_str(arena, bytes_of(line, strcspn(line, "\n")));
    unsigned count = 0;
    for (uint64_t number; rest && count < most;)
        if (err_ok(number_read_unsigned(strsep(&rest, " \t"), base, &number)))
            ret_numbers[count++] = (uint32_t)number;
    return count;
}

static err read_identity(struct identity *self, const char *folder, struct arena *arena)
{
    const char *status = arena_copy_str(arena, file_of(folder, "status", arena));
    if (!read_numbers(status, "\nUid:", 10, 1, arena, &self->uid) ||
        !read_numbers(status, "\nGid:", 10, 1, arena, &self->gid))
        return ERR_NOT_FOUND;
    self->group_count =
        read_numbers(status, "\nGroups:", 10, SERVICE_WORDS_MAX, arena, self->groups);
    /* No other capability: in a user namespace a process can give itself all of them. */
    (void)read_numbers(status, "\nCapAmb:", 16, 1, arena, &self->capabilities);
    self->capabilities &= 1u << CAP_NET_BIND_SERVICE;
    return OK;
}

static err become(const struct identity *who)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct kept[2] = {
        {.effective = who->capabilities, .permitted = who->capabilities}};
    if (who->uid == geteuid())
        return OK;
    if (prctl(PR_SET_KEEPCAPS, 1L) != 0 || setgroups(who->group_count, who->groups) != 0 ||
        setgid(who->gid) != 0 || setuid(who->uid) != 0 || syscall(SYS_capset, &header, kept) != 0)
        return err_from_errno(errno);
    return OK;
}

static err join(const char *folder, const char *namespace, struct arena *arena)
{
    if (shares(folder, namespace, arena))
        return OK;
    int file = open(arena_printf(arena, "%s/%s", folder, namespace), O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return err_from_errno(errno);
    err e = setns(file, 0) == 0 ? OK : err_from_errno(errno);
    (void)close(file);
    return e;
}

err service_process_enter(const struct service_process *self, struct arena *arena)
{
    struct identity who = {0};
    TRY(read_identity(&who, self->folder, arena));
    TRY(join(self->folder, "ns/net", arena));
    TRY(join(self->folder, "ns/mnt", arena));
    (void)!chdir(self->home);
    return become(&who);
}
