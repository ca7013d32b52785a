"""Plants the mistakes of harness/mistakes.py one at a time on three hosts, and has the doctor name each. Sound
clusters must get no warning.

    mistakes_test.py BUILD [NAME...]
"""
import sys

from harness.mistakes import MISTAKES, SOUND, site


def main(build, *only):
    unknown = set(only) - {case.__name__ for case in SOUND + MISTAKES}
    assert not unknown, "no such cases: %s" % sorted(unknown)
    with site(build) as hosts:
        for case in SOUND + MISTAKES:
            if not only or case.__name__ in only:
                print("ok %s (%.1f s) %s" % (case.__name__, *hosts.play(case)), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
