#!/usr/bin/env python3
"""The status page's differences, in Chromium: on random lists and values, and as a reader sees them.

    status_difference_test.py BUILD [SEED]
"""
import json
import random
import sys

from harness.browser import open_page
from harness.client import Client
from harness.cluster import Cluster

from ops_common import ETCD

SEED = int(sys.argv[2]) if len(sys.argv) > 2 else 1
# For each pair of values and each of these forms: both lists of lines, and their difference.
COMPARE = """Promise.all([import('./web/diff.js'), import('./web/lines.js')]).then(([{diff}, {FORMS}]) =>
    arguments[0].map(pair => ['text', 'hex'].map(form => {
      const [a, b] = FORMS[form](pair).map(side => side.lines);
      return JSON.stringify([a, b, diff(a, b)]);
    })))"""


def applied(a, b, difference):
    """The list that the difference makes of `a`. Of `b` it takes only the added lines."""
    removed = {i for sign, *at in difference if sign == "-" for i in at[:1]}
    lines = [line for i, line in enumerate(a) if i not in removed]
    for sign, *at in difference:
        if sign == "+":
            lines.insert(at[1], b[at[1]])
    return lines


def common_length(a, b):
    common = [0] * (len(b) + 1)
    for x in a:
        before = common[:]
        for j, y in enumerate(b):
            common[j + 1] = before[j] + 1 if x == y else max(before[j + 1], common[j])
    return common[-1]


def check_lists(page, rng):
    """Applying a difference gives the second list, and nothing shorter would do."""
    pairs = [[rng.choices("abcdefgh"[:rng.randint(1, 8)], k=rng.randint(0, 30)) for _ in "ab"] for _ in range(2000)]
    results = page.evaluate("import('./web/diff.js').then(({diff}) => arguments[0].map(pair => diff(...pair)))", pairs)
    for (a, b), difference in zip(pairs, results, strict=True):
        assert applied(a, b, difference) == b, (a, b, difference)
        assert sum(sign in "+-" for sign, *_ in difference) == len(a) + len(b) - 2 * common_length(a, b), (a, b, difference)
        assert all(a[at[0]] == b[at[1]] for sign, *at in difference if sign == " "), (a, b, difference)


def check_values(page, rng):
    """The lines are the whole value, and a few edits make a short difference, wherever the lines break."""
    def edited(value):
        for _ in range(3):
            at = rng.randrange(len(value))
            value = value[:at] + rng.randbytes(rng.randint(0, 5)) + value[at + rng.randint(0, 5):]
        return value
    words = [b"a", b"key", b'"name":', b", ", "é日😀".encode(), b"0", b"17", b"{", b"}"]
    values = [make(rng.randint(2000, 6000)) for _ in range(10) for make in (
        rng.randbytes, lambda n: b"".join(rng.choices(words, k=n)), lambda n: b"".join(rng.choices([*words, b"\n"], k=n)))]
    pairs = [(value, edited(value)) for value in values]
    results = page.evaluate(COMPARE, [[value.decode("latin-1") for value in pair] for pair in pairs])
    for (before, after), (text, binary) in zip(pairs, results, strict=True):
        for result, encoding in (text, "utf-8"), (binary, "latin-1"):
            a, b, difference = json.loads(result)
            assert "".join(a).encode(encoding, "surrogateescape") == before
            assert "".join(applied(a, b, difference)).encode(encoding, "surrogateescape") == after
            if encoding == "utf-8" or len(before) != len(after):
                assert sum(sign == "-" for sign, *_ in difference) < 100, (encoding, before, after)


def check_reading(page, client, rng):
    def compare(name, *values):
        revisions = [client.put(name.encode(), value).header.revision for value in values]
        page.go("key?key=" + name)
        page.click(f"Difference at revision {revisions[-1]}")
        return revisions

    fields = {f"field{i}": i for i in range(5000)}
    compare("far", *(json.dumps(fields | {"field0": mark, "field4999": mark}).encode() for mark in ("old", "new")))
    page.shows(r'- "field0": "old", \+ "field0": "new",.* - "field4999": "old" \+ "field4999": "new"')
    assert page.count("ins, del") == 4

    lines = [b"%d\n" % i for i in range(20000)]
    compare("shuffled", b"".join(lines), b"".join(rng.sample(lines, len(lines))))
    page.shows("The page has given up")
    assert not page.count("ins, del")

    compare("ending", b"a\n", b"a")
    page.shows("Only the older version ends with a line break")

    first, _, third = compare("three", b"one", b"two", b"three")
    page.click(f"Value at revision {third}")
    page.click(f"Compare with {third}: revision {first}")
    page.shows(rf"From revision {first} to {third} .* - one \+ three")
    page.driver.refresh()
    page.shows(f"From revision {first} to {third} Values are hidden")
    assert not page.count("pre")
    client.compact(first + 1)
    page.click("Show the difference")
    page.shows(f"A compaction has removed the version of revision {first}")

    # Both are also a protobuf message with one field.
    for value, shown in (b"\n!" + b"x" * 33, "!x{33} Shown as text"), (b"\n\x03abc", '1: "abc" Shown as protobuf'):
        page.click("Value at revision %d" % client.put(b"three", value).header.revision)
        page.shows(shown)
    page.click("As text")
    page.shows(r"\\x03abc Shown as text")
    page.click("Value at revision %d" % client.put(b"three", b"\xff\0".join(lines[:500])).header.revision)
    page.shows("Shown as binary")
    page.click("As text")
    page.click("Later lines")
    page.shows(r"\\xff\\x00499 Shown as text. These are lines 401 to 500 of 500")


def main():
    rng = random.Random(SEED)
    with open_page() as page, Cluster(ETCD) as cluster, Client(cluster.members[0]) as client:
        page.driver.get(f"http://{client.member.client}/status/")
        page.shows("Healthy")
        check_lists(page, rng)
        check_values(page, rng)
        check_reading(page, client, rng)
        assert page.errors() == []


if __name__ == "__main__":
    main()
