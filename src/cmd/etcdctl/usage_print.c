#include "etcdctl/usage.h"

#include "base/check.h"
#include "base/size.h"
#include "cli/text.h"

#include <inttypes.h>
#include <stdlib.h>

const char *usage_name_text(struct ctl *ctl, struct bytes name, bool cut)
{
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    CHECK(stream);
    (ctl->options.hex ? text_hex : text_quote)(stream, name);
    CHECK(fclose(stream) == 0);
    /* The commands' own labels, such as "(all)", have brackets. */
    bool is_plain =
        !ctl->options.hex && name.len > 0 && len == name.len + 2 && !strpbrk(text, " (");
    const char *shown = arena_printf(&ctl->arena, "%.*s%s", (int)(is_plain ? name.len : len),
                                     text + is_plain, cut ? "..." : "");
    free(text);
    return shown;
}

const char *usage_size_text(struct ctl *ctl, uint64_t bytes)
{
    char text[SIZE_TEXT_MAX];
    size_text(bytes, text);
    return arena_copy_str(&ctl->arena, bytes_str(text));
}

const char *usage_count_text(struct ctl *ctl, uint64_t count)
{
    return arena_printf(&ctl->arena, "%" PRIu64, count);
}

void usage_print_table(FILE *to, const struct ctl *ctl, const struct table *table)
{
    if (ctl->format == FORMAT_TABLE)
        table_print(to, table);
    else
        table_print_plain(to, table);
}
