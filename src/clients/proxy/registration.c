#include "proxy/registration.h"

#include "base/check.h"
#include "base/log.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/namespace.h"
#include "wire/binary.h"
#include "wire/encode.h"
#include "wire/json_scan.h"
#include "wire/json_writer.h"

#include <sys/utsname.h>

#define RETRY_MS       500
#define JSON_DEPTH_MAX 16

static struct bytes host_name(struct arena *arena)
{
    struct utsname host;
    CHECK(uname(&host) == 0);
    return arena_copy(arena, bytes_str(host.nodename));
}

/* ---- keeping the key -------------------------------------------------------------------- */

static struct bytes record_of(const char *url, struct arena *arena)
{
    AUTO(buf_done) struct buf metadata = {0};
    AUTO(buf_done) struct buf out = {0};
    struct json_writer json = json_writer_of(&out);
    CHECK(err_ok(
        json_write_pair("name", arena_copy_str(arena, host_name(arena)), WIRE_JSON_GO, &metadata)));
    json_begin_object(&json, NULL);
    json_put_int(&json, "Op", 0);
    json_put_text(&json, "Addr", url);
    json_put_string(&json, "Metadata", buf_bytes(&metadata));
    json_end_object(&json);
    return arena_copy(arena, buf_bytes(&out));
}

static struct registration *registration_of(struct own_call *call)
{
    return LIST_ENTRY(call, struct registration, call);
}

static void grant(struct registration *self, uint64_t delay_ms);
static void renew(struct registration *self, bool soon);

static void begin_again(struct registration *self, struct bytes error)
{
    LOGW("failed to register the proxy; trying again", LOG_BYTES("error", error),
         LOG_PROBLEM("proxy-endpoint"));
    grant(self, RETRY_MS);
}

static void on_renewed(struct own_call *call, const void *response, struct bytes error)
{
    const Etcdserverpb__LeaseKeepAliveResponse *renewed = response;
    if (renewed && renewed->ttl <= 0)
        begin_again(registration_of(call), bytes_str(err_text(ERR_LEASE_NOT_FOUND)));
    else
        renew(registration_of(call), !renewed);
}

static void renew(struct registration *self, bool soon)
{
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    uint64_t delay_ms = soon ? RETRY_MS : (uint64_t)self->proxy->config.resolver_ttl_s * 1000 / 3;
    request.id = self->lease;
    own_call_start(&self->call, self->proxy, &client_lease_keep_alive, &request.base, delay_ms,
                   on_renewed);
}

static void on_put(struct own_call *call, const void *response, struct bytes error)
{
    struct registration *self = registration_of(call);
    if (!response) {
        begin_again(self, error);
        return;
    }
    LOGI("registered session with lease", LOG_STR("addr", self->proxy->config.advertise_url),
         LOG_INT("lease-ttl", self->proxy->config.resolver_ttl_s));
    renew(self, false);
}

static void on_granted(struct own_call *call, const void *response, struct bytes error)
{
    struct registration *self = registration_of(call);
    const struct grpc_proxy_config *config = &self->proxy->config;
    struct arena *arena = &self->proxy->scratch;
    if (!response) {
        begin_again(self, error);
        return;
    }
    const char *key = arena_printf(arena, "%s/%s", config->resolver_prefix, config->advertise_url);
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = field_of_bytes(bytes_str(key));
    put.value = field_of_bytes(record_of(config->advertise_url, arena));
    put.lease = self->lease = ((const Etcdserverpb__LeaseGrantResponse *)response)->id;
    namespace_enter(config->namespace, &put.base, arena);
    own_call_start(call, self->proxy, &client_kv_put, &put.base, 0, on_put);
}

static void grant(struct registration *self, uint64_t delay_ms)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = self->proxy->config.resolver_ttl_s;
    own_call_start(&self->call, self->proxy, &client_lease_grant, &request.base, delay_ms,
                   on_granted);
}

void registration_start(struct registration *self, struct proxy_context *proxy)
{
    self->proxy = proxy;
    grant(self, 0);
}

/* ---- MemberList ------------------------------------------------------------------------- */

static Etcdserverpb__Member *member_new(struct bytes name, struct bytes url, struct arena *arena)
{
    Etcdserverpb__Member *member = ARENA_NEW(arena, Etcdserverpb__Member);
    *member = (Etcdserverpb__Member)ETCDSERVERPB__MEMBER__INIT;
    member->name = wire_string_of(arena, name);
    member->n_clienturls = 1;
    member->clienturls = ARENA_NEW(arena, char *);
    member->clienturls[0] = wire_string_of(arena, url);
    return member;
}

static struct bytes member_list(Etcdserverpb__Member **members, size_t count, struct arena *arena)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__MemberListResponse list = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    list.header = &header;
    list.members = members;
    list.n_members = count;
    return wire_encode_arena(&list.base, arena);
}

struct bytes registration_own_member(const struct grpc_proxy_config *config, struct arena *arena)
{
    Etcdserverpb__Member *member =
        member_new(host_name(arena), bytes_str(config->advertise_url), arena);
    return member_list(&member, 1, arena);
}

struct bytes registration_range(const struct grpc_proxy_config *config, struct arena *arena)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct bytes prefix = bytes_str(arena_printf(arena, "%s/", config->resolver_prefix));
    range.key = field_of_bytes(prefix);
    range.range_end = field_of_bytes(namespace_end(prefix, arena));
    range.serializable = true;
    namespace_enter(config->namespace, &range.base, arena);
    return wire_encode_arena(&range.base, arena);
}

static err find_string(struct bytes object, const char *name, struct arena *arena,
                       struct bytes *ret_text)
{
    struct builder builder = builder_of(arena, NULL, object.len);
    struct json_scan scan = {object.data, bytes_end(object), &builder};
    bool more;
    TRY(json_take(&scan, '{'));
    TRY(json_first(&scan, '}', &more));
    while (more) {
        struct bytes key;
        TRY(json_string(&scan, &key));
        TRY(json_take(&scan, ':'));
        if (bytes_equal(key, bytes_str(name)))
            return json_string(&scan, ret_text);
        TRY(json_skip(&scan, JSON_DEPTH_MAX));
        TRY(json_more(&scan, '}', &more));
    }
    return ERR_NOT_FOUND;
}

err registration_members(struct arena *arena, struct bytes *response)
{
    Etcdserverpb__RangeResponse *range;
    TRY(wire_decode(&etcdserverpb__range_response__descriptor, *response, arena, NULL,
                    WIRE_OUT(&range), NULL));
    Etcdserverpb__Member **members = ARENA_ARRAY(arena, Etcdserverpb__Member *, range->n_kvs);
    size_t count = 0;
    for (size_t i = 0; i < range->n_kvs; i++) {
        struct bytes value = bytes_of_field(range->kvs[i]->value), address, metadata, name;
        if (!err_ok(find_string(value, "Addr", arena, &address)))
            continue;
        if (!err_ok(find_string(value, "Metadata", arena, &metadata)) ||
            !err_ok(find_string(metadata, "name", arena, &name)))
            name = BYTES_LIT("");
        members[count++] = member_new(name, address, arena);
    }
    *response = member_list(members, count, arena);
    return OK;
}
