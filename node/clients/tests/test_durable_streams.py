"""The conformance suite of Durable Streams, and its clients for JavaScript and Python."""

import os
import subprocess
from pathlib import Path

import pytest
from durable_streams import DurableStream, DurableStreamError, stream

# The suite makes thousands of appends, one after the other.
EPOCH_MS = 200


def test_the_conformance_suite_passes(town):
    env = {**os.environ, "HAMLET_URL": town.url(), "HAMLET_TOKEN": town.token()}
    subprocess.run(["npm", "test"], cwd=Path(__file__).parent / "conformance", env=env, check=True)


def test_the_python_client_writes_at_one_member_and_reads_at_another(town):
    with DurableStream.create(
        f"{town.url()}/v1/stream/notes", content_type="application/json", headers=town.headers()
    ) as notes:
        notes.append({"text": "grüß"})
    town.run("topic produce notes", ["[1]"], peer=1)
    with pytest.raises(DurableStreamError) as refused:
        stream(f"{town.url(1)}/v1/stream/notes", live=False)
    assert refused.value.status == 401
    with stream(f"{town.url(1)}/v1/stream/notes", live=False, headers=town.headers(1)) as answer:
        assert answer.read_json() == [{"text": "grüß"}, [1]]
