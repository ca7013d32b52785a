#include "api/quota.h"

#include "state/request.h"

/* member_id 0: for any member. */
static bool is_raised(const struct replica_view *view, uint64_t member_id)
{
    for (size_t i = 0; i < view->alarms->count; i++) {
        if (view->alarms->items[i].type == ALARM_NOSPACE &&
            (!member_id || view->alarms->items[i].member_id == member_id))
            return true;
    }
    return false;
}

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
    bool is_judged = cost > 0 && !view->declines;
    /* Apply would refuse it too, but its entry would use up the log's last room. */
    if (is_judged && view->disk_full && is_raised(view, view->member_id)) {
        request_fail(request, ERR_NO_SPACE);
        return false;
    }
    if (!is_judged || front->config.quota_bytes <= 0 ||
        view->size_in_use_bytes + view->uncounted_bytes + cost < front->config.quota_bytes ||
        (front->config.waits_for_room && !is_raised(view, 0))) {
        request->needs_room = cost > 0;
        return true;
    }
    if (is_raised(view, view->member_id)) {
        request_fail(request, ERR_NO_SPACE);
        return false;
    }
    uint64_t id = front_next_id(front);
    struct bytes alarm = request_alarm(&request->arena, id, view->member_id, ALARM_NOSPACE, true);
    uint8_t *at = front_propose(front, request, id, alarm.len, refused);
    memcpy(at, alarm.data, alarm.len);
    return false;
}
