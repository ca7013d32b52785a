/* A finished tally as the answer of Inspect.DiskUsage. Thread: any. */
#pragma once

#include "coraclepb.pb-c.h"
#include "mvcc/space.h"
#include "mvcc/usage_tally.h"
#include "mvcc/view_pin.h"

/* Finishes the tally, and sets all fields but the header. They lie in the arena. */
void usage_message_fill(struct usage_tally *tally, struct arena *arena,
                        Coraclepb__DiskUsageResponse *response);
void usage_message_add_space(const struct mvcc_space *space, struct arena *arena,
                             Coraclepb__DiskUsageResponse *response);
/* Those whose pins lie below compact_seq. */
void usage_message_add_readers(struct mvcc_pins *pins, uint64_t compact_seq, struct arena *arena,
                               Coraclepb__DiskUsageResponse *response);
