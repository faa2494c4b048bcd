"""Data that all tests share."""

import os
import shutil
import socket
import subprocess
import time
from collections.abc import Generator
from importlib.util import find_spec
from pathlib import Path

import numpy as np
import pytest

# These need PyTorch. Without it they are left out, except under CI, where they fail.
WITH_TORCH = ["test_torch.py", "test_plain_loop.py", "test_targets.py", "test_baselines.py", "test_live_networks.py"]
WITH_TORCH += ["test_torch_state.py", "test_torch_inputs.py"]
collect_ignore = [] if find_spec("torch") or os.environ.get("CI") == "true" else WITH_TORCH
# Small steps gain nothing from threads, which wait for each other on a busy machine.
os.environ.setdefault("OMP_NUM_THREADS", "1")

Rows = tuple[np.ndarray, np.ndarray]


def pytest_report_header() -> str:
    return "PyTorch is not installed: networks are not tested" if collect_ignore else ""


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Under CI a test that is skipped has failed."""
    report = yield
    if report.skipped and os.environ.get("CI") == "true":
        report.outcome, report.longrepr = "failed", f"skipped under CI=true: {report.longrepr}"
    return report


@pytest.fixture
def halves() -> Rows:
    """Rows of two classes that a plane divides."""
    X = np.random.default_rng(1).normal(size=(400, 5)).astype("float32")
    return X, np.where(X @ [1, -1, 2, 0, 0] > 0, "above", "below")


def logistic_step(parameters, rows, mask):
    """A gradient step of logistic regression, for all peers at once."""
    X, y = rows
    score = np.einsum("brf,bf->br", X, parameters)
    slope = (1 / (1 + np.exp(-score)) - y) * mask / mask.sum(1, keepdims=True)
    return parameters - 0.5 * np.einsum("br,brf->bf", slope, X)


def logistic_predict(parameters, X):
    """The class of each row by each model."""
    return parameters @ X.T > 0


def logistic_loss(parameters, rows, mask):
    """The mean loss of each model on its peer's rows."""
    X, y = rows
    margin = np.einsum("brf,bf->br", X, parameters) * (2 * y - 1)
    return (np.log1p(np.exp(-margin)) * mask).sum(1) / mask.sum(1)


LOGISTIC = {"start": np.zeros(5), "predict": logistic_predict, "loss": logistic_loss}

PROGRAM = os.environ.get("HAMLET_PROGRAM") or shutil.which("hamlet")
needs_program = pytest.mark.skipif(PROGRAM is None, reason="no `hamlet`: HAMLET_PROGRAM names one")


def free_ports(count: int) -> int:
    """The first of some ports that nobody listens on."""
    for first in range(21_000 + os.getpid() % 50 * 100, 30_000, count):
        try:
            for port in range(first, first + count):
                with socket.socket() as one:
                    one.bind(("127.0.0.1", port))
        except OSError:
            continue
        return first
    raise OSError("no free ports")


@pytest.fixture
def town(tmp_path: Path):
    """The data folders of four nodes that run."""
    port = free_ports(8)
    words = ["--peers", "4", "--port", str(port), "--http-port", str(port + 4)]
    subprocess.run([PROGRAM, "network", "new", tmp_path / "town", *words], check=True, capture_output=True)
    folders = [tmp_path / f"town/peer-{peer}" for peer in range(4)]
    quiet = {"stderr": subprocess.DEVNULL, "env": os.environ | {"HAMLET_NO_UPNP": "1"}}
    nodes = [subprocess.Popen([PROGRAM, "node", "--folder", one], **quiet) for one in folders]
    for folder in folders:
        while not (folder / "control.json").exists():
            time.sleep(0.05)
    yield folders
    for node in nodes:
        node.terminate()
    for node in nodes:
        node.wait()
