/* Before a takeover: whether the running members already differ in keys, in the revision of users,
 * or in their lists of members. A move would keep such a difference, and be blamed for it.
 *
 * Members are asked one after another while clients write. So one round in which all agree settles
 * a subject, and only a difference that is the same in the last two rounds is a failure.
 *
 * Thread: the main one; it blocks.  Owns: nothing. */
#pragma once

#include "doctor/host.h"

/* Adds to host->facts, after stand_in_rehearse. */
void divergence_check(struct host *host);
