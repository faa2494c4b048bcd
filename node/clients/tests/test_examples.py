"""The examples of flows. Each is stopped halfway, and goes on from what it has kept."""

import json
import subprocess
import sys
import time
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import urljoin
from urllib.request import urlopen

import pytest

EXAMPLES = Path(__file__).parent.parent / "examples"


def flow(town, name, topic, *halves):
    town.run(f"topic create {topic}")
    for peer, lines in zip([1, 0], halves, strict=True):
        town.run(f"topic produce {topic}", lines, peer)
        town.run(f"flow run {EXAMPLES / name}.toml --drain", peer=peer)


def test_word_count(town):
    flow(town, "word_count", "lines", ["to be or"], ["not to be"])
    assert town.table("counts") == {"to": "2", "be": "2", "or": "1", "not": "1"}
    town.start(f"flow run {EXAMPLES}/word_count.toml")
    old = {"value": "question question", "unix_ms": int(time.time() - 24) * 1000}
    town.run("topic produce lines --format json", [json.dumps(old)])
    for expected in (2, None):
        town.until(lambda: json.loads(town.run("topic consume recent -o -1")[0]).get("question"), expected)


def test_posts(town):
    early = ["a\t5000\t12\tOn #Rust", "b\t999\t50\t#rust", "c\t1000\t9\t#rust", "d\t9000\t90\t#rusty"]
    flow(town, "posts", "posts", early, ["a\t5001\t30\t#rust again", "c\t1000\t10\t#rust!"])
    assert town.table("summary") == {"a": "42", "c": "10"}


def test_regression(town):
    flow(town, "regression", "measurements", ["0 1", "1 3", "nan 1", "2 5"], ["10 0"])
    assert town.run("topic consume predictions") == ["2\t5\t5", "10\t0\t21"]
    assert town.run("topic consume unreadable") == ["nan 1"]


def test_journeys(town):
    steps = [(0, 50), (60, 50.01), (120, 50.02), (500, 50.02)]
    lines = [f"p{person}\t{at}\t{north}\t8" for at, north in steps for person in range(9)]
    flow(town, "journeys", "positions", lines[:13], lines[13:])
    journeys = [json.loads(line) for line in sorted(town.run("topic consume journeys"))]
    assert journeys == [{"person": f"p{person}", "left": 0, "came": 120, "km": 2.2} for person in range(9)]


def test_experience(town):
    town.run("topic create events")
    events = ['{"kind": "error", "text": "cart is empty"}', '{"kind": "view", "text": "home"}', "[]"]
    for times in (1, 2):
        town.run("topic produce events", events)
        words = [sys.executable, EXAMPLES / "experience.py", town.peer(), "index.db", "0"]
        indexer = town.start(words, stdout=subprocess.PIPE)
        page = indexer.stdout.readline().strip()
        counters = {"error": times, "view": times, "unreadable": times}
        expected = {"counters": counters, "found": [["error", "cart is empty"]] * times}
        town.until(lambda page=page: json.load(urlopen(f"{page}search?q=%22car")), expected)
        with pytest.raises(HTTPError, match="404"):
            urlopen(urljoin(page, "/search"))
        indexer.kill()
