#include "v2/home.h"

#include "mvcc/range.h"
#include "state/v2_history.h"

#define KEYS_LOOKED_AT 256

/* If the first keys are all deleted ones, assumes more. */
static bool store_is_used(const struct mvcc_view *view)
{
    const struct mvcc_range_options options = {
        .span = mvcc_span_of(BYTES_LIT("\0v2/"), BYTES_LIT("\0v20")), .skip_count = true};
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, view->seq);
    unsigned budget = KEYS_LOOKED_AT;
    enum mvcc_range_step step;
    return mvcc_range_run(&range, view, &budget, &step).code || step != MVCC_RANGE_END;
}

enum v2_home v2_home_of(const struct replica_view *view)
{
    const struct mvcc_view *keys = view->mvcc;
    bool is_served = v2_tree_is_served(view->version);
    if (v2_tree_has_nodes(keys) || v2_tree_has(keys, V2_TREE_EXPORTED))
        return is_served ? V2_HOME_TREE : V2_HOME_MOVING;
    if (is_served && view->auth_standing.with_etcd_3_6) /* it crashes on a v2 entry */
        return V2_HOME_STORE;
    /* An empty tree moves too if clients know its indices. */
    struct v2_tree_event first;
    if (v2_history_next(keys, 0, &first) && !store_is_used(keys))
        return is_served ? V2_HOME_TREE : V2_HOME_MOVING;
    /* The first node goes where etcd would look for it. But a node in the tree would open the API
     * that v3 authentication keeps closed (guard.c). */
    bool may_begin = is_served && cluster_version_is_decided(view->version) &&
                     !view->auth.enabled && !store_is_used(keys);
    return may_begin ? V2_HOME_TREE : V2_HOME_STORE;
}

err v2_number_read(const struct mvcc_view *view, struct bytes key, struct v2_number *ret_number)
{
    struct mvcc_state state;
    struct mvcc_record record;
    struct wire_kv kv = {0};
    bool found;
    TRY(mvcc_view_find(view, key, view->seq, &state, &found, NULL));
    if (found) {
        TRY(mvcc_view_read(view, state.seq, &record, NULL));
        TRY(mvcc_kv_decode(record.blob, &kv));
    }
    /* A v3 client can write anything there, and sums with revisions must not overflow. */
    uint64_t value = kv.value.len == 8 ? bytes_get_be64(kv.value.data) : 0;
    bool fits = value <= (uint64_t)(INT64_MAX - view->revision) / 2;
    *ret_number = (struct v2_number){fits ? (int64_t)value : 0, kv.mod};
    return OK;
}

int64_t v2_index_of(const struct replica_view *view)
{
    struct v2_number base;
    if (v2_home_of(view) != V2_HOME_STORE)
        return (int64_t)v2_tree_index(view->mvcc);
    if (v2_number_read(view->mvcc, V2_BASE_KEY, &base).code)
        return 0;
    return base.value + view->mvcc->revision;
}
