/* The part of `etcd doctor` that uses the network. It asks the members for their reports. With
 * --wait it also takes the ports of the member that does not run yet, and answers in its place:
 *
 *     listen ─> survey, until every member has shown itself ─> the reports ─> linger
 *
 * It serves only the doctor's pages. All else gets 503, so that no member takes it for a peer.
 * Thread: the main one.  Owns: a loop, its sockets, and the reports that it has collected. */
#pragma once

#include "doctor/host.h"

struct stand_in;

/* host must have a configuration, and must outlive the stand-in. Fails: ERR_LIMIT, ERR_IO. */
err stand_in_new(struct host *host, struct stand_in **ret_stand_in);
/* NULL is legal. */
void stand_in_free(struct stand_in *self);

/* Takes the steps of a start that need the network, and completes host->facts. It comes first. */
void stand_in_rehearse(struct stand_in *self);
/* Asks each member once for its report, and for nothing that takes time. */
void stand_in_glance(struct stand_in *self, struct reports *ret_reports);
/* The same for the members in host->expected, also from a host without data. It needs no rehearsal.
 */
void stand_in_ask(struct stand_in *self, struct reports *ret_reports);
/* Collects the reports with links and disks. With wait_ms it goes on for so long at most, and
 * calls `waiting` whenever other members are missing than before. Call it once. */
void stand_in_collect(struct stand_in *self, uint64_t wait_ms, void (*waiting)(const char *names),
                      struct reports *ret_reports);
/* Goes on answering until the other stand-ins have their findings too, but only a few seconds
 * beyond wait_ms. */
void stand_in_linger(struct stand_in *self);
