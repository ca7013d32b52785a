#include "tool/srv_endpoints.h"

#include "discovery/srv.h"

err srv_endpoints_find(const char *domain, const char *suffix, bool insecure, struct arena *arena,
                       struct strings *endpoints, const char **ret_why)
{
    struct srv_records records = srv_lookup(SRV_SERVICE_CLIENTS, suffix, domain, arena);
    if (records.count == 0) {
        *ret_why = srv_records_failure(&records, arena);
        return ERR_NOT_FOUND;
    }
    const char **urls = ARENA_ARRAY(arena, const char *, records.count + 1);
    unsigned count = 0;
    for (unsigned i = 0; i < records.count; i++) {
        const struct srv_record *record = &records.items[i];
        if (record->tls || insecure)
            urls[count++] = record->url;
        else
            (void)fprintf(stderr, "ignoring discovered insecure endpoint \"%s\"\n", record->url);
    }
    if (count > 0)
        *endpoints = (struct strings){urls, count};
    return OK;
}
