/* Whatever a name server answers, each record is exactly one endpoint. */
#include "base/check.h"
#include "client/endpoint.h"
#include "discovery/srv.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(arena_done) struct arena arena;
    struct srv_records records = {0};
    arena_init(&arena, 4096);
    err e = srv_records_parse(&records, bytes_of(data, size), false, &arena);
    CHECK(err_ok(e) == (records.count > 0));
    for (const struct srv_record *at = records.items; records.count-- > 0; at++) {
        AUTO(endpoint_done) struct endpoint endpoint;
        CHECK(err_ok(endpoint_parse(bytes_str(at->url), &endpoint)));
        CHECK(strcmp(endpoint.host, at->host) == 0 && endpoint.port == at->port);
        CHECK(!strpbrk(at->url, ",="));
    }
    return 0;
}
