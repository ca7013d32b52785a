#include "server/acts.h"

#include "base/chronicle.h"
#include "base/metrics.h"

static struct metric compactions = {.name = "coracle_quota_compactions_total",
                                    .help =
                                        "Times that this member, as the leader, compacted "
                                        "because the quota was filling.",
                                    .kind = METRIC_COUNTER};
static struct metric freed_bytes = {.name = "coracle_quota_freed_bytes_total",
                                    .help = "Bytes freed by compactions near the quota.",
                                    .kind = METRIC_COUNTER};
static struct metric stays_full = {.name = "coracle_quota_stays_full_total",
                                   .help = "Times that no compaction could relieve the quota.",
                                   .kind = METRIC_COUNTER};
static struct metric lifted = {.name = "coracle_quota_alarms_lifted_total",
                               .help = "NOSPACE alarms that this member has cleared.",
                               .kind = METRIC_COUNTER};
static struct metric cancelled = {
    .name = "coracle_slow_readers_cancelled_total",
    .help = "Times that readers were cancelled because they kept a compaction from freeing space.",
    .kind = METRIC_COUNTER};

void acts_register_metrics(void)
{
    metric_register(&compactions);
    metric_register(&freed_bytes);
    metric_register(&stays_full);
    metric_register(&lifted);
    metric_register(&cancelled);
}

static void report_cancelled(const struct replica_act *act)
{
    const struct mvcc_reader *reader = &act->reader;
    char address[MVCC_READER_ADDRESS_BYTES];
    metric_add(&cancelled, 1);
    LOGW("cancelled a slow reader, because it kept a compaction from freeing space",
         LOG_STR("call", reader->call), LOG_STR("address", mvcc_reader_address(reader, address)),
         LOG_BYTES("user", bytes_of(reader->user, reader->user_len)),
         LOG_UINT("other-readers", act->reader_count - 1),
         LOG_INT("compact-revision", act->revision), LOG_INT("pinned-bytes", act->freed_bytes),
         LOG_INT("bytes-in-use", act->in_use_bytes), LOG_PROBLEM("slow-readers"));
}

void acts_report(const struct replica_act *act)
{
    switch (act->kind) {
    case ACT_COMPACTED:
        metric_add(&compactions, 1);
        metric_add(&freed_bytes, act->freed_bytes);
        CHRONICLE(CHRONICLE_COMPACTION, LOG_INFO, "compacted because the quota was filling",
                  LOG_INT("compact-revision", act->revision),
                  LOG_INT("freed-bytes", act->freed_bytes),
                  LOG_INT("bytes-in-use", act->in_use_bytes));
        return;
    case ACT_STAYS_FULL:
        metric_add(&stays_full, 1);
        CHRONICLE(
            CHRONICLE_COMPACTION, LOG_WARN,
            "live keys and the kept history fill the quota; compaction cannot free enough space",
            LOG_INT("bytes-in-use", act->in_use_bytes),
            LOG_STR("way-out",
                    "find large keys with `etcdctl du` and delete them, raise "
                    "--quota-backend-bytes, or shorten --auto-compaction-keep"),
            LOG_PROBLEM("quota"));
        return;
    case ACT_LIFTED_ALARM:
        metric_add(&lifted, 1);
        CHRONICLE(CHRONICLE_ALARM, LOG_INFO,
                  "lifted the alarm NOSPACE, because there is room again",
                  LOG_HEX("member-id", act->member_id), LOG_INT("bytes-in-use", act->in_use_bytes));
        return;
    case ACT_CANCELLED_READERS:
        report_cancelled(act);
        return;
    case ACT_SENDS_STORE:
        CHRONICLE(CHRONICLE_REPAIR, LOG_INFO, "sending a new store to a member with a damaged one",
                  LOG_HEX("member-id", act->member_id));
        return;
    case ACT_ASKS_TO_LEAD:
        CHRONICLE(CHRONICLE_REPAIR, LOG_INFO,
                  "asking to lead, because the leader sends no store to a damaged member",
                  LOG_HEX("member-id", act->member_id));
        return;
    }
}
