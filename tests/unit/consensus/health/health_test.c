/* The tracker of health, with every pair of troubles at every pair of members. */
#include "health/arbiter.h"
#include "health/quorum.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Stated here again, so that a wrong row of the table fails. */
#define NO_VOTE                                                                       \
    (TROUBLE_UNREACHABLE | TROUBLE_SILENT | TROUBLE_MAY_LEAVE | TROUBLE_SPLIT_BRAIN | \
     TROUBLE_NO_LEADER | TROUBLE_ROLLED_BACK | TROUBLE_FENCED)
#define NO_WRITE (NO_VOTE | TROUBLE_DISK_FULL | TROUBLE_LOG_STALLED | TROUBLE_STOPPING)

/* With one learner. A member's ID is its position plus one. */
static struct health_cluster cluster_of(size_t voters)
{
    struct health_cluster cluster = {.count = voters + 1};
    for (size_t i = 0; i < cluster.count; i++)
        cluster.members[i] = (struct health_member){
            .id = i + 1, .is_voter = i < voters, .has_started = true, .is_settled = true};
    return cluster;
}

static bool works(const struct health_cluster *cluster, unsigned fatal)
{
    int lead = 0;
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->members[i].is_voter)
            lead += cluster->members[i].troubles & fatal ? -1 : 1;
    return lead > 0;
}

static struct health_cluster after(struct health_cluster cluster, enum health_step step, size_t at)
{
    if (step == HEALTH_ADD_VOTER || step == HEALTH_ADD_LEARNER)
        cluster.members[cluster.count++] = (struct health_member){
            .troubles = TROUBLE_UNREACHABLE, .is_voter = step == HEALTH_ADD_VOTER};
    else if (step == HEALTH_STOP)
        cluster.members[at].troubles |= TROUBLE_UNREACHABLE;
    else
        cluster.members[at].is_voter = step == HEALTH_PROMOTE;
    return cluster;
}

static void check_step(const struct health_cluster *cluster, enum health_step step, size_t at)
{
    const struct health_cluster next = after(*cluster, step, at);
    bool is_approved = health_keeps_quorum(cluster, step, at + 1);
    bool grows_from_one = step == HEALTH_ADD_VOTER && cluster->count == 2;
    bool removes_absent = step == HEALTH_REMOVE && (cluster->members[at].troubles & NO_VOTE);
    if (grows_from_one || removes_absent || works(&next, NO_WRITE))
        assert_true(is_approved);
    else if (works(cluster, NO_WRITE) || (works(cluster, NO_VOTE) && !works(&next, NO_VOTE)))
        assert_false(is_approved);
    if (!is_approved)
        assert_false(err_ok(health_check_strictly(cluster, step, at + 1)));
}

static void check_pair(size_t voters, unsigned first, unsigned second)
{
    for (size_t a = 0; a <= voters; a++) {
        for (size_t b = a; b <= voters; b++) {
            struct health_cluster cluster = cluster_of(voters);
            cluster.members[a].troubles |= first;
            cluster.members[b].troubles |= second;
            for (enum health_step step = 0; step <= HEALTH_STOP; step++)
                for (size_t at = 0; at <= voters; at++)
                    check_step(&cluster, step, at);
        }
    }
}

static void a_step_is_refused_just_if_it_costs_the_quorum(void **ctx)
{
    for (size_t voters = 1; voters <= 5; voters++)
        for (unsigned i = 0; i < TROUBLE_COUNT; i++)
            for (unsigned j = 0; j < TROUBLE_COUNT; j++)
                check_pair(voters, 1u << i, 1u << j);
}

static void one_of_two_full_members_may_be_removed(void **ctx)
{
    struct health_cluster cluster = cluster_of(3);
    cluster.members[0].troubles = cluster.members[1].troubles = TROUBLE_DISK_FULL;
    assert_int_equal(health_margin(&cluster, NOT_HEALTHY, 0), -1);
    assert_int_equal(health_check_strictly(&cluster, HEALTH_REMOVE, 1).code, 0);
    assert_int_equal(health_check_strictly(&cluster, HEALTH_REMOVE, 3).code, ERR_UNHEALTHY_);
}

static void a_member_and_its_peers_agree_whether_it_is_healthy(void **ctx)
{
    for (unsigned own = 0; own < 1u << TROUBLE_COUNT; own += TROUBLE_DISK_FULL) {
        unsigned reported = troubles_of_condition(bytes_str(troubles_condition(own)));
        assert_int_equal(troubles_imply(reported, NOT_HEALTHY), troubles_imply(own, NOT_HEALTHY));
    }
    assert_int_equal(troubles_of_condition(BYTES_NONE), 0);
    assert_int_equal(troubles_of_condition(BYTES_LIT("of-a-later-release")), TROUBLE_BEHIND);
}

static void a_handover_delays_no_stronger_one(void **ctx)
{
    for (enum handover_reason first = 0; first < HANDOVER_OPERATOR; first++) {
        struct arbiter arbiter = {0};
        arbiter_record(&arbiter, first, 1000, 0);
        for (enum handover_reason next = 0; next < HANDOVER_REASON_COUNT; next++) {
            assert_int_equal(arbiter_allows(&arbiter, next, false, 2000), next > first);
            assert_int_equal(arbiter_allows(&arbiter, next, true, 500), next >= HANDOVER_OPERATOR);
            assert_true(arbiter_allows(&arbiter, next, false, 30000));
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_step_is_refused_just_if_it_costs_the_quorum),
        cmocka_unit_test(one_of_two_full_members_may_be_removed),
        cmocka_unit_test(a_member_and_its_peers_agree_whether_it_is_healthy),
        cmocka_unit_test(a_handover_delays_no_stronger_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
