#include "io/thread.h"

#include <signal.h>

bool io_thread_start_masked(void *(*run)(void *ctx), void *ctx, pthread_t *ret_thread)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int failure = pthread_create(ret_thread, NULL, run, ctx);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return !failure;
}
