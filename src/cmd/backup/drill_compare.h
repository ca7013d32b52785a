/* What a cluster held at one revision, to be compared with a snapshot later. It is read before the
 * restore, because a compaction may remove the revision within minutes.
 *
 * Thread: the program's. Memory: about 50 bytes for each key, and one page of a range. */
#pragma once

#include "archiver/follow_link.h"
#include "base/map.h"

/* Begins as all zero. */
struct drill_reference {
    struct link_probe probe;
    uint64_t auth;
    struct map digests; /* one for each key, over all its fields */
    uint64_t key_count;
};

void drill_reference_done(struct drill_reference *self);

/* Reads the newest revision. Each returns an exit code, and has said its error. */
int drill_reference_read(struct drill_reference *self, const struct ctl_options *connection);
int drill_reference_compare(const struct drill_reference *self, const char *snapshot,
                            struct arena *arena);
