/* Clients that change users and roles, log in, and sign their requests as one of the users.
 * Nothing is filtered before it is proposed, so the checks at apply meet every kind of request. */
#include "client_internal.h"

#include "auth/auth_decide.h"
#include "model_auth.h"

/* Sets the field to a new, empty message of the given type, and yields it. */
#define NEW(field, type) \
    ((field) = arena_alloc(&self->arena, sizeof(*(field))), type##__init(field), (field))

static void add_user(struct clients *self, unsigned user, Etcdserverpb__InternalRaftRequest *r)
{
    NEW(r->auth_user_add, etcdserverpb__auth_user_add_request)->name = model_user_names[user];
}

static void grant_role(struct clients *self, unsigned user, unsigned role,
                       Etcdserverpb__InternalRaftRequest *r)
{
    NEW(r->auth_user_grant_role, etcdserverpb__auth_user_grant_role_request)->user =
        model_user_names[user];
    r->auth_user_grant_role->role = model_role_names[role];
}

static void change_user(struct clients *self, unsigned user, unsigned role,
                        Etcdserverpb__InternalRaftRequest *r)
{
    char *name = model_user_names[user];
    uint64_t choice = sim_below(self->sim, 12);
    if (choice == 0 || !model_auth_now(self->sim->auth)->users[user].exists) {
        add_user(self, user, r);
    } else if (choice == 1) {
        NEW(r->auth_user_delete, etcdserverpb__auth_user_delete_request)->name = name;
    } else if (choice == 2) {
        NEW(r->auth_user_change_password, etcdserverpb__auth_user_change_password_request)->name =
            name;
    } else if (choice < 5) {
        NEW(r->auth_user_revoke_role, etcdserverpb__auth_user_revoke_role_request)->name = name;
        r->auth_user_revoke_role->role = model_role_names[role];
    } else if (choice < 9) {
        grant_role(self, user, sim_chance(self->sim, 50) ? 0 : role, r);
    } else {
        NEW(r->authenticate, etcdserverpb__internal_authenticate_request)->name = name;
        r->authenticate->simple_token = arena_copy_str(&self->arena, BYTES_LIT(MODEL_SECRET));
        r->authenticate->simple_token[0] = (char)('a' + user);
    }
}

static void change_role(struct clients *self, unsigned role, unsigned key,
                        Etcdserverpb__InternalRaftRequest *r)
{
    char *name = model_role_names[role];
    ProtobufCBinaryData end = key_data(self, model_permission_end(role, key));
    uint64_t choice = sim_below(self->sim, 12);
    if (choice == 0 || !model_auth_now(self->sim->auth)->roles[role].exists) {
        NEW(r->auth_role_add, etcdserverpb__auth_role_add_request)->name = name;
    } else if (choice == 1) {
        NEW(r->auth_role_delete, etcdserverpb__auth_role_delete_request)->role = name;
    } else if (choice < 5) {
        NEW(r->auth_role_revoke_permission, etcdserverpb__auth_role_revoke_permission_request)
            ->role = name;
        r->auth_role_revoke_permission->key = key_data(self, key);
        r->auth_role_revoke_permission->range_end = end;
    } else {
        NEW(r->auth_role_grant_permission, etcdserverpb__auth_role_grant_permission_request)->name =
            name;
        Authpb__Permission *permission =
            NEW(r->auth_role_grant_permission->perm, authpb__permission);
        permission->permtype = (Authpb__Permission__Type)sim_below(self->sim, 3);
        permission->key = key_data(self, key);
        permission->range_end = end;
    }
}

void auth_request_make(struct clients *self, const struct op *op,
                       Etcdserverpb__InternalRaftRequest *r)
{
    struct sim *sim = self->sim;
    const struct model_users *now = model_auth_now(sim->auth);
    unsigned user = 1 + (unsigned)sim_below(sim, MODEL_USERS - 1);
    unsigned role = 1 + (unsigned)sim_below(sim, MODEL_ROLES - 1);
    if (!now->users[0].exists)
        add_user(self, 0, r);
    else if (!now->users[0].holds[0])
        grant_role(self, 0, 0, r);
    else if (!now->enabled)
        (void)NEW(r->auth_enable, etcdserverpb__auth_enable_request);
    else if (sim_chance(sim, 20))
        (void)NEW(r->auth_disable, etcdserverpb__auth_disable_request);
    else if (sim_chance(sim, 500))
        change_user(self, user, role, r);
    else
        change_role(self, role, op->key, r);
}

void auth_request_sign(struct clients *self, const struct op *op,
                       Etcdserverpb__RequestHeader *header)
{
    struct sim *sim = self->sim;
    if (!sim->plan.weight_auth)
        return;
    if (op->last || sim_chance(sim, op->kind == OP_AUTH ? 900 : 400)) {
        header->username = model_user_names[0];
        header->auth_revision = AUTH_REVISION_ANY;
    } else if (sim_chance(sim, 950)) {
        header->username = model_user_names[sim_below(sim, MODEL_USERS)];
        header->auth_revision =
            sim_chance(sim, 700) ? model_auth_now(sim->auth)->revision : AUTH_REVISION_ANY;
    }
}
