"""Networks of real nodes for the tests of clients. HAMLET_PROGRAM names the program."""

import itertools
import os
import secrets
import subprocess
import time
from pathlib import Path

import pytest

PROGRAM = os.environ.get("HAMLET_PROGRAM", "hamlet")
PORTS = itertools.count(5000 + os.getpid() % 4 * 500, 12)


class Town:
    """A closed network whose nodes all run, with whatever else a test starts."""

    def __init__(self, folder: Path, peers: int, epoch_ms: int):
        self.folder, self.port, self.processes = folder, next(PORTS), []
        self.run(
            f"network new town --peers {peers} --epoch-ms {epoch_ms} --port {self.port} --http-port {self.port + 4}"
        )
        for first in range(0, peers, 2):
            token = secrets.token_hex()
            for peer in (first, first + 1):
                (self.peer(peer) / "token").touch(0o600)
                (self.peer(peer) / "token").write_text(token)
        self.nodes = [self.node(peer) for peer in range(peers)]

    def peer(self, peer=0):
        return self.folder / f"town/peer-{peer}"

    def url(self, peer=0):
        return f"http://127.0.0.1:{self.port + 4 + peer}"

    def broker(self, peer=0):
        return f"127.0.0.1:{self.port + 8 + peer}"

    def token(self, peer=0):
        return (self.peer(peer) / "token").read_text().strip()

    def headers(self, peer=0):
        return {"Authorization": f"Bearer {self.token(peer)}"}

    def start(self, words, peer=0, **options):
        env = {**os.environ, "HAMLET_FOLDER": str(self.peer(peer)), "HAMLET_NO_UPNP": "1", "HAMLET_LOG": "warn"}
        words = [PROGRAM, *words.split()] if isinstance(words, str) else words
        self.processes.append(subprocess.Popen(words, cwd=self.folder, env=env, text=True, **options))
        return self.processes[-1]

    def node(self, peer, options=""):
        """Nodes stand in for each other in pairs, which share a token."""
        with (self.folder / f"node-{peer}.log").open("a") as log:
            words = f"node --kafka {self.broker(peer)} --kafka-brokers {self.broker(peer ^ 1)} {options}"
            return self.start(words, peer, stderr=log)

    def log(self, peer=0):
        return (self.folder / f"node-{peer}.log").read_text()

    def kill(self, peer):
        self.nodes[peer].kill()
        self.nodes[peer].wait()

    def run(self, words, lines=(), peer=0, check=True):
        """The lines that a command prints."""
        process = self.start(words, peer, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        out, _ = process.communicate("".join(f"{line}\n" for line in lines), timeout=180)
        assert process.returncode == 0 or not check, words
        return out.splitlines()

    def table(self, name):
        return dict(line.split("\t", 1) for line in self.run(rf"topic get {name} -f %k\t%v\n", check=False))

    @staticmethod
    def until(look, expected=True):
        begun = time.monotonic()
        while (seen := look()) != expected and time.monotonic() - begun < 150:
            time.sleep(0.1)
        assert seen == expected


@pytest.fixture
def town(request, tmp_path):
    """Four members with a block interval of 100 ms, unless the test's module says otherwise."""
    town = Town(tmp_path, 4, getattr(request.module, "EPOCH_MS", 400))
    try:
        for peer in range(4):
            town.until(lambda peer=peer: '  "writable": true,' in town.run("topic list --json", peer=peer, check=False))
        yield town
    finally:
        for process in town.processes:
            process.kill()
            process.wait()
