/* The JSON that the status page reads, one file for each path. Only web/ reads it, so it may
 * change. All of it comes from this member's own copy, and needs no quorum. None of it holds a
 * value.
 *
 * Keys are in base64, in queries too. Numbers that may need 64 bits are strings.
 * A list leaves out what the caller may not read, and no count or cursor betrays it.
 * Any question may name, as `history`, the history ID of the last report. If the member holds
 * another history by now, it answers with status 409.
 * Thread: the front's, inside a guard. */
#pragma once

#include "status/reply.h"

/* data: this member's view, and the metrics that the page shows.
 *     {"member_id": "8e9e05c52164694d", …, "members": […], "health": {as /v3/coracle/health},
 *      "metrics": [{"name", "labels", "value"} or {"name", "labels", "sum", "count"}]} */
err status_report_put(struct status_reply *reply);

/* history?after=MONOTONIC_MS: the samples of the last hour, oldest first. null: nothing happened.
 *     {"columns": ["at_ms", "requests", …], "rows": [[81234, 17.5, …], …]} */
err status_history_put(struct status_reply *reply);
/* For service.open and service.close: the first front takes the samples. */
void *status_history_open(struct front *front);
void status_history_close(void *state);

/* events: base/chronicle.h, oldest first. Only root gets the details that are text.
 *     {"events": [{"at_ms", "kind", "level", "message", "details": [{"key", "type", "value"}]}]} */
err status_events_put(struct status_reply *reply);

/* keys?prefix=P&from=K: one page of the keys and folders right below a prefix. A folder ends with
 * '/', or is cut: after STATUS_KEY_BYTES_MAX, or below such a prefix after 6,000 bytes. `spans` are
 * the first that the caller may watch.
 *     {"revision", "count", "spans": [{"key", "range_end"}], "has_more_spans",
 *      "rows": [{"key", "count", "cut"} or {"key", "bytes", "version", "revision", "lease"}],
 *      "next": K} */
err status_keys_put(struct status_reply *reply);

/* versions?key=K&revision=R: one page of a key's changes at or below R, newest first. R is 0, or an
 * earlier page's `next`.
 *     {"compact_revision", "versions": [{"revision", "change"}], "next": R} */
err status_versions_put(struct status_reply *reply);

/* leases?from=ID: one page of the leases whose keys the caller may all read.
 *     {"leases": [{"id", "count", "keys": [{"key", "cut"}]}], "next": ID} */
err status_leases_put(struct status_reply *reply);

/* lease?id=ID&from=N: one page of a lease's keys, after the first N.
 *     {"exists", "id", "count", "keys": [{"key", "cut"}]} */
err status_lease_put(struct status_reply *reply);

/* locks?prefix=P&from=NAME: one page of the locks and elections whose names begin with P, by name.
 * The first of a queue holds the lock. The queue is empty if it is too long to sort.
 *     {"locks": [{"name", "count", "queue": [{"key", "cut", "lease", "revision"}]}], "next": NAME}
 */
err status_locks_put(struct status_reply *reply);

/* lock?folder=NAME/&from=N: one lock as above, with one page of its queue, after the first N. */
err status_lock_put(struct status_reply *reply);
