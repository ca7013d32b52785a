/* Preloaded, it gives a process the habits of folders that a host shares with a virtual machine:
 *
 *  - As on Windows, a directory cannot be renamed while the process has a file in it open or
 * mapped.
 *  - As virtiofs and ZFS have done, lseek reports written data as a hole. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static bool has_open(const char *prefix)
{
    DIR *descriptors = opendir("/proc/self/fd");
    bool found = false;
    if (!descriptors)
        abort();
    for (struct dirent *entry; !found && (entry = readdir(descriptors));) {
        char path[PATH_MAX] = "";
        found = readlinkat(dirfd(descriptors), entry->d_name, path, sizeof(path) - 1) > 0 &&
                strstr(path, prefix);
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
        found = strstr(line, prefix);
    (void)fclose(maps);
    return found;
}

static bool is_busy_directory(int parent, const char *name)
{
    char link[64], prefix[PATH_MAX] = "";
    int dir = openat(parent, name, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return false;
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", dir);
    ssize_t len = readlink(link, prefix, sizeof(prefix) - 2);
    close(dir);
    if (len < 0)
        abort();
    prefix[len] = '/';
    return has_open(prefix) || has_mapped(prefix);
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    if (!is_busy_directory(from_dir, from))
        return renameat2(from_dir, from, to_dir, to, 0);
    errno = EACCES;
    return -1;
}

off64_t lseek64(int fd, off64_t offset, int whence)
{
    if (whence != SEEK_DATA)
        return syscall(SYS_lseek, fd, offset, whence);
    errno = ENXIO;
    return -1;
}
