#include "observe/profile.h"

#include "base/array.h"
#include "base/clock.h"
#include "observe/gzip.h"
#include "observe/symbols.h"
#include "pprof.pb-c.h"

#include <execinfo.h>
#include <inttypes.h>

#define OWN_FRAMES_MAX    12 /* of the profiler, inside the frame that was asked for */
#define ARENA_BLOCK_BYTES 65536

void profile_stack_capture(struct profile_stack *self, const void *innermost)
{
    void *frames[OWN_FRAMES_MAX + PROFILE_FRAMES_MAX];
    int count = backtrace(frames, OWN_FRAMES_MAX + PROFILE_FRAMES_MAX);
    int at = 0;
    while (at < count && frames[at] != innermost)
        at++;
    *self = (struct profile_stack){.depth = 1, .frames = {(uintptr_t)innermost}};
    /* A return address lies behind its call, perhaps in the next function. */
    while (++at < count && self->depth < PROFILE_FRAMES_MAX)
        self->frames[self->depth++] = (uintptr_t)frames[at] - 1;
}

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ (hash >> 32);
}

static uint64_t hash_of(const struct profile_stack *stack)
{
    uint64_t hash = 1;
    for (const char *c = stack->thread; *c; c++)
        hash = mix(hash, (uint8_t)*c);
    for (unsigned i = 0; i < stack->depth; i++)
        hash = mix(hash, stack->frames[i]);
    return hash;
}

struct profile_sample *profile_sample_of(struct profile *self, const struct profile_stack *stack)
{
    static const struct profile_stack others;
    if (self->samples.count >= PROFILE_STACKS_MAX && !map_get(&self->samples, hash_of(stack)))
        stack = &others;
    uint64_t hash = hash_of(stack);
    struct profile_sample *sample = map_get(&self->samples, hash);
    if (sample)
        return sample;
    sample = calloc(1, sizeof(*sample));
    CHECK(sample);
    sample->stack = *stack;
    map_put(&self->samples, hash, sample);
    return sample;
}

void profile_done(struct profile *self)
{
    MAP_FOREACH (slot, &self->samples)
        free(slot->value);
    map_done(&self->samples);
}

/* ── pprof's format ─────────────────────────────────────────────────────────────────────────── */

struct writer {
    Pprof__Profile message;
    size_t string_cap, location_cap, function_cap;
    struct map locations; /* by address */
    struct map functions; /* by the address of the name */
    struct symbols symbols;
    struct arena arena;
};

static void *new_message(struct writer *self, const ProtobufCMessageDescriptor *descriptor)
{
    void *message = arena_alloc(&self->arena, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

static int64_t add_string(struct writer *self, const char *text)
{
    Pprof__Profile *m = &self->message;
    m->strings = array_grow(m->strings, m->n_strings, &self->string_cap, sizeof(char *));
    m->strings[m->n_strings] = (char *)(uintptr_t)text;
    return (int64_t)m->n_strings++;
}

static uint64_t function_id(struct writer *self, const char *name)
{
    Pprof__Profile *m = &self->message;
    Pprof__Function *function = map_get(&self->functions, (uintptr_t)name);
    if (function)
        return function->id;
    function = new_message(self, &pprof__function__descriptor);
    function->name = add_string(self, name);
    map_put(&self->functions, (uintptr_t)name, function);
    m->functions = array_grow(m->functions, m->n_functions, &self->function_cap, sizeof(void *));
    m->functions[m->n_functions++] = function;
    return function->id = m->n_functions;
}

static uint64_t location_id(struct writer *self, uintptr_t address)
{
    Pprof__Profile *m = &self->message;
    Pprof__Location *location = map_get(&self->locations, address);
    if (location)
        return location->id;
    const struct code_mapping *mapping = symbols_mapping(&self->symbols, address);
    const char *name = symbols_function(&self->symbols, address);
    location = new_message(self, &pprof__location__descriptor);
    location->address = address;
    location->mapping_id = mapping ? (uint64_t)(mapping - self->symbols.mappings) + 1 : 0;
    if (name) {
        location->line = new_message(self, &pprof__line__descriptor);
        location->line->function_id = function_id(self, name);
    }
    map_put(&self->locations, address, location);
    m->locations = array_grow(m->locations, m->n_locations, &self->location_cap, sizeof(void *));
    m->locations[m->n_locations++] = location;
    return location->id = m->n_locations;
}

static void add_type(struct writer *self, const struct profile_type *type)
{
    Pprof__Profile *m = &self->message;
    m->value_types = ARENA_ARRAY(&self->arena, Pprof__ValueType *, type->value_count);
    for (unsigned i = 0; i < type->value_count; i++) {
        Pprof__ValueType *value = new_message(self, &pprof__value_type__descriptor);
        value->name = add_string(self, type->values[i].name);
        value->unit = add_string(self, type->values[i].unit);
        m->value_types[m->n_value_types++] = value;
    }
    m->period_type = m->value_types[type->main_value];
    m->period = type->period;
    m->default_value_type = m->period_type->name;
}

static void add_mappings(struct writer *self)
{
    Pprof__Profile *m = &self->message;
    m->mappings = ARENA_ARRAY(&self->arena, Pprof__Mapping *, self->symbols.mapping_count);
    for (unsigned i = 0; i < self->symbols.mapping_count; i++) {
        const struct code_mapping *code = &self->symbols.mappings[i];
        Pprof__Mapping *mapping = new_message(self, &pprof__mapping__descriptor);
        mapping->id = i + 1;
        mapping->begin = code->begin;
        mapping->end = code->end;
        mapping->file_offset = code->file_offset;
        mapping->path = add_string(self, code->path);
        /* Without this pprof looks for the names in a copy of the file on its own machine. */
        mapping->has_functions = i > 0 || self->symbols.function_count > 0;
        m->mappings[m->n_mappings++] = mapping;
    }
}

static void add_samples(struct writer *self, const struct profile *profile)
{
    Pprof__Profile *m = &self->message;
    int64_t thread_key = add_string(self, "thread");
    m->samples = ARENA_ARRAY(&self->arena, Pprof__Sample *, profile->samples.count);
    MAP_FOREACH (slot, &profile->samples) {
        struct profile_sample *from = slot->value;
        Pprof__Sample *sample = new_message(self, &pprof__sample__descriptor);
        sample->values = from->values;
        sample->n_values = m->n_value_types;
        sample->location_ids = ARENA_ARRAY(&self->arena, uint64_t, from->stack.depth);
        for (unsigned i = 0; i < from->stack.depth; i++)
            sample->location_ids[sample->n_location_ids++] =
                location_id(self, from->stack.frames[i]);
        if (from->stack.thread[0]) {
            sample->label = new_message(self, &pprof__label__descriptor);
            sample->label->key = thread_key;
            sample->label->text = add_string(self, from->stack.thread);
        }
        m->samples[m->n_samples++] = sample;
    }
}

static void writer_done(struct writer *self)
{
    free(self->message.strings);
    free(self->message.locations);
    free(self->message.functions);
    map_done(&self->locations);
    map_done(&self->functions);
    arena_done(&self->arena);
}

err profile_write_pprof(const struct profile *self, const struct profile_type *type,
                        struct buf *out)
{
    AUTO(writer_done) struct writer writer = {.message = PPROF__PROFILE__INIT};
    arena_init(&writer.arena, ARENA_BLOCK_BYTES);
    symbols_init(&writer.symbols, &writer.arena);
    add_string(&writer, ""); /* the format reserves index 0 */
    add_type(&writer, type);
    add_mappings(&writer);
    add_samples(&writer, self);
    writer.message.time_ns = (int64_t)(clock_wall_ns() - self->duration_ns);
    writer.message.duration_ns = (int64_t)self->duration_ns;
    uint8_t *encoded =
        arena_alloc_bytes(&writer.arena, pprof__profile__get_packed_size(&writer.message));
    return gzip_append(bytes_of(encoded, pprof__profile__pack(&writer.message, encoded)), out);
}

/* ── Text ───────────────────────────────────────────────────────────────────────────────────── */

static err write_frames(const struct profile_stack *stack, const struct symbols *symbols,
                        struct buf *out)
{
    for (unsigned i = 0; i < stack->depth; i++) {
        const char *name = symbols_function(symbols, stack->frames[i]);
        const struct code_mapping *mapping = symbols_mapping(symbols, stack->frames[i]);
        TRY(buf_printf(out, "#\t0x%" PRIxPTR "\t%s\t%s\n", stack->frames[i], name ? name : "?",
                       mapping ? mapping->path : "?"));
    }
    return OK;
}

err profile_write_text(const struct profile *self, const struct profile_type *type, struct buf *out)
{
    AUTO(arena_done) struct arena arena;
    struct symbols symbols;
    int64_t total = 0;
    arena_init(&arena, ARENA_BLOCK_BYTES);
    symbols_init(&symbols, &arena);
    MAP_FOREACH (slot, &self->samples)
        total += ((const struct profile_sample *)slot->value)->values[type->main_value];
    TRY(buf_printf(out, "%s profile: total %" PRId64 "\n", type->values[type->main_value].name,
                   total));
    MAP_FOREACH (slot, &self->samples) {
        const struct profile_sample *sample = slot->value;
        if (sample->values[type->main_value] == 0)
            continue;
        TRY(buf_printf(out, "\n%" PRId64 " @ %s\n", sample->values[type->main_value],
                       sample->stack.thread));
        TRY(write_frames(&sample->stack, &symbols, out));
    }
    return OK;
}
