#include "mvcc/usage_message.h"

#include "wire/binary.h"

static Coraclepb__DiskUsageRow *row_message(const struct usage_row *row, struct arena *arena)
{
    Coraclepb__DiskUsageRow *message = ARENA_NEW(arena, Coraclepb__DiskUsageRow);
    coraclepb__disk_usage_row__init(message);
    message->prefix = field_of_bytes(row->name);
    message->cut = row->cut;
    message->keys = row->usage.keys;
    message->live_bytes = row->usage.live_bytes;
    message->history_bytes = row->usage.history_bytes;
    return message;
}

void usage_message_fill(struct usage_tally *tally, struct arena *arena,
                        Coraclepb__DiskUsageResponse *response)
{
    struct usage_result result = usage_tally_finish(tally, arena);
    const struct usage_row total = {.name = arena_copy(arena, usage_tally_prefix(tally)),
                                    .usage = result.total};
    response->n_rows = result.row_count;
    response->rows = ARENA_ARRAY(arena, Coraclepb__DiskUsageRow *, result.row_count);
    for (size_t i = 0; i < result.row_count; i++)
        response->rows[i] = row_message(&result.rows[i], arena);
    response->total = row_message(&total, arena);
    response->omitted_rows = result.omitted_rows;
}
