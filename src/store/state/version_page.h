/* The page /version, which the client port and the peer port both serve.
 * Thread: any. Owns: nothing. */
#pragma once

#include "state/members.h"

/* Appends the page's JSON. Fails: ERR_LIMIT of `out`. */
err version_page_write(const char *server, struct cluster_version cluster,
                       struct cluster_version storage, struct buf *out);
