/* Spares a wait from the history the changes of other paths. An event changes the key of its node,
 * so the key index tells when the first one may have concerned a path.
 *
 * Thread: any, under a guard.  Owns: nothing. */
#pragma once

#include "v2/v2_internal.h"

/* A revision from `from` on, before which no node at or above the path has changed; if recursive,
 * none below it either. It is at most the view's next one, or else `from`.
 * Fails: ERR_LIMIT for a large directory; as the view's reads. */
err v2_first_change(const struct mvcc_view *view, struct bytes path, bool recursive, int64_t from,
                    struct arena *arena, int64_t *ret_revision);
