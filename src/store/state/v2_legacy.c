#include "state/v2_legacy.h"

#include "state/state_internal.h"
#include "state/v2_history.h"

/* Each change of a node in the store puts this key (v2/v2.h). */
#define LAST_CHANGE_KEY BYTES_LIT("\0v2/")

static bool store_has_had_nodes(const struct mvcc_view *view)
{
    struct mvcc_state state;
    bool found;
    return mvcc_view_find(view, LAST_CHANGE_KEY, view->seq, &state, &found, NULL).code || found ||
           v2_tree_has(view, V2_TREE_EXPORTED);
}

bool v2_legacy_ignores_v3_auth(const struct mvcc_view *view, struct cluster_version version)
{
    if (v2_tree_has(view, V2_TREE_BEHIND_V3_AUTH))
        return false;
    return v2_tree_has(view, V2_TREE_BESIDE_V3_AUTH) ||
           (v2_tree_is_served(version) && v2_history_has_begun(view) &&
            v2_history_shows_clients(view) && !store_has_had_nodes(view));
}

static bool entry_decides(const struct state *state)
{
    return state->request && state->request->header &&
           state->request->header->auth_revision == AUTH_REVISION_ANY;
}

static void set_marker(struct state *state, const char *path)
{
    v2_tree_put(state->store, &(struct v2_tree_node){.path = bytes_str(path)});
}

void v2_legacy_note_auth_enable(struct state *state)
{
    struct mvcc_view view;
    mvcc_store_peek(state->store, &view);
    struct cluster_version version = state->members->version;
    /* An empty tree too: the entry of its first node may be on its way. */
    bool may_be_open = (cluster_version_is_decided(version) && v2_tree_is_served(version)) ||
                       v2_tree_has(&view, V2_TREE_BESIDE_V3_AUTH);
    if (!may_be_open || !entry_decides(state))
        return;
    v2_tree_remove(state->store, BYTES_LIT(V2_TREE_BESIDE_V3_AUTH));
    set_marker(state, V2_TREE_BEHIND_V3_AUTH);
}

void v2_legacy_note_tree_change(struct state *state)
{
    struct mvcc_view view;
    mvcc_store_peek(state->store, &view);
    if (state->auth.enabled && !v2_tree_has(&view, V2_TREE_BEHIND_V3_AUTH) &&
        v2_history_shows_clients(&view) &&
        !v2_legacy_ignores_v3_auth(&view, state->members->version))
        set_marker(state, V2_TREE_BEHIND_V3_AUTH);
}

void v2_legacy_note_version(struct state *state, struct cluster_version to)
{
    struct cluster_version from = state->members->version;
    if (v2_tree_is_served(from) == v2_tree_is_served(to))
        return;
    if (v2_tree_is_served(to)) {
        v2_legacy_note_tree_change(state);
        v2_tree_remove(state->store, BYTES_LIT(V2_TREE_ON_BY_DEFAULT));
    } else if (entry_decides(state)) {
        struct mvcc_view view;
        mvcc_store_peek(state->store, &view);
        if (state->auth.enabled && v2_tree_has_nodes(&view) &&
            v2_legacy_ignores_v3_auth(&view, from))
            set_marker(state, V2_TREE_BESIDE_V3_AUTH);
        if (cluster_version_is_before_3_4(from))
            set_marker(state, V2_TREE_ON_BY_DEFAULT);
    }
}
