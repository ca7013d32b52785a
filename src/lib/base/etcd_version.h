/* The release of etcd that Coracle is compatible with and introduces itself as. */
#pragma once

#include <etcd_patch.h> /* ETCD_VERSION_PATCH, from the build option etcd_patch */

#define ETCD_VERSION_MAJOR 3
#define ETCD_VERSION_MINOR 7

#define ETCD_QUOTE(number) #number
#define ETCD_TEXT(number)  ETCD_QUOTE(number)

/* String literals: "MAJOR.MINOR" and "MAJOR.MINOR.PATCH". */
#define ETCD_API_VERSION ETCD_TEXT(ETCD_VERSION_MAJOR) "." ETCD_TEXT(ETCD_VERSION_MINOR)
#define ETCD_VERSION     ETCD_API_VERSION "." ETCD_TEXT(ETCD_VERSION_PATCH)
