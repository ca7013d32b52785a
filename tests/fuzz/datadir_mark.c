/* Any file `replacing` is refused, or is a mark that reads back as it is written. */
#include "base/check.h"
#include "datadir/replacement_mark.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    struct replacement_mark mark, again;
    arena_init(&arena, 4096);
    if (err_ok(replacement_mark_parse(bytes_of(data, size), &arena, &mark))) {
        const char *text = replacement_mark_format(&mark, &arena);
        CHECK(err_ok(replacement_mark_parse(bytes_str(text), &arena, &again)));
        CHECK(strcmp(text, replacement_mark_format(&again, &arena)) == 0);
        CHECK((mark.step < REPLACEMENT_CLEARED) == (mark.new_id == 0));
    }
    arena_done(&arena);
    return 0;
}
