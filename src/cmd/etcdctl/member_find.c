#include "base/secret.h"
#include "base/url.h"
#include "etcdctl/member.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

/* Shorter numbers may be names too: "db1", or a container's twelve digits. */
#define SURE_ID_DIGITS 15

int member_urls_take(struct ctl *ctl, const char *text, struct member_urls *ret_urls)
{
    if (!text[0])
        return ctl_fail(CTL_BAD_ARGS, "member peer urls not provided");
    const struct strings urls = strings_split(text, &ctl->arena);
    char **copy = ARENA_ARRAY(&ctl->arena, char *, urls.count);
    if (secret_is_split(bytes_str(text)))
        return ctl_fail(CTL_ERROR, SECRET_SPLITS);
    for (unsigned i = 0; i < urls.count; i++) {
        struct url url;
        const char *why;
        if (!err_ok(url_parse(&ctl->arena, bytes_str(urls.items[i]), &url, &why)))
            return ctl_fail(CTL_ERROR, "%s", why);
        copy[i] = arena_copy_str(&ctl->arena, bytes_str(urls.items[i]));
    }
    *ret_urls = (struct member_urls){text, copy, urls.count};
    return CTL_OK;
}

int member_list_fetch(struct ctl *ctl, const Etcdserverpb__MemberListResponse **ret_list)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const ProtobufCMessage *response = NULL;
    request.linearizable = true;
    int code = ctl_call(ctl, &client_cluster_member_list, &request.base, &response);
    if (!code)
        *ret_list = (const Etcdserverpb__MemberListResponse *)response;
    return code;
}

const Etcdserverpb__Member *member_with_id(const Etcdserverpb__MemberListResponse *list,
                                           uint64_t id)
{
    for (size_t i = 0; i < list->n_members; i++)
        if (list->members[i]->id == id)
            return list->members[i];
    return NULL;
}

static const Etcdserverpb__Member *with_url(const Etcdserverpb__MemberListResponse *list,
                                            const char *url)
{
    for (size_t i = 0; i < list->n_members; i++)
        for (size_t u = 0; u < list->members[i]->n_peerurls; u++)
            if (strcmp(list->members[i]->peerurls[u], url) == 0)
                return list->members[i];
    return NULL;
}

const Etcdserverpb__Member *member_with_any_url(const Etcdserverpb__MemberListResponse *list,
                                                const struct member_urls *urls)
{
    const Etcdserverpb__Member *member = NULL;
    for (size_t i = 0; i < urls->count && !member; i++)
        member = with_url(list, urls->items[i]);
    return member;
}

int member_find(struct ctl *ctl, const Etcdserverpb__MemberListResponse *list, const char *word,
                const Etcdserverpb__Member **ret_member)
{
    uint64_t id;
    const char *unused;
    if (err_ok(number_parse_unsigned(word, 16, &ctl->arena, &id, &unused)) &&
        member_with_id(list, id)) {
        *ret_member = member_with_id(list, id);
        return CTL_OK;
    }
    const Etcdserverpb__Member *named = NULL;
    for (size_t i = 0; word[0] && i < list->n_members; i++) {
        if (strcmp(list->members[i]->name, word) != 0)
            continue;
        if (named)
            return ctl_fail(CTL_BAD_ARGS,
                            "members %" PRIx64 " and %" PRIx64 " are both named %s; give an ID",
                            named->id, list->members[i]->id, word);
        named = list->members[i];
    }
    *ret_member = named ? named : with_url(list, word);
    return CTL_OK;
}

bool member_is_id(struct ctl *ctl, const char *word)
{
    uint64_t id;
    const char *unused;
    return strlen(word) >= SURE_ID_DIGITS &&
           err_ok(number_parse_unsigned(word, 16, &ctl->arena, &id, &unused));
}

int member_id_find(struct ctl *ctl, const char *word, uint64_t *ret_id, const char **ret_why)
{
    const char *why = NULL;
    bool is_number = err_ok(number_parse_unsigned(word, 16, &ctl->arena, ret_id, &why));
    const Etcdserverpb__MemberListResponse *list = NULL;
    const Etcdserverpb__Member *member = NULL;
    *ret_why = NULL;
    if (member_is_id(ctl, word))
        return CTL_OK;
    if (word[0] && word[0] != '-') {
        int code = member_list_fetch(ctl, &list);
        if (!code)
            code = member_find(ctl, list, word, &member);
        if (code)
            return code;
    }
    if (member)
        *ret_id = member->id;
    else if (!is_number)
        *ret_why = why;
    return CTL_OK;
}

const char *member_label(struct arena *arena, const Etcdserverpb__Member *member)
{
    bool is_plain = member->name[0];
    for (const char *at = member->name; *at; at++)
        is_plain &= isalnum((unsigned char)*at) || strchr("._-", *at);
    return is_plain ? arena_copy_str(arena, bytes_str(member->name))
                    : arena_printf(arena, "%" PRIx64, member->id);
}
