"""Our log's writer is killed at a random moment while it cuts, releases and recycles small segments.
etcd's own code then starts on the log, writes into new segments, and reads it all again.

    killed_logs_test.py WAL_TOOL COUNT [--seed FIRST]
"""
import argparse
import random
import subprocess
import tempfile
import time

from harness import foreign

from moving import PATIENCE_S


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tool")
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=0)
    args = parser.parse_args()
    reader = foreign.program("walread-3.7")
    for seed in range(args.seed, args.seed + args.count):
        rng = random.Random(seed)
        with tempfile.TemporaryDirectory(prefix="coracle-killed-") as work:
            with subprocess.Popen([args.tool, "churn", work + "/wal"], stdout=subprocess.PIPE, text=True) as writer:
                durable = [int(writer.stdout.readline()) for _ in range(rng.randint(1, 20))]
                time.sleep(rng.random() * 0.003)
                writer.kill()
                durable += map(int, writer.stdout)
            done = subprocess.run([reader, "resume", work + "/wal"], capture_output=True, text=True, timeout=PATIENCE_S)
            assert done.returncode == 0, (seed, done.stderr)
            assert int(done.stdout) >= durable[-1], (seed, done.stdout, durable[-1])
    print(args.count, "logs read")


if __name__ == "__main__":
    main()
