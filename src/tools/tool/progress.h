/* A line on stderr that shows how far long work has come:
 *
 *     Saving: 1.2 GB of 2.1 GB (57%), 14 s
 *
 * It appears only on a terminal, and only once the work has taken a second. A thread of its own
 * draws it, so its seconds go on while the work waits for a disk or a member.
 *
 * Thread: the program's; one line at a time. */
#pragma once

#include <stdint.h>

/* Begins the work, or its next step. `what` must live until progress_end. total_bytes 0: not known.
 */
void progress_step(const char *what);
/* The same for a step that cannot call progress_set. Another thread calls `done_bytes`. */
void progress_step_polled(const char *what, uint64_t (*done_bytes)(void));
/* The same for a step that counts these things in place of bytes. */
void progress_step_counted(const char *what, const char *things);
void progress_set(uint64_t done_bytes, uint64_t total_bytes);
/* Wipes the line. Call it before printing anything that may be shorter than the line. */
void progress_end(void);
