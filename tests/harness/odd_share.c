/* Preloaded, it gives a process the habits of folders that a host shares with a virtual machine:
 *
 *  - As on Windows, a directory cannot be renamed while the process has a file in it open or
 * mapped.
 *  - As Linux does on an SMB share, a rename over a file that is open or mapped removes that file,
 *    and fails. SHARE_IS_SMB makes fstatfs say so. SHARE_HAS_READER names a file that another host
 *    keeps open.
 *  - As virtiofs and ZFS have done, lseek reports written data as a hole. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A prefix without a final slash must be the whole path. */
static bool is_named(const char *text, const char *prefix)
{
    const char *at = strstr(text, prefix);
    size_t len = strlen(prefix);
    return at && (prefix[len - 1] == '/' || !at[len] || at[len] == '\n');
}

static bool has_open(const char *prefix)
{
    DIR *descriptors = opendir("/proc/self/fd");
    bool found = false;
    if (!descriptors)
        abort();
    for (struct dirent *entry; !found && (entry = readdir(descriptors));) {
        char path[PATH_MAX] = "";
        found = readlinkat(dirfd(descriptors), entry->d_name, path, sizeof(path) - 1) > 0 &&
                is_named(path, prefix);
    }
    closedir(descriptors);
    return found;
}

static bool has_mapped(const char *prefix)
{
    FILE *maps = fopen("/proc/self/maps", "re");
    char line[2 * PATH_MAX];
    bool found = false;
    if (!maps)
        abort();
    while (!found && fgets(line, sizeof(line), maps))
        found = is_named(line, prefix);
    (void)fclose(maps);
    return found;
}

/* ending: "/" for what lies in a directory, "" for a file itself. */
static bool is_busy(int parent, const char *name, const char *ending)
{
    char link[64], prefix[PATH_MAX] = "";
    int file = openat(parent, name, O_PATH | O_CLOEXEC);
    if (file < 0)
        return false;
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", file);
    ssize_t len = readlink(link, prefix, sizeof(prefix) - 2);
    close(file);
    if (len < 0)
        abort();
    prefix[len] = *ending;
    return has_open(prefix) || has_mapped(prefix);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    const char *read_elsewhere = getenv("SHARE_HAS_READER");
    if (is_busy(to_dir, to, "") || (read_elsewhere && strcmp(basename(to), read_elsewhere) == 0)) {
        if (getenv("SHARE_IS_SMB") && !read_elsewhere)
            abort(); /* a crash would now leave no file of that name */
        (void)unlinkat(to_dir, to, 0);
    } else if (!is_busy(from_dir, from, "/")) {
        return renameat2(from_dir, from, to_dir, to, 0);
    }
    errno = EACCES;
    return -1;
}

int fstatfs64(int fd, struct statfs64 *to)
{
    int result = (int)syscall(SYS_fstatfs, fd, to);
    if (getenv("SHARE_IS_SMB"))
        to->f_type = 0xfe534d42;
    return result;
}

off64_t lseek64(int fd, off64_t offset, int whence)
{
    if (whence != SEEK_DATA)
        return syscall(SYS_lseek, fd, offset, whence);
    errno = ENXIO;
    return -1;
}
