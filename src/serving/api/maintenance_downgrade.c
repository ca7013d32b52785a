/* Downgrade: whether the cluster may go down one minor version, that it shall, that it shall not.
 * The target is kept by all members; the leader sets the cluster version to it
 * (replica/cluster.c), and then members of that version can join.
 *
 * A cancel that finds nothing to cancel succeeds, as with etcd.
 * Requests are checked in the same order as in etcd. */
#include "api/kv.h"
#include "api/maintenance.h"
#include "api/propose.h"
#include "membershippb.pb-c.h"
#include "mvcc/range.h"
#include "state/ids.h"
#include "state/v2_tree.h"
#include "wire/encode.h"
#include "wire/numbers.h"

#define V2_KEYS_LOOKED_AT 4096

typedef Etcdserverpb__DowngradeRequest downgrade_request;

/* Parses X.Y or X.Y.Z. The latter may have a suffix that starts with - or +. */
static err read_target(const char *text, struct cluster_version *ret_target)
{
    size_t len = strcspn(text, "-+");
    struct bytes number = bytes_of(text, len);
    unsigned dots = 0;
    for (size_t i = 0; i < len; i++)
        dots += text[i] == '.';
    if ((text[len] && dots != 2) || !err_ok(cluster_version_parse(number, ret_target)))
        return ERR_WRONG_DOWNGRADE_VERSION_FORMAT;
    return OK;
}

static void answer(struct request *request)
{
    const struct replica_view *view = front_view(request->front);
    Etcdserverpb__DowngradeResponse response = ETCDSERVERPB__DOWNGRADE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, view->mvcc->revision);
    response.header = &header;
    response.version =
        arena_printf(&request->arena, "%u.%u", view->version.major, view->version.minor);
    request_answer_message(request, &response.base);
}

static void answer_after(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        answer(request);
}

static void propose(struct request *request, bool enabled, struct cluster_version target)
{
    char text[CLUSTER_VERSION_TEXT_MAX];
    Membershippb__DowngradeInfoSetRequest set = MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    set.enabled = enabled;
    if (enabled)
        set.ver = (char *)cluster_version_text(target, text);
    propose_body(request, ENTRY_FIELD_DOWNGRADE_INFO, wire_encode_arena(&set.base, &request->arena),
                 answer_after);
}

static err check(const struct replica_view *view, struct cluster_version target)
{
    const struct cluster_version known_from = {3, 5}; /* older members cannot apply the entry */
    struct cluster_version now = view->version;
    if (target.major != now.major || target.minor + 1 != now.minor)
        return ERR_INVALID_DOWNGRADE_TARGET_VERSION;
    if (view->members->downgrade_to.major)
        return ERR_DOWNGRADE_IN_PROCESS;
    return cluster_version_compare(now, known_from) < 0 ? ERR_NOT_CAPABLE : OK;
}

/* Looks at the first keys below the v2 API's prefix; if they are all deleted ones, assumes more. */
static bool has_v2_nodes(const struct mvcc_view *view)
{
    const struct mvcc_range_options options = {
        .span = mvcc_span_of(BYTES_LIT("\0v2/\1"), BYTES_LIT("\0v20")), .skip_count = true};
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, view->seq);
    unsigned budget = V2_KEYS_LOOKED_AT;
    enum mvcc_range_step step;
    return mvcc_range_run(&range, view, &budget, &step).code || step != MVCC_RANGE_END;
}

/* What would keep a valid downgrade from ending well; NULL: nothing. */
static const char *find_obstacle(struct request *request, struct cluster_version target)
{
    const struct replica_view *view = front_view(request->front);
    const struct member *unreached = membership_find(view->members, view->versions.unreached_id);
    char id[ID_TEXT_MAX];
    if (unreached)
        return arena_printf(&request->arena,
                            "member %s (%s) cannot be reached, and the cluster version changes "
                            "only when all members can; start it or remove it",
                            id_text(unreached->id, id), unreached->name);
    if (view->versions.lowest.minor > target.minor + 1)
        return arena_printf(&request->arena,
                            "no member runs version %u.%u; start Coracle's members with "
                            "--cluster-version-max=%u.%u",
                            view->version.major, view->version.minor, view->version.major,
                            view->version.minor);
    if (v2_tree_is_served(target) && has_v2_nodes(view->mvcc))
        return "members of etcd would not see the keys of the v2 API; stop all members and use "
               "`etcdutl export --target-version --whole-cluster`";
    return NULL;
}

static void answer_validation(struct request *request, struct cluster_version target)
{
    const char *obstacle = find_obstacle(request, target);
    if (obstacle)
        request_fail_text(
            request, GRPC_FAILED_PRECONDITION,
            bytes_str(arena_printf(&request->arena, "etcdserver: cannot downgrade: %s", obstacle)));
    else
        answer(request);
}

static void validated(struct request *request, const struct replica_reply *reply)
{
    const downgrade_request *asked = (const void *)request->message;
    struct cluster_version target;
    err e = reply->result.error;
    if (err_ok(e))
        e = read_target(asked->version, &target);
    if (err_ok(e))
        e = check(front_view(request->front), target);
    if (e.code)
        request_fail(request, e);
    else if (asked->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE)
        propose(request, true, target);
    else
        answer_validation(request, target);
}

static void canceled(struct request *request, const struct replica_reply *reply)
{
    bool under_way = front_view(request->front)->members->downgrade_to.major != 0;
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else if (under_way)
        propose(request, false, (struct cluster_version){0, 0});
    else
        answer(request);
}

void maintenance_downgrade(struct request *request, const ProtobufCMessage *message)
{
    const downgrade_request *asked = (const void *)message;
    bool cancels = asked->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL;
    bool knows = cancels ||
                 asked->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE ||
                 asked->action == ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE;
    struct cluster_version target;
    err e = knows ? OK : ERR_UNKNOWN_METHOD;
    if (err_ok(e) && !cancels)
        e = read_target(asked->version, &target);
    if (err_ok(e) && front_view(request->front)->version.major == 0)
        e = ERR_CLUSTER_VERSION_UNAVAILABLE;
    if (e.code)
        request_fail(request, e);
    else
        front_read_barrier(request->front, request, cancels ? canceled : validated);
}
