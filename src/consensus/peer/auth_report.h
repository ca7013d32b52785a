/* A member's report on its users and roles (replica/auth_peers.h), as a header of /version at
 * the peer port: X-Coracle-Auth: APPLIED-INDEX REVISION ENABLED INCOMPLETE, all decimal.
 * Thread: any. */
#pragma once

#include "replica/view.h"

#define AUTH_REPORT_HEADER     "X-Coracle-Auth"
#define AUTH_REPORT_TEXT_BYTES 48

struct bytes auth_report_write(const struct replica_view *view, char text[AUTH_REPORT_TEXT_BYTES]);
/* Reads two headers of an answer to GET /version; data NULL: absent. Every release of Coracle sends
 * X-Server-Version there, and etcd does not. The report's version is left to the caller. */
struct auth_report auth_report_read(struct bytes report, struct bytes server_version);
