/* The lines of the input are the values of a claim's headers. A claim that is taken reads back as
 * it is written, and its URLs can stand in a header. */
#include "base/check.h"
#include "peer/claim.h"
#include "state/member_urls.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena;
    struct http_header headers[CLAIM_HEADERS];
    struct replace_claim claim = {0}, again;
    struct bytes rest = bytes_of(data, size);
    arena_init(&arena, 4096);
    CHECK(claim_refusal_read(412, rest).code);
    claim_write(&claim, &arena, headers);
    for (size_t i = 0; i < CLAIM_HEADERS; i++) {
        const uint8_t *end = rest.len ? memchr(rest.data, '\n', rest.len) : NULL;
        headers[i].value = end ? bytes_of(rest.data, (size_t)(end - rest.data)) : rest;
        rest = end ? bytes_skip(rest, headers[i].value.len + 1) : BYTES_LIT("");
    }
    if (err_ok(claim_read(headers, CLAIM_HEADERS, &arena, &claim))) {
        const char *urls = text_list_join(claim.peer_urls, &arena);
        CHECK(claim.old_id && urls[0] && !strpbrk(urls, "\r\n "));
        claim_write(&claim, &arena, headers);
        CHECK(err_ok(claim_read(headers, CLAIM_HEADERS, &arena, &again)));
        CHECK(again.old_id == claim.old_id && again.new_id == claim.new_id);
        CHECK(strcmp(urls, text_list_join(again.peer_urls, &arena)) == 0);
    }
    arena_done(&arena);
    return 0;
}
