#!/usr/bin/env python3
"""The operator's article, from its first line to its last: three hosts with the article's own
addresses and file, and each of its commands run in order as it is typed. What each printed is
asserted, and kept where --keep says.

    steps_test.py BUILD STAGE_SCRIPT CLOCK_LIBRARY [--keep FILE]

BUILD holds the programs; STAGE_SCRIPT lays a package out of it.
"""
import argparse
import subprocess
import tempfile

from harness.hosts import Network
from harness.programs import need

from article import Article


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("build")
    parser.add_argument("stage")
    parser.add_argument("clock")
    parser.add_argument("--keep")
    options = parser.parse_args()
    need("ss")
    with tempfile.TemporaryDirectory(prefix="coracle-article-") as work, Network() as network:
        tree = work + "/tree"
        subprocess.run([options.stage, options.build, tree], check=True)
        article = Article(network, options.keep)
        for host in article.hosts:
            host.install(tree)
            article.say(host, "/usr/libexec/etcd-setup")
        for chapter in (article.configure, article.start, article.look, article.data, article.ports):
            chapter()
            print("ok", chapter.__name__, flush=True)
        article.restore(article.backup())
        article.replace()
        article.cut_off()
        article.clock(options.clock)
        article.look()


if __name__ == "__main__":
    main()
