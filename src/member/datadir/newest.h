/* Which of several members has the newest data. A wrong choice discards acknowledged writes, so
 * the doctor, `etcd force`, and through `etcdutl newest` the playbooks and the report all ask here.
 *
 * As in an election of raft, the term of the log's last entry counts first, and then its index.
 * That holds only within one history, and only if no log is unknown.
 *
 * Thread: any.  Pure. */
#pragma once

#include "base/arena.h"
#include "state/origin.h"

struct log_end {
    const char *name;
    uint64_t cluster_id;  /* 0: the log cannot be read */
    uint64_t history_id;  /* 0: not known */
    struct origin origin; /* may be unknown */
    uint64_t term, index;
};

enum newest_verdict {
    NEWEST_FOUND,
    NEWEST_UNREADABLE, /* `member` may have the newest data */
    NEWEST_OTHER_CLUSTER,
    NEWEST_OTHER_HISTORY,
};

struct newest {
    enum newest_verdict verdict;
    const struct log_end *member;
    const struct log_end *other; /* from which `member` differs */
};

/* count is at least 1, and a single member is the newest. The first name in byte order wins a tie,
 * so hosts that hear of the members in another order agree. */
struct newest newest_choose(const struct log_end *members, size_t count);
/* For people: why no member was found. */
const char *newest_refusal(struct newest self, struct arena *arena);
