/* All names of an IP address, as Go finds them. The C library tells only the first, which is the
 * short one in a line of the hosts file like "10.0.0.1 m1 m1.example".
 * Thread: any that may wait for a name server.  Owns: nothing. */
#pragma once

#include "base/bytes.h"

/* Whether `matches` holds for a name of the address: one on any line of the hosts file or, if that
 * file has none, one of its PTR records. Names have no dot at the end. ip has 4 or 16 bytes. */
bool io_reverse_any_name(struct bytes ip, bool (*matches)(const void *ctx, const char *name),
                         const void *ctx);
