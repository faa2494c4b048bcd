"""Spark counts words, exactly once; and how fast, beside a pipe."""

import json
import os
import random
import signal
import statistics
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from urllib.request import Request, urlopen

import pytest

EXAMPLES = Path(__file__).parent.parent / "examples"


@contextmanager
def running(town, words):
    process = town.start(words, start_new_session=True)
    try:
        yield
    finally:
        os.killpg(process.pid, signal.SIGKILL)


def spark(town):
    program = [sys.executable, EXAMPLES / "spark_word_count.py", town.peer(), "spark", "checkpoints"]
    return running(town, ["env", "SPARK_LOCAL_IP=127.0.0.1", *program])


def test_words_count_once_through_a_crash_of_the_driver_and_of_its_node(town):
    town.run("topic create lines")
    town.run("topic create spark --table")

    def count(times):
        town.run("topic produce lines", ["to be to"], peer=1)
        town.until(lambda: town.table("spark"), {"to": str(2 * times), "be": str(times)})

    with spark(town):
        count(1)
        count(2)
    # It died after the append, before it could note that.
    (town.folder / "checkpoints/commits/1").unlink(missing_ok=True)
    (town.folder / "checkpoints/commits/.1.crc").unlink(missing_ok=True)
    with spark(town):
        count(3)
        town.kill(0)
        town.node(0)
        count(4)
    assert town.run("topic consume spark -o -1 -f %o") == ["7"]


COPY = """
import sys
from hamlet_spark import Hamlet, Sink
from pyspark.sql import SparkSession

spark = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").getOrCreate()
spark.dataSource.register(Hamlet)
options = {"folder": sys.argv[1], "topic": "lines"}
rows = spark.readStream.format("hamlet").options(**options).load().selectExpr("hex(value) as value")
query = rows.writeStream.foreachBatch(Sink(sys.argv[1], "hex")).option("checkpointLocation", "checkpoints")
query.trigger(availableNow=True).start().awaitTermination()
print(spark.read.format("hamlet").options(**options).load().count())
"""


def test_all_that_is_available_is_read_and_large_output_is_split(town):
    lines = [f"{number:01000}" for number in range(10_000)]
    for topic in ("lines", "hex"):
        town.run(f"topic create {topic}")
    town.run("topic produce lines", lines)
    assert town.run(["env", "SPARK_LOCAL_IP=127.0.0.1", sys.executable, "-c", COPY, town.peer()]) == ["10000"]
    assert town.run("topic consume hex") == [line.encode().hex() for line in lines]


@pytest.mark.skipif("HAMLET_FIGURES" not in os.environ, reason="HAMLET_FIGURES=PATH measures, and writes JSON there")
def test_figures(town):
    draw, words = random.Random(1), [f"w{number}" for number in range(5000)]
    lines = [" ".join(draw.choices(words, k=10)) for _ in range(1_000_000)]
    pipe = f"topic pipe lines pipe --state pipe --stay -- {sys.executable} {EXAMPLES}/word_count.py"

    def seconds(table, lines, last):
        """From producing lines until the word after them is counted."""
        begun = time.monotonic()
        town.run("topic produce lines", [*lines, last])
        acknowledged = time.monotonic()
        request = Request(f"{town.url()}/api/v1/topics/{table}/keys?key={last}", headers=town.headers())
        while not json.load(urlopen(request))["records"]:
            time.sleep(0.01)
        return time.monotonic() - (begun if lines else acknowledged)

    figures = {}
    for table, engine in {"pipe": running(town, pipe), "spark": spark(town)}.items():
        town.run("topic create lines")
        town.run(f"topic create {table} --table")
        with engine:
            seconds(table, lines[:100_000], "warm")
            rate = len(lines) / seconds(table, lines, "last")
            delay = statistics.median(seconds(table, [], f"probe{number}") for number in range(21))
        figures[table] = {"lines_per_s": round(rate), "record_to_count_ms": round(1000 * delay)}
        for peer in (0, 1):
            town.run("topic delete lines", peer=peer)
    assert town.table("pipe") == town.table("spark")
    Path(os.environ["HAMLET_FIGURES"]).write_text(json.dumps(figures, indent=2))
