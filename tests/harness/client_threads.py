"""Chooses how many client threads a test's members have, unless CORACLE_FRONTS says so.

The choice depends only on the test's name and on CORACLE_TEST_SEED, so a run repeats exactly. Three seeds in a row give
each test each of its choices."""
import os
import zlib


def chosen(test, choices, seed):
    return choices[(zlib.crc32(test.encode()) + seed) % len(choices)]


def install():
    # glibc makes eight heaps for each processor, so on a large host each thread has its own.
    os.environ.setdefault("MALLOC_ARENA_MAX", "512")
    if "CORACLE_FRONTS" in os.environ or "CORACLE_TEST_FRONTS" not in os.environ:
        return
    seed = int(os.environ.get("CORACLE_TEST_SEED") or 0)
    count = chosen(os.environ["CORACLE_TEST_NAME"], os.environ["CORACLE_TEST_FRONTS"].split(), seed)
    os.environ["CORACLE_FRONTS"] = count
    print("SEED: CORACLE_TEST_SEED=%d chose CORACLE_FRONTS=%s" % (seed, count), flush=True)
