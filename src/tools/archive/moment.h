/* Which revision a moment means in a timeline.
 *
 * A revision's time is the earliest that any object gives it, and merging keeps that time. Names
 * have only the time of their last revision, so they lead to the objects that are then read.
 *
 * Thread: the archive's. */
#pragma once

#include "archive/catalog.h"

/* Fails: as archive_get, if no object with the next revision can be read. */
err archive_moment_find(const struct archive_timeline *timeline, struct archive *archive,
                        uint64_t time_ms, struct archive_moment *ret_moment);
