"""The examples run, away from the checkout."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

CHECKOUT = Path(os.environ.get("HAMLET_CHECKOUT", Path(__file__).parents[3]))
LAB = os.environ.get("HAMLET_LAB") or shutil.which("hamlet-lab")


def run(folder: Path, *words: object) -> str:
    return subprocess.run(list(map(str, words)), cwd=folder, check=True, capture_output=True, text=True).stdout


def example(folder: Path, path: str, *words: str) -> str:
    return run(folder, sys.executable, shutil.copy(CHECKOUT / path, folder), *words)


@pytest.mark.skipif(LAB is None, reason="no `hamlet-lab`: HAMLET_LAB names one")
@pytest.mark.parametrize("network", ["--network init --seed 1", "--membership fixed --seeds 1..2"])
def test_pandas_reproduces_the_printed_figures_from_the_tables(network: str, tmp_path: Path) -> None:
    world = "--peers 24 --seconds 20 --rate 200kbit --uplink 900kbit --loss 0.1 --byzantine 0.3 --churn-per-minute 2"
    table = run(tmp_path, LAB, "simulate", *world.split(), *network.split(), "--tables", "raw")
    printed = {line[:24].strip(): line[24:36].strip() for line in table.splitlines()}
    found = dict(
        line.rsplit(" ", 1) for line in example(tmp_path, "experiments/examples/tables.py", "raw").splitlines()
    )
    assert len(found) == 8 and 0 < float(found["on time"]) < 1
    for name, value in found.items():
        assert f"{float(value):.{len(printed[name].partition('.')[2])}f}" == printed[name], f"{network}: {name}"


def test_the_exponential_graph_is_faster_than_a_ring(tmp_path: Path) -> None:
    *_, exponential, ring = example(tmp_path, "gossip-learning/python/examples/exponential_graph.py").splitlines()
    assert exponential.startswith("one-peer") and (tmp_path / "exponential_graph.png").exists()
    pairs = zip(exponential.split()[-3:], ring.split()[-3:], strict=True)
    assert all(float(fast) < float(slow) for fast, slow in pairs), f"seeds 1 to 3: {exponential}; {ring}"


def test_gossip_keeps_up_with_fedavg_among_stragglers(tmp_path: Path) -> None:
    lines = example(tmp_path, "gossip-learning/python/examples/stragglers.py").splitlines()
    gossip, fedavg = (float(line.split()[-4]) for line in lines[2:4])
    assert abs(gossip - fedavg) < 0.02 and (tmp_path / "stragglers.png").exists(), f"seeds 1 to 3: {lines}"
    own_pace, waiting = (list(map(float, line.split()[-3:])) for line in (lines[-4], lines[-2]))
    assert max(own_pace) < min(waiting), f"seeds 1 to 3: {lines}"


def test_push_sum_with_two_receivers_is_more_accurate_and_slower(tmp_path: Path) -> None:
    lines = example(tmp_path, "gossip-learning/python/examples/push_sum.py").splitlines()
    (one_s, one_error), (two_s, two_error) = (map(float, line.split()[-5:-3]) for line in lines[-2:])
    assert one_s < two_s and two_error < one_error, f"seeds 1 to 3: {lines}"


def test_gradient_tracking_reaches_the_optimum_and_d_psgd_does_not(tmp_path: Path) -> None:
    lines = example(tmp_path, "gossip-learning/python/examples/gradient_tracking.py").splitlines()
    tracking, plain = (float(line.split()[-1]) for line in lines)
    assert tracking < 1e-3 < 0.1 < plain, lines


def test_choco_sgd_needs_fewer_bytes_than_d_psgd(tmp_path: Path) -> None:
    *_, choco, plain = example(tmp_path, "gossip-learning/python/examples/choco_sgd.py").splitlines()
    pairs = zip(choco.split()[1:], plain.split()[1:], strict=True)
    assert all(2 * float(few) < float(many) for few, many in pairs), f"seeds 1 to 3: {choco}; {plain}"
