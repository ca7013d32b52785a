#include "io/text_file.h"

#include "base/buf.h"
#include "base/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

err io_text_read_raw(const char *path, struct arena *arena, struct bytes *ret_text)
{
    const size_t most = IO_TEXT_BYTES_MAX + 1;
    AUTO(buf_done) struct buf text = {0};
    TRY(buf_reserve(&text, most));
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return err_from_errno(errno);
    ssize_t got;
    while ((got = TEMP_FAILURE_RETRY(read(file, text.data + text.len, most - text.len))) > 0)
        text.len += (size_t)got;
    (void)close(file);
    err e = got < 0 ? ERR_IO : text.len == most ? ERR_LIMIT : OK;
    if (err_ok(e))
        *ret_text = arena_copy(arena, buf_bytes(&text));
    explicit_bzero(text.data, text.len);
    return e;
}

err io_text_read(const char *path, struct arena *arena, struct bytes *ret_text)
{
    TRY(io_text_read_raw(path, arena, ret_text));
    *ret_text = utf8_skip_mark(*ret_text);
    return OK;
}
