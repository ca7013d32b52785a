#include "ctl_v2/v2.h"
#include "etcdctl/cluster.h"

const struct flag cluster_health_flags[] = {
    {"forever", 'f', FLAG_BOOL, "false", offsetof(struct health_v2_options, forever),
     "check again every 10 seconds"},
    {0},
};

int command_run_cluster_health(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct health_v2_options *options = opaque;
    if (ctl_tls(ctl))
        return CTL_BAD_ARGS;
    struct v2 v2 = {
        .tls = ctl->tls,
        .endpoints = ctl->options.endpoints,
        .timeout_ms = (uint64_t)ctl->options.dial_timeout_ns / 1000000 + 1,
        .total_timeout_ms = UINT32_MAX,
        .arena = &ctl->arena,
    };
    if (ctl->options.user[0] || ctl->options.auth_jwt_token[0]) {
        int failed = ctl_client(ctl);
        if (failed)
            return failed;
        v2.authorization = client_token(ctl->client);
    }
    return v2_cluster_health(&v2, options->forever);
}
