"""Hamlet's topics as a source and a sink of Spark; `examples/spark_word_count.py` shows both.

Both take `topic`, and `folder`: the data folder of a node on the driver's machine.
"""

import hashlib
import json
import time
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from datetime import datetime, timezone
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import Any
from urllib.parse import quote

from pyspark.sql import DataFrame
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition, SimpleDataSourceStreamReader
from pyspark.sql.types import StructType

try:
    from pyspark.sql.streaming.datasource import SupportsTriggerAvailableNow

    # A micro-batch takes so many answers of about 2 MiB.
    PAGES: float = 3
except ImportError:
    # An older Spark ends `availableNow` after one micro-batch, so that has to take all.
    PAGES = float("inf")

    class SupportsTriggerAvailableNow:  # type: ignore[no-redef]
        pass


__all__ = ["Hamlet", "Sink"]

# How long to try again while the node is away, and on which answers: a node that was restarted has another token.
PATIENCE_S = 60
PASSING = {401, 429, 503, 507}
# One change takes about so many bytes of JSON.
CHANGE_BYTES = 4 << 20
# Marks from this one on stand for a part of a micro-batch, and those below it count whole ones.
PART_MARKS = 1 << 52
# The last time that Python can hold.
LAST_S = 253_402_214_400

Rows = Iterator[tuple[Any, ...]]
Position = dict[str, int]


class Topic:
    """A topic at a node."""

    def __init__(self, options: Mapping[str, str]):
        if missing := [name for name in ("topic", "folder") if name not in options]:
            raise ValueError(f'hamlet needs .option("{missing[0]}", ...)')
        self.name, self.folder = options["topic"], Path(options["folder"])

    def get(self, path: str = "") -> Any:
        return self.ask("GET", f"/{quote(self.name, safe='')}{path}")

    def rows(self, offset: int, end: int) -> Rows:
        while offset < end:
            page = self.get(f"/records?offset={offset}&count={end - offset}&wait_ms=5000")
            yield from (row(record) for record in page["records"] if record["offset"] < end)
            offset = page["next"]

    def span(self, offset: str) -> tuple[int, int]:
        """The offset that an option names, and the topic's end."""
        topic = self.get()
        return int({"start": topic["first"], "end": topic["end"]}.get(offset, offset)), topic["end"]

    def ask(self, method: str, path: str, body: str | None = None) -> Any:
        deadline = time.monotonic() + PATIENCE_S
        while True:
            try:
                access = json.loads((self.folder / "control.json").read_text())
                connection = HTTPConnection(access["address"], timeout=PATIENCE_S)
                headers = {"Authorization": f"Bearer {access['token']}", "Connection": "close"}
                connection.request(method, f"/api/v1/topics{path}", body, headers)
                with connection.getresponse() as response:
                    status, answer = response.status, json.load(response)
            except (OSError, HTTPException) as error:
                status, answer = 503, {"error": f"no node answers in {self.folder} ({error})"}
            if status == 200:
                return answer
            if status not in PASSING or time.monotonic() > deadline:
                raise RuntimeError(f"topic {self.name}: {answer['error']}")
            time.sleep(0.2)


def decoded(data: str | dict[str, str] | None) -> bytes | None:
    if isinstance(data, dict):
        return b64decode(data["base64"])
    return None if data is None else data.encode()


def encoded(data: object) -> str | dict[str, str] | None:
    if isinstance(data, bytes | bytearray):
        return {"base64": b64encode(data).decode()}
    return None if data is None else str(data)


def row(record: dict[str, Any]) -> tuple[Any, ...]:
    at = datetime.fromtimestamp(min(record["unix_ms"] / 1000, LAST_S), timezone.utc)
    return record["offset"], at, decoded(record.get("key")), decoded(record["value"])


class Source(SimpleDataSourceStreamReader, SupportsTriggerAvailableNow):
    """Spark keeps the offsets of each micro-batch, and reads them again after a failure."""

    def __init__(self, options: Mapping[str, str]):
        self.topic, self.offset = Topic(options), options.get("offset", "start")
        self.available: int | None = None

    def initialOffset(self) -> Position:
        return {"offset": self.topic.span(self.offset)[0]}

    def prepareForTriggerAvailableNow(self) -> None:
        self.available = self.topic.get()["end"]

    def read(self, start: Position) -> tuple[Rows, Position]:
        offset, rows, pages = start["offset"], list[tuple[Any, ...]](), 0
        end = self.topic.get()["end"] if self.available is None else self.available
        while offset < end and pages < PAGES:
            page = self.topic.get(f"/records?offset={offset}&count={end - offset}&wait_ms=5000")
            rows.extend(row(record) for record in page["records"] if record["offset"] < end)
            # While the node catches up nothing comes, which Spark would take for the end.
            pages += page["next"] > offset
            offset = min(page["next"], end)
        return iter(rows), {"offset": offset}

    def readBetweenOffsets(self, start: Position, end: Position) -> Rows:
        return self.topic.rows(start["offset"], end["offset"])


class Snapshot(DataSourceReader):
    """The records that a topic has when the query is planned."""

    def __init__(self, options: Mapping[str, str]):
        self.topic = Topic(options)
        self.first, self.end = self.topic.span(options.get("offset", "start"))

    def read(self, partition: InputPartition) -> Rows:
        return self.topic.rows(self.first, self.end)


def split(records: list[dict[str, Any]]) -> list[list[dict[str, Any]]]:
    """Parts that fit a change each. Several are sorted by key, so that a repeated batch has the same."""
    if len(json.dumps(records)) <= CHANGE_BYTES:
        return [records]
    parts, size = [list[dict[str, Any]]()], 0
    for record in sorted(records, key=lambda record: json.dumps(record["key"])):
        if size > CHANGE_BYTES:
            parts.append([])
            size = 0
        parts[-1].append(record)
        size += len(json.dumps(record))
    return parts


class Sink:
    """Appends the columns `value` and, if it is there, `key`. For `foreachBatch`, which works in every output mode.

    A micro-batch is one change, or several if it is large. Each moves a cursor whose mark names it, so each counts
    once. Only one query may use that cursor.
    """

    def __init__(self, folder: str, topic: str, cursor: str = "spark"):
        self.topic, self.cursor = Topic({"folder": folder, "topic": topic}), cursor

    def __call__(self, batch: DataFrame, number: int) -> None:
        if "value" not in batch.columns:
            raise ValueError("hamlet writes the columns `value` and, if it is there, `key`")
        records = [{"key": encoded(getattr(it, "key", None)), "value": encoded(it.value)} for it in batch.collect()]
        parts, marks, name = split(records), [number], self.topic.name
        for part in parts[:-1]:
            digest = hashlib.sha256(json.dumps([marks[-1], part]).encode()).digest()
            marks.append(PART_MARKS + int.from_bytes(digest[:6], "big"))
        marks.append(number + 1)
        stands = (self.topic.get()["cursors"] or {}).get(self.cursor, {}).get("mark") if parts[1:] else None
        # The node knows the last part if it comes again.
        done = min(marks.index(stands), len(parts) - 1) if stands in marks else 0
        for place in range(done, len(parts)):
            before, after = ({"offset": 0, "mark": mark} for mark in marks[place : place + 2])
            cursor = {"topic": name, "name": self.cursor, "from": before, "to": after}
            try:
                self.topic.ask(
                    "POST", "", json.dumps({"appends": [{"topic": name, "records": parts[place]}], "cursor": cursor})
                )
            except RuntimeError as error:
                hint = "a query with a new checkpoint needs a new `cursor`, and a repeated batch the same rows"
                raise RuntimeError(f"{error} ({hint})") from None


class Hamlet(DataSource):
    """Register it with `spark.dataSource.register(Hamlet)`, then use `read` or `readStream` with
    `.format("hamlet")`.

    The option `offset` says where a new query begins: `start`, `end` or a number.
    """

    @classmethod
    def name(cls) -> str:
        return "hamlet"

    def schema(self) -> str:
        return "offset long, timestamp timestamp, key binary, value binary"

    def reader(self, schema: StructType) -> Snapshot:
        return Snapshot(self.options)

    def simpleStreamReader(self, schema: StructType) -> Source:
        return Source(self.options)
