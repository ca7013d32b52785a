/* --namespace: clients see only the keys under a prefix, and see them without it.
 * Thread: any.  Owns: nothing; new keys and messages live in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

#include <protobuf-c/protobuf-c.h>

/* Moves the keys and names of a request of KV, Lock or Election, or of a WatchCreateRequest, under
 * the prefix, in place. Other messages are left alone, and so are all if the prefix is empty. */
void namespace_enter(struct bytes prefix, ProtobufCMessage *request, struct arena *arena);
/* Takes the prefix off the keys of their responses, and of LeaseTimeToLive's. Keys of a lease that
 * lie outside the prefix are left out. Fails: as wire_decode. */
err namespace_leave(struct bytes prefix, const ProtobufCMessageDescriptor *descriptor,
                    struct arena *arena, struct bytes *response);
/* The range_end that covers all keys with the prefix. */
struct bytes namespace_end(struct bytes prefix, struct arena *arena);
