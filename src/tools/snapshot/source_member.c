#include "snapshot/source_member.h"

#include "coraclepb.pb-c.h"
#include "etcdserverpb.pb-c.h"

#include <sys/stat.h>

#define STATUS_TIMEOUT_MS 5000
/* An election must not fail a backup. */
#define ELECTION_POLLS   20
#define ELECTION_POLL_MS 250

/* Of the connected member. Prints nothing. */
static struct client_result ask(struct ctl *ctl, const struct client_method *method,
                                const ProtobufCMessage *message, uint64_t timeout_ms)
{
    return client_call_wait(ctl->client, &(struct client_request){.method = method,
                                                                  .message = message,
                                                                  .timeout_ms = timeout_ms,
                                                                  .endpoint = CLIENT_ANY_ENDPOINT,
                                                                  .arena = &ctl->arena});
}

/* NULL if it does not answer. */
static const Etcdserverpb__StatusResponse *status_of(struct ctl *ctl, const char *const *endpoint)
{
    if (ctl_connect(ctl, (struct strings){endpoint, 1}))
        return NULL;
    const Etcdserverpb__StatusResponse *status =
        (const void *)ctl_ask_status(ctl, CLIENT_ANY_ENDPOINT, STATUS_TIMEOUT_MS).response;
    return status && status->header ? status : NULL;
}

/* A shell's ETCDCTL_ENDPOINTS usually lists all members. Keeps the one with the newest data among
 * those that have a leader. Returns why there is none, or NULL. */
static const char *choose_among_several(struct ctl *ctl)
{
    const struct strings all = ctl->options.endpoints;
    struct strings chosen = {0};
    uint64_t cluster_id = 0;
    int64_t revision = 0;
    const char *refusal = "no voter answers";
    for (unsigned i = 0; i < all.count; i++) {
        const Etcdserverpb__StatusResponse *status = status_of(ctl, all.items + i);
        if (status && !status->leader)
            refusal = arena_printf(
                &ctl->arena,
                "no member has a leader; to save what %s holds, name only that endpoint",
                all.items[i]);
        if (!status || !status->leader || status->islearner)
            continue;
        if (chosen.count && status->header->cluster_id != cluster_id)
            return "they belong to different clusters";
        if (!chosen.count || status->header->revision > revision) {
            chosen = (struct strings){all.items + i, 1};
            cluster_id = status->header->cluster_id;
            revision = status->header->revision;
        }
    }
    if (chosen.count)
        ctl->options.endpoints = chosen;
    return chosen.count ? NULL : refusal;
}

static bool reports_split_brain(struct ctl *ctl)
{
    const Coraclepb__HealthRequest request = CORACLEPB__HEALTH_REQUEST__INIT;
    const Coraclepb__HealthResponse *health =
        (const void *)ask(ctl, &client_inspect_health, &request.base, STATUS_TIMEOUT_MS).response;
    for (size_t i = 0; health && i < health->n_problems; i++)
        if (strcmp(health->problems[i]->kind, "split-brain") == 0)
            return true;
    return false;
}

/* The URL of another member of the connected one's cluster that has a leader; NULL. None counts
 * after a split brain, or with a lower revision: the connected one may have the only copy. */
static const char *find_led_member(struct ctl *ctl, const Etcdserverpb__ResponseHeader *own)
{
    if (reports_split_brain(ctl))
        return NULL;
    const Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *list =
        (const void *)ask(ctl, &client_cluster_member_list, &request.base, STATUS_TIMEOUT_MS)
            .response;
    for (size_t i = 0; list && i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        for (size_t j = 0; member->id != own->member_id && j < member->n_clienturls; j++) {
            const char *url = member->clienturls[j];
            const Etcdserverpb__StatusResponse *status =
                ctl_may_follow(ctl, url) ? status_of(ctl, &url) : NULL;
            if (status && status->leader && status->header->cluster_id == own->cluster_id &&
                status->header->revision >= own->revision)
                return url;
        }
    }
    return NULL;
}

/* Runbooks for a lost quorum save a member without a leader, so that must work. */
static const char *check_leaderless(struct ctl *ctl, const Etcdserverpb__ResponseHeader *own,
                                    const char *path)
{
    const char *endpoint = ctl->options.endpoints.items[0], *other = find_led_member(ctl, own);
    struct stat file;
    if (other)
        return arena_printf(&ctl->arena,
                            "%s has no leader, so its data may be old, but %s has one; save the "
                            "snapshot from there. To keep what this member holds, stop it, and use "
                            "`etcdutl snapshot salvage`",
                            endpoint, other);
    if (stat(path, &file) == 0 && file.st_size > 0)
        return arena_printf(&ctl->arena,
                            "%s has no leader, so its data may be older than %s; name a new file",
                            endpoint, path);
    (void)fprintf(stderr, "Warning: %s has no leader, so another member may have newer data.\n",
                  endpoint);
    return NULL;
}

/* If the member refuses the question, the snapshot's own call says why. */
static const char *check_one(struct ctl *ctl, const char *path)
{
    if (ctl_connect(ctl, ctl->options.endpoints))
        return "no connection";
    uint64_t timeout_ms = ctl_long_timeout_ms(ctl);
    if (timeout_ms == CLIENT_NO_TIMEOUT)
        ctl_report_outages(ctl);
    for (unsigned polls = 0;; polls++) {
        const struct client_result result = ctl_ask_status(ctl, CLIENT_ANY_ENDPOINT, timeout_ms);
        const Etcdserverpb__StatusResponse *status = (const void *)result.response;
        if (!status && result.local)
            return ctl_failure(ctl, &client_maintenance_status, CLIENT_ANY_ENDPOINT, &result);
        if (!status || !status->header || status->leader)
            return NULL;
        if (polls == ELECTION_POLLS)
            return check_leaderless(ctl, status->header, path);
        io_loop_run_for(ctl->loop, ELECTION_POLL_MS);
    }
}

const char *source_member_choose(struct ctl *ctl, const char *path)
{
    const struct strings all = ctl->options.endpoints;
    if (all.count <= 1)
        return check_one(ctl, path);
    const char *refusal = choose_among_several(ctl);
    return refusal
               ? arena_printf(
                     &ctl->arena,
                     "snapshot must be requested to one selected node, not multiple [%s ...]: %s",
                     all.items[0], refusal)
               : NULL;
}
