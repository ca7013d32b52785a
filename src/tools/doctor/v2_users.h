/* What changes for the owner of a cluster with v2 authentication (front/v2_fence.h).
 * Thread: the main one.  Owns: nothing. */
#pragma once

#include "doctor/host.h"
#include "mvcc/view.h"

/* Adds to host->facts. `view` holds the member's v2 data. */
void v2_users_check(struct host *host, const struct mvcc_view *view);
