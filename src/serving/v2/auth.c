/* /v2/auth: the pages that show and change the users and roles of the v2 API.
 *
 *     GET PUT DELETE   /v2/auth/enable, /v2/auth/users/NAME, /v2/auth/roles/NAME
 *     GET              /v2/auth/users, /v2/auth/roles
 *
 * A change takes these steps: guard, hash of a new password, read barrier, plan, transaction. If
 * another change has come between plan and transaction, it goes back to the barrier. */
#include "api/password_wait.h"
#include "api/quota.h"
#include "v2/account_plan.h"
#include "v2/guard.h"
#include "v2/parking.h"
#include "v2/reply.h"
#include "v2/tree.h"
#include "v2/v2_internal.h"

#include "front/pages.h"
#include "wire/json_writer.h"

#define LIST_BYTES_MAX (16U << 20)
#define LIST_BUDGET    16
#define SCRATCH_BYTES  4096
#define TRIES_MAX      100

struct auth_call {
    struct password_wait wait;
    const struct v2_pass *pass;
    bool is_switch;
    enum v2_account_kind kind;
    const char *name;     /* from the path; empty for a list */
    struct arena scratch; /* of one plan, or of one entry of a list */
    struct buf out;
    struct json_writer json;
    /* A change. */
    struct v2_account asked; /* its name is NULL if the body is not valid */
    struct v2_account_plan plan;
    unsigned tries;
    /* A list. */
    struct mvcc_range range;
    bool listing;
    bool root_is_due; /* the role root is listed, although it is not stored */
    size_t name_at;   /* in each key */
};

static void wipe_password(struct auth_call *self)
{
    if (self->asked.password)
        explicit_bzero(self->asked.password, strlen(self->asked.password));
    self->asked.password = NULL;
}

static void call_release(struct request *request)
{
    struct auth_call *self = request->data;
    wipe_password(self);
    if (self->listing)
        mvcc_range_done(&self->range);
    buf_done(&self->out);
    arena_done(&self->scratch);
}

/* Sends `out` as one line. */
static void answer(struct request *request, unsigned status, err built)
{
    struct auth_call *self = request->data;
    if (err_ok(built) && self->out.len > 0)
        built = buf_append(&self->out, BYTES_LIT("\n"));
    if (built.code)
        request_fail(request, built);
    else
        v2_reply(request, status, "application/json", buf_bytes(&self->out));
}

/* ---- reading ---------------------------------------------------------------------------- */

/* A user is shown with its roles in full. *missing gets the first role that does not exist. */
static err write_account(struct auth_call *self, const struct mvcc_view *view, const char *name,
                         const char **missing)
{
    struct v2_account account, role;
    TRY(v2_account_read(view, self->kind, name, &self->scratch, &account));
    if (self->kind == V2_ROLE) {
        v2_account_put(&account, &self->json);
        return self->json.failure;
    }
    json_begin_object(&self->json, NULL);
    json_put_text(&self->json, "user", name);
    unsigned written = 0;
    for (size_t i = 0; i < account.held[V2_ROLES].count; i++) {
        const char *role_name = account.held[V2_ROLES].items[i];
        if (v2_account_read(view, V2_ROLE, role_name, &self->scratch, &role).code) {
            *missing = *missing ? *missing : role_name;
            continue;
        }
        if (written++ == 0)
            json_begin_array(&self->json, "roles");
        v2_account_put(&role, &self->json);
    }
    if (written)
        json_end_array(&self->json);
    json_end_object(&self->json);
    return self->json.failure;
}

static void show_account(struct request *request)
{
    struct auth_call *self = request->data;
    const char *missing = NULL;
    err e = write_account(self, front_view(request->front)->mvcc, self->name, &missing);
    if (missing || err_is(e, ERR_NOT_FOUND))
        v2_reply_error(request, 404,
                       arena_printf(&request->arena, "auth: %s %s does not exist.",
                                    missing || self->kind == V2_ROLE ? "Role" : "User",
                                    missing ? missing : self->name));
    else
        answer(request, 200, e);
}

static err list_entry(struct auth_call *self, const struct mvcc_view *view, const char *name)
{
    const char *missing = NULL;
    if (!self->out.len) {
        json_begin_object(&self->json, NULL);
        json_begin_array(&self->json, self->kind == V2_USER ? "users" : "roles");
    }
    return write_account(self, view, name, &missing);
}

/* name: NULL after the last account. */
static err list_name(struct auth_call *self, const struct mvcc_view *view, const char *name)
{
    if (self->root_is_due && (!name || strcmp(name, V2_ROOT_NAME) > 0)) {
        self->root_is_due = false;
        TRY(list_entry(self, view, V2_ROOT_NAME));
    }
    if (name)
        return list_entry(self, view, name);
    if (!self->out.len)
        return buf_append(&self->out, BYTES_LIT("{\"users\":null}"));
    json_end_array(&self->json);
    json_end_object(&self->json);
    return self->json.failure;
}

static err list_tree(struct auth_call *self, const struct mvcc_view *view)
{
    AUTO(buf_done) struct buf at = {0};
    struct bytes dir =
        bytes_str(self->kind == V2_USER ? V2_TREE_AUTH "/users" : V2_TREE_AUTH "/roles");
    for (struct v2_tree_node node; v2_tree_next_child(view, dir, &at, &node);) {
        arena_reset(&self->scratch);
        TRY(list_name(self, view,
                      arena_copy_str(&self->scratch, bytes_skip(node.path, dir.len + 1))));
    }
    return list_name(self, view, NULL);
}

static err list_next(struct auth_call *self, const struct mvcc_view *view,
                     enum mvcc_range_step *step)
{
    unsigned budget = LIST_BUDGET;
    arena_reset(&self->scratch);
    self->range.seq = view->seq; /* each entry is shown as it is now */
    TRY(mvcc_range_run(&self->range, view, &budget, step));
    if (*step == MVCC_RANGE_MORE)
        return OK;
    const char *name = NULL;
    if (*step == MVCC_RANGE_ITEM)
        name =
            arena_copy_str(&self->scratch, bytes_skip(mvcc_range_key(&self->range), self->name_at));
    return list_name(self, view, name);
}

static bool list_job(struct request *request)
{
    struct auth_call *self = request->data;
    enum mvcc_range_step step = MVCC_RANGE_MORE;
    err e = list_next(self, front_view(request->front)->mvcc, &step);
    mvcc_range_pause(&self->range);
    if (err_ok(e) && step != MVCC_RANGE_END)
        return true;
    answer(request, 200, e);
    return false;
}

static void list_store(struct request *request)
{
    struct auth_call *self = request->data;
    struct bytes first = v2_account_key(&request->arena, self->kind, "");
    struct bytes end = v2_account_key(&request->arena, self->kind, "\xFF"); /* names are UTF-8 */
    const struct mvcc_range_options options = {.span = mvcc_span_of(first, end),
                                               .skip_count = true};
    mvcc_range_init(&self->range, &options, front_view(request->front)->mvcc->seq);
    self->listing = true;
    self->name_at = first.len;
    front_add_job(request, list_job);
}

static bool list_accounts(struct request *request)
{
    struct auth_call *self = request->data;
    const struct replica_view *view = front_view(request->front);
    enum v2_home home = v2_home_of(view);
    self->root_is_due = self->kind == V2_ROLE;
    if (home == V2_HOME_STORE)
        list_store(request);
    else if (home == V2_HOME_TREE)
        answer(request, 200, list_tree(self, view->mvcc));
    else
        v2_park_for_move(request, list_accounts);
    return false;
}

/* ---- changing --------------------------------------------------------------------------- */

static void attempt(struct request *request, const struct replica_reply *barrier);

static bool attempt_again(struct request *request)
{
    front_read_barrier(request->front, request, attempt);
    return false;
}

static void written(struct request *request, const struct replica_reply *reply)
{
    struct auth_call *self = request->data;
    struct v2_account *account = &self->plan.account;
    const struct v2_tree_outcome *in_tree = reply->result.v2;
    account->password = NULL;
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else if (in_tree ? !in_tree->error && !self->plan.has_more : reply->result.op.succeeded)
        answer(request, self->plan.status,
               account->name ? v2_account_write(account, &self->out) : OK);
    else if (++self->tries < TRIES_MAX)
        front_read_barrier(request->front, request, attempt);
    else
        request_fail(request, ERR_TIMEOUT);
}

static void attempt(struct request *request, const struct replica_reply *barrier)
{
    struct auth_call *self = request->data;
    const struct replica_view *view = front_view(request->front);
    bool puts = v2_method_is(request, "PUT");
    if (barrier->result.error.code || !v2_pass_holds(self->pass)) {
        request_fail(request,
                     barrier->result.error.code ? barrier->result.error : ERR_PERMISSION_DENIED);
        return;
    }
    if (v2_home_of(view) == V2_HOME_MOVING) {
        v2_park_for_move(request, attempt_again);
        return;
    }
    arena_reset(&self->scratch);
    if (self->is_switch)
        self->plan = v2_plan_auth_switch(view, &self->scratch, puts);
    else if (puts)
        self->plan = v2_plan_account_put(view, &self->scratch, &self->asked);
    else
        self->plan = v2_plan_account_delete(view, &self->scratch, self->kind, self->name);
    const struct v2_params *change = self->plan.tree_change;
    if (self->plan.refusal)
        v2_reply_error(request, self->plan.status, self->plan.refusal);
    else if (puts && !quota_admits(request, (int64_t)(change ? change->value : self->plan.txn).len))
        return;
    else if (change)
        v2_tree_propose(request, bytes_str(change->value.len ? "PUT" : "DELETE"), V2_TREE_AUTH,
                        change, written);
    else
        v2_propose_txn(request, self->plan.txn, written);
}

static void password_hashed(struct password_wait *wait, err result,
                            const struct password_hash *hash)
{
    struct request *request = wait->request;
    struct auth_call *self = request->data;
    if (err_is(result, ERR_LIMIT) || err_is(result, ERR_SYNTAX)) {
        v2_reply_error(request, 400, "auth: A password has at most 72 bytes, and no zero byte.");
    } else if (result.code) {
        request_fail(request, result);
    } else {
        self->asked.password = arena_copy_str(&request->arena, bytes_str(hash->text));
        front_read_barrier(request->front, request, attempt);
    }
}

static void put_account(struct request *request)
{
    struct auth_call *self = request->data;
    const char *password = self->asked.password;
    if (!self->asked.name)
        v2_reply_error(request, 400, "Invalid JSON in request body.");
    else if (strcmp(self->asked.name, self->name) != 0)
        v2_reply_error(request, 400,
                       arena_printf(&request->arena,
                                    "%s JSON name does not match the name in the URL",
                                    self->kind == V2_USER ? "User" : "Role"));
    else if (password && password[0])
        password_wait_hash(&self->wait, request, wire_string_bytes(&request->arena, password),
                           password_hashed);
    else
        front_read_barrier(request->front, request, attempt);
    wipe_password(self);
}

/* ---- routing ---------------------------------------------------------------------------- */

static void permitted(struct request *request, const struct v2_pass *pass, void *ctx)
{
    struct auth_call *self = ctx;
    self->pass = pass;
    if (self->is_switch || v2_method_is(request, "DELETE"))
        front_read_barrier(request->front, request, attempt);
    else if (v2_method_is(request, "PUT"))
        put_account(request);
    else if (self->name[0])
        show_account(request);
    else
        (void)list_accounts(request);
}

static struct auth_call *call_new(struct request *request)
{
    struct auth_call *self = ARENA_NEW(&request->arena, struct auth_call);
    arena_init(&self->scratch, SCRATCH_BYTES);
    buf_init(&self->out, LIST_BYTES_MAX);
    request->data = self;
    request->release = call_release;
    request->fail = v2_reply_failure;
    self->json = json_writer_of(&self->out);
    return self;
}

static void admit(struct request *request, bool may_change)
{
    bool changes = v2_method_is(request, "PUT") || v2_method_is(request, "DELETE");
    if (v2_method_is(request, "GET") || (changes && may_change))
        v2_guard(request, (struct v2_need){V2_MAY_ADMINISTER}, permitted, request->data);
    else
        pages_refuse_method(request, may_change ? "GET,PUT,DELETE" : "GET");
}

static void serve_switch(struct request *request, struct bytes body)
{
    struct auth_call *self = call_new(request);
    bool enabled = v2_auth_enabled(front_view(request->front)->mvcc);
    self->is_switch = true;
    if (v2_method_is(request, "GET"))
        answer(request, 200,
               buf_append(&self->out, enabled ? BYTES_LIT("{\"enabled\":true}")
                                              : BYTES_LIT("{\"enabled\":false}")));
    else
        admit(request, true);
}

static void serve_accounts(struct request *request, struct bytes body)
{
    const struct bytes users = BYTES_LIT("/v2/auth/users"); /* as long as the path of the roles */
    struct auth_call *self = call_new(request);
    self->kind = bytes_has_prefix(request->path, users) ? V2_USER : V2_ROLE;
    /* An invalid body is reported after the guard, to a caller who may know. */
    (void)v2_account_parse(self->kind, body, &request->arena, &self->asked);
    request_wipe_input(request, body);

    const struct v2_asked asked = {.path = bytes_skip(request->path, users.len)};
    struct v2_params params;
    if (v2_params_parse(&request->arena, &asked, &params).error == V2_OK)
        self->name = arena_copy_str(&request->arena, bytes_skip(params.path, 1));
    if (!self->name || strchr(self->name, '/'))
        v2_reply_error(request, 400, "Invalid path");
    else
        admit(request, self->name[0]);
}

static const struct page pages[] = {
    {.path = "/v2/auth/enable", .serve = serve_switch, .needs_v2 = true, .has_own_guard = true},
    {.path = "/v2/auth/users",
     .serve = serve_accounts,
     .needs_v2 = true,
     .has_own_guard = true,
     .subtree = true},
    {.path = "/v2/auth/roles",
     .serve = serve_accounts,
     .needs_v2 = true,
     .has_own_guard = true,
     .subtree = true},
    {0},
};

const struct service v2_auth_service = {
    .pages = pages,
};
