/* Keeps backups and drills from taking the disk space that a member needs. A folder that does not
 * exist yet counts as its nearest parent. If the free space cannot be read, nothing is refused.
 *
 * Thread: a step's (backup/step.h) or an archiver's, because a dead file server blocks these calls.
 */
#pragma once

#include "archiver/follow_link.h"

#include <pthread.h>
#include <stdatomic.h>

struct space {
    const char *folder;
    uint64_t reserve_bytes; /* that must stay free; 0: the disk may be filled */
};

/* Has a reserve if a member shares the folder's filesystem, or if `is_always_shared`. */
struct space space_of(const char *folder, struct link_size size, bool is_always_shared,
                      struct arena *arena);
/* How many bytes must be freed before so many may be written. */
uint64_t space_lack(const struct space *self, uint64_t bytes);
/* Has said why it returns false. */
bool space_admits(const struct space *self, uint64_t bytes);
/* The member's reserve, if so many more bytes in the folder would take from it; otherwise 0. */
uint64_t space_reserve_at_risk(const char *folder, struct link_size size, uint64_t bytes);

/* Sizes are only estimates, and others write too. So a thread watches, and abandons the step with
 * STEP_LACKS_SPACE at a limit. Set the first two fields, and leave the others zero. */
struct space_guard {
    struct space space;
    uint64_t memory_bytes_max; /* with what the step writes to a tmpfs; 0: no limit */

    uint64_t first_free_bytes;
    pthread_t thread;
    atomic_bool is_running;
};

void space_guard_start(struct space_guard *self);
/* Takes a guard that was not started. */
void space_guard_done(struct space_guard *self);
