#include "objects/secret_file.h"

#include "io/file.h"

#include <ctype.h>

#define FILE_BYTES_MAX  (1 << 20)
#define BYTE_ORDER_MARK BYTES_LIT("\xef\xbb\xbf")

err secret_file_read(const char *path, struct arena *arena, struct bytes *ret_text)
{
    int file;
    TRY(io_open(&io_fs_real, IO_CWD, path, IO_READ | IO_FOLLOW, 0, &file));
    struct io_stat status;
    err result = io_stat(&io_fs_real, file, &status);
    if (err_ok(result) && status.size_bytes > FILE_BYTES_MAX)
        result = ERR_LIMIT;
    if (err_ok(result)) {
        uint8_t *text = arena_alloc_bytes(arena, status.size_bytes + 1);
        ret_text->data = text;
        result = io_read(&io_fs_real, file, text, status.size_bytes, 0, &ret_text->len);
    }
    if (err_ok(result) && bytes_has_prefix(*ret_text, BYTE_ORDER_MARK))
        *ret_text = bytes_skip(*ret_text, BYTE_ORDER_MARK.len);
    io_close(&io_fs_real, file);
    return result;
}

struct bytes secret_file_trim(struct bytes text)
{
    while (text.len && isspace(text.data[0]))
        text = bytes_skip(text, 1);
    while (text.len && isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

struct bytes secret_file_take_until(struct bytes *text, char separator)
{
    const uint8_t *end = text->len ? memchr(text->data, separator, text->len) : NULL;
    struct bytes taken = bytes_of(text->data, end ? (size_t)(end - text->data) : text->len);
    *text = bytes_skip(*text, taken.len + (end != NULL));
    return taken;
}

void secret_arena_done(struct arena *arena)
{
    arena_wipe(arena);
    arena_done(arena);
}
