"""What a Python program in a pipe needs. Copy it beside yours."""

import json
import os
import sys
from collections.abc import Iterator
from typing import Any


def ranges() -> Iterator[list[str]]:
    """The lines of one range after the other, whether the program stays or not."""
    marker, lines = os.environ.get("HAMLET_MARKER"), list[str]()
    for line in sys.stdin:
        if (text := line.removesuffix("\n")) != marker:
            lines.append(text)
            continue
        yield lines
        print(marker, flush=True)
        lines = []
    if marker is None:
        yield lines


def state() -> dict[str, Any]:
    """The table with which the program begins; its values are JSON."""
    with open(os.environ["HAMLET_STATE"], encoding="utf-8", newline="\n") as file:
        return {key: json.loads(value) for key, value in (line.split("\t", 1) for line in file)}


def keep(changes: dict[str, Any]) -> None:
    """Changes that table, together with the output of this range. None deletes a key."""
    if any("\t" in key or "\n" in key for key in changes):
        raise ValueError("a key has a tab or a line break")
    with open(os.environ["HAMLET_CHANGES"], "a", encoding="utf-8") as file:
        file.writelines(f"{key}\n" if it is None else f"{key}\t{json.dumps(it)}\n" for key, it in changes.items())
