/* The HTTP API of etcd 2 as a facade over the store of etcd 3: no entry of its own in the log, no
 * store of its own. A node is a key below the reserved prefix `\0v2/`; indices are revisions, times
 * to live are leases; each write is one transaction that holds only where the nodes are still as
 * they were read, and is planned anew where they are not.
 *
 *     \0v2/                  the last change, as its watchers are notified of it: its history is the
 *                            history of the API
 *     \0v2/a\0b\0c           the node /a/b/c: NUL for /, so that a directory's nodes follow it
 *     \0v2/\0...             users and roles (state/v2_account.h)
 *
 *     pages ─> v2_params ─┬─ GET ──────────> v2_read     node or listing, slice by slice
 *                         ├─ GET wait ─────> v2_watch    the history of `\0v2/` and deletions
 *                         └─ PUT POST DELETE v2_write    plan ─> lease ─> transaction ─> answer
 *
 * A directory whose time is up goes by its lease; what lies below and has no lease of its own is
 * not seen any more, and removed by v2_upkeep, or when the directory is made again.
 *
 * Beside members of etcd 3.5 or older, the nodes are in etcd's own v2 store instead (home.h).
 *
 * Thread: the front's.
 * See docs/getting-started/v2.md. */
#pragma once

#include "front/service.h"

/* /v2/keys and /v2/auth, which exist while pages_serve_v2 says so, and the work behind them. */
extern const struct service v2_keys_service;
extern const struct service v2_auth_service;
extern const struct service v2_feed_service;
extern const struct service v2_parking_service;
extern const struct service v2_upkeep_service;
/* /v2/members, /v2/machines and /v2/stats, which always exist. */
extern const struct service v2_members_service;
extern const struct service v2_stats_service;

/* The path with one leading slash, and without empty parts, "." and "..". Thread: any. */
struct bytes v2_clean_path(struct arena *arena, struct bytes path);
