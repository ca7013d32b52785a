#include "peer/claim.h"

#include "base/array.h"
#include "state/ids.h"
#include "state/member_urls.h"

#include <strings.h>

enum { CLUSTER, OLD_ID, NEW_ID, NUMBER, URLS };

static const char *const names[CLAIM_HEADERS] = {[CLUSTER] = "X-Etcd-Cluster-ID",
                                                 [OLD_ID] = "X-Server-From",
                                                 [NEW_ID] = "X-Coracle-Successor",
                                                 [NUMBER] = "X-Coracle-Number",
                                                 [URLS] = "X-PeerURLs"};

void claim_write(const struct replace_claim *claim, struct arena *arena,
                 struct http_header ret_headers[CLAIM_HEADERS])
{
    const uint64_t numbers[URLS] = {[CLUSTER] = claim->cluster_id,
                                    [OLD_ID] = claim->old_id,
                                    [NEW_ID] = claim->new_id,
                                    [NUMBER] = claim->number};
    for (size_t i = 0; i < URLS; i++) {
        const char *text = id_text(numbers[i], ARENA_ARRAY(arena, char, ID_TEXT_MAX));
        ret_headers[i] = (struct http_header){bytes_str(names[i]), bytes_str(text)};
    }
    ret_headers[URLS] = (struct http_header){bytes_str(names[URLS]),
                                             bytes_str(text_list_join(claim->peer_urls, arena))};
}

static struct bytes value_of(const struct http_header *headers, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (headers[i].name.len == strlen(name) &&
            strncasecmp((const char *)headers[i].name.data, name, strlen(name)) == 0)
            return headers[i].value;
    return BYTES_LIT("");
}

err claim_read(const struct http_header *headers, size_t count, struct arena *arena,
               struct replace_claim *ret_claim)
{
    uint64_t numbers[URLS];
    for (size_t i = 0; i < URLS; i++)
        TRY(id_parse(value_of(headers, count, names[i]), &numbers[i]));
    /* The URLs go into the log, and etcd ends at an entry whose URLs it cannot read. */
    struct text_list urls;
    TRY(member_urls_parse(value_of(headers, count, names[URLS]), arena, &urls));
    if (!numbers[OLD_ID] || numbers[OLD_ID] == numbers[NEW_ID])
        return ERR_SYNTAX;
    *ret_claim = (struct replace_claim){.cluster_id = numbers[CLUSTER],
                                        .old_id = numbers[OLD_ID],
                                        .new_id = numbers[NEW_ID],
                                        .number = numbers[NUMBER],
                                        .peer_urls = urls};
    return OK;
}

err claim_refusal_read(unsigned status, struct bytes body)
{
    const err reported[] = {
        ERR_MEMBER_NOT_FOUND,      ERR_PEER_URL_EXIST,      ERR_MEMBER_CONNECTED,
        ERR_MEMBER_ELSEWHERE,      ERR_PEER_UNCERTIFIED,    ERR_TOO_MANY_LEARNERS,
        ERR_LEARNER_LIMITS_DIFFER, ERR_CLUSTER_ID_MISMATCH, ERR_NOT_CAPABLE};
    if (status != 412)
        return ERR_UNSUPPORTED;
    for (size_t i = 0; i < COUNT(reported); i++)
        if (bytes_has_prefix(body, bytes_str(err_text(reported[i]))))
            return reported[i];
    return ERR_UNHEALTHY; /* the barrier or the proposal has found no majority */
}
