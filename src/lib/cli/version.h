/* Coracle's own version, as scripts/version.sh prints it. base/etcd_version.h has the version that
 * clients and members see. This is a variable, so that a new commit compiles only one file anew. */
#pragma once

extern const char coracle_version[];
/* The oldest release that this one may run beside, from the file OLDEST_PEER. Any patch release of
 * it will do. */
extern const char coracle_oldest_peer[];
