/* What a crash leaves: a line on stderr, and no core file, because the memory holds keys,
 * passwords and values. CORACLE_CORE_FILES=on leaves core files to the system's settings.
 *
 * The process stays dumpable while it runs. Otherwise only root could read its folder in /proc,
 * which the doctor and perf need.
 * Thread: the main one.  Owns: the soft RLIMIT_CORE, and the handlers of the signals that dump. */
#pragma once

#include <signal.h>

/* Call it first in main. It leaves signals alone that are ignored or handled, as by a sanitizer. */
void crash_prepare(void);
/* While this is true, a child that starts gets the limit that this process had at first. */
void crash_lend_limit(bool is_lent);
/* For another handler of such a signal: reports it, and ends the process by it. */
__attribute__((noreturn)) void crash_by_signal(int number, const siginfo_t *info);
