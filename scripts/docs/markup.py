"""What the generators of the references share: reading C strings, and writing Markdown."""
import json
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
C_STRING = r'"(?:[^"\\\n]|\\.)*"'


def c_text(literals: str) -> str:
    """The value of adjacent string literals."""
    return "".join(json.loads(part) for part in re.findall(C_STRING, literals))


def escape(text: str) -> str:
    return text.replace("<", "&lt;").replace("*", r"\*")


def line(*cells: str) -> str:
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |\n"


def columns(*names: str) -> str:
    return "\n" + line(*names) + line(*["---"] * len(names))


def table(title: str, *names: str) -> str:
    return f"\n## {title}\n" + columns(*names)
