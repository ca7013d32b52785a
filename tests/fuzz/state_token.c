/* Any text as a simple token: only the secret that was issued names a user. */
#include "auth/auth_tokens.h"
#include "base/check.h"

#include <stdlib.h>

#define SECRET "abcdefghijklmnop"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct epoch epoch;
    struct auth_tokens tokens;
    epoch_init(&epoch);
    auth_tokens_init(&tokens, &epoch, 0);
    auth_tokens_add(&tokens, 8, SECRET, BYTES_LIT("ann"), 0);
    struct shared_table *users = shared_table_new(&epoch);
    shared_table_set(users, BYTES_LIT("ann"), calloc(1, sizeof(struct auth_user)));
    const struct auth_view view = {.users = shared_table_root(users),
                                   .tokens = shared_table_root(tokens.table)};

    struct bytes text = bytes_of(data, size), user;
    if (err_ok(auth_token_use(&view, text, 0, &user)))
        CHECK(bytes_has_prefix(text, BYTES_LIT(SECRET ".")) && !auth_token_is_ahead(text, 9));

    shared_table_free(users);
    auth_tokens_done(&tokens);
    epoch_done(&epoch);
    return 0;
}
