/* Lets a request wait until etcd's v2 tree changes, or the nodes change their home. Neither need
 * make a revision, so no watch of keys would tell.
 * Thread: the front's, under a guard. */
#pragma once

#include "front/service.h"

/* Adds the job once that has happened since the guard's view, or earlier. */
void v2_park(struct request *request, bool (*job)(struct request *request));
/* For V2_HOME_MOVING: the same, but fails the request once it has waited for its timeout. */
void v2_park_for_move(struct request *request, bool (*job)(struct request *request));
