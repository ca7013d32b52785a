/* Preloaded into a process, it shows a host that the doctor has nothing against, whatever machine
 * the tests run on: a synchronised clock, and a large local disk whose syncs take no time.
 *
 *     HOST_ADRIFT      nothing synchronises the clock
 *     HOST_SYNC_MS     each sync takes so long
 *     HOST_REAL_DISK   the kind and the size of the disk are the real ones */
#include <dlfcn.h>
#include <linux/magic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#include <unistd.h>

int adjtimex(struct timex *state)
{
    return getenv("HOST_ADRIFT") ? TIME_ERROR : TIME_OK;
}

int fdatasync(int file)
{
    const char *ms = getenv("HOST_SYNC_MS");
    if (ms)
        (void)usleep((useconds_t)strtol(ms, NULL, 10) * 1000);
    return 0;
}

int statfs(const char *path, struct statfs *ret_facts)
{
    int (*real)(const char *, struct statfs *);
    *(void **)&real = dlsym(RTLD_NEXT, "statfs64");
    int r = real(path, ret_facts);
    if (r == 0 && !getenv("HOST_REAL_DISK")) {
        ret_facts->f_type = EXT4_SUPER_MAGIC;
        ret_facts->f_bavail = (UINT64_C(100) << 30) / (uint64_t)ret_facts->f_frsize;
    }
    return r;
}
