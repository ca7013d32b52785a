/* The newest changes of the v2 tree (v2_tree.h), for clients that wait from an index on.
 *
 * Like etcd, the history keeps the last thousand indices, or fewer if their values are large. It is
 * no replicated state: members may remember more or less, and no entry's effect depends on it.
 *
 * Thread: the core's for calls that take the store; any, under a guard, for the others. */
#pragma once

#include "state/v2_tree.h"

#define V2_HISTORY_EVENTS 1000

/* These numbers are stored. */
enum v2_action : uint8_t {
    V2_GET,
    V2_SET,
    V2_CREATE,
    V2_UPDATE,
    V2_DELETE,
    V2_COMPARE_AND_SWAP,
    V2_COMPARE_AND_DELETE,
    V2_EXPIRE,
};
#define V2_ACTION_COUNT (V2_EXPIRE + 1)

/* As in the API's JSON. */
const char *v2_action_name(enum v2_action action);
static inline bool v2_action_removes(enum v2_action action)
{
    return action == V2_DELETE || action == V2_COMPARE_AND_DELETE || action == V2_EXPIRE;
}

struct v2_tree_event {
    enum v2_action action;
    struct v2_tree_node node;   /* `modified` is the event's index */
    struct v2_tree_node before; /* `modified` is 0 if there was none */
    bool refresh;               /* watchers are not notified */
};

/* Raises the tree's index by one. Call it before the change. `event` is NULL for a change of
 * members, which no client can watch. */
void v2_history_advance(struct mvcc_store *store, const struct v2_tree_event *event);
/* Drops at most `most` events, and none of the newest `kept` indices. */
void v2_history_trim(struct mvcc_store *store, uint64_t kept, unsigned most);
/* For a tree that has just been loaded: says that all its events after `cleared` will be put. */
void v2_history_begin(struct mvcc_store *store, uint64_t cleared);
void v2_history_put(struct mvcc_store *store, const struct v2_tree_event *event);

/* False for a tree that only earlier releases have kept. */
bool v2_history_has_begun(const struct mvcc_view *view);
/* All events after this index are known. */
uint64_t v2_history_cleared(const struct mvcc_view *view);
/* The first event at or after the index; its bytes are lent by the view. False: there is none. */
bool v2_history_next(const struct mvcc_view *view, uint64_t index, struct v2_tree_event *ret_event);
/* Whether clients have nodes in the tree, or lately had. */
bool v2_history_shows_clients(const struct mvcc_view *view);
