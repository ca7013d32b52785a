/* This host's default route. Thread: any; reads a file of /proc. Owns: nothing. */
#pragma once

#include "base/err.h"

#include <netinet/in.h>

/* The first IPv4 address of the interface that the default route leaves by, as text.
 * Fails: ERR_NOT_FOUND. */
err io_route_default_host(char ret_host[INET_ADDRSTRLEN]);
