/* The JSON that the status page polls: this member's view, and the metrics that the page shows.
 * It needs no quorum and contains no key or value. Only page.js reads it, so it may change.
 *
 *     {"member_id": "8e9e05c52164694d", ..., "members": [...], "alarms": [...],
 *      "metrics": [{"name", "labels", "value"} or {"name", "labels", "sum", "bounds", "buckets"}]}
 *
 * Buckets are not cumulative, and the last one has no upper bound.
 * Thread: a front's, inside a guard. */
#pragma once

#include "base/buf.h"
#include "replica/view.h"

/* Fails: ERR_LIMIT of the buffer. */
MUST err status_report_put(const struct replica_view *view, struct buf *out);
