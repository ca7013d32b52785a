#!/usr/bin/env python3
"""What a request becomes on its way into the log and out of it, ours against etcd's own libraries.

    canonical_test.py TOOL VERSION [--count N] [--seed N]

For the requests of odd_requests.py and N random ones:
- what we put into the log is what etcd 3.7 puts there, without the fields that nobody knows; what it
  refuses we refuse (its library writes a comparison's union behind the field of number 64, ours in
  order of number, as that of 3.6 does);
- what etcd 3.6 or 3.7 puts there we read as it does itself.
"""
import argparse
import itertools
import subprocess

from harness import foreign, odd_requests, raw
from harness.client import rpc
from harness.verdict import leave

FIELDS = {raw.PUT: 4, raw.DELETE_RANGE: 5, raw.TXN: 6, raw.COMPACT: 7}


def lines_through(program, lines):
    done = subprocess.run([program], input="".join(line + "\n" for line in lines),
                          capture_output=True, text=True, timeout=600, check=True)
    answers = done.stdout.split("\n")[:-1]
    assert len(answers) == len(lines), (program, len(answers), len(lines))
    return answers


def is_same(field, got, expected):
    """As bytes; those of transactions, but for the order of fields in a comparison."""
    if got == expected or field != FIELDS[raw.TXN] or len(got) != len(expected):
        return got == expected
    return rpc.TxnRequest.FromString(bytes.fromhex(got)) == rpc.TxnRequest.FromString(
        bytes.fromhex(expected))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tool")
    parser.add_argument("version", choices=("3.6", "3.7"))
    parser.add_argument("--count", type=int, default=20000)
    parser.add_argument("--seed", type=int, default=1)
    args = parser.parse_args()
    program = foreign.program("canonical-" + args.version)
    cases = [(name, FIELDS[path], request.hex())
             for name, path, request in itertools.chain(
                 odd_requests.cases(), odd_requests.random_cases(args.seed, args.count))
             if path in FIELDS]
    asked = ["%d %s" % (field, text) for _, field, text in cases]
    ours = lines_through(args.tool, ["take " + line for line in asked])
    wrong = 0

    def expect(what, case, got, expected):
        nonlocal wrong
        if not is_same(case[1], got, expected):
            wrong += 1
            if wrong <= 10:
                print("%s, %s\n  request  %s\n  ours     %s\n  theirs   %s" % (
                    what, case[0], case[2], got, expected))

    theirs = [answer.split(" ") for answer in lines_through(program, asked)]
    taken = [n for n, answer in enumerate(theirs) if answer[0] != "refused"]
    read = lines_through(args.tool, ["log %d %s" % (cases[n][1], theirs[n][0]) for n in taken])
    for n, got in zip(taken, read):
        expect("read from the log", cases[n], got, theirs[n][1])
    if args.version == "3.7":
        for n, case in enumerate(cases):
            expect("put into the log", case, ours[n], theirs[n][-1])
    print("%d requests, %d taken by etcd; %d differ" % (len(cases), len(taken), wrong))
    return 1 if wrong else 0


if __name__ == "__main__":
    leave(main())
