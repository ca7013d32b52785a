/* Any text is a user or a role of the v2 API, or an error. What is written reads back the same. */
#include "state/v2_account.h"
#include "base/check.h"

static void try_as(enum v2_account_kind kind, struct bytes json)
{
    struct arena AUTO(arena_done) arena;
    struct buf AUTO(buf_done) first = {.limit = V2_ACCOUNT_BYTES_MAX};
    struct buf AUTO(buf_done) second = {0};
    struct v2_account account;
    arena_init(&arena, 1024);
    if (v2_account_parse(kind, json, &arena, &account).code ||
        v2_account_write(&account, &first).code)
        return;
    CHECK(err_ok(v2_account_parse(kind, buf_bytes(&first), &arena, &account)));
    CHECK(err_ok(v2_account_write(&account, &second)));
    CHECK(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    try_as(V2_USER, bytes_of(data, size));
    try_as(V2_ROLE, bytes_of(data, size));
    return 0;
}
