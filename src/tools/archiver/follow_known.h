/* Which archive this host has written at a place. Without that knowledge, a follower that starts
 * while a mount is away would begin a second archive in the folder below, and report it as healthy.
 *
 * For each place, the file archive-CHECKSUM in the state folder holds the archive's ID in hex.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/root.h"

/* As archive_root_open, and remembers the ID. A `state_dir` of "" remembers nothing. If the state
 * folder fails, that is only logged, because it must not stop the backup.
 * Fails also: ERR_UNREACHABLE if the place no longer holds the remembered archive. A bucket cannot
 * be unmounted, so there the remembered ID replaces an expired root record. */
err follow_known_open(const char *state_dir, struct archive_root *root, struct archive *archive);
