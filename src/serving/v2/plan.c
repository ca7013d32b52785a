#include "v2/plan.h"

#include "base/check.h"
#include "etcdserverpb.pb-c.h"
#include "mvcc/range.h"
#include "v2/move.h"
#include "v2/txn.h"

/* Keys that are looked at to see whether a directory is empty. */
#define EMPTY_BUDGET 4096

/* ── What is asked ──────────────────────────────────────────────────────────────────────────── */

struct planner {
    const struct mvcc_view *view;
    struct arena *arena;
    const struct v2_plan_input *input;
    const struct v2_params *params;
    struct v2_plan *plan;
    struct v2_place *place;
    struct bytes path; /* of the node; in order: with its name */
    struct v2_txn *txn;
};

enum v2_action v2_action_of(struct bytes method, const struct v2_params *params)
{
    bool compares = params->prev_index > 0 || params->prev_value.len > 0;
    if (bytes_equal(method, BYTES_LIT("DELETE")))
        return compares ? V2_COMPARE_AND_DELETE : V2_DELETE;
    if (bytes_equal(method, BYTES_LIT("POST")) || (params->has_prev_exist && !params->prev_exist))
        return V2_CREATE;
    if (compares)
        return V2_COMPARE_AND_SWAP;
    return params->has_prev_exist ? V2_UPDATE : V2_SET;
}

struct v2_refusal v2_refusal_at_root(enum v2_action action)
{
    return (struct v2_refusal){action == V2_COMPARE_AND_DELETE ? V2_NOT_FILE : V2_ROOT, "/"};
}

static err refuse(struct planner *self, enum v2_error error, struct bytes cause)
{
    self->plan->step = V2_STEP_REFUSE;
    self->plan->refusal = (struct v2_refusal){error, arena_copy_str(self->arena, cause)};
    return OK;
}

static bool exists(const struct planner *self)
{
    return self->place->present == self->place->count;
}

static err refuse_missing(struct planner *self)
{
    self->plan->step = V2_STEP_REFUSE;
    self->plan->refusal = v2_place_missing(self->arena, self->place);
    return OK;
}

/* ── Below a directory ──────────────────────────────────────────────────────────────────────── */

static struct bytes with_byte(struct arena *arena, struct bytes key, uint8_t byte)
{
    uint8_t *copy = arena_alloc_bytes(arena, key.len + 1);
    memcpy(copy, key.data, key.len);
    copy[key.len] = byte;
    return bytes_of(copy, key.len + 1);
}

/* What lies below the key: *ret_any a key at all, *ret_node one that is seen, a direct child. It
 * passes over what expired directories have left. If the budget ends first, both are true. */
static err look_below(const struct planner *self, struct bytes key, bool *ret_any, bool *ret_node)
{
    struct bytes prefix = with_byte(self->arena, key, '\0'), end = v2_key_end(self->arena, key);
    AUTO(buf_done) struct buf from = {0};
    TRY(buf_append(&from, prefix));
    *ret_any = false;
    for (unsigned budget = EMPTY_BUDGET;;) {
        const struct mvcc_range_options options = {.span = mvcc_span_of(buf_bytes(&from), end),
                                                   .skip_count = true};
        AUTO(mvcc_range_done) struct mvcc_range range;
        mvcc_range_init(&range, &options, self->view->seq);
        enum mvcc_range_step step;
        TRY(mvcc_range_run(&range, self->view, &budget, &step));
        *ret_node = step != MVCC_RANGE_END;
        *ret_any |= *ret_node;
        if (step != MVCC_RANGE_ITEM)
            return OK;
        struct bytes name = bytes_skip(mvcc_range_key(&range), prefix.len);
        size_t child_len = strnlen((const char *)name.data, name.len);
        if (child_len > 0 && child_len == name.len)
            return OK;
        from.len = prefix.len;
        TRY(buf_append(&from, bytes_of(name.data, child_len)));
        TRY(buf_append(&from, BYTES_LIT("\1")));
    }
}

/* ── Checking ────────────────────────────────────────────────────────────────────────────────── */

static err check_put(struct planner *self, bool *ret_fine)
{
    enum v2_action action = self->input->action;
    const struct v2_node *node = &self->place->node;
    *ret_fine = false;
    if (self->place->under_file)
        return refuse_missing(self);
    if (action == V2_CREATE) {
        if (exists(self))
            return refuse(self, V2_EXISTS, self->path);
    } else if (action == V2_SET) {
        if (self->params->refresh && !exists(self))
            return refuse_missing(self);
        if (exists(self) && node->dir)
            return refuse(self, V2_NOT_FILE, self->path);
    } else {
        if (!exists(self))
            return refuse_missing(self);
        if (node->dir && (action == V2_COMPARE_AND_SWAP || self->params->value.len))
            return refuse(self, V2_NOT_FILE, self->path);
        const char *cause = v2_node_mismatch(node, self->params, self->arena);
        if (cause)
            return refuse(self, V2_COMPARE_FAILED, bytes_str(cause));
    }
    *ret_fine = true;
    return OK;
}

static err check_delete(struct planner *self, bool *ret_fine)
{
    const struct v2_node *node = &self->place->node;
    *ret_fine = false;
    if (!exists(self))
        return refuse_missing(self);
    if (self->input->action == V2_COMPARE_AND_DELETE) {
        const char *cause = v2_node_mismatch(node, self->params, self->arena);
        if (node->dir)
            return refuse(self, V2_NOT_FILE, self->path);
        if (cause)
            return refuse(self, V2_COMPARE_FAILED, bytes_str(cause));
    } else if (node->dir && !self->params->dir && !self->params->recursive) {
        return refuse(self, V2_NOT_FILE, self->path);
    } else if (node->dir && !self->params->recursive) {
        bool any, seen;
        TRY(look_below(self, v2_key(self->arena, self->path), &any, &seen));
        if (seen)
            return refuse(self, V2_NOT_EMPTY, self->path);
    }
    *ret_fine = true;
    return OK;
}

/* ── Building ───────────────────────────────────────────────────────────────────────────────── */

static void compare_parts(struct planner *self)
{
    for (unsigned i = 0; i < self->place->count; i++)
        v2_txn_compare_mod(self->txn, self->place->parts[i].key, BYTES_NONE,
                           ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL,
                           self->place->parts[i].modified);
}

/* The first operation: deletions behind it, in the same revision, are its own to a watcher, and
 * those of a revision without it are an expiry. */
static void put_event(struct planner *self)
{
    struct bytes log = v2_key(self->arena, BYTES_LIT("/"));
    compare_parts(self);
    if (self->input->full) /* no put would get through */
        return;
    v2_txn_put(self->txn, log, v2_event_encode(self->arena, &self->plan->event), 0);
}

static void txn_seal(struct planner *self, enum v2_step step)
{
    self->plan->txn = v2_txn_encode(self->txn);
    self->plan->step = step;
}

/* What an expired directory left below the first part that is missing goes first: in one
 * transaction no key may be deleted and put. */
static err plan_clean(struct planner *self, bool *ret_needed)
{
    *ret_needed = false;
    if (exists(self) || self->input->cleaned)
        return OK;
    struct bytes key = self->place->parts[self->place->present].key;
    bool any, seen;
    TRY(look_below(self, key, &any, &seen));
    if (!any)
        return OK;
    /* Nobody is notified: to the API they have not been there since the directory went. */
    self->plan->event = (struct v2_event){.action = V2_DELETE, .path = self->path, .refresh = true};
    put_event(self);
    v2_txn_delete(self->txn, with_byte(self->arena, key, '\0'), v2_key_end(self->arena, key));
    txn_seal(self, V2_STEP_CLEAN);
    *ret_needed = true;
    return OK;
}

/* The node as it will be. */
static struct v2_node node_after(const struct planner *self)
{
    const struct v2_params *params = self->params;
    const struct v2_node *old = &self->place->node;
    bool keeps = self->input->action == V2_UPDATE || self->input->action == V2_COMPARE_AND_SWAP;
    struct v2_node node = {.dir = keeps ? old->dir : params->dir,
                           .own_created = !keeps,
                           .created = keeps ? v2_node_created(old) : 0,
                           .expiration_ns = params->has_ttl ? self->input->expiration_ns : 0};
    if (keeps && node.dir)
        node.modified = old->modified;
    if (!node.dir)
        node.value = params->refresh ? old->value : params->value;
    return node;
}

static err plan_put(struct planner *self)
{
    bool fine, cleans;
    TRY(check_put(self, &fine));
    if (!fine)
        return OK;
    TRY(plan_clean(self, &cleans));
    if (cleans)
        return OK;
    if (self->params->has_ttl && !self->input->lease) {
        self->plan->step = V2_STEP_LEASE;
        return OK;
    }
    struct v2_event *event = &self->plan->event;
    struct v2_node node = node_after(self);
    bool had = exists(self);
    *event = (struct v2_event){.action = self->input->action,
                               .path = self->path,
                               .node = node,
                               .before = self->place->node,
                               .has_before = had,
                               .has_value = !node.dir,
                               .refresh = self->params->refresh};
    put_event(self);
    const struct v2_node parent = {.dir = true, .own_created = true};
    for (unsigned i = self->place->present; i + 1 < self->place->count; i++)
        v2_txn_put(self->txn, self->place->parts[i].key, v2_node_encode(self->arena, &parent), 0);
    v2_txn_put(self->txn, self->place->parts[self->place->count - 1].key,
               v2_node_encode(self->arena, &node), self->params->has_ttl ? self->input->lease : 0);
    txn_seal(self, V2_STEP_WRITE);
    return OK;
}

static err plan_delete(struct planner *self)
{
    bool fine;
    TRY(check_delete(self, &fine));
    if (!fine)
        return OK;
    const struct v2_node *old = &self->place->node;
    self->plan->event =
        (struct v2_event){.action = self->input->action,
                          .path = self->path,
                          .node = {.dir = old->dir, .created = v2_node_created(old)},
                          .before = *old,
                          .has_before = true};
    put_event(self);
    struct bytes key = self->place->parts[self->place->count - 1].key;
    v2_txn_delete(self->txn, key, BYTES_NONE);
    if (old->dir) {
        struct bytes from = with_byte(self->arena, key, '\0'), end = v2_key_end(self->arena, key);
        if (!self->params->recursive)
            v2_txn_compare_mod(self->txn, from, end, ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS,
                               self->view->revision + 1);
        v2_txn_delete(self->txn, from, end);
    }
    txn_seal(self, V2_STEP_WRITE);
    return OK;
}

/* The name that the next index gives: greater than all before it, as no change of the API may come
 * between. */
static err name_in_order(struct planner *self)
{
    struct bytes log = v2_key(self->arena, BYTES_LIT("/"));
    struct mvcc_state state;
    uint64_t last_name;
    bool found;
    TRY(v2_move_last_name(self->view, &last_name));
    TRY(mvcc_view_find(self->view, log, self->view->seq, &state, &found, NULL));
    v2_txn_compare_mod(self->txn, log, BYTES_NONE, ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL,
                       found ? state.main : 0);
    struct bytes dir = self->params->path;
    self->path = bytes_str(arena_printf(self->arena, "%.*s/%020llu", dir.len > 1 ? (int)dir.len : 0,
                                        (const char *)dir.data, (unsigned long long)last_name + 1));
    return OK;
}

struct bytes v2_plan_leftovers(struct arena *arena, struct bytes dir, bool full)
{
    struct v2_txn *txn = v2_txn_new(arena);
    struct v2_event event = {.action = V2_DELETE, .refresh = true};
    CHECK(v2_path_of(arena, dir, &event.path));
    v2_txn_compare_mod(txn, dir, BYTES_NONE, ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL, 0);
    if (!full)
        v2_txn_put(txn, v2_key(arena, BYTES_LIT("/")), v2_event_encode(arena, &event), 0);
    v2_txn_delete(txn, with_byte(arena, dir, '\0'), v2_key_end(arena, dir));
    return v2_txn_encode(txn);
}

err v2_plan(const struct mvcc_view *view, struct arena *arena, const struct v2_plan_input *input,
            struct v2_plan *ret_plan)
{
    struct planner self = {.view = view,
                           .arena = arena,
                           .input = input,
                           .params = input->params,
                           .plan = ret_plan,
                           .path = input->params->path,
                           .txn = v2_txn_new(arena)};
    self.place = ARENA_NEW(arena, struct v2_place);
    if (input->in_order)
        TRY(name_in_order(&self));
    TRY(v2_find(view, arena, self.path, self.place));
    ret_plan->base = self.place->base;
    if (self.place->count == 0)
        return refuse(&self, v2_refusal_at_root(input->action).error, self.path);
    return v2_action_removes(input->action) ? plan_delete(&self) : plan_put(&self);
}
