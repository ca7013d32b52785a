/* Whether a member's store and log belong together, and which origin (state/origin.h) it has.
 *
 * Member and cluster ids cannot tell: a restore with the same token gives the same ids. So a new
 * log gets a random id (log_metadata.h), and its stores are marked with that id and their origin
 * (storage/origin_mark.h). Files of etcd and of earlier releases have neither, and are checked by
 * what they hold:
 *
 *     a store that has keys in term 1      was restored and has applied nothing since, because no
 *                                          leader ever has term 1; its log must begin right after
 * it
 *     a log or store that begins at entry 1   began empty
 *
 * The origin belongs to the store. A received snapshot brings its sender's, and a member that joins
 * starts with that of the member that it asked. An origin that cannot be proved stays unknown, and
 * an unknown one is refused by nobody.
 *
 * Thread: the starting one.  Errors: ERR_MISMATCH, or that of a mark that cannot be read, with
 * *ret_reason in the boot's arena. */
#pragma once

#include "datadir/boot.h"

/* Once the log's metadata is read, before the store that was found is opened. Sets
 * self->start.history, and changes no file. */
err lineage_check_mark(struct boot *self, const struct boot_config *config,
                       const char **ret_reason);
/* After boot_load, before a takeover, for which it sets self->origin. Changes nothing. */
err lineage_check_contents(struct boot *self, const struct boot_config *config,
                           const char **ret_reason);
/* Once the store is chosen: sets self->origin and self->start.peers_ahead, and marks the store if
 * that adds anything. */
err lineage_settle(struct boot *self, const struct boot_config *config, const char **ret_reason);
