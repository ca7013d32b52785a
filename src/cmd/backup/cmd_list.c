/* One row for each span. A span that can be restored is split where changes arrived late. */
#include "backup/backup.h"
#include "base/array.h"
#include "pitr/open_archive.h"
#include "tool/table.h"
#include "wire/json_writer.h"

#include <inttypes.h>

struct listing {
    struct open_archive source;
    struct table_row *rows;
    size_t count, cap;
};

enum column { TIMELINE, STATE, FIRST, LAST, FROM, TO, COLUMNS };

static const char *const states[] = {
    [ARCHIVE_SPAN_RESTORABLE] = "restorable",
    [ARCHIVE_SPAN_GAP] = "gap",
    [ARCHIVE_SPAN_MISSING] = "missing",
    [ARCHIVE_SPAN_NO_BASE] = "no base",
};

static void add_row(struct listing *self, uint32_t timeline, const struct archive_span *span,
                    bool late)
{
    struct arena *arena = self->source.arena;
    self->rows = array_grow(self->rows, self->count, &self->cap, sizeof(*self->rows));
    self->rows[self->count++] = (struct table_row){{
        [TIMELINE] = arena_printf(arena, "%" PRIu32, timeline),
        [STATE] = late ? "late" : states[span->kind],
        [FIRST] = arena_printf(arena, "%" PRId64, span->first),
        [LAST] = arena_printf(arena, "%" PRId64, span->last),
        [FROM] = open_archive_time(&self->source, span->first_ms),
        [TO] = open_archive_time(&self->source, span->last_ms),
    }};
}

/* A revision is late only if no archiver has seen it in time. */
static void add_restorable(struct listing *self, const struct archive_timeline *timeline,
                           const struct archive_span *span)
{
    struct archive_span row = {span->kind, span->first, span->first, span->first_ms,
                               span->first_ms};
    for (size_t i = 0; i < timeline->changes.count && row.last < span->last; i++) {
        const struct archive_name *name = &timeline->changes.items[i];
        if (name->late || name->last <= row.last || name->last > span->last ||
            name->after == name->last)
            continue;
        if (name->after > row.last) {
            add_row(self, timeline->number, &row, false);
            add_row(self, timeline->number,
                    &(struct archive_span){span->kind, row.last + 1, name->after, row.last_ms,
                                           name->time_ms},
                    true);
            row.first = name->after + 1;
            row.first_ms = name->time_ms;
        }
        row.last = name->last;
        row.last_ms = name->time_ms;
    }
    if (row.last == span->last)
        row.last_ms = span->last_ms;
    add_row(self, timeline->number, &row, false);
    if (row.last < span->last)
        add_row(self, timeline->number,
                &(struct archive_span){span->kind, row.last + 1, span->last, row.last_ms,
                                       span->last_ms},
                true);
}

static void print_json(const struct listing *self)
{
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    json_begin_array(&json, NULL);
    for (size_t i = 0; i < self->count; i++) {
        const char *const *cells = self->rows[i].cells;
        json_begin_object(&json, NULL);
        json_put_raw(&json, "timeline", bytes_str(cells[TIMELINE]));
        json_put_text(&json, "state", cells[STATE]);
        json_put_raw(&json, "first_revision", bytes_str(cells[FIRST]));
        json_put_raw(&json, "last_revision", bytes_str(cells[LAST]));
        json_put_text(&json, "from", cells[FROM]);
        json_put_text(&json, "to", cells[TO]);
        json_end_object(&json);
    }
    json_end_array(&json);
    json_print_line(&json, stdout);
}

static void print_rows(const struct listing *self, enum ctl_format format)
{
    static const char *const headers[] = {"TIMELINE",      "STATE", "FIRST REVISION",
                                          "LAST REVISION", "FROM",  "TO"};
    if (format == FORMAT_JSON)
        print_json(self);
    if (format == FORMAT_TABLE)
        table_print(stdout, &(struct table){headers, COLUMNS, self->rows, self->count});
    for (size_t i = 0; format == FORMAT_SIMPLE && i < self->count; i++) {
        const char *const *cells = self->rows[i].cells;
        (void)printf("timeline %s, %s, revisions %s to %s, %s to %s\n", cells[TIMELINE],
                     cells[STATE], cells[FIRST], cells[LAST], cells[FROM], cells[TO]);
    }
}

int backup_run_list(struct ctl *ctl, const void *options, struct strings args)
{
    if (args.count != 1)
        return ctl_fail(CTL_BAD_ARGS, "list expects one argument <archive>");
    int code = ctl_format_take(ctl);
    if (code)
        return code;
    if (ctl->format == FORMAT_FIELDS || ctl->format == FORMAT_PROTOBUF)
        return ctl_format_unsupported(ctl);
    struct listing self = {0};
    code = open_archive_init(&self.source, ctl, args.items[0], (struct archive_horizon){0});
    for (size_t i = 0; !code && i < self.source.catalog.count; i++) {
        const struct archive_timeline *timeline = &self.source.catalog.timelines[i];
        for (size_t j = 0; j < timeline->span_count; j++) {
            if (timeline->spans[j].kind == ARCHIVE_SPAN_RESTORABLE)
                add_restorable(&self, timeline, &timeline->spans[j]);
            else
                add_row(&self, timeline->number, &timeline->spans[j], false);
        }
    }
    if (!code)
        print_rows(&self, ctl->format);
    free(self.rows);
    open_archive_done(&self.source);
    return code;
}
