/* What clients lose between etcd 3.4 and 3.7. The preflight prints the rows that apply, and
 * scripts/references.py makes docs/reference/mixed-clusters.md from them. No include guard.
 *
 * CHANGE(scope, since, text, affected, remedy)
 *   scope  ALWAYS, or WITH_AUTH if it matters only while authentication is on
 *   since  the first release with the new behaviour in each series, oldest first. Series after the
 *          last one have had it from their start, and the others never got it. */
CHANGE(WITH_AUTH, "3.4.42, 3.5.28, 3.6.9",
       "the member list, the status, the list of alarms and all calls for leases need a login",
       "Patroni before 3.3.9, 4.0.8 and 4.1.1, which cannot start again, and probes without a user",
       "Upgrade Patroni first. Give the probes a user, or let them ask `/health`.")
CHANGE(WITH_AUTH, "3.4.42, 3.5.28, 3.6.9",
       "only root may compact, disarm an alarm, move the leader or downgrade",
       "kube-apiserver, which compacts, and maintenance jobs", "Give their users the role root.")
CHANGE(WITH_AUTH, "3.4.42, 3.5.28, 3.6.9",
       "a user must be allowed to write a lease's keys to renew it, and to read them to list "
       "leases or their keys",
       "users that share a lease, and `etcdctl lease list`", "Grant those permissions.")
CHANGE(WITH_AUTH, "3.4.44, 3.5.30, 3.6.11",
       "permissions are checked for nested transactions, and for `prev_kv` and `lease` in a "
       "transaction's puts",
       "users whose roles lack such a permission",
       "Grant it first, because the members of a mixed cluster would diverge.")
CHANGE(WITH_AUTH, "3.5.33, 3.6.14, 3.7.1",
       "a watch from a key to the end needs the permission to read that whole range",
       "`etcdctl watch --from-key`, and its equivalents in libraries",
       "Grant the range, or watch a prefix.")
CHANGE(WITH_AUTH, "3.4.25, 3.5.8", "a permission with an empty key or an inverted range is refused",
       "scripts that set up roles", "Correct the range.")
CHANGE(ALWAYS, "3.6.0",
       "a JSON request is refused if it is `null`, repeats a field or has a line break in base64",
       "scripts that build their requests", "Send `{}` for an empty request, and use `base64 -w0`.")
CHANGE(ALWAYS, "3.5.0",
       "a failed precondition, such as a lease that exists, has the HTTP status 400, not 412",
       "JSON clients that test the status", "Test for `code` 9.")
CHANGE(ALWAYS, "3.5.0", "the member list needs a quorum if etcdctl or a Go client from 3.5 on asks",
       "scripts that run `etcdctl member list` in an outage, and Portworx's kvdb",
       "Add `--consistency=s`, or `WithSerializable` in a Go client from 3.6 on.")
CHANGE(ALWAYS, "3.4.38, 3.5.24, 3.6.6",
       "a watch from a negative revision is cancelled as compacted",
       "clients that send -1 for the oldest revision", "Send 1, or 0 for new events only.")
CHANGE(ALWAYS, "3.6.0", "the peer port does not serve gRPC",
       "clients whose endpoints name port 2380", "Use the client URLs.")
CHANGE(ALWAYS, "3.6.0",
       "`etcd_debugging_mvcc_range_total` is gone, like 3.4's totals of puts, deletes, "
       "transactions and size under that prefix",
       "dashboards and alerts", "Remove `_debugging` from these names.")
