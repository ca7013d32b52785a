#include "server/largest_prefixes.h"

#include "base/log.h"

#define LOGGED_ROWS 5

/* The log lets some control codes through, and loses bytes that are not UTF-8. */
static struct bytes escaped(struct bytes name, struct arena *arena)
{
    static const char digits[] = "0123456789abcdef";
    uint8_t *text = arena_alloc_bytes(arena, 4 * name.len), *at = text;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (c >= ' ' && c <= '~' && c != '\\') {
            *at++ = c;
            continue;
        }
        *at++ = '\\';
        *at++ = 'x';
        *at++ = (uint8_t)digits[c >> 4];
        *at++ = (uint8_t)digits[c & 15];
    }
    return bytes_of(text, (size_t)(at - text));
}

static void measured(void *ctx, err e, struct usage_tally *tally)
{
    struct largest_prefixes *self = ctx;
    struct arena arena;
    self->job = NULL;
    if (e.code)
        return; /* the damage has its own line */
    arena_init(&arena, 4096);
    struct usage_result result = usage_tally_finish(tally, &arena);
    for (size_t i = 0; i < result.row_count; i++) {
        const struct usage_row *row = &result.rows[i];
        LOGW("one of the largest prefixes; `etcdctl du` shows more", LOG_UINT("rank", i + 1),
             LOG_BYTES("prefix", escaped(row->name, &arena)), LOG_UINT("keys", row->usage.keys),
             LOG_UINT("live-bytes", row->usage.live_bytes),
             LOG_UINT("history-bytes", row->usage.history_bytes), LOG_PROBLEM("no-space"));
    }
    arena_done(&arena);
}

void largest_prefixes_log(struct largest_prefixes *self, struct usage_job_config config)
{
    config.done = measured;
    config.ctx = self;
    if (!self->job)
        self->job = usage_job_start(&config, &(struct usage_query){.limit = LOGGED_ROWS});
}

void largest_prefixes_stop(struct largest_prefixes *self)
{
    usage_job_cancel(TAKE(self->job));
}
