/* Users and roles of the v2 API, which have nothing in common with those of the v3 API.
 *
 * They are keys of the store, in a part of the API's prefix that no path leads to. The values are
 * the JSON that etcd keeps below /2 in its v2 store:
 *
 *     \0v2/\0enabled        true
 *     \0v2/\0users/NAME     {"user":NAME,"password":BCRYPT,"roles":[NAME]}
 *     \0v2/\0roles/NAME     {"role":NAME,"permissions":{"kv":{"read":[PATH],"write":[PATH]}}}
 *
 * Until they have been moved (v2/home.h) they are read from that store.
 *
 * Thread: any, under the guard of the view. Owns: nothing; results lie in the arena. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "state/v2_tree.h"
#include "wire/json_writer.h"

#define V2_ACCOUNT_PREFIX    "\0v2/\0"
#define V2_ENABLED_KEY       BYTES_LIT(V2_ACCOUNT_PREFIX "enabled")
#define V2_ACCOUNT_BYTES_MAX (64U << 10)
#define V2_ROOT_NAME         "root"
#define V2_GUEST_NAME        "guest" /* the role of requests without credentials */

enum v2_account_kind { V2_USER, V2_ROLE };

/* A user has roles. A role has patterns of the paths that it may read and write. */
enum v2_list { V2_ROLES, V2_READ, V2_WRITE, V2_LIST_COUNT };

struct v2_names {
    const char **items; /* NULL is written as null, and not as [] */
    size_t count;
};

/* A user or a role as it is stored, or the body of a request that changes one. */
struct v2_account {
    enum v2_account_kind kind;
    const char *name;
    char *password; /* clear in a request, hashed in the store; NULL or empty: none */
    struct v2_names held[V2_LIST_COUNT];
    struct v2_names grant[V2_LIST_COUNT], revoke[V2_LIST_COUNT]; /* in requests only */
};

bool v2_names_hold(struct v2_names names, const char *name);

/* Fails: ERR_SYNTAX, ERR_TORN, ERR_LIMIT. */
err v2_account_parse(enum v2_account_kind kind, struct bytes json, struct arena *arena,
                     struct v2_account *ret_account);
/* Appends name, password and `held` as JSON. Fails: ERR_LIMIT. */
err v2_account_write(const struct v2_account *self, struct buf *out);
/* The same, as an item of a list. */
void v2_account_put(const struct v2_account *self, struct json_writer *json);
/* Gives the user root the role root, which that user cannot lose. */
void v2_account_complete(struct v2_account *self, struct arena *arena);
/* A role that may read and write every path. */
struct v2_account v2_role_unlimited(const char *name);

struct bytes v2_account_key(struct arena *arena, enum v2_account_kind kind, const char *name);
/* The node of etcd's tree that stands for a key; its path is not set. */
bool v2_account_find_in_tree(const struct mvcc_view *view, struct bytes key,
                             struct v2_tree_node *ret_node);
/* The role root always exists. Fails: ERR_NOT_FOUND; any other error if it cannot be read. */
err v2_account_read(const struct mvcc_view *view, enum v2_account_kind kind, const char *name,
                    struct arena *arena, struct v2_account *ret_account);
/* A switch that cannot be read counts as enabled. */
bool v2_auth_enabled(const struct mvcc_view *view);
