#include "etcdctl/endpoint.h"

#include "base/clock.h"
#include "wire/json_writer.h"

const struct flag endpoint_flags[] = {
    BOOL_FLAG(struct endpoint_options, cluster, "cluster",
              "use all endpoints from the member list"),
    {0},
};

unsigned endpoint_urls_of(const struct ctl *ctl, const Etcdserverpb__Member *member,
                          const char **ret_urls)
{
    unsigned count = 0;
    for (size_t i = 0; i < member->n_clienturls; i++)
        if (ctl_may_follow(ctl, member->clienturls[i]))
            ret_urls[count++] = member->clienturls[i];
    if (count == 0 && member->n_clienturls)
        ret_urls[count++] = member->clienturls[0];
    return count;
}

static int cluster_endpoints(struct ctl *ctl, struct strings *ret_endpoints)
{
    Etcdserverpb__MemberListRequest message = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    message.linearizable = true;
    const struct client_request request = {
        .method = &client_cluster_member_list,
        .message = &message.base,
        .timeout_ms = ctl_timeout_ms(ctl),
        .endpoint = CLIENT_ANY_ENDPOINT,
        .arena = &ctl->arena,
    };
    int code = ctl_connect(ctl, ctl->options.endpoints);
    if (code)
        return code;
    struct client_result result = client_call_wait(ctl->client, &request);
    if (result.status != GRPC_OK)
        return ctl_fail(CTL_ERROR, "failed to fetch endpoints from etcd cluster member list: %s",
                        ctl_failure(ctl, request.method, request.endpoint, &result));
    const Etcdserverpb__MemberListResponse *list =
        (const Etcdserverpb__MemberListResponse *)result.response;
    size_t capacity = 0;
    unsigned count = 0;
    for (size_t i = 0; i < list->n_members; i++)
        capacity += list->members[i]->n_clienturls;
    const char **urls = ARENA_ARRAY(&ctl->arena, const char *, capacity);
    for (size_t i = 0; i < list->n_members; i++)
        count += endpoint_urls_of(ctl, list->members[i], urls + count);
    *ret_endpoints = (struct strings){urls, count};
    return CTL_OK;
}

int endpoint_list(struct ctl *ctl, const struct endpoint_options *options,
                  struct strings *ret_endpoints)
{
    if (options->cluster)
        return cluster_endpoints(ctl, ret_endpoints);
    *ret_endpoints = ctl->options.endpoints;
    return CTL_OK;
}

int endpoint_round_begin(struct ctl *ctl, const struct endpoint_options *options,
                         struct endpoint_round *ret_round)
{
    struct strings endpoints = {0};
    int code = endpoint_list(ctl, options, &endpoints);
    return code ? code : endpoint_round_begin_at(ctl, endpoints, ret_round);
}

int endpoint_round_begin_at(struct ctl *ctl, struct strings endpoints,
                            struct endpoint_round *ret_round)
{
    int code = ctl_connect(ctl, endpoints);
    if (code)
        return code;
    *ret_round = (struct endpoint_round){
        .ctl = ctl,
        .answers = ARENA_ARRAY(&ctl->arena, struct endpoint_answer, endpoints.count),
        .count = endpoints.count,
        .left = endpoints.count,
    };
    for (unsigned i = 0; i < endpoints.count; i++)
        ret_round->answers[i] = (struct endpoint_answer){
            .endpoint = endpoints.items[i], .index = i, .round = ret_round};
    return CTL_OK;
}

void endpoint_ask(struct endpoint_answer *answer, const struct client_method *method,
                  const ProtobufCMessage *message,
                  void (*done)(void *answer, const struct client_result *result))
{
    struct ctl *ctl = answer->round->ctl;
    const struct client_request request = {
        .method = method,
        .message = message,
        .timeout_ms = ctl_timeout_ms(ctl),
        .endpoint = (int)answer->index,
        .read = true,
        .arena = &ctl->arena,
        .done = done,
        .ctx = answer,
    };
    if (!answer->begun_ns)
        answer->begun_ns = clock_mono_ns();
    (void)client_call_start(ctl->client, &request);
}

void endpoint_over(struct endpoint_answer *answer)
{
    struct endpoint_round *round = answer->round;
    answer->over = true;
    if (--round->left == 0)
        io_loop_stop(round->ctl->loop);
}

void endpoint_wait(struct endpoint_round *round)
{
    while (round->left > 0)
        io_loop_run(round->ctl->loop);
}

static void on_answer(void *ctx, const struct client_result *result)
{
    struct endpoint_answer *answer = ctx;
    answer->result = *result;
    endpoint_over(answer);
}

void endpoint_ask_all_quietly(struct endpoint_round *round, const struct client_method *method,
                              const ProtobufCMessage *message)
{
    io_loop_refresh(round->ctl->loop);
    round->left = round->count;
    for (unsigned i = 0; i < round->count; i++)
        endpoint_ask(&round->answers[i], method, message, on_answer);
    endpoint_wait(round);
}

void endpoint_log_failure(struct endpoint_answer *answer, const struct client_method *method)
{
    struct ctl *ctl = answer->round->ctl;
    const char *plain =
        unreachable_text(ctl->client, (int)answer->index, &answer->result, &ctl->arena);
    answer->is_reported = plain != NULL;
    if (plain)
        (void)ctl_fail(CTL_ERROR, "%s", plain);
    else
        ctl_log_failure(ctl, method->path, &answer->result);
}

void endpoint_ask_all(struct endpoint_round *round, const struct client_method *method,
                      const ProtobufCMessage *message)
{
    endpoint_ask_all_quietly(round, method, message);
    for (unsigned i = 0; i < round->count; i++)
        if (round->answers[i].result.status != GRPC_OK)
            endpoint_log_failure(&round->answers[i], method);
}

void endpoint_print_json(const struct endpoint_round *round, const char *name)
{
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    for (unsigned i = 0; i < round->count; i++) {
        const struct endpoint_answer *answer = &round->answers[i];
        if (!answer->result.response)
            continue;
        if (!out.len)
            json_begin_array(&json, NULL);
        json_begin_object(&json, NULL);
        json_put_text(&json, "Endpoint", answer->endpoint);
        json_put_message(&json, name, answer->result.response);
        json_end_object(&json);
    }
    if (out.len)
        json_end_array(&json);
    else
        json_put_null(&json, NULL);
    json_print_line(&json, stdout);
}
