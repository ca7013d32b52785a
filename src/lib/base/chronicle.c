#include "base/chronicle.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/duration.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

static struct {
    pthread_mutex_t mutex;
    uint64_t count;
    uint64_t counts[CHRONICLE_KINDS];
    struct chronicle_event rings[CHRONICLE_KINDS][CHRONICLE_KEPT];
} self = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* Appends to the newest detail as much as fits. */
static void put(struct chronicle_event *event, struct bytes text)
{
    struct chronicle_detail *detail = &event->details[event->detail_count - 1];
    size_t end = (size_t)detail->at + detail->len;
    size_t len = text.len < sizeof(event->values) - end ? text.len : sizeof(event->values) - end;
    if (len)
        memcpy(event->values + end, text.data, len);
    detail->len = (uint16_t)(detail->len + len);
}

static void put_value(struct chronicle_event *event, const struct log_field *field)
{
    char text[DURATION_TEXT_MAX + 24] = "";
    switch (field->kind) {
    case LOG_FIELD_STR:
        put(event, bytes_str(field->str ? field->str : ""));
        break;
    case LOG_FIELD_BYTES:
    case LOG_FIELD_JSON:
        put(event, field->bytes);
        break;
    case LOG_FIELD_STRS:
        for (size_t i = 0; field->strs && field->strs[i]; i++) {
            put(event, bytes_str(i ? ", " : ""));
            put(event, bytes_str(field->strs[i]));
        }
        break;
    case LOG_FIELD_BOOL:
        put(event, bytes_str(field->b ? "true" : "false"));
        break;
    case LOG_FIELD_DURATION_NS:
        put(event, bytes_of(text, duration_text(field->i, text)));
        break;
    case LOG_FIELD_INT:
        (void)snprintf(text, sizeof(text), "%" PRId64, field->i);
        put(event, bytes_str(text));
        break;
    case LOG_FIELD_UINT:
    case LOG_FIELD_HEX:
        (void)snprintf(text, sizeof(text), field->kind == LOG_FIELD_HEX ? "%" PRIx64 : "%" PRIu64,
                       field->u);
        put(event, bytes_str(text));
        break;
    }
}

void chronicle_add(enum chronicle_kind kind, enum log_level level, const char *message,
                   const struct log_field *fields, unsigned field_count)
{
    CHECK(kind < CHRONICLE_KINDS);
    struct chronicle_event event = {.wall_ns = clock_wall_ns(), .kind = kind, .level = level};
    (void)snprintf(event.message, sizeof(event.message), "%s", message);
    if (field_count && strcmp(fields[field_count - 1].key, LOG_PROBLEM_KEY) == 0)
        event.problem = fields[--field_count].str;
    uint16_t used = 0;
    for (unsigned i = 0; i < field_count && i < CHRONICLE_DETAILS_MAX; i++) {
        event.details[event.detail_count++] =
            (struct chronicle_detail){.key = fields[i].key, .kind = fields[i].kind, .at = used};
        put_value(&event, &fields[i]);
        used = (uint16_t)(used + event.details[i].len);
    }
    pthread_mutex_lock(&self.mutex);
    event.number = ++self.count;
    self.rings[kind][self.counts[kind]++ % CHRONICLE_KEPT] = event;
    pthread_mutex_unlock(&self.mutex);
}

bool chronicle_next(uint64_t after, struct chronicle_event *ret_event)
{
    const struct chronicle_event *next = NULL;
    pthread_mutex_lock(&self.mutex);
    for (unsigned kind = 0; kind < CHRONICLE_KINDS; kind++) {
        for (unsigned i = 0; i < CHRONICLE_KEPT && i < self.counts[kind]; i++) {
            const struct chronicle_event *event = &self.rings[kind][i];
            if (event->number > after && (!next || event->number < next->number))
                next = event;
        }
    }
    if (next)
        *ret_event = *next;
    pthread_mutex_unlock(&self.mutex);
    return next != NULL;
}

uint64_t chronicle_count(void)
{
    pthread_mutex_lock(&self.mutex);
    uint64_t count = self.count;
    pthread_mutex_unlock(&self.mutex);
    return count;
}

const char *chronicle_kind_name(enum chronicle_kind kind)
{
    static const char *const names[CHRONICLE_KINDS] = {
        [CHRONICLE_START] = "start",   [CHRONICLE_ELECTION] = "election",
        [CHRONICLE_PEER] = "peer",     [CHRONICLE_MEMBERS] = "members",
        [CHRONICLE_ALARM] = "alarm",   [CHRONICLE_DISK] = "disk",
        [CHRONICLE_REPAIR] = "repair", [CHRONICLE_COMPACTION] = "compaction",
        [CHRONICLE_BACKUP] = "backup",
    };
    CHECK(kind < CHRONICLE_KINDS);
    return names[kind];
}

bool chronicle_detail_is_text(const struct chronicle_detail *detail)
{
    return detail->kind == LOG_FIELD_STR || detail->kind == LOG_FIELD_STRS ||
           detail->kind == LOG_FIELD_BYTES || detail->kind == LOG_FIELD_JSON;
}
