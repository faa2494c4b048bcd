"""A model of one's own beside running nodes."""

import re
import subprocess
import time
from pathlib import Path

import numpy as np
import pytest
from conftest import PROGRAM, logistic_loss, logistic_predict, logistic_step, needs_program

import hamlet


def wait_for_all_partners(town: list[Path]) -> None:
    """Until each node has merged models of all others. One that misses their announcement learns alone for 10 s."""
    deadline = time.monotonic() + 60
    for folder in town:
        while True:
            shown = subprocess.check_output([PROGRAM, "learn", "show", "--folder", folder], text=True)
            if len(re.findall(r"merged [1-9]", shown)) == len(town) - 1:
                break
            assert time.monotonic() < deadline, shown
            time.sleep(0.2)


@needs_program
def test_peers_learn_together_and_each_of_people_like_it(town: list[Path], tmp_path: Path) -> None:
    X = np.random.default_rng(1).normal(size=(800, 5)).astype("float32")
    kind = np.where(X @ [1, -1, 2, 0, 0] > 0, "above", "below")
    # Every second peer sees everything the other way round, so that those who join together differ.
    other = np.where(kind == "above", "below", "above")
    task = tmp_path / "my.task"
    about = {"label": "side", "classes": ["above", "below"], "start": np.zeros(5), "round_s": 0.2}
    hamlet.new_task(task, **about, folder=town[0])
    own = {"loss": logistic_loss, "predict": logistic_predict}
    peers = []
    for place, folder in enumerate(town):
        rows = slice(100 * place, 100 * place + 100)
        y = other if place % 2 else kind
        peers.append(hamlet.join(task, logistic_step, X[rows], y[rows], folder=folder, **own))
    wait_for_all_partners(town)
    ends = [peer.rounds + 40 for peer in peers]
    for place, peer in enumerate(peers):
        peer.wait(max(1, ends[place] - peer.rounds), progress=False)
        y = other if place % 2 else kind
        like_me, everybody = (np.mean(peer.predict(X[400:], which) != y[400:]) for which in (False, True))
        assert like_me < 0.15, (place, like_me, everybody)
        # Guessing costs 0.69. The margin is more than noise puts between two models that learn alone.
        assert peer.losses["like_me"] < 0.45
        assert peer.losses["like_me"] < peer.losses["everybody"] - 0.05
    shown = subprocess.run([PROGRAM, "learn", "show", "--folder", town[1]], capture_output=True, text=True)
    assert "side" in shown.stdout and "mean loss" in shown.stdout, shown
    asked = subprocess.run([PROGRAM, "learn", "ask", task, "--folder", town[1]], capture_output=True, text=True)
    assert "in Python" in asked.stderr, asked
    for peer in peers:
        peer.leave()


@needs_program
def test_what_does_not_fit_says_so_and_the_node_goes_on(town: list[Path], tmp_path: Path) -> None:
    X, y = np.ones((20, 5)), np.tile(["above", "below"], 10)
    task = tmp_path / "my.task"
    folder = town[0]
    hamlet.new_task(task, label="side", classes=["above", "below"], start=np.zeros(5), round_s=0.2, folder=folder)
    with pytest.raises(ValueError, match="bring 10"):
        hamlet.join(task, logistic_step, X[:3], y[:3], folder=folder)
    with pytest.raises(ValueError, match="invalid class"):
        hamlet.join(task, logistic_step, X, np.full(20, "aside"), folder=folder)
    with pytest.raises(ConnectionError, match="no node runs here"):
        hamlet.join(task, logistic_step, X, y, folder=tmp_path)
    with pytest.raises(ValueError, match="smaller learning rate"):
        hamlet.join(task, lambda models, rows, mask: models * np.nan, X, y, folder=folder).wait(5)
    with pytest.raises(ValueError, match=r"step\(\) returned the shape"):
        hamlet.join(task, lambda models: models[:, :2], folder=folder).wait(5)
    with pytest.warns(UserWarning, match="exceeds the task's norm_max"):
        peer = hamlet.join(task, lambda models: models + 100, folder=folder).wait(1)
        peer.stop()
    task.write_text(task.read_text().replace("0.0", "1.0", 1))
    with pytest.raises(hamlet.live.NodeError, match="was changed"):
        hamlet.join(task, logistic_step, X, y, folder=folder)
    assert "peer" in subprocess.run([PROGRAM, "status", "--folder", folder], capture_output=True, text=True).stdout
