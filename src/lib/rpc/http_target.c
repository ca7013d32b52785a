#include "rpc/http_target.h"

#include "base/space.h"

/* Takes what stands before the separator, and the separator. */
static struct bytes take_until(struct bytes *text, uint8_t separator)
{
    struct bytes part = *text;
    const uint8_t *end = part.len ? memchr(part.data, separator, part.len) : NULL;
    if (end)
        part.len = (size_t)(end - part.data);
    *text = bytes_skip(*text, part.len + (part.len < text->len));
    return part;
}

struct bytes http_target_path(struct bytes target)
{
    return take_until(&target, '?');
}

struct bytes http_target_query(struct bytes target)
{
    take_until(&target, '?');
    return target;
}

bool http_query_next(struct bytes *query, struct bytes *ret_name, struct bytes *ret_value)
{
    if (query->len == 0)
        return false;
    *ret_value = take_until(query, '&');
    *ret_name = take_until(ret_value, '=');
    return true;
}

struct bytes http_path_clean(struct bytes path, struct arena *arena)
{
    uint8_t *clean = arena_alloc_bytes(arena, path.len + 1);
    size_t len = 0;
    for (struct bytes rest = path; rest.len;) {
        struct bytes segment = take_until(&rest, '/');
        if (bytes_equal(segment, BYTES_LIT(".."))) {
            len = len ? (size_t)((uint8_t *)memrchr(clean, '/', len) - clean) : 0;
        } else if (segment.len && !bytes_equal(segment, BYTES_LIT("."))) {
            clean[len++] = '/';
            memcpy(clean + len, segment.data, segment.len);
            len += segment.len;
        }
    }
    if (len == 0 || path.data[path.len - 1] == '/')
        clean[len++] = '/';
    return bytes_of(clean, len);
}

struct bytes http_list_take(struct bytes *list, char separator)
{
    return space_trim(take_until(list, (uint8_t)separator));
}
