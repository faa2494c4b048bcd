"""Counts a benchmark's verdicts, and fails at a FAULT that accepted-faults lacks: verdicts.py <VERDICTS."""

import json
import sys
from collections import Counter
from fnmatch import fnmatchcase
from pathlib import Path

import tomllib

ACCEPTED = Path(__file__).with_name("accepted-faults")


def accepted_faults() -> list[dict[str, str]]:
    try:
        faults: list[dict[str, str]] = tomllib.loads(ACCEPTED.read_text()).get("fault", [])
    except tomllib.TOMLDecodeError as error:
        sys.exit(f"{ACCEPTED}: {error}")
    for number, fault in enumerate(faults, 1):
        for key in ("test", "figure", "reason"):
            if not isinstance(fault.get(key), str) or not fault[key].strip():
                sys.exit(f"{ACCEPTED}: entry {number} has no {key}")
    return faults


def judge(test: str, figure: str, faults: list[dict[str, str]]) -> str:
    for fault in faults:
        if fault["test"] == test and fnmatchcase(figure, fault["figure"]):
            print(f"accepted in {test}: {figure}\n    {fault['reason']}", file=sys.stderr)
            return "accepted"
    print(f"FAULT in {test}: {figure}", file=sys.stderr)
    return "FAULT"


def main() -> None:
    faults = accepted_faults()
    counts = Counter(
        judge(it["test"], it["figure"], faults) if it["verdict"] == "FAULT" else it["verdict"]
        for it in map(json.loads, sys.stdin)
    )
    print(", ".join(f"{count} {verdict}" for verdict, count in sorted(counts.items())), end="")
    sys.exit(1 if counts["FAULT"] else 0)


if __name__ == "__main__":
    main()
