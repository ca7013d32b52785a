/* --discovery-srv: the endpoints come from DNS. */
#pragma once

#include "cli/flags.h"

/* Replaces *endpoints by the client URLs of the domain. Unless `insecure` is set, http records are
 * dropped with a line on stderr; *endpoints stays as it is if none is left.
 * Fails: ERR_NOT_FOUND, with *ret_why. */
err srv_endpoints_find(const char *domain, const char *suffix, bool insecure, struct arena *arena,
                       struct strings *endpoints, const char **ret_why);
