/* Runs code that may read through a wild pointer, such as an unwinder with wrong tables.
 * Thread: any. Owns: the handlers of SIGSEGV and SIGBUS once installed. Every other fault goes to
 * the handler that was there before. */
#pragma once

/* May be called more than once. */
void fault_trap_install(void);
/* Calls fn, and abandons it at its first fault, so fn must hold no lock or resource there. May be
 * called in a signal handler. Calls do not nest. */
void fault_trap_run(void (*fn)(void *ctx), void *ctx);
/* For a handler that replaces the trap's. Returns only if the thread is not in fault_trap_run. */
void fault_trap_escape(void);
