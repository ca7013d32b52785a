#include "proxy/methods.h"

#include "base/array.h"
#include "etcdserverpb.pb-c.h"
#include "v3electionpb.pb-c.h"
#include "v3lockpb.pb-c.h"

#define MESSAGES_OF(package, name) \
    &package##__##name##_request__descriptor, &package##__##name##_response__descriptor
#define MESSAGES(name) MESSAGES_OF(etcdserverpb, name)

/* A path that ends with '/' stands for the other methods of its service. KV, Watch, Lock and
 * Election have no such row, because a method that the proxy does not know would reach keys outside
 * its namespace. */
static const struct proxy_method methods[] = {
    {"/etcdserverpb.KV/Range", PROXY_READS, MESSAGES(range)},
    {"/etcdserverpb.KV/Put", PROXY_WRITES_KEYS, MESSAGES(put)},
    {"/etcdserverpb.KV/Txn", PROXY_WRITES_KEYS, MESSAGES(txn)},
    {"/etcdserverpb.KV/DeleteRange", PROXY_WRITES_KEYS, MESSAGES(delete_range)},
    {"/etcdserverpb.KV/Compact", PROXY_WRITES_ANY},
    {"/etcdserverpb.KV/RangeStream", PROXY_READS | PROXY_STREAMS,
     &etcdserverpb__range_request__descriptor, &etcdserverpb__range_stream_response__descriptor},
    {"/etcdserverpb.Watch/Watch", 0, MESSAGES(watch)},
    {"/etcdserverpb.Lease/LeaseKeepAlive", 0, MESSAGES(lease_keep_alive)},
    {"/etcdserverpb.Lease/LeaseTimeToLive", PROXY_READS, MESSAGES(lease_time_to_live)},
    {"/etcdserverpb.Lease/LeaseLeases", PROXY_READS | PROXY_UNCONFINED},
    {"/etcdserverpb.Lease/LeaseGrant", 0},
    {"/etcdserverpb.Lease/", PROXY_WRITES_ANY},
    {"/etcdserverpb.Cluster/MemberList", PROXY_READS, MESSAGES(member_list)},
    {"/etcdserverpb.Cluster/", PROXY_UNCONFINED}, /* a member gets all keys */
    {"/etcdserverpb.Maintenance/Status", PROXY_READS},
    {"/etcdserverpb.Maintenance/Snapshot", PROXY_READS | PROXY_STREAMS | PROXY_UNCONFINED},
    {"/etcdserverpb.Maintenance/", 0},
    {"/etcdserverpb.Auth/Authenticate", PROXY_READS},
    {"/etcdserverpb.Auth/", PROXY_WRITES_ANY},
    {"/v3lockpb.Lock/Lock", PROXY_WRITES_ANY | PROXY_WAITS, MESSAGES_OF(v3lockpb, lock)},
    {"/v3lockpb.Lock/Unlock", PROXY_WRITES_ANY, MESSAGES_OF(v3lockpb, unlock)},
    {"/v3electionpb.Election/Campaign", PROXY_WRITES_ANY | PROXY_WAITS,
     MESSAGES_OF(v3electionpb, campaign)},
    {"/v3electionpb.Election/Observe", PROXY_READS | PROXY_STREAMS | PROXY_WAITS,
     MESSAGES_OF(v3electionpb, leader)},
    {"/v3electionpb.Election/Leader", PROXY_READS, MESSAGES_OF(v3electionpb, leader)},
    {"/v3electionpb.Election/Proclaim", PROXY_WRITES_ANY, MESSAGES_OF(v3electionpb, proclaim)},
    {"/v3electionpb.Election/Resign", PROXY_WRITES_ANY, MESSAGES_OF(v3electionpb, resign)},
    {"/coraclepb.Inspect/", PROXY_READS | PROXY_UNCONFINED},
    {"/grpc.health.v1.Health/Watch", PROXY_READS | PROXY_STREAMS | PROXY_WAITS},
    {"/grpc.health.v1.Health/", PROXY_READS},
};

const struct proxy_method *proxy_method_find(struct bytes path)
{
    for (size_t i = 0; i < COUNT(methods); i++) {
        struct bytes row = bytes_str(methods[i].path);
        if (row.data[row.len - 1] == '/' ? bytes_has_prefix(path, row) : bytes_equal(path, row))
            return &methods[i];
    }
    return NULL;
}
