#!/usr/bin/env python3
"""Draws the README's chart of Coracle beside etcd from the figures in the manual.

    bench/chart.py docs/reference/performance.md docs/images/beside-etcd.svg
"""
import argparse
import html
import pathlib
import re
import sys
from typing import NamedTuple


class Panel(NamedTuple):
    row: str  # the first cell of a row; of equal ones the page's first counts
    title: str
    load: str


PANELS = [
    Panel("Puts of 256 B, 1,000 outstanding", "Write throughput", "1,000 outstanding Puts of 256 bytes"),
    Panel("… from etcd's Go client, which takes more of the shared cores", "Write throughput with etcd's Go client",
          "the client takes more of the shared cores"),
    Panel("Linearizable reads at a follower, 100 outstanding", "Read throughput",
          "100 outstanding linearizable reads at a follower"),
    Panel("One Put at a time: median", "Write latency", "median, one Put at a time"),
    Panel("… CPU for each, of all members", "CPU per write", "all three members, at full write load"),
    Panel("… memory of each member", "Memory per member", "after full write load, without page cache"),
    Panel("… the longest", "Failover: the leader is killed", "longest pause of writes in 20 kills"),
    Panel("The leader freezes: the longest gap of 5", "Failover: the leader freezes",
          "longest pause of writes in 5 freezes"),
]
SIDES = [("Coracle", "#0b6e99"), ("etcd", "#9aa3ad")]
COLUMNS, MARGIN = 2, 24
PANEL_WIDTH, PANEL_HEIGHT = 420, 116
BAR_LEFT, BAR_WIDTH, BAR_HEIGHT = 60, 250, 20
CAPTION_LINE = 18
STYLE = ("text{font:13px Helvetica,Arial,sans-serif;fill:#1f2328}"
         ".title{font-size:15px;font-weight:bold}.note{font-size:12px;fill:#59636e}")


def text(x: float, y: float, words: str, style: str = "plain") -> str:
    return f'<text x="{x:g}" y="{y:g}" class="{style}">{html.escape(words)}</text>'


def find(pattern: str, page: str) -> re.Match[str]:
    match = re.search(pattern, page, re.M)
    if not match:
        sys.exit(f"chart.py: the page has nothing that matches {pattern}")
    return match


def draw_panel(panel: Panel, page: str, x: int, y: int) -> list[str]:
    """The bars begin at zero, on a linear scale."""
    row = find(rf"^\| {re.escape(panel.row)} \| (?P<etcd>[\d,.]+) (?P<unit>\S+) "
               r"\| (?P<Coracle>[\d,.]+) (?P=unit) \|$", page)
    better = "higher" if row["unit"] == "/s" else "lower"
    parts = [text(x, y + 12, panel.title, "title"), text(x, y + 30, f"{panel.load}; {better} is better", "note")]
    values = {side: float(row[side].replace(",", "")) for side, _ in SIDES}
    for place, (side, colour) in enumerate(SIDES):
        top, width = y + 42 + place * (BAR_HEIGHT + 6), round(BAR_WIDTH * values[side] / max(values.values()), 1)
        parts += [text(x, top + 15, side),
                  f'<rect x="{x + BAR_LEFT}" y="{top}" width="{width}" height="{BAR_HEIGHT}" fill="{colour}"/>',
                  text(x + BAR_LEFT + width + 6, top + 15, f"{row[side]} {row['unit']}")]
    return parts


def draw(page: str) -> str:
    caption = [find(r"compare (Coracle \S+) with (etcd \S+)\. ", page).expand(r"\1 and \2. Runs vary by 30 % or more."),
               find(r"machine has .*?(\d+ cores)", page).expand(
                   r"Three members and the load generator share one machine with \1.")]
    bottom = MARGIN + len(PANELS) // COLUMNS * PANEL_HEIGHT
    width, height = MARGIN + COLUMNS * PANEL_WIDTH, bottom + len(caption) * CAPTION_LINE + MARGIN // 2
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             f'viewBox="0 0 {width} {height}" role="img">',
             "<title>Coracle beside etcd</title>", f"<style>{STYLE}</style>",
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>']  # stays readable on a dark page
    for place, panel in enumerate(PANELS):
        row, column = divmod(place, COLUMNS)
        parts += draw_panel(panel, page, MARGIN + column * PANEL_WIDTH, MARGIN + row * PANEL_HEIGHT)
    parts += [text(MARGIN, bottom + 8 + row * CAPTION_LINE, words, "note") for row, words in enumerate(caption)]
    return "\n".join([*parts, "</svg>\n"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("page", type=pathlib.Path)
    parser.add_argument("svg", type=pathlib.Path)
    args = parser.parse_args()
    args.svg.write_text(draw(args.page.read_text()))


if __name__ == "__main__":
    main()
