/* A lone member in memory: the real front, services and replica on one loop. Its disk completes
 * at once, and its core runs only when it is told to. */
#pragma once

#include <stdint.h>

struct lone_member;

/* Returns once the member leads and serves. has_lists: of allowed hosts and origins. */
struct lone_member *lone_member_new(bool has_lists);
/* Checks that the clients have left nothing behind. */
void lone_member_free(struct lone_member *self);
/* The client's end of a new connection. It never blocks. */
int lone_member_connect(struct lone_member *self);
/* One pass of the front, and of the core if it is to run. Returns true if there may be more to do.
 */
bool lone_member_pass(struct lone_member *self, bool with_core);
/* Moves the core's clock, by which leases expire and requests time out. */
void lone_member_skip(struct lone_member *self, uint64_t ms);
