/* --initial-cluster: NAME=URL,NAME=URL,… into members, with the checks that a new cluster makes.
 * Thread: any.  Owns: nothing; texts live in the arena. */
#pragma once

#include "config/config.h"

struct cluster_member {
    const char *name;
    struct url_list peer_urls;
};

struct cluster_list {
    struct cluster_member *members; /* by name */
    size_t count;
};

#define CLUSTER_MEMBERS_MAX 1024

/* Fails: ERR_SYNTAX, ERR_LIMIT; *ret_reason in etcd's words. */
err cluster_list_parse(struct arena *arena, const char *text, struct cluster_list *ret_list,
                       const char **ret_reason);
/* NAME=URL,… with each URL spelled as etcd spells it when it makes a member's ID. */
const char *cluster_list_text(struct arena *arena, const struct cluster_list *self);
/* Whether a peer URL is listed twice. */
bool cluster_list_has_duplicate(const struct cluster_list *self);
/* That this member is in it, with the URLs that it advertises (both ways), no URL twice, and no
 * client URL of its own on another member's host. The URL comparison is left out for a member that
 * joins (must_match false). Fails: ERR_USAGE. */
err cluster_list_check(struct arena *arena, const struct cluster_list *self,
                       const struct config *config, bool must_match, const char **ret_reason);
/* Whether one of the URLs is `url`, or has its address. May wait for a name server. */
bool cluster_urls_have(struct arena *arena, struct text_list urls, const char *url);
/* Blocks for up to 30 s, as etcd does, while this member's listed and advertised URLs cannot be
 * compared because a name has no address. A Pod's name appears some time after its start. */
void cluster_list_await_own_names(const struct cluster_list *self, const struct config *config);
/* The same for a member that joins: it compares the list with the cluster's, if both are as long.
 */
void cluster_list_await_names(const struct cluster_list *self, const struct membership *members);
