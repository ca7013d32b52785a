/* Which archive this host has written at a place. Without that knowledge, a follower that starts
 * while a mount is away would begin a second archive in the folder below, and report it as healthy.
 *
 * Each file in the state folder holds one number in hex, and never changes:
 *
 *     archive-CHECKSUM   for each place: the archive's ID
 *     oldest-CHECKSUM    for each follow_promise: the oldest moment that was restorable, in ms
 *
 * Thread: the archive's. */
#pragma once

#include "archive/root.h"

/* As archive_root_open, and remembers the ID. A `state_dir` of "" remembers nothing. If the state
 * folder fails, that is only logged, because it must not stop the backup.
 * Fails also: ERR_UNREACHABLE if the place no longer holds the remembered archive. */
MUST err follow_known_open(const char *state_dir, struct archive_root *root,
                           struct archive *archive);

/* While none of this changes, no pruning deletes a moment that the retention covers. */
struct follow_promise {
    const char *place;
    struct archive_identity root; /* the newest version */
    uint32_t timeline;
    uint64_t keep_ms;
};

/* Failures are silent, because follow_known_open has reported a bad folder. Recalls 0 for none. */
void follow_known_remember(const char *state_dir, const struct follow_promise *promise,
                           uint64_t oldest_ms);
uint64_t follow_known_recall(const char *state_dir, const struct follow_promise *promise);
