/* Users, roles and the switch of authentication, as entries change what is stored of them: etcd's
 * own members must find the same bytes, and the same revision of it all. */
#include "fixture.h"

#include "auth/auth_decide.h"
#include "auth/auth_tokens.h"
#include "auth/role_unions.h"
#include "authpb.pb-c.h"
#include "base/prng.h"
#include "state/auth.h"
#include "wire/decode.h"

#include <pthread.h>
#include <stdio.h>

#define OPEN_END "..."          /* stands for one zero byte */
#define HASHED   "JDJhJDEwJHg=" /* $2a$10$x */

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
    bool is_open = strcmp(text, OPEN_END) == 0;
    return (ProtobufCBinaryData){is_open ? 1 : strlen(text),
                                 (uint8_t *)(uintptr_t)(is_open ? "" : text)};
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

/* The user ann holds the roles r0 and r1. Authentication is ready to be enabled. */
static void begin_with_ann(struct fixture *f)
{
    fixture_begin(f, NULL);
    assert_fails(user_add(f, "root"), OK);
    assert_fails(grant(f, "root", "root"), OK);
    assert_fails(user_add(f, "ann"), OK);
    assert_fails(role_add(f, "r0"), OK);
    assert_fails(role_add(f, "r1"), OK);
    assert_fails(grant(f, "ann", "r0"), OK);
    assert_fails(grant(f, "ann", "r1"), OK);
}

/* A range of the keys a to f, with the pieces that it covers: bit 2n is the nth key, and the next
 * bit is everything between that key and the next. */
struct piece_range {
    const char *key, *end;
    unsigned pieces;
};

static struct piece_range random_range(struct prng *prng)
{
    static const char *const bounds[] = {"a", "b", "c", "d", "e", "f", OPEN_END};
    unsigned from = (unsigned)prng_below(prng, 6), to = from + (unsigned)prng_below(prng, 7 - from);
    if (to == from)
        return (struct piece_range){bounds[from], "", 1U << 2 * from};
    return (struct piece_range){bounds[from], bounds[to], (1U << 2 * to) - (1U << 2 * from)};
}

static void test_ranges_join_only_without_a_gap(void **unused)
{
    const struct auth_caller ann = {.name = BYTES_LIT("ann"), .revision = AUTH_REVISION_ANY};
    struct prng prng;
    prng_init(&prng, 1);
    for (unsigned round = 0; round < 300; round++) {
        struct fixture f_, *f = &f_;
        unsigned readable = 0;
        begin_with_ann(f);
        for (unsigned i = 0; i < round % 7; i++) {
            struct piece_range granted = random_range(&prng);
            assert_fails(permit(f, i % 3 ? "r0" : "r1", granted.key, granted.end, 0), OK);
            readable |= granted.pieces;
        }
        assert_fails(permit(f, "r0", "0", OPEN_END, 1), OK);
        assert_fails(permit(f, "r1", "0", OPEN_END, 7), OK); /* an unknown type */
        assert_fails(enable(f), OK);
        const struct auth_view view = state_auth(f->state);
        for (unsigned i = 0; i < 50; i++) {
            struct piece_range asked = random_range(&prng);
            Etcdserverpb__RangeRequest *range = range_of(f, asked.key, NULL, 0);
            range->range_end = binary(asked.end);
            assert_fails(auth_decide(&view, &ann, AUTH_RULE_RANGE, &range->base),
                         asked.pieces & ~readable ? ERR_PERMISSION_DENIED : OK);
        }
        fixture_end(f);
    }
}

/* The keys are the KEYS characters from 'A' on. Their pieces are as in struct piece_range. */
enum { KEYS = 31, ROLES = ROLE_UNION_ROLES_MIN + 8, USERS = 3 };

struct short_range {
    char key[sizeof(OPEN_END)], end[sizeof(OPEN_END)];
};

static struct short_range random_short_range(struct prng *prng)
{
    unsigned from = (unsigned)prng_below(prng, KEYS), to = from + (unsigned)prng_below(prng, 4);
    struct short_range range = {{(char)('A' + from)}, {(char)(to == from ? 0 : 'A' + to)}};
    if (to >= KEYS)
        memcpy(range.end, OPEN_END, sizeof(OPEN_END));
    return range;
}

static uint64_t pieces_of(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    uint64_t first = UINT64_C(1) << 2 * (key.data[0] - 'A');
    if (end.len == 0)
        return first;
    return (UINT64_C(1) << 2 * (end.data[0] ? end.data[0] - 'A' : KEYS)) - first;
}

/* The reference: every permission of every role, as they are stored. */
static uint64_t stored_pieces(struct fixture *f, const char *name, enum auth_access access)
{
    struct mvcc_view view;
    Authpb__User *user;
    uint64_t pieces = 0;
    mvcc_store_peek(state_store(f->state), &view);
    assert_fails(auth_read_user(&view, bytes_str(name), &f->arena, &user), OK);
    for (size_t i = 0; i < user->n_roles; i++) {
        Authpb__Role *role;
        assert_fails(auth_read_role(&view, bytes_str(user->roles[i]), &f->arena, &role), OK);
        for (size_t j = 0; j < role->n_keypermission; j++) {
            const Authpb__Permission *p = role->keypermission[j];
            if ((int)p->permtype == (int)access ||
                p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE)
                pieces |= pieces_of(p->key, p->range_end);
        }
    }
    return pieces;
}

static const char *const users[USERS] = {"u0", "u1", "u2"};

static void change_at_random(struct fixture *f, struct prng *prng)
{
    const char role[] = {(char)('a' + prng_below(prng, ROLES)), 0};
    struct short_range range = random_short_range(prng);
    switch (prng_below(prng, 4)) {
    case 0:
        assert_fails(role_delete(f, role), OK);
        assert_fails(role_add(f, role), OK);
        for (unsigned i = 0; i < USERS; i++)
            if (prng_below(prng, 8) > i)
                assert_fails(grant(f, users[i], role), OK);
        break;
    case 1:
        assert_fails(grant(f, users[prng_below(prng, USERS)], role), OK);
        break;
    default:
        assert_fails(permit(f, role, range.key, range.end, (int)prng_below(prng, 3)), OK);
    }
}

struct asker {
    struct auth_view view;
    const char *user;
    uint64_t seed, pieces[AUTH_ACCESS_COUNT];
    unsigned wrong;
};

/* The piece of the first key from `key` on that the user may read; 0: none. */
static uint64_t next_readable(const struct asker *self, const struct auth_caller *caller,
                              const char *key)
{
    struct mvcc_span span;
    if (auth_decide_next_readable(&self->view, caller, bytes_str(key), &span).code)
        return 0;
    return UINT64_C(1) << 2 * (span.key.data[0] - 'A');
}

static void *ask_at_random(void *ctx)
{
    struct asker *self = ctx;
    const struct auth_caller caller = {.name = bytes_str(self->user),
                                       .revision = AUTH_REVISION_ANY};
    struct prng prng;
    prng_init(&prng, self->seed);
    for (unsigned i = 0; i < ROLE_UNION_SEARCHES / 2; i++) {
        struct short_range asked = random_short_range(&prng);
        Etcdserverpb__RangeRequest read = ETCDSERVERPB__RANGE_REQUEST__INIT;
        Etcdserverpb__DeleteRangeRequest write = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
        read.key = write.key = binary(asked.key);
        read.range_end = write.range_end = binary(asked.end);
        uint64_t pieces = pieces_of(read.key, read.range_end);
        bool reads = err_ok(auth_decide(&self->view, &caller, AUTH_RULE_RANGE, &read.base));
        bool writes = err_ok(auth_decide(&self->view, &caller, AUTH_RULE_DELETE, &write.base));
        uint64_t later = self->pieces[AUTH_READ] & -(pieces & -pieces);
        self->wrong += reads != !(pieces & ~self->pieces[AUTH_READ]);
        self->wrong += writes != !(pieces & ~self->pieces[AUTH_WRITE]);
        self->wrong += next_readable(self, &caller, asked.key) != (later & -later);
    }
    return NULL;
}

/* Two threads ask, before and after one of them unites the roles. Returns whether one has. */
static bool check_reads_of_a_view(struct fixture *f, const char *user, struct prng *prng)
{
    struct asker own = {
        .view = state_auth(f->state),
        .user = user,
        .seed = prng_next(prng),
        .pieces = {stored_pieces(f, user, AUTH_READ), stored_pieces(f, user, AUTH_WRITE)}};
    struct asker other = own;
    pthread_t thread;
    other.seed++;
    assert_int_equal(pthread_create(&thread, NULL, ask_at_random, &other), 0);
    (void)ask_at_random(&own);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(own.wrong + other.wrong, 0);
    return role_unions_find(&own.view, auth_user_find(&own.view, bytes_str(user))) != NULL;
}

static void check_puts_at_apply(struct fixture *f, const char *user)
{
    uint64_t writable = stored_pieces(f, user, AUTH_WRITE);
    f->author = user;
    for (unsigned i = 0; i < KEYS; i++) {
        const char key[] = {(char)('A' + i), 0};
        assert_fails(do_put(f, put_of(f, key, "v"))->error,
                     writable >> 2 * i & 1 ? OK : ERR_PERMISSION_DENIED);
    }
    f->author = "root";
}

static void test_united_roles_permit_the_same(void **unused)
{
    enum { ROUNDS = 200 };
    struct fixture f_, *f = &f_;
    struct prng prng;
    unsigned united = 0;
    prng_init(&prng, 2);
    begin_with_ann(f);
    for (unsigned i = 0; i < USERS; i++)
        assert_fails(user_add(f, users[i]), OK);
    for (unsigned i = 0; i < ROLES; i++) {
        const char role[] = {(char)('a' + i), 0};
        assert_fails(role_add(f, role), OK);
        for (unsigned user = 0; user + 1 < USERS; user++)
            assert_fails(grant(f, users[user], role), OK);
    }
    assert_fails(enable(f), OK);
    f->author = "root";
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < USERS; i++)
            united += check_reads_of_a_view(f, users[i], &prng);
        f->holds_back = true; /* the published unions are stale from the change on */
        change_at_random(f, &prng);
        for (unsigned i = 0; i < USERS; i++)
            check_puts_at_apply(f, users[i]);
        f->holds_back = false;
        check_puts_at_apply(f, users[0]);
    }
    assert_in_range(united, ROUNDS, USERS * ROUNDS - 1);
    fixture_end(f);
}

static void test_a_reversed_range_is_checked_by_its_key(void **unused)
{
    const struct auth_caller ann = {.name = BYTES_LIT("ann"), .revision = AUTH_REVISION_ANY};
    struct fixture f_, *f = &f_;
    begin_with_ann(f);
    assert_fails(permit(f, "r0", "c", "e", 0), OK);
    assert_fails(enable(f), OK);
    const struct auth_view view = state_auth(f->state);
    assert_fails(auth_decide(&view, &ann, AUTH_RULE_RANGE, &range_of(f, "d", "a", 0)->base), OK);
    assert_fails(auth_decide(&view, &ann, AUTH_RULE_RANGE, &range_of(f, "f", "d", 0)->base),
                 ERR_PERMISSION_DENIED);
    assert_fails(auth_decide(&view, &ann, AUTH_RULE_RANGE, &range_of(f, "b", "a", 0)->base),
                 ERR_PERMISSION_DENIED);
    fixture_end(f);
}

/* Members of etcd propose whatever they are sent, so the front's check alone is not enough. */
static void test_entries_are_checked_at_apply(void **unused)
{
    struct fixture f_, *f = &f_;
    begin_with_ann(f);
    assert_fails(permit(f, "r0", "own", "", 1), OK);
    assert_fails(enable(f), OK);
    const struct {
        char *user, *key;
        uint64_t revision;
        err outcome;
    } rows[] = {
        {"", "own", 0, ERR_USER_EMPTY},
        {"ann", "own", revision(f) - 1, ERR_AUTH_OLD_REVISION},
        {"bob", "own", revision(f), ERR_PERMISSION_DENIED},
        {"ann", "other", revision(f), ERR_PERMISSION_DENIED},
        {"ann", "own", revision(f), OK},
        {"root", "other", AUTH_REVISION_ANY, OK},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        Etcdserverpb__InternalRaftRequest r = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
        Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
        Etcdserverpb__RequestOp *inner[] = {op_put(f, put_of(f, rows[i].key, "v")), NULL};
        Etcdserverpb__RequestOp *outer[] = {op_txn(f, txn_of(f, NULL, inner, NULL)), NULL};
        header.username = rows[i].user;
        header.auth_revision = rows[i].revision;
        r.header = &header;
        r.txn = txn_of(f, NULL, outer, NULL);
        assert_fails(apply(f, &r)->error, rows[i].outcome);
        assert_string_equal(value_now(f, rows[i].key), rows[i].outcome.code ? "" : "v");
    }
    fixture_end(f);
}

static void test_an_author_reveals_missed_users(void **unused)
{
    struct fixture f_, *f = &f_;
    Etcdserverpb__InternalRaftRequest r = ETCDSERVERPB__INTERNAL_RAFT_REQUEST__INIT;
    Etcdserverpb__RequestHeader header = ETCDSERVERPB__REQUEST_HEADER__INIT;
    const uint64_t revisions[] = {0, 1, AUTH_REVISION_ANY, 4};
    fixture_begin(f, NULL);
    r.header = &header;
    r.put = put_of(f, "k", "v");
    for (size_t i = 0; i < 4; i++) {
        header.auth_revision = revisions[i];
        (void)apply(f, &r);
        assert_int_equal(state_has_missed_users(f->state), revisions[i] == 4);
    }
    fixture_end(f);
}

static err use_token(struct fixture *f, const char *text, uint64_t now_ms)
{
    const struct auth_view view = state_auth(f->state);
    struct bytes user;
    return auth_token_use(&view, bytes_str(text), now_ms, &user);
}

static void test_a_token_lives_from_its_last_use(void **unused)
{
    const uint64_t ttl_ms = AUTH_TOKEN_TTL_MS_DEFAULT;
    struct fixture f_, *f = &f_;
    err error;
    begin_with_ann(f);
    assert_fails(enable(f), OK);
    Etcdserverpb__InternalAuthenticateRequest init =
        ETCDSERVERPB__INTERNAL_AUTHENTICATE_REQUEST__INIT;
    init.name = "ann";
    init.simple_token = "abcdefghijklmnop";
    DO(authenticate, Etcdserverpb__InternalAuthenticateRequest, init);
    assert_fails(error, OK);
    assert_int_equal(state_result_of(f->state)->login_index, 9);
    assert_fails(use_token(f, "abcdefghijklmnoP.8", 0), ERR_INVALID_AUTH_TOKEN);
    assert_fails(use_token(f, "abcdefghijklmnop.7", 0), ERR_INVALID_AUTH_TOKEN);
    assert_fails(use_token(f, "abcdefghijklmnop.8", ttl_ms - 1), OK);
    assert_false(state_sweep_tokens(f->state, ttl_ms));
    assert_fails(use_token(f, "abcdefghijklmnop.9", ttl_ms + 1), OK);
    assert_fails(use_token(f, "abcdefghijklmnop.8", 2 * ttl_ms + 1), ERR_INVALID_AUTH_TOKEN);
    assert_true(state_sweep_tokens(f->state, 2 * ttl_ms + 1));
    fixture_end(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_enabling),
        cmocka_unit_test(test_user_bytes),
        cmocka_unit_test(test_permissions),
        cmocka_unit_test(test_ranges_join_only_without_a_gap),
        cmocka_unit_test(test_united_roles_permit_the_same),
        cmocka_unit_test(test_a_reversed_range_is_checked_by_its_key),
        cmocka_unit_test(test_entries_are_checked_at_apply),
        cmocka_unit_test(test_an_author_reveals_missed_users),
        cmocka_unit_test(test_a_token_lives_from_its_last_use),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
