/* The v2 API on etcd's own v2 store, for V2_HOME_TREE. A write is the entry that a member of etcd
 * would propose, so members of both kinds have the same nodes with the same indices.
 * Thread: the front's, under a guard.  Owns: nothing; results lie in the arena. */
#pragma once

#include "state/v2_tree_apply.h"
#include "v2/v2_internal.h"

/* Answers a GET that does not wait. */
void v2_tree_get(struct request *request, const struct v2_params *params);
/* Whether the value would replace one that is at least as long. */
bool v2_tree_has_space(const struct mvcc_view *view, const struct v2_params *params,
                       struct arena *arena);
/* Proposes a change of the node params->path below `root`, which is V2_TREE_CLIENTS or
 * V2_TREE_AUTH. If the reply has neither an error nor `v2`, the entry came after the tree's end and
 * had no effect. Fails the request instead if the entry would crash etcd. */
void v2_tree_propose(struct request *request, struct bytes method, const char *root,
                     const struct v2_params *params, request_reply_fn *on_reply);

/* What clients are notified of an event below V2_TREE_CLIENTS, and of a write that has failed. */
struct v2_event v2_event_of_tree(const struct v2_tree_event *event, struct arena *arena);
struct v2_refusal v2_refusal_of_tree(const struct v2_tree_outcome *outcome,
                                     const struct v2_params *params, struct arena *arena);
