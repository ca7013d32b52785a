/* The status page for browsers, below /status/ on the client URLs. etcd uses no such path.
 *
 * The page's three files are compiled in and served to anybody. With authentication on,
 * /status/data answers 401 unless the request carries a user's token or certificate. */
#pragma once

#include "front/service.h"

extern const struct service status_page_service;
