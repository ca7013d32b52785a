#!/usr/bin/env python3
"""One long random history of key-value calls on another etcd and on ours: equal answers field by
field, equal errors, equal hashes.

    history_test.py OURS [--other BINARY] [--seed N] [--calls N]

The other is Debian's etcd (3.4.23) unless named. What differs between its version and 3.7 by
design is left out of the comparison, each with its reason below.
"""
import argparse

from harness.client import Client
from harness.cluster import Cluster, debian_etcd
from harness.kv_calls import AT_APPLY, History, left_out, plain, settle_ties
from harness.verdict import leave


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("ours")
    parser.add_argument("--other")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--calls", type=int, default=4000)
    args = parser.parse_args()
    other_binary = args.other or debian_etcd()
    counts, errors = {}, {}
    with Cluster(other_binary) as theirs, Cluster(args.ours) as ours:
        sides = [Client(theirs.members[0].client), Client(ours.members[0].client)]
        history = History(args.seed)
        for n in range(args.calls):
            name, request = history.next()
            answers = [side.call(name, request) for side in sides]
            (their_response, their_error), (our_response, our_error) = answers
            counts[name] = counts.get(name, 0) + 1
            if left_out(name, request):
                continue
            if name == "Txn" and their_error in AT_APPLY and our_error in AT_APPLY:
                our_error = their_error
            if their_error != our_error:
                print("call %d of seed %d: %s %s\ntheirs: %s %s\nours:   %s %s" % (
                    n, args.seed, name, request, their_error, their_response, our_error,
                    our_response))
                return 1
            if their_error:
                errors[their_error] = errors.get(their_error, 0) + 1
                continue
            a, b = plain(their_response), plain(our_response)
            settle_ties(request, a)
            settle_ties(request, b)
            if name == "HashKV":
                same = (a.header == b.header and a.hash == b.hash and
                        a.compact_revision == b.compact_revision)
            else:
                same = a == b
            if not same:
                print("call %d of seed %d: %s\n%s\ntheirs:\n%s\nours:\n%s" % (
                    n, args.seed, name, request, a, b))
                return 1
            history.revision = max(history.revision, their_response.header.revision)
            if name == "Compact":
                history.compacted = request.revision
        print("equal: %s; errors %s" % (counts, {k[1]: v for k, v in errors.items()}))
    return 0


if __name__ == "__main__":
    leave(main())
