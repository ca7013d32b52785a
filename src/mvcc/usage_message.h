/* A finished tally as the answer of Inspect.DiskUsage. Thread: any. */
#pragma once

#include "coraclepb.pb-c.h"
#include "mvcc/usage_tally.h"

/* Finishes the tally, and sets all fields but the header. They lie in the arena. */
void usage_message_fill(struct usage_tally *tally, struct arena *arena,
                        Coraclepb__DiskUsageResponse *response);
