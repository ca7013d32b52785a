/* The clock of tests, for processes that have this library preloaded.
 *
 *   CLOCK_SHIFT_S   The wall clock is wrong by so many seconds.
 *   CLOCK_FILE      Holds `struct orders`, which harness/clock.py changes while the processes run.
 *
 * A shift moves only the wall clock. In a leap, time passes: the monotonic clock, the ends of timed
 * waits and the times of files written later follow too. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S  INT64_C(1000000000)
#define NAP_NS    (NS_PER_S / 10) /* a thread that waits notices a leap after so long */
#define LEAPS_MAX 4094

#define NEXT(name)                           \
    ({                                       \
        static void *_Atomic next_;          \
        if (!next_)                          \
            next_ = dlsym(RTLD_NEXT, #name); \
        (__typeof__(&name))(void *)next_;    \
    })

static const struct orders {
    _Atomic int64_t shift_ns;
    _Atomic int64_t held_ns; /* unless 0, the monotonic clock passes it only by leaps */
    _Atomic int64_t leap_count;
    struct {
        int64_t at_ns;    /* by the machine's wall clock */
        int64_t total_ns; /* of this leap and all before it */
    } leaps[LEAPS_MAX];
} none, *orders = &none;

__attribute__((constructor)) static void orders_map(void)
{
    const char *path = getenv("CLOCK_FILE");
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    void *at = mmap(NULL, sizeof(struct orders), PROT_READ, MAP_SHARED, fd, 0);
    if (at != MAP_FAILED)
        orders = at;
    close(fd);
}

static int64_t ns_of(const struct timespec *time)
{
    return time->tv_sec * NS_PER_S + time->tv_nsec;
}

static struct timespec timespec_of(int64_t ns)
{
    return (struct timespec){ns / NS_PER_S, ns % NS_PER_S};
}

static int64_t leapt_ns(int64_t until_ns)
{
    int64_t count = orders->leap_count;
    while (count && orders->leaps[count - 1].at_ns > until_ns)
        count--;
    return count ? orders->leaps[count - 1].total_ns : 0;
}

/* ---- Clocks ------------------------------------------------------------------------------ */

static int64_t shift_ns(void)
{
    const char *text = getenv("CLOCK_SHIFT_S");
    return orders->shift_ns + (text ? strtol(text, NULL, 10) * NS_PER_S : 0);
}

int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    int r = NEXT(clock_gettime)(clock, ret_time);
    if (r == 0 && clock == CLOCK_MONOTONIC && orders->held_ns && ns_of(ret_time) > orders->held_ns)
        *ret_time = timespec_of(orders->held_ns);
    if (r == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC))
        *ret_time = timespec_of(ns_of(ret_time) + leapt_ns(INT64_MAX) +
                                (clock == CLOCK_REALTIME ? shift_ns() : 0));
    return r;
}

time_t time(time_t *ret_time)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (ret_time)
        *ret_time = now.tv_sec;
    return now.tv_sec;
}

/* ---- Waits, which our programs all time by the monotonic clock --------------------------- */

/* When the kernel is to end the wait. Returns true if that is before `until`. */
static bool nap(const struct timespec *until, struct timespec *ret_end)
{
    *ret_end = *until;
    if (!orders->leap_count)
        return false;
    NEXT(clock_gettime)(CLOCK_MONOTONIC, ret_end);
    int64_t left_ns = ns_of(until) - leapt_ns(INT64_MAX) - ns_of(ret_end);
    if (left_ns > 0)
        *ret_end = timespec_of(ns_of(ret_end) + (left_ns < NAP_NS ? left_ns : NAP_NS));
    return left_ns > NAP_NS;
}

int sem_clockwait(sem_t *sem, clockid_t clock, const struct timespec *abstime)
{
    for (;;) {
        struct timespec end;
        bool is_early = nap(abstime, &end);
        int r = NEXT(sem_clockwait)(sem, clock, &end);
        if (r == 0 || errno != ETIMEDOUT || !is_early)
            return r;
    }
}

#if __GLIBC_PREREQ(2, 36) /* before, dlsym finds an old version of this function */
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex,
                           const struct timespec *abstime)
{
    struct timespec end;
    bool is_early = nap(abstime, &end);
    int r = NEXT(pthread_cond_timedwait)(cond, mutex, &end);
    return r == ETIMEDOUT && is_early ? 0 : r; /* a spurious wakeup */
}
#endif

/* ---- Files ------------------------------------------------------------------------------- */

static int dated(int r, struct stat64 *status)
{
    if (r == 0) {
        status->st_mtim.tv_sec += leapt_ns(ns_of(&status->st_mtim)) / NS_PER_S;
        status->st_ctim.tv_sec += leapt_ns(ns_of(&status->st_ctim)) / NS_PER_S;
    }
    return r;
}

int stat64(const char *file, struct stat64 *buf)
{
    return dated(NEXT(stat64)(file, buf), buf);
}

int lstat64(const char *file, struct stat64 *buf)
{
    return dated(NEXT(lstat64)(file, buf), buf);
}

int fstat64(int fd, struct stat64 *buf)
{
    return dated(NEXT(fstat64)(fd, buf), buf);
}

int fstatat64(int fd, const char *file, struct stat64 *buf, int flag)
{
    return dated(NEXT(fstatat64)(fd, file, buf, flag), buf);
}
