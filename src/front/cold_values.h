/* Cold values: changes that a request needs and that are not in the page cache.
 *
 * A page fault on the loop would stop all clients, and on a small machine the core too. So a
 * request's job notes the changes that it will read, and waits while a worker fetches the cold
 * ones.
 *
 *     job: cold_note… ─> return ─> cold_wait ─> worker: request, check ─> job: read
 *
 * Nothing locks the pages. If the kernel drops one again before it is read, the loop faults it in.
 * Thread: the front's, inside a guard.  Owns: nothing of the store; the request needs its own pin.
 */
#pragma once

#include "front/service.h"

/* The noted changes of one request. The request holds a pointer, which is NULL if there are none.
 */
struct cold;

/* Notes the change if it is cold, and returns whether it is. bytes: its size, for cold_is_full. */
bool cold_note(struct cold **self, struct request *request, const struct mvcc_view *view,
               uint64_t seq, size_t bytes);
/* Whether the job must wait before it notes more. NULL is legal. */
bool cold_is_full(const struct cold *self);
/* Whether the worker has found one of the noted changes damaged. Ask before cold_wait. NULL is
 * legal. */
bool cold_is_damaged(const struct cold *self);
/* For the start of the request's job. If this returns true, the job must return true at once, and
 * runs again when the noted changes are in memory. */
bool cold_wait(struct cold **self);
/* For the end of the request. NULL is legal. */
void cold_cancel(struct cold *self);
