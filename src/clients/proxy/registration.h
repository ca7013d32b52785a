/* How clients learn of proxies: MemberList names them in place of the cluster's members.
 * With --resolver-prefix each proxy keeps a key on a lease, in the form of etcd's gRPC naming:
 *
 *     PREFIX/ADDRESS = {"Op":0,"Addr":"ADDRESS","Metadata":"{\"name\":\"HOST\"}"}
 *
 * Thread: the loop's. Messages are encoded, and live in the arena. */
#pragma once

#include "proxy/own_call.h"

struct registration {
    struct own_call call; /* stopping it lets the lease run out */
    struct proxy_context *proxy;
    int64_t lease;
};

/* Writes the key, keeps it alive, and writes it again if its lease is lost. */
void registration_start(struct registration *self, struct proxy_context *proxy);

/* A MemberListResponse with this proxy alone. */
struct bytes registration_own_member(const struct grpc_proxy_config *config, struct arena *arena);
/* The RangeRequest for all registered proxies. */
struct bytes registration_range(const struct grpc_proxy_config *config, struct arena *arena);
/* Turns its response into a MemberListResponse. Values without an address are left out.
 * Fails: as wire_decode. */
err registration_members(struct arena *arena, struct bytes *response);
