/* The membership in the store's buckets. */
#include "base/check.h"
#include "state/ids.h"
#include "state/state_internal.h"
#include "state/v2_history.h"
#include "state/v2_legacy.h"

#include <stdlib.h>

void state_set_members(struct state *self, struct membership *next)
{
    self->members->retired.next = self->replaced_members;
    self->replaced_members = &self->members->retired;
    self->members = next;
}

static struct bytes id_key(char text[ID_TEXT_MAX], uint64_t id)
{
    return bytes_str(id_text(id, text));
}

static void store_member(struct state *self, uint64_t id)
{
    char text[ID_TEXT_MAX];
    struct buf json;
    buf_init(&json, 0);
    err e = member_put_json(membership_find(self->members, id), &json);
    CHECK(err_ok(e));
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_MEMBERS, id_key(text, id), buf_bytes(&json));
    buf_done(&json);
}

/* etcd keeps the members in its v2 tree, so each change of them takes an index of that tree. */
static void count_v2_change(struct state *self)
{
    if (v2_tree_is_served(self->members->version))
        v2_history_advance(self->store, NULL);
}

void state_set_attributes(struct state *self, uint64_t id, const char *name,
                          struct text_list client_urls)
{
    if (membership_find(self->members, id))
        count_v2_change(self);
    struct membership *next = membership_attributed(self->members, id, name, client_urls);
    if (!next)
        return;
    state_set_members(self, next);
    store_member(self, id);
}

void state_set_version(struct state *self, struct bytes text)
{
    const struct cluster_version storage_from = {3, 6};
    struct cluster_version version;
    if (!err_ok(cluster_version_parse(text, &version)) || version.major == 0)
        return;
    count_v2_change(self);
    v2_legacy_note_version(self, version);
    state_set_members(self, membership_versioned(self->members, version));
    char stored[CLUSTER_VERSION_TEXT_MAX];
    struct bytes value = bytes_str(cluster_version_text(version, stored));
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_CLUSTER, BYTES_LIT("clusterVersion"), value);
    if (cluster_version_compare(version, storage_from) >= 0)
        mvcc_store_bucket_put(self->store, MVCC_BUCKET_META, BYTES_LIT("storageVersion"), value);
    else /* a downgrade: the older version does not know this key */
        (void)mvcc_store_bucket_delete(self->store, MVCC_BUCKET_META, BYTES_LIT("storageVersion"));
}

void state_set_downgrade(struct state *self, bool enabled, const char *target)
{
    struct cluster_version version = {0, 0};
    if (enabled && !err_ok(cluster_version_parse(bytes_str(target), &version)))
        return;
    state_set_members(self, membership_downgrading(self->members, version));
    struct buf json;
    buf_init(&json, 0);
    err e = downgrade_put_json(version, &json);
    CHECK(err_ok(e));
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_CLUSTER, BYTES_LIT("downgrade"),
                          buf_bytes(&json));
    buf_done(&json);
}

err state_conf_change_read(enum state_conf_type type, uint64_t node_id, struct bytes context,
                           struct arena *arena, struct member_change *ret_change)
{
    struct member_change change = {.kind = MEMBER_REMOVE, .member = {.id = node_id, .name = ""}};
    if (type != STATE_CONF_REMOVE) {
        bool promote = false;
        TRY(member_parse_json(context, arena, &change.member, &promote));
        if (change.member.id != node_id)
            return ERR_SYNTAX;
        change.kind = type == STATE_CONF_UPDATE ? MEMBER_UPDATE : MEMBER_ADD;
        if (promote && change.kind == MEMBER_ADD)
            change.kind = MEMBER_PROMOTE;
    }
    *ret_change = change;
    return OK;
}

err state_apply_conf_change(struct state *self, enum state_conf_type type, uint64_t node_id,
                            struct bytes context)
{
    CHECK(!self->in_progress);
    struct member_change change;
    arena_reset(&self->arena);
    TRY(state_conf_change_read(type, node_id, context, &self->arena, &change));
    TRY(membership_check(self->members, &change, self->learners_max));
    state_set_members(self, membership_changed(self->members, &change));
    count_v2_change(self);
    if (change.kind != MEMBER_REMOVE) {
        store_member(self, node_id);
        return OK;
    }
    char text[ID_TEXT_MAX];
    struct bytes key = id_key(text, node_id);
    (void)mvcc_store_bucket_delete(self->store, MVCC_BUCKET_MEMBERS, key);
    mvcc_store_bucket_put(self->store, MVCC_BUCKET_MEMBERS_REMOVED, key, BYTES_LIT("removed"));
    count_v2_change(self);
    return OK;
}

/* --- restoring --------------------------------------------------------------------------- */

static void replace_members(struct state *self, struct membership *next)
{
    membership_free(self->members);
    self->members = next;
}

static err load_member(struct state *self, struct bytes key, struct bytes value)
{
    uint64_t id = 0;
    bool promote = false;
    struct member m;
    if (!err_ok(id_parse(key, &id)) ||
        !err_ok(member_parse_json(value, &self->arena, &m, &promote)) || m.id != id ||
        self->members->count == MEMBERS_MAX)
        return ERR_CORRUPT;
    replace_members(self, membership_with_member(self->members, &m));
    return OK;
}

static err load_bucket(struct state *self, const struct mvcc_view *view, enum mvcc_bucket bucket)
{
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, bucket, BYTES_NONE);
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at)) {
        uint8_t key[ID_TEXT_MAX];
        size_t len = mvcc_bucket_cursor_key_bytes(&at);
        uint64_t id = 0;
        if (len > sizeof(key))
            return ERR_CORRUPT;
        mvcc_bucket_cursor_key(&at, key);
        if (bucket == MVCC_BUCKET_MEMBERS) {
            TRY(load_member(self, bytes_of(key, len), mvcc_bucket_cursor_value(&at)));
            continue;
        }
        if (!err_ok(id_parse(bytes_of(key, len), &id)))
            return ERR_CORRUPT;
        replace_members(self, membership_with_removed(self->members, id));
    }
    return OK;
}

err state_load_members(struct state *self)
{
    struct mvcc_view view;
    struct bytes text;
    mvcc_store_peek(self->store, &view);
    TRY(load_bucket(self, &view, MVCC_BUCKET_MEMBERS));
    TRY(load_bucket(self, &view, MVCC_BUCKET_MEMBERS_REMOVED));
    if (mvcc_view_bucket_find(&view, MVCC_BUCKET_CLUSTER, BYTES_LIT("clusterVersion"), &text)) {
        struct cluster_version version;
        if (!err_ok(cluster_version_parse(text, &version)))
            return ERR_CORRUPT;
        replace_members(self, membership_versioned(self->members, version));
    }
    if (mvcc_view_bucket_find(&view, MVCC_BUCKET_CLUSTER, BYTES_LIT("downgrade"), &text)) {
        struct cluster_version target;
        if (!err_ok(downgrade_parse_json(text, &target)))
            return ERR_CORRUPT;
        replace_members(self, membership_downgrading(self->members, target));
    }
    return OK;
}
