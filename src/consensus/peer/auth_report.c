#include "peer/auth_report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { APPLIED_INDEX, REVISION, ENABLED, INCOMPLETE, NUMBER_COUNT };

struct bytes auth_report_write(const struct replica_view *view, char text[AUTH_REPORT_TEXT_BYTES])
{
    (void)snprintf(text, AUTH_REPORT_TEXT_BYTES, "%" PRIu64 " %" PRIu64 " %d %d",
                   view->applied_index, view->auth.revision, view->auth.enabled,
                   view->auth_standing.incomplete);
    return bytes_str(text);
}

/* Whatever follows the known numbers is left for later releases. */
struct auth_report auth_report_read(struct bytes report, struct bytes server_version)
{
    char text[AUTH_REPORT_TEXT_BYTES] = "";
    uint64_t numbers[NUMBER_COUNT];
    if (!report.data)
        return (struct auth_report){.kind = server_version.data ? AUTH_PEER_UNCHECKING
                                                                : AUTH_PEER_ETCD};
    memcpy(text, report.data, report.len < sizeof(text) ? report.len : sizeof(text) - 1);
    char *end = text;
    for (size_t i = 0; i < NUMBER_COUNT; i++) {
        const char *begin = end;
        numbers[i] = strtoull(begin, &end, 10);
        if (end == begin)
            return (struct auth_report){.kind = AUTH_PEER_UNCHECKING};
    }
    return (struct auth_report){.kind = AUTH_PEER_REPORTING,
                                .applied_index = numbers[APPLIED_INDEX],
                                .revision = numbers[REVISION],
                                .enabled = numbers[ENABLED] != 0,
                                .incomplete = numbers[INCOMPLETE] != 0};
}
