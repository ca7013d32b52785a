#include "raft/codec.h"

#include "base/array.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#define TAG(number, wire) ((uint32_t)(number) << 3 | (uint32_t)(wire))

static uint32_t tag_of(const struct wire_field *field)
{
    return TAG(field->number, field->type);
}

/* A known field number with a wire type that it never has. */
static bool is_foreign(const struct wire_field *field, uint32_t highest)
{
    return field->number <= highest;
}

static err number_of(const struct wire_field *field, uint64_t *ret_number)
{
    if (field->value > RAFT_NUMBER_MAX)
        return ERR_LIMIT;
    *ret_number = field->value;
    return OK;
}

/* ---- entry ------------------------------------------------------------------------------- */

/* A membership change always has its data field, even if empty. A hard state looks like an entry's
 * first three fields, so otherwise a flipped bit in a record's type could make it pass for one. */
static bool has_data_field(const struct raft_entry *entry)
{
    return entry->data.len || entry->type != RAFT_ENTRY_NORMAL;
}

size_t raft_codec_entry_head(const struct raft_entry *entry,
                             uint8_t ret_head[RAFT_CODEC_ENTRY_HEAD_BYTES_MAX])
{
    uint8_t *p = ret_head;
    *p++ = TAG(RAFT_ENTRY_FIELD_TYPE, WIRE_VARINT);
    p = varint_put(p, (uint64_t)entry->type);
    *p++ = TAG(RAFT_ENTRY_FIELD_TERM, WIRE_VARINT);
    p = varint_put(p, entry->term);
    *p++ = TAG(RAFT_ENTRY_FIELD_INDEX, WIRE_VARINT);
    p = varint_put(p, entry->index);
    if (has_data_field(entry)) {
        p = wire_put_prefix(p, RAFT_ENTRY_FIELD_DATA, entry->data.len);
    }
    return (size_t)(p - ret_head);
}

size_t raft_codec_entry_size(const struct raft_entry *entry)
{
    size_t size = 4 + varint_size(entry->term) + varint_size(entry->index);
    if (has_data_field(entry))
        size += 1 + varint_size(entry->data.len) + entry->data.len;
    return size;
}

err raft_codec_entry_decode(struct bytes from, struct raft_entry *ret_entry)
{
    struct raft_entry entry = {0};
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        switch (tag_of(&field)) {
        case TAG(RAFT_ENTRY_FIELD_TYPE, WIRE_VARINT):
            if (field.value > RAFT_ENTRY_CONF_CHANGE_V2)
                return ERR_SYNTAX;
            entry.type = (enum raft_entry_type)field.value;
            break;
        case TAG(RAFT_ENTRY_FIELD_TERM, WIRE_VARINT):
            TRY(number_of(&field, &entry.term));
            break;
        case TAG(RAFT_ENTRY_FIELD_INDEX, WIRE_VARINT):
            TRY(number_of(&field, &entry.index));
            break;
        case TAG(RAFT_ENTRY_FIELD_DATA, WIRE_BYTES):
            entry.data = field.bytes;
            break;
        default:
            if (is_foreign(&field, RAFT_ENTRY_FIELD_DATA))
                return ERR_SYNTAX;
        }
    }
    *ret_entry = entry;
    return OK;
}

/* ---- hard state -------------------------------------------------------------------------- */

size_t raft_codec_state_encode(const struct raft_hard_state *state,
                               uint8_t ret_bytes[RAFT_CODEC_STATE_BYTES_MAX])
{
    uint8_t *p = ret_bytes;
    *p++ = TAG(HARD_STATE_FIELD_TERM, WIRE_VARINT);
    p = varint_put(p, state->term);
    *p++ = TAG(HARD_STATE_FIELD_VOTE, WIRE_VARINT);
    p = varint_put(p, state->vote);
    *p++ = TAG(HARD_STATE_FIELD_COMMIT, WIRE_VARINT);
    p = varint_put(p, state->commit);
    return (size_t)(p - ret_bytes);
}

err raft_codec_state_decode(struct bytes from, struct raft_hard_state *ret_state)
{
    struct raft_hard_state state = {0};
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        switch (tag_of(&field)) {
        case TAG(HARD_STATE_FIELD_TERM, WIRE_VARINT):
            TRY(number_of(&field, &state.term));
            break;
        case TAG(HARD_STATE_FIELD_VOTE, WIRE_VARINT):
            state.vote = field.value;
            break;
        case TAG(HARD_STATE_FIELD_COMMIT, WIRE_VARINT):
            TRY(number_of(&field, &state.commit));
            break;
        default:
            if (is_foreign(&field, HARD_STATE_FIELD_COMMIT))
                return ERR_SYNTAX;
        }
    }
    *ret_state = state;
    return OK;
}

/* ---- conf state -------------------------------------------------------------------------- */

static size_t id_set_size(const struct raft_id_set *set)
{
    size_t size = 0;
    for (uint32_t i = 0; i < set->count; i++)
        size += 1 + varint_size(set->ids[i]);
    return size;
}

static uint8_t *id_set_put(uint8_t *p, uint8_t tag, const struct raft_id_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        *p++ = tag;
        p = varint_put(p, set->ids[i]);
    }
    return p;
}

static size_t conf_state_size(const struct raft_conf_state *state)
{
    return id_set_size(&state->voters) + id_set_size(&state->learners) +
           id_set_size(&state->voters_outgoing) + id_set_size(&state->learners_next) + 2;
}

static uint8_t *conf_state_put(uint8_t *p, const struct raft_conf_state *state)
{
    p = id_set_put(p, TAG(CONF_STATE_FIELD_VOTERS, WIRE_VARINT), &state->voters);
    p = id_set_put(p, TAG(CONF_STATE_FIELD_LEARNERS, WIRE_VARINT), &state->learners);
    p = id_set_put(p, TAG(CONF_STATE_FIELD_VOTERS_OUTGOING, WIRE_VARINT), &state->voters_outgoing);
    p = id_set_put(p, TAG(CONF_STATE_FIELD_LEARNERS_NEXT, WIRE_VARINT), &state->learners_next);
    *p++ = TAG(CONF_STATE_FIELD_AUTO_LEAVE, WIRE_VARINT);
    *p++ = state->auto_leave ? 1 : 0;
    return p;
}

err raft_codec_conf_state_encode(const struct raft_conf_state *state, struct buf *buf)
{
    size_t size = conf_state_size(state);
    TRY(buf_reserve(buf, size));
    uint8_t *end = conf_state_put(buf->data + buf->len, state);
    CHECK(end == buf->data + buf->len + size);
    buf->len += size;
    return OK;
}

/* One id, or a packed run of them. */
static err id_set_read(const struct wire_field *field, struct raft_id_set *set)
{
    if (field->type == WIRE_VARINT)
        return raft_id_set_add(set, field->value) ? OK : ERR_LIMIT;
    const uint8_t *at = field->bytes.data, *end = at + field->bytes.len;
    while (at < end) {
        uint64_t id;
        if (!varint_get(&at, end, &id))
            return ERR_SYNTAX;
        if (!raft_id_set_add(set, id))
            return ERR_LIMIT;
    }
    return OK;
}

err raft_codec_conf_state_decode(struct bytes from, struct raft_conf_state *ret_state)
{
    struct raft_conf_state state = {0};
    struct raft_id_set *sets[] = {[CONF_STATE_FIELD_VOTERS] = &state.voters,
                                  [CONF_STATE_FIELD_LEARNERS] = &state.learners,
                                  [CONF_STATE_FIELD_VOTERS_OUTGOING] = &state.voters_outgoing,
                                  [CONF_STATE_FIELD_LEARNERS_NEXT] = &state.learners_next};
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        uint32_t number = field.number, wire = field.type;
        if (number >= CONF_STATE_FIELD_VOTERS && number <= CONF_STATE_FIELD_LEARNERS_NEXT &&
            (wire == WIRE_VARINT || wire == WIRE_BYTES))
            TRY(id_set_read(&field, sets[number]));
        else if (tag_of(&field) == TAG(CONF_STATE_FIELD_AUTO_LEAVE, WIRE_VARINT))
            state.auto_leave = field.value != 0;
        else if (is_foreign(&field, CONF_STATE_FIELD_AUTO_LEAVE))
            return ERR_SYNTAX;
    }
    *ret_state = state;
    return OK;
}

/* ---- snapshot ---------------------------------------------------------------------------- */

static size_t snapshot_metadata_size(const struct raft_snapshot *snapshot)
{
    size_t conf = conf_state_size(&snapshot->conf_state);
    return 1 + varint_size(conf) + conf + 1 + varint_size(snapshot->index) + 1 +
           varint_size(snapshot->term);
}

static size_t snapshot_size(const struct raft_snapshot *snapshot)
{
    size_t metadata = snapshot_metadata_size(snapshot);
    size_t size = 1 + varint_size(metadata) + metadata;
    if (snapshot->data.len)
        size += 1 + varint_size(snapshot->data.len) + snapshot->data.len;
    return size;
}

static uint8_t *snapshot_put(uint8_t *p, const struct raft_snapshot *snapshot)
{
    if (snapshot->data.len)
        p = wire_put_message_field(p, RAFT_SNAPSHOT_FIELD_DATA, snapshot->data);
    p = wire_put_prefix(p, RAFT_SNAPSHOT_FIELD_METADATA, snapshot_metadata_size(snapshot));
    p = wire_put_prefix(p, SNAPSHOT_METADATA_FIELD_CONF_STATE,
                        conf_state_size(&snapshot->conf_state));
    p = conf_state_put(p, &snapshot->conf_state);
    *p++ = TAG(SNAPSHOT_METADATA_FIELD_INDEX, WIRE_VARINT);
    p = varint_put(p, snapshot->index);
    *p++ = TAG(SNAPSHOT_METADATA_FIELD_TERM, WIRE_VARINT);
    return varint_put(p, snapshot->term);
}

err raft_codec_snapshot_encode(const struct raft_snapshot *snapshot, struct buf *buf)
{
    size_t size = snapshot_size(snapshot);
    TRY(buf_reserve(buf, size));
    uint8_t *end = snapshot_put(buf->data + buf->len, snapshot);
    CHECK(end == buf->data + buf->len + size);
    buf->len += size;
    return OK;
}

static err snapshot_metadata_decode(struct bytes from, struct raft_snapshot *snapshot)
{
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        switch (tag_of(&field)) {
        case TAG(SNAPSHOT_METADATA_FIELD_CONF_STATE, WIRE_BYTES):
            TRY(raft_codec_conf_state_decode(field.bytes, &snapshot->conf_state));
            break;
        case TAG(SNAPSHOT_METADATA_FIELD_INDEX, WIRE_VARINT):
            TRY(number_of(&field, &snapshot->index));
            break;
        case TAG(SNAPSHOT_METADATA_FIELD_TERM, WIRE_VARINT):
            TRY(number_of(&field, &snapshot->term));
            break;
        default:
            if (is_foreign(&field, SNAPSHOT_METADATA_FIELD_TERM))
                return ERR_SYNTAX;
        }
    }
    return OK;
}

err raft_codec_snapshot_decode(struct bytes from, struct raft_snapshot *ret_snapshot)
{
    struct raft_snapshot snapshot = {0};
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        if (tag_of(&field) == TAG(RAFT_SNAPSHOT_FIELD_DATA, WIRE_BYTES))
            snapshot.data = field.bytes;
        else if (tag_of(&field) == TAG(RAFT_SNAPSHOT_FIELD_METADATA, WIRE_BYTES))
            TRY(snapshot_metadata_decode(field.bytes, &snapshot));
        else if (is_foreign(&field, RAFT_SNAPSHOT_FIELD_METADATA))
            return ERR_SYNTAX;
    }
    *ret_snapshot = snapshot;
    return OK;
}

/* ---- message ---------------------------------------------------------------------------- */

static bool snapshot_is_empty(const struct raft_snapshot *snapshot)
{
    return !snapshot || snapshot->index == 0;
}

size_t raft_codec_message_size(const struct raft_message *m)
{
    size_t size = 1 + varint_size(m->type) + 1 + varint_size(m->to) + 1 + varint_size(m->from) + 1 +
                  varint_size(m->term) + 1 + varint_size(m->log_term) + 1 + varint_size(m->index) +
                  1 + varint_size(m->commit) + 2 + 1 + varint_size(m->reject_hint) + 1 +
                  varint_size(m->vote);
    for (size_t i = 0; i < m->entry_count; i++) {
        size_t n = raft_codec_entry_size(&m->entries[i]);
        size += 1 + varint_size(n) + n;
    }
    if (!snapshot_is_empty(m->snapshot)) {
        size_t n = snapshot_size(m->snapshot);
        size += 1 + varint_size(n) + n;
    }
    if (m->context.len)
        size += 1 + varint_size(m->context.len) + m->context.len;
    for (size_t i = 0; i < m->response_count; i++) {
        size_t n = raft_codec_message_size(&m->responses[i]);
        size += 1 + varint_size(n) + n;
    }
    return size;
}

static uint8_t *entry_put(uint8_t *p, const struct raft_entry *entry)
{
    p = wire_put_prefix(p, MESSAGE_FIELD_ENTRIES, raft_codec_entry_size(entry));
    p += raft_codec_entry_head(entry, p);
    if (entry->data.len)
        memcpy(p, entry->data.data, entry->data.len);
    return p + entry->data.len;
}

static uint8_t *message_put(uint8_t *p, const struct raft_message *m)
{
    const struct {
        uint8_t tag;
        uint64_t value;
    } before[] = {{TAG(MESSAGE_FIELD_TYPE, WIRE_VARINT), m->type},
                  {TAG(MESSAGE_FIELD_TO, WIRE_VARINT), m->to},
                  {TAG(MESSAGE_FIELD_FROM, WIRE_VARINT), m->from},
                  {TAG(MESSAGE_FIELD_TERM, WIRE_VARINT), m->term},
                  {TAG(MESSAGE_FIELD_LOG_TERM, WIRE_VARINT), m->log_term},
                  {TAG(MESSAGE_FIELD_INDEX, WIRE_VARINT), m->index}};
    for (size_t i = 0; i < COUNT(before); i++) {
        *p++ = before[i].tag;
        p = varint_put(p, before[i].value);
    }
    for (size_t i = 0; i < m->entry_count; i++)
        p = entry_put(p, &m->entries[i]);
    *p++ = TAG(MESSAGE_FIELD_COMMIT, WIRE_VARINT);
    p = varint_put(p, m->commit);
    if (!snapshot_is_empty(m->snapshot)) {
        p = wire_put_prefix(p, MESSAGE_FIELD_SNAPSHOT, snapshot_size(m->snapshot));
        p = snapshot_put(p, m->snapshot);
    }
    *p++ = TAG(MESSAGE_FIELD_REJECT, WIRE_VARINT);
    *p++ = m->reject ? 1 : 0;
    *p++ = TAG(MESSAGE_FIELD_REJECT_HINT, WIRE_VARINT);
    p = varint_put(p, m->reject_hint);
    if (m->context.len)
        p = wire_put_message_field(p, MESSAGE_FIELD_CONTEXT, m->context);
    *p++ = TAG(MESSAGE_FIELD_VOTE, WIRE_VARINT);
    p = varint_put(p, m->vote);
    for (size_t i = 0; i < m->response_count; i++) {
        p = wire_put_prefix(p, MESSAGE_FIELD_RESPONSES, raft_codec_message_size(&m->responses[i]));
        p = message_put(p, &m->responses[i]); /* one level: checked by the caller */
    }
    return p;
}

err raft_codec_message_encode(const struct raft_message *message, struct buf *buf)
{
    for (size_t i = 0; i < message->response_count; i++)
        if (message->responses[i].response_count)
            return ERR_USAGE;
    size_t size = raft_codec_message_size(message);
    TRY(buf_reserve(buf, size));
    uint8_t *end = message_put(buf->data + buf->len, message);
    CHECK(end == buf->data + buf->len + size);
    buf->len += size;
    return OK;
}

/* How many fields with this tag there are: arrays are made once, of that size. */
static err fields_count(struct bytes from, uint32_t tag, size_t max, size_t *ret_count)
{
    size_t count = 0;
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        if (tag_of(&field) == tag && ++count > max)
            return ERR_LIMIT;
    }
    *ret_count = count;
    return OK;
}

static err message_decode(struct bytes from, struct arena *arena, unsigned depth,
                          struct raft_message *ret_message);

struct message_arrays {
    struct raft_entry *entries;
    struct raft_snapshot *snapshot;
    struct raft_message *responses;
};

static err message_arrays_make(struct bytes from, struct arena *arena,
                               struct message_arrays *ret_arrays)
{
    size_t entries, responses;
    TRY(fields_count(from, TAG(MESSAGE_FIELD_ENTRIES, WIRE_BYTES), RAFT_CODEC_ENTRIES_MAX,
                     &entries));
    TRY(fields_count(from, TAG(MESSAGE_FIELD_RESPONSES, WIRE_BYTES), RAFT_CODEC_RESPONSES_MAX,
                     &responses));
    struct message_arrays arrays = {0};
    if (entries)
        arrays.entries = ARENA_ARRAY(arena, struct raft_entry, entries);
    if (responses)
        arrays.responses = ARENA_ARRAY(arena, struct raft_message, responses);
    *ret_arrays = arrays;
    return OK;
}

static err message_snapshot_read(const struct wire_field *field, struct arena *arena,
                                 struct raft_message *m)
{
    struct raft_snapshot *snapshot = ARENA_NEW(arena, struct raft_snapshot);
    TRY(raft_codec_snapshot_decode(field->bytes, snapshot));
    /* Up to 3.5 an empty snapshot stands in every message. */
    m->snapshot = snapshot_is_empty(snapshot) ? NULL : snapshot;
    return OK;
}

/* One field of a message; those with a table row of their own are below. */
static err message_field_read(const struct wire_field *field, struct arena *arena, unsigned depth,
                              const struct message_arrays *arrays, struct raft_message *m)
{
    switch (tag_of(field)) {
    case TAG(MESSAGE_FIELD_TYPE, WIRE_VARINT):
        if (field->value >= RAFT_MESSAGE_TYPE_COUNT)
            return ERR_SYNTAX;
        m->type = (enum raft_message_type)field->value;
        return OK;
    case TAG(MESSAGE_FIELD_TO, WIRE_VARINT):
        m->to = field->value;
        return OK;
    case TAG(MESSAGE_FIELD_FROM, WIRE_VARINT):
        m->from = field->value;
        return OK;
    case TAG(MESSAGE_FIELD_TERM, WIRE_VARINT):
        return number_of(field, &m->term);
    case TAG(MESSAGE_FIELD_LOG_TERM, WIRE_VARINT):
        return number_of(field, &m->log_term);
    case TAG(MESSAGE_FIELD_INDEX, WIRE_VARINT):
        return number_of(field, &m->index);
    case TAG(MESSAGE_FIELD_ENTRIES, WIRE_BYTES):
        CHECK(arrays->entries);
        TRY(raft_codec_entry_decode(field->bytes, &arrays->entries[m->entry_count]));
        m->entry_count++;
        return OK;
    case TAG(MESSAGE_FIELD_COMMIT, WIRE_VARINT):
        return number_of(field, &m->commit);
    case TAG(MESSAGE_FIELD_SNAPSHOT, WIRE_BYTES):
        return message_snapshot_read(field, arena, m);
    case TAG(MESSAGE_FIELD_REJECT, WIRE_VARINT):
        m->reject = field->value != 0;
        return OK;
    case TAG(MESSAGE_FIELD_REJECT_HINT, WIRE_VARINT):
        return number_of(field, &m->reject_hint);
    case TAG(MESSAGE_FIELD_CONTEXT, WIRE_BYTES):
        if (field->bytes.len > RAFT_CONTEXT_BYTES_MAX)
            return ERR_LIMIT;
        m->context = field->bytes;
        return OK;
    case TAG(MESSAGE_FIELD_VOTE, WIRE_VARINT):
        m->vote = field->value;
        return OK;
    case TAG(MESSAGE_FIELD_RESPONSES, WIRE_BYTES):
        if (depth >= RAFT_CODEC_DEPTH_MAX)
            return ERR_LIMIT;
        CHECK(arrays->responses);
        TRY(message_decode(field->bytes, arena, depth + 1, &arrays->responses[m->response_count]));
        m->response_count++;
        return OK;
    default:
        return is_foreign(field, MESSAGE_FIELD_RESPONSES) ? ERR_SYNTAX : OK;
    }
}

/* Recursion ends at RAFT_CODEC_DEPTH_MAX. */
static err message_decode(struct bytes from, struct arena *arena, unsigned depth,
                          struct raft_message *ret_message)
{
    struct message_arrays arrays;
    TRY(message_arrays_make(from, arena, &arrays));
    struct raft_message m = {.entries = arrays.entries, .responses = arrays.responses};
    while (from.len) {
        struct wire_field field;
        TRY(wire_field_take(&from, WIRE_VARINTS_EXACT, &field));
        TRY(message_field_read(&field, arena, depth, &arrays, &m));
    }
    *ret_message = m;
    return OK;
}

err raft_codec_message_decode(struct bytes from, struct arena *arena,
                              struct raft_message *ret_message)
{
    return message_decode(from, arena, 1, ret_message);
}
