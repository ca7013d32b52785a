/* Any text is a list of assignments that the environment can hold, or an error. */
#include "backup/settings_file.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    const struct setting *last = NULL;
    const char *reason = NULL;
    arena_init(&arena, 0);
    CHECK(err_ok(settings_file_parse(bytes_of(data, size), &arena, &last, &reason)) == !reason);
    for (; last; last = last->earlier)
        CHECK(*last->name && !strchr(last->name, '=') && !strchr(last->value, '\n'));
    arena_done(&arena);
    return 0;
}
