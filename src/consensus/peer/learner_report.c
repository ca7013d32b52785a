#include "peer/learner_report.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

struct bytes learner_report_write(const struct learner_report *report,
                                  char text[LEARNER_REPORT_TEXT_BYTES])
{
    (void)snprintf(text, LEARNER_REPORT_TEXT_BYTES, "%s %u", learner_role_name(report->role),
                   report->limit);
    return bytes_str(text);
}

struct learner_report learner_report_read(struct bytes header)
{
    char text[LEARNER_REPORT_TEXT_BYTES] = "";
    struct learner_report report = {0};
    if (header.len)
        memcpy(text, header.data, header.len < sizeof(text) ? header.len : sizeof(text) - 1);
    char *blank = strchr(text, ' '), *end;
    if (!blank)
        return report;
    *blank = '\0';
    (void)learner_role_parse(text, &report.role); /* a later release's role: it waits */
    unsigned long long limit = strtoull(blank + 1, &end, 10);
    report.has_limit = end != blank + 1 && limit <= UINT_MAX;
    report.limit = report.has_limit ? (unsigned)limit : 0;
    return report;
}
