#!/usr/bin/python3
"""Draws the README's chart of Coracle beside etcd from the results of compare.py.

    bench/compare.py --groups three,follower,single,failover --rounds 3 --seconds 3 --raw results.json
    bench/chart.py results.json docs/images/beside-etcd.svg
"""
import argparse
import html
import json
import pathlib
import statistics
import sys
from typing import Any, NamedTuple


class Panel(NamedTuple):
    key: str  # of a row of compare.py
    title: str
    load: str
    unit: str


PANELS = [
    Panel("three_rate", "Write throughput", "1,000 outstanding Puts of 256 bytes", "/s"),
    Panel("follower_rate", "Read throughput", "100 outstanding linearizable reads at a follower", "/s"),
    Panel("three_cpu", "CPU per write", "all three members, at full write load", " µs"),
    Panel("three_memory", "Memory per member", "after full write load, without page cache", " MB"),
    Panel("single_p50", "Write latency", "median, one Put at a time", " ms"),
    Panel("leader_kill_gap", "Failover", "pause of writes when the leader's process is killed", " ms"),
]
SIDES = [("Coracle", "Coracle", "#0b6e99"), ("other", "etcd", "#9aa3ad")]  # key in the results, label, colour
COLUMNS, MARGIN = 2, 24
PANEL_WIDTH, PANEL_HEIGHT = 420, 116
BAR_LEFT, BAR_WIDTH, BAR_HEIGHT = 60, 250, 20
CAPTION_LINE = 18
STYLE = ("text{font:13px Helvetica,Arial,sans-serif;fill:#1f2328}"
         ".title{font-size:15px;font-weight:bold}.note{font-size:12px;fill:#59636e}")


def text(x: float, y: float, words: str, style: str = "plain") -> str:
    return f'<text x="{x:g}" y="{y:g}" class="{style}">{html.escape(words)}</text>'


def three_digits(value: float) -> str:
    return f"{float(f'{value:.3g}'):,.10g}"


def median(results: dict[str, Any], side: str, key: str) -> float:
    values = [figures[key] for figures in results.get(side, []) if key in figures]
    if not values or not all(values):
        sys.exit(f"chart.py: the results have no {key} for {side}; --help shows the command that measures it")
    return statistics.median(values)


def draw_panel(panel: Panel, results: dict[str, Any], x: int, y: int) -> list[str]:
    """The bars begin at zero, on a linear scale."""
    better = "higher" if panel.unit == "/s" else "lower"
    parts = [text(x, y + 12, panel.title, "title"), text(x, y + 30, f"{panel.load}; {better} is better", "note")]
    values = {side: median(results, side, panel.key) for side, _, _ in SIDES}
    for row, (side, label, colour) in enumerate(SIDES):
        top, width = y + 42 + row * (BAR_HEIGHT + 6), round(BAR_WIDTH * values[side] / max(values.values()), 1)
        parts += [text(x, top + 15, label),
                  f'<rect x="{x + BAR_LEFT}" y="{top}" width="{width}" height="{BAR_HEIGHT}" fill="{colour}"/>',
                  text(x + BAR_LEFT + width + 6, top + 15, three_digits(values[side]) + panel.unit)]
    return parts


def draw(results: dict[str, Any]) -> str:
    caption = ["{ours} and {other}. Medians of {rounds} × {seconds} s.".format(**results["about"]),
               "Three members and the load generator share one machine: {machine}.".format(**results["about"])]
    bottom = MARGIN + len(PANELS) // COLUMNS * PANEL_HEIGHT
    width, height = MARGIN + COLUMNS * PANEL_WIDTH, bottom + len(caption) * CAPTION_LINE + MARGIN // 2
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             f'viewBox="0 0 {width} {height}" role="img">',
             "<title>Coracle beside etcd</title>", f"<style>{STYLE}</style>",
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>']  # stays readable on a dark page
    for place, panel in enumerate(PANELS):
        row, column = divmod(place, COLUMNS)
        parts += draw_panel(panel, results, MARGIN + column * PANEL_WIDTH, MARGIN + row * PANEL_HEIGHT)
    parts += [text(MARGIN, bottom + 8 + row * CAPTION_LINE, words, "note") for row, words in enumerate(caption)]
    return "\n".join([*parts, "</svg>\n"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=pathlib.Path, help="the file that compare.py --raw has written")
    parser.add_argument("svg", type=pathlib.Path)
    args = parser.parse_args()
    args.svg.write_text(draw(json.loads(args.results.read_text())))


if __name__ == "__main__":
    main()
