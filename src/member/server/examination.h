/* The running member's part in the doctor: it answers the pages of the peer port and the call
 * Examine, and logs once if a member that connects has other settings.
 * Thread: the core's.  Owns: the examiner of the present life. */
#pragma once

#include "config/config.h"
#include "peer/examiner.h"
#include "server/life.h"
#include "server/member_tls.h"

struct examination {
    const struct config *config;
    const struct jwt *jwt;
    const struct member_tls *tls;
    struct life *life;
    struct peer_examiner *examiner; /* NULL between lives */
    /* What was last logged of a member, so that a link that comes and goes does not repeat it. */
    struct {
        uint64_t member_id;
        uint32_t checksum;
    } reported[MEMBERS_MAX];
    unsigned reported_next;
};

/* Before the fronts run. It must not move, and must outlive the loop's last task. */
void examination_init(struct examination *self, const struct config *config, const struct jwt *jwt,
                      const struct member_tls *tls, struct io_loop *loop);
void examination_start(struct examination *self, struct life *life);
/* Before the life is stopped. Harmless if it has not started. */
void examination_stop(struct examination *self);
