"""Hamlet's topics as a streaming source and sink of Spark; `examples/spark_word_count.py` shows both.

Both take `topic`, and `folder`: the data folder of a node on the driver's machine.
"""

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
from pyspark.sql.datasource import DataSource, SimpleDataSourceStreamReader
from pyspark.sql.types import StructType

__all__ = ["Hamlet", "Sink"]

# How long to try again while the node is away, and on which answers: a node that was restarted has another token.
PATIENCE_S = 60
PASSING = {401, 429, 503, 507}
# A micro-batch takes so many answers of about 2 MiB.
PAGES = 3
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


class Source(SimpleDataSourceStreamReader):
    """Spark keeps the offsets of each micro-batch, and reads them again after a failure."""

    def __init__(self, options: Mapping[str, str]):
        self.topic, self.offset = Topic(options), options.get("offset", "start")

    def initialOffset(self) -> Position:
        topic = self.topic.get()
        return {"offset": int({"start": topic["first"], "end": topic["end"]}.get(self.offset, self.offset))}

    def read(self, start: Position) -> tuple[Rows, Position]:
        offset, rows = start["offset"], list[tuple[Any, ...]]()
        for _ in range(PAGES):
            page = self.topic.get(f"/records?offset={offset}")
            rows.extend(map(row, page["records"]))
            offset = page["next"]
            if offset >= page["end"]:
                break
        return iter(rows), {"offset": offset}

    def readBetweenOffsets(self, start: Position, end: Position) -> Rows:
        offset = start["offset"]
        while offset < end["offset"]:
            page = self.topic.get(f"/records?offset={offset}&count={end['offset'] - offset}&wait_ms=5000")
            yield from (row(record) for record in page["records"] if record["offset"] < end["offset"])
            offset = page["next"]


class Sink:
    """Appends the columns `value` and, if it is there, `key`. For `foreachBatch`, which works in every output mode.

    A micro-batch is one change of at most 8 MiB. It moves a cursor whose mark counts them, so each counts once. Only
    one query may use that cursor.
    """

    def __init__(self, folder: str, topic: str, cursor: str = "spark"):
        self.topic, self.cursor = Topic({"folder": folder, "topic": topic}), cursor

    def __call__(self, batch: DataFrame, number: int) -> None:
        if "value" not in batch.columns:
            raise ValueError("hamlet writes the columns `value` and, if it is there, `key`")
        records = [{"key": encoded(getattr(it, "key", None)), "value": encoded(it.value)} for it in batch.collect()]
        name = self.topic.name
        before, after = ({"offset": 0, "mark": mark} for mark in (number, number + 1))
        cursor = {"topic": name, "name": self.cursor, "from": before, "to": after}
        try:
            self.topic.ask("POST", "", json.dumps({"appends": [{"topic": name, "records": records}], "cursor": cursor}))
        except RuntimeError as error:
            raise RuntimeError(f"{error} (a query with a new checkpoint needs a new `cursor`)") from None


class Hamlet(DataSource):
    """Register it with `spark.dataSource.register(Hamlet)`, then read `.format("hamlet")`.

    The option `offset` says where a new query begins: `start`, `end` or a number.
    """

    @classmethod
    def name(cls) -> str:
        return "hamlet"

    def schema(self) -> str:
        return "offset long, timestamp timestamp, key binary, value binary"

    def simpleStreamReader(self, schema: StructType) -> Source:
        return Source(self.options)
