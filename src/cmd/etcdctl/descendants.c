#include "etcdctl/descendants.h"

#include "base/array.h"
#include "base/number.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Another user's processes cannot be stopped, and may go on forking. */
#define SCANS_MAX 100

struct process_list {
    pid_t *ids;
    size_t count, capacity;
};

static bool list_has(const struct process_list *self, pid_t id)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->ids[i] == id)
            return true;
    return false;
}

static void list_append(struct process_list *self, pid_t id)
{
    self->ids = array_grow(self->ids, self->count, &self->capacity, sizeof(*self->ids));
    self->ids[self->count++] = id;
}

/* 0 if the text does not begin with a process ID. */
static pid_t id_of(struct bytes text)
{
    uint64_t id;
    return number_take(&text, 10, INT_MAX, &id) ? (pid_t)id : 0;
}

/* The file reads "ID (NAME) STATE PARENT …", and NAME may hold any byte. 0: the process is gone. */
static pid_t parent_of(pid_t id)
{
    char path[32], stat[256];
    (void)snprintf(path, sizeof(path), "/proc/%d/stat", id);
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return 0;
    ssize_t len = read(file, stat, sizeof(stat) - 1);
    (void)close(file);
    stat[len > 0 ? len : 0] = '\0';
    struct bytes rest = bytes_str(strrchr(stat, ')') ?: "");
    return rest.len > strlen(") S ") ? id_of(bytes_skip(rest, strlen(") S "))) : 0;
}

static bool has_variable(pid_t id, const char *variable)
{
    char path[32], *entry = NULL;
    size_t capacity = 0;
    bool found = false;
    (void)snprintf(path, sizeof(path), "/proc/%d/environ", id);
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    while (!found && getdelim(&entry, &capacity, '\0', file) > 0)
        found = strcmp(entry, variable) == 0;
    free(entry);
    (void)fclose(file);
    return found;
}

/* NULL also if /proc belongs to another PID namespace, whose IDs would name other processes. */
static DIR *open_proc(void)
{
    char own[16];
    ssize_t len = readlink("/proc/self", own, sizeof(own));
    return len > 0 && id_of(bytes_of(own, (size_t)len)) == getpid() ? opendir("/proc") : NULL;
}

/* Adds the command's orphans, and the children of those in the list. Stops each at once. */
static void scan(const struct descendants *self, struct process_list *found)
{
    DIR *proc = open_proc();
    if (!proc)
        return;
    for (const struct dirent *entry; (entry = readdir(proc));) {
        pid_t id = id_of(bytes_str(entry->d_name)), parent = id ? parent_of(id) : 0;
        bool descends = parent == getpid()
                            ? !self->has_earlier_children || has_variable(id, self->variable)
                            : list_has(found, parent);
        if (descends && !list_has(found, id)) {
            (void)kill(id, SIGSTOP);
            list_append(found, id);
        }
    }
    (void)closedir(proc);
}

static bool has_children(void)
{
    siginfo_t unused;
    return waitid(P_ALL, 0, &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void descendants_init(struct descendants *self, const char *variable)
{
    *self = (struct descendants){has_children(), variable};
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1L, 0L, 0L, 0L);
}

/* All are stopped first. So none can fork a child that is missed, and the programs that a handler
 * of SIGTERM starts to clean up get no signal. */
void descendants_terminate(struct descendants *self, pid_t command)
{
    struct process_list all = {0};
    if (command) {
        (void)kill(command, SIGSTOP);
        list_append(&all, command);
    }
    for (size_t scans = 0, before = SIZE_MAX; all.count != before && scans < SCANS_MAX; scans++) {
        before = all.count;
        scan(self, &all);
    }
    for (size_t i = 0; i < all.count; i++)
        (void)kill(all.ids[i], SIGTERM);
    for (size_t i = all.count; i > 0; i--) /* a shell must not see its jobs as stopped */
        (void)kill(all.ids[i - 1], SIGCONT);
    free(all.ids);
}
