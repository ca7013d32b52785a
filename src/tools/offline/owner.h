/* Chooses the owner of a data directory that root restores. A service that runs as its own user
 * cannot start from files that belong to root.
 *
 * Names are looked up in /etc/passwd only, because a static program cannot load NSS modules.
 * Thread: the program's. */
#pragma once

#include "base/err.h"

#include <sys/types.h>

struct owner {
    uid_t uid;
    gid_t gid;
};

/* Reads "NAME", "UID" or "UID:GID". Fails: ERR_NOT_FOUND. */
err owner_parse(const char *text, struct owner *ret_owner);

/* The first of these that applies to `data_dir`, an absolute path:
 *  1. the owner of the directory, if it exists and that owner is not root;
 *  2. the user "etcd", if `for_service` is set or the directory lies in that user's home.
 * Returns false if neither applies, or if the caller is not root. */
bool owner_choose(const char *data_dir, bool for_service, struct owner *ret_owner);
