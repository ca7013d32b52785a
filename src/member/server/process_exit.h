/* Ends the process without a clean shutdown. The log holds everything that was acknowledged.
 *
 * The kernel drops a signal for process 1 if it has no handler, even one that the process raises
 * itself. A member in a container is process 1, so it exits with 0 where others end by a signal. */
#pragma once

#include <signal.h>

/* Ends the process by this signal. A signal handler may call it. */
void ending_by_signal(int number);
/* From now on SIGTERM and SIGINT end the process at once. For times when no loop handles them. */
void ending_on_signals(void);
/* The same until ending_restore, while a loop that handles them does not run. */
struct ending_handlers {
    struct sigaction terminate, interrupt;
};
struct ending_handlers ending_on_signals_for_now(void);
void ending_restore(const struct ending_handlers *handlers);
/* Ends the process after this time: by the signal `result`, with 0 if that is 0, or with 1 if it is
 * negative. MEMBER_RESTARTS restarts it instead, because there may be no service manager. */
#define MEMBER_RESTARTS (-2)
void ending_after(unsigned limit_ms, int result);

/* Ignores the signals that etcd survives, such as the SIGUSR1 of a log rotation. */
void process_ignore_signals(void);
/* Notes arguments and environment for process_restart, before anything changes them. */
void process_remember(char **argv);
/* Runs the program anew in this process, as it was started. Exits with 1 if that fails, which
 * leaves the restart to the service manager. The caller has flushed the log. */
__attribute__((noreturn)) void process_restart(void);
