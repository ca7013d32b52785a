#include "state/member_urls.h"

#include "base/url.h"

#define URL_BYTES_MAX 512

const char *text_list_join(struct text_list self, struct arena *arena)
{
    size_t len = 0;
    for (size_t i = 0; i < self.count; i++)
        len += strlen(self.items[i]) + 1;
    char *text = arena_alloc(arena, len + 1), *end = text;
    for (size_t i = 0; i < self.count; i++) {
        if (i)
            *end++ = ',';
        end = mempcpy(end, self.items[i], strlen(self.items[i]));
    }
    return text;
}

static bool is_sound(struct bytes text, struct arena *arena)
{
    struct url url;
    const char *unused;
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] <= ' ' || text.data[i] == ',' || text.data[i] == 0x7f)
            return false;
    return text.len <= URL_BYTES_MAX && err_ok(url_parse(arena, text, &url, &unused));
}

err member_urls_parse(struct bytes text, struct arena *arena, struct text_list *ret_urls)
{
    const char **items = ARENA_ARRAY(arena, const char *, MEMBER_URLS_MAX);
    for (size_t count = 0; count < MEMBER_URLS_MAX && text.len;) {
        const uint8_t *comma = memchr(text.data, ',', text.len);
        struct bytes url = comma ? bytes_of(text.data, (size_t)(comma - text.data)) : text;
        if (!is_sound(url, arena))
            return ERR_SYNTAX;
        items[count++] = arena_copy_str(arena, url);
        if (!comma) {
            *ret_urls = (struct text_list){items, count};
            return OK;
        }
        text = bytes_skip(text, url.len + 1);
    }
    return ERR_SYNTAX;
}

struct text_list membership_urls_of_others(const struct membership *self, uint64_t except_id,
                                           struct arena *arena)
{
    const char **items = ARENA_ARRAY(arena, const char *, MEMBER_URLS_MAX);
    size_t count = 0;
    for (size_t i = 0; i < self->count; i++) {
        const struct member *member = &self->members[i];
        for (size_t j = 0; member->id != except_id && j < member->peer_urls.count; j++) {
            struct bytes url = bytes_str(member->peer_urls.items[j]);
            if (count < MEMBER_URLS_MAX && is_sound(url, arena))
                items[count++] = arena_copy_str(arena, url);
        }
    }
    return (struct text_list){items, count};
}
