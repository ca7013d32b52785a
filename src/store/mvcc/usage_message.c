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

void usage_message_add_space(const struct mvcc_space *space, struct arena *arena,
                             Coraclepb__DiskUsageResponse *response)
{
    Coraclepb__StoreSpace *message = ARENA_NEW(arena, Coraclepb__StoreSpace);
    coraclepb__store_space__init(message);
    message->live_key_bytes = (uint64_t)space->live_key_bytes;
    message->live_other_bytes = (uint64_t)space->live_other_bytes;
    message->history_bytes = (uint64_t)space->history_bytes;
    message->pinned_bytes = (uint64_t)space->pinned_bytes;
    message->droppable_bytes = (uint64_t)space->droppable_bytes;
    response->space = message;
}

void usage_message_add_readers(struct mvcc_pins *pins, uint64_t compact_seq, struct arena *arena,
                               Coraclepb__DiskUsageResponse *response)
{
    struct mvcc_reader *readers = ARENA_ARRAY(arena, struct mvcc_reader, MVCC_PIN_READERS_MAX);
    unsigned count = mvcc_pins_readers(pins, compact_seq, readers);
    response->n_slow_readers = count < MVCC_PIN_READERS_MAX ? count : MVCC_PIN_READERS_MAX;
    response->slow_readers = ARENA_ARRAY(arena, Coraclepb__SlowReader *, MVCC_PIN_READERS_MAX);
    for (size_t i = 0; i < response->n_slow_readers; i++) {
        Coraclepb__SlowReader *message = ARENA_NEW(arena, Coraclepb__SlowReader);
        coraclepb__slow_reader__init(message);
        message->call = arena_copy_str(arena, bytes_str(readers[i].call));
        message->address =
            mvcc_reader_address(&readers[i], ARENA_ARRAY(arena, char, MVCC_READER_ADDRESS_BYTES));
        message->user = field_of_bytes(bytes_of(readers[i].user, readers[i].user_len));
        response->slow_readers[i] = message;
    }
}
