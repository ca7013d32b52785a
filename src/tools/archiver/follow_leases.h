/* Events name a key's lease but not its TTL. This collects the leases of a batch, asks the member
 * for them, and writes their records.
 *
 * Thread: the watcher's. Memory: two maps, which the watcher keeps small by follow_leases_are_many.
 */
#pragma once

#include "archive/writer.h"
#include "archiver/follow_link.h"
#include "base/map.h"

struct follow_leases {
    struct map wanted; /* IDs without a record yet */
    struct map known;  /* ID -> TTL, from the last minute */
    uint64_t known_since_ms;
};

void follow_leases_init(struct follow_leases *self);
void follow_leases_done(struct follow_leases *self);

void follow_leases_want(struct follow_leases *self, int64_t id);
bool follow_leases_are_many(const struct follow_leases *self);
/* Runs the link's loop until all are answered or a call has failed. A lease that has ended is no
 * longer wanted. Nobody may call follow_leases_want meanwhile. */
void follow_leases_ask(struct follow_leases *self, struct link *link);
/* Appends a record for each wanted lease that is known. The others stay wanted for the next object.
 * Fails: as archive_writer_append. */
err follow_leases_write(struct follow_leases *self, struct archive_writer *writer);
