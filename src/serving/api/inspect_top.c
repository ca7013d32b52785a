/* Inspect.Top: merges what all fronts have counted (front/top.h), one set of rows in each slice. */
#include "api/inspect.h"

#include "base/array.h"
#include "coraclepb.pb-c.h"
#include "front/top.h"
#include "wire/binary.h"

#include <arpa/inet.h>

#define ROWS     20
#define ROWS_MAX 1000

struct top_request {
    enum top_by by;
    unsigned next_set;
    struct top_report report;
};

static char *address_text(const struct top_name *name, struct arena *arena)
{
    char text[INET6_ADDRSTRLEN] = "unix";
    if (name->ip_len)
        (void)inet_ntop(name->ip_len == 4 ? AF_INET : AF_INET6, name->ip, text, sizeof(text));
    return arena_copy_str(arena, bytes_str(text));
}

static Coraclepb__TopRow *row_message(const struct top_entry *entry, struct arena *arena)
{
    Coraclepb__TopRow *row = ARENA_NEW(arena, Coraclepb__TopRow);
    coraclepb__top_row__init(row);
    row->name = field_of_bytes(bytes_of(entry->name.text, entry->name.len));
    row->cut = entry->name.cut;
    row->calls = entry->counts[TOP_CALLS];
    row->cpu_ns = entry->counts[TOP_CPU_NS];
    row->written_bytes = entry->counts[TOP_WRITTEN_BYTES];
    row->sent_bytes = entry->counts[TOP_SENT_BYTES];
    row->watches = entry->counts[TOP_WATCHES];
    row->errors = entry->counts[TOP_ERRORS];
    row->missed_cpu_ns = entry->missed_ns;
    return row;
}

static void answer(struct request *request, struct top_request *self)
{
    struct arena *arena = &request->arena;
    struct top_report *report = &self->report;
    Coraclepb__TopResponse response = CORACLEPB__TOP_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    top_report_finish(report);
    request_set_header(request, &header, front_view(request->front)->mvcc->revision);
    response.header = &header;
    response.window_ms = top_window_ms(request->front->top);
    response.rows = ARENA_ARRAY(arena, Coraclepb__TopRow *, report->count);
    for (size_t i = 0; i < report->count; i++) {
        Coraclepb__TopRow *row = row_message(&report->entries[i], arena);
        if (self->by == TOP_BY_CLIENT)
            row->address = address_text(&report->entries[i].name, arena);
        response.rows[response.n_rows++] = row;
    }
    response.total = row_message(&report->total, arena);
    response.unlisted_cpu_ns = report->unlisted_ns;
    request_answer_message(request, &response.base);
}

static bool merge_slice(struct request *request)
{
    struct top_request *self = request->data;
    struct front *front = request->front;
    do
        top_read_set(front->top, self->by, self->next_set++, &self->report);
    while (self->next_set < TOP_SETS && !front_is_late(front));
    if (self->next_set < TOP_SETS)
        return true;
    answer(request, self);
    return false;
}

static void release(struct request *request)
{
    struct top_request *self = request->data;
    top_report_done(&self->report);
}

void inspect_top(struct request *request, const ProtobufCMessage *message)
{
    static const enum top_by tables[] = {
        [CORACLEPB__TOP_REQUEST__BY__CLIENT] = TOP_BY_CLIENT,
        [CORACLEPB__TOP_REQUEST__BY__PREFIX] = TOP_BY_PREFIX,
        [CORACLEPB__TOP_REQUEST__BY__METHOD] = TOP_BY_METHOD,
    };
    const Coraclepb__TopRequest *asked = (const void *)message;
    if ((unsigned)asked->by >= COUNT(tables)) {
        request_fail_text(request, GRPC_INVALID_ARGUMENT,
                          BYTES_LIT("by must be CLIENT, PREFIX or METHOD"));
        return;
    }
    struct top_request *self = ARENA_NEW(&request->arena, struct top_request);
    unsigned limit = asked->limit ? asked->limit : ROWS;
    self->by = tables[asked->by];
    top_report_init(&self->report, limit < ROWS_MAX ? limit : ROWS_MAX, &request->arena);
    request->data = self;
    request->release = release;
    err e = request_rest(request); /* which counts the report's memory */
    if (e.code)
        request_fail(request, e);
    else
        front_add_job(request, merge_slice);
}
