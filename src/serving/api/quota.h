/* --quota-backend-bytes at the door: a request that may need space is refused, and the alarm
 * raised, before it is proposed. What is checked is what is in use, the changes that are not
 * written yet included, and the cost of the request. With --auto-compaction-at-quota a request
 * passes until NOSPACE is raised, and waits for space in the replica (replica/relief.h).
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* Returns false if there is no space. The request has then been failed, or will be. */
bool quota_admits(struct request *request, int64_t cost);
