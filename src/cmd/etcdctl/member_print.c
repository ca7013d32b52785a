#include "cli/text.h"
#include "etcdctl/member.h"

#include <inttypes.h>
#include <stdlib.h>

int member_print_change(struct ctl *ctl, const struct member_answer *answer, uint64_t id,
                        const char *what)
{
    uint64_t cluster_id = answer->header ? answer->header->cluster_id : 0;
    if (ctl->format == FORMAT_JSON && ctl->options.hex)
        return print_members_json_hex(answer->header, answer->added, answer->members,
                                      answer->member_count);
    if (ctl->format != FORMAT_SIMPLE)
        return print_other(ctl, answer->message);
    (void)printf("Member %16" PRIx64 " %s cluster %16" PRIx64 "\n", id, what, cluster_id);
    return CTL_OK;
}

/* The settings that the new member starts with. */
static void print_settings(const char *name, const char *urls,
                           const Etcdserverpb__MemberAddResponse *response)
{
    const char *before = "";
    char *memory = NULL;
    size_t len = 0;
    FILE *list = open_memstream(&memory, &len);
    if (!list)
        return;
    for (size_t i = 0; i < response->n_members; i++) {
        const Etcdserverpb__Member *member = response->members[i];
        bool added = response->member && member->id == response->member->id;
        for (size_t u = 0; u < member->n_peerurls; u++) {
            (void)fprintf(list, "%s%s=%s", before, added ? name : member->name,
                          member->peerurls[u]);
            before = ",";
        }
    }
    if (fclose(list) == 0) {
        (void)printf("\nETCD_NAME=");
        text_quote(stdout, bytes_str(name));
        (void)printf("\nETCD_INITIAL_CLUSTER=");
        text_quote(stdout, bytes_of(memory, len));
        (void)printf("\nETCD_INITIAL_ADVERTISE_PEER_URLS=");
        text_quote(stdout, bytes_str(urls));
        (void)printf("\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n");
    }
    free(memory);
}

int member_print_added(struct ctl *ctl, const Etcdserverpb__MemberAddResponse *response,
                       const char *name, const char *urls, bool learner)
{
    struct member_answer *answer = MEMBER_ANSWER(response);
    answer->added = response->member;
    int code = member_print_change(ctl, answer, response->member ? response->member->id : 0,
                                   learner ? "added as learner to" : "added to");
    if (!code && ctl->format == FORMAT_SIMPLE)
        print_settings(name, urls, response);
    return code;
}
