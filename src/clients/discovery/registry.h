/* The members of a new cluster find each other through keys in another etcd cluster.
 *
 *     /_etcd/registry/TOKEN/_config/size    how many members; an operator writes it beforehand
 *     /_etcd/registry/TOKEN/members/ID      NAME=URL[,NAME=URL]; each member writes its own
 *
 * The cluster consists of the first `size` members by create revision. Writing a key again keeps
 * its create revision, so a member that is restarted while it waits keeps its place.
 *
 * Thread: any; blocks, on a loop of its own.  Owns: nothing; results live in the caller's arena. */
#pragma once

#include "client/client.h"

/* For the log. */
struct registry_events {
    void (*retrying)(const char *reason, uint64_t backoff_ms);
    /* valid is false for a key that is ignored because its value is no NAME=URL. */
    void (*found)(struct bytes key, struct bytes value, bool valid);
    void (*waiting)(unsigned size, unsigned found);
};

struct registry_config {
    struct client_config client;
    uint64_t request_timeout_ms;
    const char *token;
    uint64_t member_id;
    const char *member; /* NAME=URL[,NAME=URL] */
    const struct registry_events *events;
};

/* Registers the member and waits, without a time limit, until the cluster is complete. Requests
 * that fail are repeated for ever. *ret_cluster has the form of --initial-cluster.
 * Fails, with *ret_reason: ERR_NOT_FOUND or ERR_SYNTAX for the size key; ERR_LIMIT if the cluster
 * is full; ERR_ACCESS if the password is refused; as client_new. */
err registry_join(const struct registry_config *config, struct arena *arena,
                  const char **ret_cluster, const char **ret_reason);
