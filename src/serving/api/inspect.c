/* coraclepb.Inspect: an operator's questions to one member. */
#include "api/inspect.h"

#include "api/examine.h"
#include "api/services.h"
#include "coraclepb.pb-c.h"
#include "state/v2_tree.h"

static _Atomic int64_t jump_from, jump_to;

void inspect_note_jump(int64_t from, int64_t to)
{
    jump_from = from;
    jump_to = to;
}

/* Below the jump's end, that start was interrupted, and given up. */
int64_t inspect_shared_revision(int64_t revision)
{
    return revision >= jump_to ? jump_from : 0;
}

static void inspect_history(struct request *request, const ProtobufCMessage *message)
{
    const struct replica_view *view = front_view(request->front);
    Coraclepb__HistoryResponse response = CORACLEPB__HISTORY_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, view->mvcc->revision);
    response.header = &header;
    response.id = view->history_id;
    response.hides_v2_keys = request->access.caller.is_fenced;
    response.has_v2_store = v2_tree_has_nodes(view->mvcc);
    response.shared_revision = inspect_shared_revision(view->mvcc->revision);
    response.resumed_revision = response.shared_revision ? jump_to : 0;
    request_answer_message(request, &response.base);
}

static void inspect_health(struct request *request, const ProtobufCMessage *message)
{
    const struct replica_view *view = front_view(request->front);
    Coraclepb__HealthResponse response = examine_health(view, &request->arena);
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, view->mvcc->revision);
    response.header = &header;
    request_answer_message(request, &response.base);
}

static const struct method methods[] = {
    {.name = "Top",
     METHOD_TYPES(coraclepb__top_request, coraclepb__top_response, AUTH_RULE_ROOT),
     .run = inspect_top,
     .gateway = "/v3/coracle/top",
     .on_learner = true},
    {.name = "DiskUsage",
     METHOD_TYPES(coraclepb__disk_usage_request, coraclepb__disk_usage_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = inspect_disk_usage,
     .gateway = "/v3/coracle/du",
     .on_learner = true},
    {.name = "Examine",
     METHOD_TYPES(coraclepb__examine_request, coraclepb__examine_response, AUTH_RULE_ROOT),
     .run = inspect_examine,
     .gateway = "/v3/coracle/examine",
     .on_learner = true},
    {.name = "History",
     METHOD_TYPES(coraclepb__history_request, coraclepb__history_response, AUTH_RULE_IDENTIFIED),
     .run = inspect_history,
     .gateway = "/v3/coracle/history",
     .on_learner = true},
    {.name = "Health",
     METHOD_TYPES(coraclepb__health_request, coraclepb__health_response, AUTH_RULE_IDENTIFIED),
     .run = inspect_health,
     .gateway = "/v3/coracle/health",
     .on_learner = true},
    {0},
};

const struct service inspect_service = {.name = "coraclepb.Inspect", .methods = methods};
