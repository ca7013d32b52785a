/* Reports as members might send them, one a line, checked together. The same bytes also serve as
 * etcd's metrics. */
#include "base/check.h"
#include "base/utf8.h"
#include "doctor/adapter.h"
#include "doctor/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena AUTO(arena_done) arena;
    struct buf AUTO(buf_done) out = {0};
    struct reports reports = {0};
    struct findings findings = {.arena = &arena};
    struct bytes in = bytes_of(data, size);
    arena_init(&arena, 4096);
    for (struct bytes rest = in; rest.len;) {
        const uint8_t *end = memchr(rest.data, '\n', rest.len);
        struct bytes line = bytes_of(rest.data, end ? (size_t)(end - rest.data) : rest.len);
        Doctorpb__Chart *report;
        if (err_ok(report_parse(line, &arena, &report)))
            (void)reports_add(&reports, report);
        rest = bytes_skip(rest, line.len + (end != NULL));
    }
    if (reports.count)
        adapter_read_metrics(reports.items[0], in, &arena);
    doctor_check(&reports, NULL, &findings);
    CHECK(err_ok(findings_put_text(&findings, &out)) && utf8_valid(buf_bytes(&out)));
    size_t lines = 0;
    for (size_t i = 0; i < out.len; i++) {
        CHECK(out.data[i] >= ' ' || out.data[i] == '\n');
        lines += out.data[i] == '\n';
    }
    CHECK(lines == findings.count);
    return 0;
}
