/* A redirect to a cleaned path stays on this host and causes no further redirect. */
#include "base/check.h"
#include "rpc/http_target.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    arena_init(&arena, 256);
    struct bytes clean = http_path_clean(http_target_path(bytes_of(data, size)), &arena);
    CHECK(clean.data[0] == '/' && !memmem(clean.data, clean.len, "//", 2));
    CHECK(bytes_equal(http_path_clean(clean, &arena), clean));
    struct bytes query = http_target_query(bytes_of(data, size)), name, value;
    while (http_query_next(&query, &name, &value))
        CHECK(name.len + value.len < size);
    arena_done(&arena);
    return 0;
}
