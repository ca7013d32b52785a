#include "proxy/endpoint_sync.h"

#include "base/log.h"
#include "client/follow.h"
#include "etcdserverpb.pb-c.h"

#define ENDPOINTS_MAX 256

static void take_members(struct proxy_context *proxy, const Etcdserverpb__MemberListResponse *list)
{
    const struct client_config *named = &proxy->config.members;
    const char *urls[ENDPOINTS_MAX + 1] = {0};
    unsigned count = 0;
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *member = list->members[i];
        for (size_t j = 0; j < member->n_clienturls && count < ENDPOINTS_MAX; j++) {
            const char *url = member->clienturls[j];
            /* A proxy that was not set up for TLS could not verify a secure URL. */
            bool is_secure = client_uses_tls(&(struct client_config){&url, 1});
            if (!member->islearner && client_may_follow(named, url) &&
                (!is_secure || named->tls || client_uses_tls(named)))
                urls[count++] = url;
        }
    }
    if (relay_set_endpoints(proxy->relay, urls, count))
        LOGI("set etcd endpoints by autoSync", LOG_STRS("endpoints", urls));
}

static void on_list(struct own_call *call, const void *list, struct bytes error)
{
    struct endpoint_sync *self = LIST_ENTRY(call, struct endpoint_sync, call);
    if (list)
        take_members(self->proxy, list);
    else
        LOGW("failed to sync endpoints", LOG_BYTES("error", error), LOG_PROBLEM("proxy-endpoint"));
    endpoint_sync_start(self, self->proxy);
}

void endpoint_sync_start(struct endpoint_sync *self, struct proxy_context *proxy)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    request.linearizable = true;
    self->proxy = proxy;
    own_call_start(&self->call, proxy, &client_cluster_member_list, &request.base,
                   proxy->config.sync_interval_ms, on_list);
}
