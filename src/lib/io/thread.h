/* Threads in a program that is not ours, such as one that uses the C library. */
#pragma once

#include <pthread.h>

/* Starts a thread that blocks all signals, so that the program's handlers run on the program's
 * threads. False: no thread could be started. */
bool io_thread_start_masked(void *(*run)(void *ctx), void *ctx, pthread_t *ret_thread);
