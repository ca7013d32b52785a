#include "etcdctl/member.h"

#include "wire/json_writer.h"

#include <inttypes.h>

static void put_member(struct json_writer *json, const char *name,
                       const Etcdserverpb__Member *member)
{
    json_begin_object(json, name);
    json_put_quoted(json, "ID", "%" PRIx64, member->id);
    if (member->name[0])
        json_put_text(json, "name", member->name);
    if (member->n_peerurls)
        json_put_texts(json, "peerURLs", (const char *const *)member->peerurls, member->n_peerurls);
    if (member->n_clienturls)
        json_put_texts(json, "clientURLs", (const char *const *)member->clienturls,
                       member->n_clienturls);
    if (member->islearner)
        json_put_bool(json, "isLearner", true);
    json_end_object(json);
}

int print_members_json_hex(const Etcdserverpb__ResponseHeader *header,
                           const Etcdserverpb__Member *member, Etcdserverpb__Member **members,
                           size_t count)
{
    static const Etcdserverpb__ResponseHeader none = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    if (!header)
        header = &none;
    json_begin_object(&json, NULL);
    json_begin_object(&json, "header");
    json_put_quoted(&json, "cluster_id", "%" PRIx64, header->cluster_id);
    json_put_quoted(&json, "member_id", "%" PRIx64, header->member_id);
    if (header->revision)
        json_put_int(&json, "revision", header->revision);
    if (header->raft_term)
        json_put_uint(&json, "raft_term", header->raft_term);
    json_end_object(&json);
    if (member)
        put_member(&json, "member", member);
    json_begin_array(&json, "members");
    for (size_t i = 0; i < count; i++)
        put_member(&json, NULL, members[i]);
    json_end_array(&json);
    json_end_object(&json);
    json_print_line(&json, stdout);
    return CTL_OK;
}
