/* A store that is to be replaced because it is damaged, and what is kept of it.
 *
 *     store/OLD/           damage is found
 *     store/OLD/condemned  the mark: a repair has begun, and goes on after a restart
 *     store/NEW/           the leader's snapshot is installed, without opening OLD again
 *     store/OLD.damaged/   the evidence, in place of that of the repair before
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "revlog/segment.h"
#include "storage/storage.h"

#define CONDEMNED_EVIDENCE_SUFFIX ".damaged"

/* Durably marks the store in store_dir. The mark says where the damage is. Fails: as files do. */
err condemned_mark(const struct io_fs *fs, const char *store_dir, const struct revlog_fault *fault);
bool condemned_is_marked(const struct io_fs *fs, const char *store_dir);
/* The store has turned out to be sound. A mark that stays does no harm. */
void condemned_unmark(const struct io_fs *fs, const char *store_dir);
/* Gives the store with this index the name of evidence. Fails: as files do. */
err condemned_keep(const struct io_fs *fs, const char *parent, uint64_t index);
