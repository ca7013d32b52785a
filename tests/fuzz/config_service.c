/* Any text as a unit of systemd, and as a file of variables. */
#include "base/check.h"
#include "systemd/environment_file.h"
#include "systemd/service_unit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena AUTO(arena_done) arena;
    struct service_unit unit = {0};
    struct bytes in = bytes_of(data, size);
    arena_init(&arena, 4096);
    err e = service_unit_parse(&unit, in, &arena);
    CHECK((err_ok(e) || err_is(e, ERR_LIMIT)) && !unit.exec_start.items[unit.exec_start.count]);
    const struct environment_line *line = environment_file_parse(in, ENVIRONMENT_SYSTEMD, &arena);
    for (; line; line = line->next) {
        const char *setting = environment_line_setting(line, &arena);
        CHECK(!setting || strstr(line->name, setting));
        CHECK(line->is_dropped || (line->value && *line->name && !strchr(line->name, '=')));
    }
    return 0;
}
