/* Every combination of facts, against the rules of datadir/start_table.h. The first half says what
 * an action needs, and the second what a member must not be denied. */
#include "datadir/start_table.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define HAS(flag) ((f.flags & FACT_##flag) != 0)

static bool is_empty(struct start_facts f)
{
    return f.log == PART_ABSENT && f.store == PART_ABSENT && f.marker == MARKER_NONE;
}

static bool trusts_log(struct start_facts f)
{
    return f.log == PART_INTACT && f.marker != MARKER_CLEARED &&
           (f.marker != MARKER_LOST || HAS(FORCES));
}

static bool is_checked(struct start_facts f)
{
    return f.log != PART_FOREIGN && f.store != PART_FOREIGN && f.log != PART_UNREADABLE &&
           f.store != PART_UNREADABLE && !HAS(ERROR_MAY_PASS);
}

static bool is_safe(struct start_facts f, enum start_action action)
{
    if (!is_checked(f))
        return action == START_REFUSE || action == START_WAIT;
    bool keeps_id = trusts_log(f) && !HAS(OBJECTION);
    bool is_open = keeps_id && f.store == PART_INTACT && !HAS(RECEIVED) && !HAS(ETCD_IS_NEWER);
    bool jumps = HAS(FORCES) && HAS(JUMPS);
    bool replaces = !trusts_log(f) && HAS(MAY_REPLACE) && !HAS(FORCES);
    bool is_listed = f.peers == PEERS_KNOWN || f.peers == PEERS_ADDED || f.peers == PEERS_NEW;
    bool is_unknown = f.peers == PEERS_NOBODY || f.peers == PEERS_SILENT || f.peers == PEERS_NEW;
    switch (action) {
    case START_REFUSE:
        return true;
    case START_WAIT:
        return f.peers == PEERS_SILENT || HAS(REPAIRED_LATELY);
    case START_SURVEY:
        return f.peers == PEERS_UNASKED;
    case START_RUN:
        return is_open && !jumps;
    case START_JUMP:
        return is_open && jumps;
    case START_TAKE_OVER:
        return keeps_id && HAS(ETCD_IS_NEWER);
    case START_INSTALL:
        return keeps_id && HAS(RECEIVED);
    case START_REBUILD:
        return keeps_id && HAS(LOG_SUFFICES) &&
               (f.store == PART_ABSENT || (f.store == PART_DAMAGED && HAS(MAY_REPAIR)));
    case START_RESYNC:
        return keeps_id && f.store != PART_INTACT && HAS(MAY_REPAIR) && HAS(PEERS_SUFFICE) &&
               !HAS(FORCES) && !HAS(REPAIRED_LATELY) && (is_listed || f.peers == PEERS_NOBODY);
    case START_DISCOVER:
        return is_empty(f) && HAS(DISCOVERS);
    case START_BOOTSTRAP:
        return is_empty(f) && HAS(BOOTSTRAPS) && !HAS(OBJECTION) &&
               (is_unknown || HAS(OTHER_CLUSTER)) && !(replaces && f.peers == PEERS_SILENT);
    case START_JOIN:
        return is_empty(f) && f.peers == PEERS_ADDED && !HAS(OBJECTION);
    case START_CLAIM:
        return replaces && is_listed && f.marker != MARKER_CLEARED && !HAS(REPAIRED_LATELY);
    case START_QUARANTINE:
        return replaces && HAS(CLAIM_ACCEPTED) && f.marker != MARKER_CLEARED;
    case START_REJOIN:
        return replaces && f.marker == MARKER_CLEARED && (is_listed || f.peers == PEERS_UNLISTED);
    }
    return false;
}

static bool must_go_on(struct start_facts f)
{
    bool may_fetch = f.peers == PEERS_KNOWN && !HAS(FORCES) && !HAS(REPAIRED_LATELY);
    if (!is_checked(f) || HAS(OBJECTION))
        return false;
    if (trusts_log(f))
        return f.store == PART_INTACT || HAS(RECEIVED) ||
               (f.store == PART_ABSENT && (HAS(ETCD_IS_NEWER) || HAS(LOG_SUFFICES))) ||
               (HAS(MAY_REPAIR) && (HAS(LOG_SUFFICES) || (may_fetch && HAS(PEERS_SUFFICE))));
    if (is_empty(f) && f.peers != PEERS_KNOWN)
        return f.peers == PEERS_ADDED ||
               (HAS(BOOTSTRAPS) && (f.peers == PEERS_NEW || f.peers == PEERS_NOBODY ||
                                    (f.peers == PEERS_SILENT && !HAS(MAY_REPLACE))));
    return may_fetch && HAS(MAY_REPLACE);
}

static void check_all_flags(struct start_facts f)
{
    for (f.flags = 0; f.flags < FACT_END; f.flags++) {
        enum start_action action = start_decide(f).action;
        bool stays = action == START_REFUSE || action == START_WAIT || action == START_SURVEY;
        if (!is_safe(f, action) || !start_action_is_legal(action, f) || (stays && must_go_on(f)))
            fail_msg("log %d, store %d, marker %d, peers %d, flags %#x: action %d", f.log, f.store,
                     f.marker, f.peers, f.flags, action);
    }
}

static void every_combination(void **state)
{
    struct start_facts f = {0};
    for (f.log = 0; f.log < PART_COUNT; f.log++)
        for (f.store = 0; f.store < PART_COUNT; f.store++)
            for (f.marker = 0; f.marker < MARKER_COUNT; f.marker++)
                for (f.peers = 0; f.peers < PEERS_COUNT; f.peers++)
                    check_all_flags(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_combination)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
