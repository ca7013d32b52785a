/* Users and roles as they are stored: in the buckets authUsers and authRoles, in etcd's own form,
 * so that snapshots and members of etcd carry the same ones. auth.c also applies the entries that
 * change them. Requests are checked by the faster form in auth_view.h.
 *
 * Thread: any, under the guard of the view. */
#pragma once

#include "authpb.pb-c.h"
#include "base/arena.h"
#include "mvcc/view.h"

/* The result is a copy in the arena.
 * Fails: ERR_USER_NOT_FOUND or ERR_ROLE_NOT_FOUND; ERR_CORRUPT if the record cannot be read. */
err auth_read_user(const struct mvcc_view *view, struct bytes name, struct arena *arena,
                   Authpb__User **ret_user);
err auth_read_role(const struct mvcc_view *view, struct bytes name, struct arena *arena,
                   Authpb__Role **ret_role);

/* Replaces *name by the next name in the bucket, copied into the arena. Start with BYTES_NONE.
 * Returns false after the last name. */
bool auth_next_name(const struct mvcc_view *view, enum mvcc_bucket bucket, struct arena *arena,
                    struct bytes *name);
