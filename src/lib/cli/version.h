/* Coracle's own version, as scripts/version.sh prints it. base/etcd_version.h has the version that
 * clients and members see. This is a variable, so that a new commit compiles only one file anew. */
#pragma once

extern const char coracle_version[];
