/* The status page for browsers, below /status/ on the client URLs. etcd uses no such path.
 *
 *     /status/, /status/web/…    the files of web/, compiled in           anybody
 *     /status/login              Authenticate                             anybody
 *     /status/data, history, …   JSON for the page alone (parts.h)        any user
 *     /status/range, watch, …    methods that only read, by GET           as the method's rule says
 *
 * Everything but the login is a GET, because a browser's certificate counts for nothing else
 * (front/access.c). So no path here may ever change anything. `etcdctl dashboard` relies on that
 * too, and passes only names of lower-case letters and dots. */
#pragma once

#include "front/service.h"

extern const struct service status_page_service;
