/* Users, roles and the switch of authentication, as entries change what is stored of them: etcd's
 * own members must find the same bytes, and the same revision of it all. */
#include "fixture.h"

#include "authpb.pb-c.h"
#include "state/auth.h"
#include "wire/decode.h"

#include <stdio.h>

#define HASHED "JDJhJDEwJHg=" /* $2a$10$x */

static struct bytes stored(struct fixture *f, enum mvcc_bucket bucket, const char *key)
{
    struct mvcc_view view;
    struct bytes value;
    mvcc_store_peek(state_store(f->state), &view);
    return mvcc_view_bucket_find(&view, bucket, bytes_str(key), &value) ? value : BYTES_NONE;
}

static uint64_t revision(struct fixture *f)
{
    struct bytes value = stored(f, MVCC_BUCKET_AUTH, "authRevision");
    return value.len == 8 ? bytes_get_be64(value.data) : 1;
}

#define DO(field, NAME, ...)                                                              \
    do {                                                                                  \
        Etcdserverpb__InternalRaftRequest r_ = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT; \
        NAME request_ = __VA_ARGS__;                                                      \
        r_.field = &request_;                                                             \
        error = apply(f, &r_)->error;                                                     \
    } while (0)

static err user_add(struct fixture *f, const char *name)
{
    err error;
    Etcdserverpb__AuthUserAddRequest init = ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;
    init.name = (char *)(uintptr_t)name;
    init.hashedpassword = (char *)(uintptr_t)HASHED;
    DO(auth_user_add, Etcdserverpb__AuthUserAddRequest, init);
    return error;
}

static err role_add(struct fixture *f, const char *name)
{
    err error;
    Etcdserverpb__AuthRoleAddRequest init = ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    init.name = (char *)(uintptr_t)name;
    DO(auth_role_add, Etcdserverpb__AuthRoleAddRequest, init);
    return error;
}

static err role_delete(struct fixture *f, const char *name)
{
    err error;
    Etcdserverpb__AuthRoleDeleteRequest init = ETCDSERVERPB__AUTH_ROLE_DELETE_REQUEST__INIT;
    init.role = (char *)(uintptr_t)name;
    DO(auth_role_delete, Etcdserverpb__AuthRoleDeleteRequest, init);
    return error;
}

static err grant(struct fixture *f, const char *user, const char *role)
{
    err error;
    Etcdserverpb__AuthUserGrantRoleRequest init = ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;
    init.user = (char *)(uintptr_t)user;
    init.role = (char *)(uintptr_t)role;
    DO(auth_user_grant_role, Etcdserverpb__AuthUserGrantRoleRequest, init);
    return error;
}

static err enable(struct fixture *f)
{
    err error;
    Etcdserverpb__AuthEnableRequest init = ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    DO(auth_enable, Etcdserverpb__AuthEnableRequest, init);
    return error;
}

static ProtobufCBinaryData binary(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

static err permit(struct fixture *f, const char *role, const char *key, const char *end, int type)
{
    err error;
    Etcdserverpb__AuthRoleGrantPermissionRequest init =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    permission.key = binary(key);
    permission.range_end = binary(end);
    permission.permtype = (Authpb__Permission__Type)type;
    init.name = (char *)(uintptr_t)role;
    init.perm = &permission;
    DO(auth_role_grant_permission, Etcdserverpb__AuthRoleGrantPermissionRequest, init);
    return error;
}

static err forbid(struct fixture *f, const char *role, const char *key, const char *end)
{
    err error;
    Etcdserverpb__AuthRoleRevokePermissionRequest init =
        ETCDSERVERPB__AUTH_ROLE_REVOKE_PERMISSION_REQUEST__INIT;
    init.role = (char *)(uintptr_t)role;
    init.key = binary(key);
    init.range_end = binary(end);
    DO(auth_role_revoke_permission, Etcdserverpb__AuthRoleRevokePermissionRequest, init);
    return error;
}

static void assert_fails(err e, err wanted)
{
    assert_string_equal(err_text(e), err_text(wanted));
}

/* The revisions are those of the example in which a cluster is locked step by step. */
static void test_enabling(void **unused)
{
    struct fixture f_, *f = &f_;
    fixture_begin(f, NULL);
    assert_fails(enable(f), ERR_ROOT_USER_NOT_EXIST);
    assert_fails(user_add(f, "root"), OK);
    assert_int_equal(revision(f), 2);
    assert_fails(enable(f), ERR_ROOT_ROLE_NOT_EXIST);
    assert_false(state_auth(f->state).enabled);
    assert_fails(role_add(f, "root"), OK);
    assert_fails(grant(f, "root", "root"), OK);
    assert_fails(grant(f, "root", "root"), OK);
    assert_int_equal(revision(f), 4);
    assert_fails(enable(f), OK);
    assert_int_equal(revision(f), 4);
    assert_true(state_auth(f->state).enabled);
    assert_true(bytes_equal(stored(f, MVCC_BUCKET_AUTH, "authEnabled"), BYTES_LIT("\1")));
    assert_fails(role_delete(f, "root"), ERR_USER_EMPTY);
    fixture_end(f);
}

/* As etcd writes a user: name, bcrypt text, roles sorted, options even if nothing is in them. */
static void test_user_bytes(void **unused)
{
    struct fixture f_, *f = &f_;
    fixture_begin(f, NULL);
    assert_fails(user_add(f, ""), ERR_USER_EMPTY);
    assert_fails(user_add(f, "ann"), OK);
    assert_fails(user_add(f, "ann"), ERR_USER_ALREADY_EXIST);
    assert_fails(grant(f, "ann", "reader"), ERR_ROLE_NOT_FOUND);
    assert_fails(role_add(f, "writer"), OK);
    assert_fails(role_add(f, "reader"), OK);
    assert_fails(grant(f, "ann", "writer"), OK);
    assert_fails(grant(f, "ann", "reader"), OK);
    struct bytes both = BYTES_LIT("\x0a\3ann\x12\x08$2a$10$x\x1a\6reader\x1a\6writer\x22\0");
    assert_true(bytes_equal(stored(f, MVCC_BUCKET_AUTH_USERS, "ann"), both));
    assert_fails(role_delete(f, "reader"), OK);
    struct bytes one = BYTES_LIT("\x0a\3ann\x12\x08$2a$10$x\x1a\6writer\x22\0");
    assert_true(bytes_equal(stored(f, MVCC_BUCKET_AUTH_USERS, "ann"), one));
    assert_int_equal(revision(f), 7);
    fixture_end(f);
}

static const char *ranges_of(struct fixture *f, const char *name)
{
    static char text[256];
    Authpb__Role *role;
    struct bytes value = stored(f, MVCC_BUCKET_AUTH_ROLES, name);
    assert_true(err_ok(
        wire_decode(&authpb__role__descriptor, value, &f->arena, NULL, WIRE_OUT(&role), NULL)));
    size_t len = 0;
    text[0] = 0;
    for (size_t i = 0; i < role->n_keypermission; i++) {
        const Authpb__Permission *p = role->keypermission[i];
        len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%.*s-%.*s:%d", i ? " " : "",
                                (int)p->key.len, (const char *)p->key.data, (int)p->range_end.len,
                                (const char *)p->range_end.data, (int)p->permtype);
    }
    return text;
}

static void test_permissions(void **unused)
{
    struct fixture f_, *f = &f_;
    fixture_begin(f, NULL);
    assert_fails(role_add(f, "r"), OK);
    assert_fails(permit(f, "r", "", "", 0), ERR_INVALID_AUTH_MGMT);
    assert_fails(permit(f, "r", "b", "a", 0), ERR_INVALID_AUTH_MGMT);
    assert_fails(permit(f, "none", "a", "", 0), ERR_ROLE_NOT_FOUND);
    assert_fails(permit(f, "r", "c", "d", 0), OK);
    assert_fails(permit(f, "r", "a", "", 1), OK);
    assert_fails(permit(f, "r", "a", "c", 2), OK);
    assert_fails(permit(f, "r", "a", "", 0), OK);
    assert_string_equal(ranges_of(f, "r"), "a-:0 a-c:2 c-d:0");
    assert_fails(permit(f, "r", "a", "c", 1), OK); /* only the first entry of a key is looked at */
    assert_string_equal(ranges_of(f, "r"), "a-:0 a-c:2 a-c:1 c-d:0");
    assert_fails(forbid(f, "r", "a", "b"), ERR_PERMISSION_NOT_GRANTED);
    assert_fails(forbid(f, "r", "a", "c"), OK);
    assert_string_equal(ranges_of(f, "r"), "a-:0 c-d:0");
    fixture_end(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_enabling),
        cmocka_unit_test(test_user_bytes),
        cmocka_unit_test(test_permissions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
