/* Preloaded into a process, it sets the wall clock that the process sees forward by CLOCK_SHIFT_S
 * seconds. */
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>

static long shift_s(void)
{
    const char *text = getenv("CLOCK_SHIFT_S");
    return text ? strtol(text, NULL, 10) : 0;
}

int clock_gettime(clockid_t clock, struct timespec *ret_time)
{
    static int (*real)(clockid_t, struct timespec *);
    if (!real)
        *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
    int r = real(clock, ret_time);
    if (r == 0 && clock == CLOCK_REALTIME)
        ret_time->tv_sec += shift_s();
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
