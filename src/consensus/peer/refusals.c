#include "peer/refusals.h"

#include "base/crc.h"

bool refusals_should_log(struct refusals *self, const struct peer_notice *notice, uint64_t now_ms)
{
    const struct refusal refusal = {
        .kind = notice->kind,
        .urls_crc = crc32c((uint32_t)notice->their_origin.digest, notice->urls),
        .id = notice->kind == PEER_NOTICE_CLUSTER_MISMATCH ? notice->theirs : notice->peer,
        .quiet_until_ms = now_ms + REFUSAL_REPEAT_MS,
    };
    struct refusal *unused = NULL;
    for (struct refusal *at = self->recent; at < self->recent + REFUSALS_MAX; at++) {
        if (at->quiet_until_ms <= now_ms)
            unused = at;
        else if (at->kind == refusal.kind && at->urls_crc == refusal.urls_crc &&
                 at->id == refusal.id)
            return false;
    }
    if (unused)
        *unused = refusal;
    return unused != NULL;
}
