#include "api/quota.h"

#include "state/alarms.h"
#include "state/request.h"

/* The request fails whether or not the alarm could be raised. */
static void refused(struct request *request, const struct replica_reply *reply)
{
    (void)reply;
    request_fail(request, ERR_NO_SPACE);
}

bool quota_admits(struct request *request, int64_t cost)
{
    struct front *front = request->front;
    const struct replica_view *view = front_view(front);
    /* A member that declines writes knows only old sizes and alarms, so the core answers. */
    bool is_checked = cost > 0 && !view->declines;
    /* Apply would refuse it too, but its entry would use up the log's last space. */
    if (is_checked && view->disk_full && alarms_has(view->alarms, ALARM_NOSPACE, view->member_id)) {
        request_fail(request, ERR_NO_SPACE);
        return false;
    }
    if (!is_checked || front->config.quota_bytes <= 0 ||
        view->size_in_use_bytes + view->uncounted_bytes + cost < front->config.quota_bytes ||
        (front->config.waits_for_space && !alarms_has(view->alarms, ALARM_NOSPACE, 0))) {
        request->needs_space = cost > 0;
        return true;
    }
    if (alarms_has(view->alarms, ALARM_NOSPACE, view->member_id)) {
        request_fail(request, ERR_NO_SPACE);
        return false;
    }
    uint64_t id = front_next_id(front);
    struct bytes alarm = request_quota_alarm(&request->arena, id, view->member_id);
    uint8_t *at = front_propose(front, request, id, alarm.len, refused);
    memcpy(at, alarm.data, alarm.len);
    return false;
}
