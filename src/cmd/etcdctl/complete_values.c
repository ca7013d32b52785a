#include "etcdctl/complete_values.h"

#include "etcdctl/kv.h"

#include <inttypes.h>

/* Somebody is waiting at a prompt. */
#define TIMEOUT_NS       INT64_C(1000000000)
#define KEYS_PER_REQUEST 200
#define REQUESTS_MAX     50

/* Control characters would break the lines, or reach the terminal. */
static bool is_printable(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    return text.len > 0;
}

static void offer(const char *partial, struct bytes value, const char *description)
{
    if (!is_printable(value) || !bytes_has_prefix(value, bytes_str(partial)))
        return;
    bool described = is_printable(bytes_str(description));
    (void)printf("%.*s%s%s\n", (int)value.len, value.data, described ? "\t" : "",
                 described ? description : "");
}

/* The response, or NULL. */
static const void *ask(struct ctl *ctl, const struct client_method *method,
                       const ProtobufCMessage *request)
{
    const ProtobufCMessage *response;
    return ctl_call(ctl, method, request, &response) == CTL_OK ? response : NULL;
}

/* Keys complete like file names, up to the next slash. A large folder is skipped, not read. */
static void offer_keys(struct ctl *ctl, const char *partial)
{
    struct bytes prefix = bytes_str(partial), last = {0};
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = field_of_bytes(prefix.len ? prefix : BYTES_LIT("\0"));
    request.range_end = key_prefix_end(ctl, prefix);
    request.limit = KEYS_PER_REQUEST;
    request.keys_only = request.serializable = true;
    for (unsigned round = 0; round < REQUESTS_MAX; round++) {
        const Etcdserverpb__RangeResponse *response = ask(ctl, &client_kv_range, &request.base);
        const uint8_t *slash = NULL;
        for (size_t i = 0; response && i < response->n_kvs; i++) {
            struct bytes key = bytes_of_field(response->kvs[i]->key);
            slash = key.len > prefix.len ? memchr(key.data + prefix.len, '/', key.len - prefix.len)
                                         : NULL;
            if (slash)
                key.len = (size_t)(slash + 1 - key.data);
            if (!bytes_equal(key, last))
                offer(partial, key, "");
            last = key;
        }
        if (!response || !response->more)
            return;
        request.key = slash ? key_prefix_end(ctl, last) : field_of_bytes(last);
    }
}

static void offer_members(struct ctl *ctl, const char *partial)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *response =
        ask(ctl, &client_cluster_member_list, &request.base);
    for (size_t i = 0; response && i < response->n_members; i++)
        offer(partial, bytes_str(arena_printf(&ctl->arena, "%" PRIx64, response->members[i]->id)),
              response->members[i]->name);
}

static void offer_leases(struct ctl *ctl, const char *partial)
{
    Etcdserverpb__LeaseLeasesRequest request = ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const Etcdserverpb__LeaseLeasesResponse *response =
        ask(ctl, &client_lease_leases, &request.base);
    for (size_t i = 0; response && i < response->n_leases; i++)
        offer(partial, bytes_str(arena_printf(&ctl->arena, "%016" PRIx64, response->leases[i]->id)),
              "");
}

static void offer_users(struct ctl *ctl, const char *partial)
{
    Etcdserverpb__AuthUserListRequest request = ETCDSERVERPB__AUTH_USER_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthUserListResponse *response =
        ask(ctl, &client_auth_user_list, &request.base);
    for (size_t i = 0; response && i < response->n_users; i++)
        offer(partial, bytes_str(response->users[i]), "");
}

static void offer_roles(struct ctl *ctl, const char *partial)
{
    Etcdserverpb__AuthRoleListRequest request = ETCDSERVERPB__AUTH_ROLE_LIST_REQUEST__INIT;
    const Etcdserverpb__AuthRoleListResponse *response =
        ask(ctl, &client_auth_role_list, &request.base);
    for (size_t i = 0; response && i < response->n_roles; i++)
        offer(partial, bytes_str(response->roles[i]), "");
}

static const struct {
    const char *placeholder;
    void (*offer)(struct ctl *ctl, const char *partial);
} kinds[] = {
    {"<key>", offer_keys},         {"[key or prefix]", offer_keys},
    {"[range_end]", offer_keys},   {"[endkey]", offer_keys},
    {"<memberID>", offer_members}, {"<transferee-member-id>", offer_members},
    {"<leaseID>", offer_leases},   {"<user name>", offer_users},
    {"<role name>", offer_roles},
};

/* The usage line from an argument's placeholder on; "" if there is no such argument. */
static const char *placeholder_at(const char *use, unsigned position)
{
    const char *at = use + strcspn(use, "<[");
    while (*at) {
        if (!bytes_has_prefix(bytes_str(at), BYTES_LIT("[options]")) && position-- == 0)
            break;
        at += strcspn(at, *at == '<' || *at == '[' ? ">]" : " ");
        at += strspn(at, ">] ");
    }
    return at;
}

static int prepare(struct ctl *ctl)
{
    struct ctl_options *options = &ctl->options;
    if (ctl_environment(ctl))
        return CTL_ERROR;
    if (*options->user && !strchr(options->user, ':') && !*options->password)
        return CTL_ERROR;
    if (!flag_given(&ctl->flags, "command-timeout"))
        options->command_timeout_ns = options->dial_timeout_ns = TIMEOUT_NS;
    return ctl_check(ctl);
}

int complete_values(struct ctl *ctl, const struct command *command, unsigned position,
                    const char *partial)
{
    if (command->offline || *partial == '-')
        return CTL_OK;
    struct bytes placeholder = bytes_str(placeholder_at(command->use, position));
    for (unsigned i = 0; i < COUNT(kinds); i++) {
        if (!bytes_has_prefix(placeholder, bytes_str(kinds[i].placeholder)))
            continue;
        int code = prepare(ctl);
        if (code == CTL_OK)
            kinds[i].offer(ctl, partial);
        return code;
    }
    return CTL_OK;
}
