/* Room for large messages on their way: those longer than a stream's window. They share one room,
 * for half-arrived ones would fill the memory of a process whose clients all send at once.
 * Connections take turns, and none takes more than it leaves to the others. Who has room and sends
 * next to nothing goes, once others have waited for five seconds.
 * Thread: the front's.  Owns: nothing; a request gives its room back before it is freed. */
#pragma once

#include "api/front_internal.h"

void large_messages_init(struct front *front);
/* Before the front's end, when no request is left. */
void large_messages_done(struct front *front);
/* True: there is room for that many bytes. False: the call waits, and is granted it later. */
bool large_messages_reserve(struct request *request, size_t bytes);
/* The message is here, or it will not come. Idempotent. */
void large_messages_release(struct request *request);
