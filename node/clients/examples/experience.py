"""Counts the records of `events`, such as {"kind": "error", "text": "cart is empty"}, and serves a page with search.

    python3 experience.py FOLDER index.db 8000

FOLDER is the data folder of a node. Only those who have the link that is printed can search.

Exactly-once ends at topics. So the offset is stored in the same transaction as what was made of the records before it.
"""

import json
import os
import secrets
import sqlite3
import sys
import time
from contextlib import closing
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import parse_qs, urlsplit
from urllib.request import Request, urlopen

FOLDER, DATABASE, PORT = sys.argv[1:]
# The topic needs a token, so what is made of it is not for every account on the machine either.
HOME = f"/{secrets.token_urlsafe()}/"
os.umask(0o077)
SCHEMA = """
    pragma journal_mode = wal;
    create table if not exists position as select 0 as next;
    create table if not exists counters (kind primary key, count);
    create virtual table if not exists events using fts5(kind, text);
"""


def event(record: dict[str, Any]) -> tuple[str, str]:
    try:
        fields = json.loads(record["value"])
        return fields["kind"].encode().decode(), fields["text"].encode().decode()
    except (ValueError, LookupError, TypeError, AttributeError):
        return "unreadable", str(record["value"])


def index(database: sqlite3.Connection) -> None:
    (offset,) = database.execute("select next from position").fetchone()
    access = json.loads(Path(FOLDER, "control.json").read_text())
    url = f"http://{access['address']}/api/v1/topics/events/records?offset={offset}&wait_ms=10000"
    with urlopen(Request(url, headers={"Authorization": f"Bearer {access['token']}"}), timeout=30) as answer:
        page = json.load(answer)
    with database:
        for kind, text in map(event, page["records"]):
            database.execute("insert into events values (?, ?)", (kind, text))
            database.execute("insert into counters values (?, 1) on conflict do update set count = count + 1", (kind,))
        database.execute("update position set next = ?", (page["next"],))


def search(words: str) -> dict[str, Any]:
    # In quotes, a word is no operator.
    query = " ".join('"' + word.replace('"', '""') + '"*' for word in words.split())
    with closing(sqlite3.connect(DATABASE)) as database:
        where, values = ("where events match ?", [query]) if query else ("", [])
        found = database.execute(f"select kind, text from events {where} order by rowid desc limit 20", values)
        return {"found": found.fetchall(), "counters": dict(database.execute("select * from counters order by kind"))}


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        address = urlsplit(self.path)
        if not secrets.compare_digest(address.path[: len(HOME)].encode(), HOME.encode()):
            return self.send_error(404)
        if address.path == f"{HOME}search":
            kind, body = "application/json", json.dumps(search(parse_qs(address.query).get("q", [""])[0])).encode()
        else:
            kind, body = "text/html", Path(__file__).with_suffix(".html").read_bytes()
        self.send_response_only(200)
        self.send_header("Content-Type", kind)
        self.end_headers()
        self.wfile.write(body)


with closing(sqlite3.connect(DATABASE)) as writer:
    writer.executescript(SCHEMA)
    server = ThreadingHTTPServer(("127.0.0.1", int(PORT)), Page)
    Thread(target=server.serve_forever, daemon=True).start()
    print(f"http://127.0.0.1:{server.server_port}{HOME}", flush=True)
    while True:
        try:
            index(writer)
        except (OSError, HTTPException) as error:
            print(f"the topic events at the node of {FOLDER}: {error}; trying again", file=sys.stderr)
            time.sleep(1)
        except KeyboardInterrupt:
            break
