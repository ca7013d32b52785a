/* defrag: one endpoint after the other, since a member may stop serving while it is at it. */
#include "etcdctl/endpoint.h"

#include "base/clock.h"
#include "base/duration.h"

const struct flag defrag_flags[] = {
    BOOL_FLAG(struct endpoint_options, cluster, "cluster",
              "use all endpoints from the member list"),
    {0},
};

/* The work has no time limit, but a member that is down must not hold up the others for ever. */
static uint64_t timeout_ms_for(struct ctl *ctl, unsigned index)
{
    uint64_t timeout_ms = ctl_long_timeout_ms(ctl);
    bool is_down =
        timeout_ms == CLIENT_NO_TIMEOUT &&
        ctl_ask_status(ctl, (int)index, ctl_timeout_ms(ctl)).status == GRPC_DEADLINE_EXCEEDED;
    return is_down ? ctl_timeout_ms(ctl) : timeout_ms;
}

static bool defrag(struct ctl *ctl, unsigned index)
{
    static const Etcdserverpb__DefragmentRequest message = ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    const struct client_request request = {
        .method = &client_maintenance_defragment,
        .message = &message.base,
        .timeout_ms = timeout_ms_for(ctl, index),
        .endpoint = (int)index,
    };
    const ProtobufCMessage *response = NULL;
    const char *endpoint = client_endpoint(ctl->client, index), *error = "";
    char took[DURATION_TEXT_MAX];
    uint64_t begun_ns = clock_mono_ns();
    int code = ctl_try(ctl, &request, &response, &error);
    (void)duration_text((int64_t)(clock_mono_ns() - begun_ns), took);
    if (code)
        (void)fprintf(stderr, "Failed to defragment etcd member[%s]. took %s. (%s)\n", endpoint,
                      took, error);
    else
        (void)printf("Finished defragmenting etcd member[%s]. took %s\n", endpoint, took);
    (void)fflush(stdout);
    return code == CTL_OK;
}

int command_run_defrag(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct endpoint_options *options = opaque;
    struct strings endpoints;
    unsigned failures = 0;
    int code = endpoint_list(ctl, options, &endpoints);
    if (!code)
        code = ctl_connect(ctl, endpoints);
    if (!code)
        code = ctl_log_in(ctl);
    if (code)
        return code;
    for (unsigned i = 0; i < endpoints.count; i++)
        failures += !defrag(ctl, i);
    return failures ? CTL_ERROR : CTL_OK;
}
