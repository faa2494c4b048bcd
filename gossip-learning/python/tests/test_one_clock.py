"""Runs that end at one simulated time, FedBuff, and what judging costs."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step
from sklearn.datasets import load_digits

import hamlet


def test_a_round_that_would_end_too_late_does_not_count(halves: Rows) -> None:
    world: Any = {"peers": 9, "rows_per_s": 20, "train_first": True, "churn": 0.3, **LOGISTIC}
    whole = hamlet.learn(logistic_step, *halves, rounds=3, **world)
    for seconds, times in ((6, [2, 4, 6]), (7.9, [2, 4, 6, 7.9])):
        run = hamlet.learn(logistic_step, *halves, seconds=seconds, **world)
        assert run.curve["seconds"].tolist() == times and (run.parameters == whole.parameters).all()
        assert run.finished and run.curve["bytes"].iloc[-1] == whole.curve["bytes"].iloc[-1]
    with pytest.warns(UserWarning, match="ended within its first round"):
        assert not hamlet.learn(logistic_step, *halves, seconds=1, **world).parameters.any()


def test_all_variants_and_seeds_end_at_the_same_time(halves: Rows) -> None:
    variants = ["gossip", "central", "local", "fedavg", "fedbuff", "d-psgd", "epidemic"]
    world: Any = {"peers": 12, "deal": "dirichlet:0.5", "rows_per_s": [100] * 11 + [10], "seconds": 25}
    found = hamlet.compare("logistic", *halves, variants=variants, **world)
    table = found.table()
    assert table.index.tolist() == variants and (table["seconds"] == 25).all() and (table["seeds"] == 3).all()
    # Peers that train alone wait for no straggler.
    assert table["round"]["local"] > 3 * table["round"]["gossip"]
    axes = found.plot()
    assert axes.get_xlabel() == "simulated seconds"
    ends = [line.get_xydata()[-1] for line in axes.lines]
    np.testing.assert_allclose(ends, table[["seconds", "mean"]])


def test_a_long_round_is_no_time_to_an_error(halves: Rows) -> None:
    world: Any = {"variants": ["gossip"], "asynchronous": True, "peers": 9, "rows_per_s": 40, "rounds": 2}
    with pytest.warns(UserWarning, match="upper bounds.*takes 30 steps in one.*round_s"):
        hamlet.compare("logistic", *halves, round_s=30, **world).time_to(0.2)


def towards_own_row(parameters: Any, rows: Any, mask: Any) -> Any:
    return parameters + 0.3 * (rows[0][:, 0] - parameters)


def test_fedbuff_is_a_plain_loop_over_events() -> None:
    X, steps_s = np.random.default_rng(1).normal(size=(7, 3)), np.sqrt([1, 2, 3, 5, 7, 11, 53])
    world: Any = {"deal": range(7), "start": np.zeros(3), "test": 0, "rows_per_s": 1 / steps_s, "seconds": 20.5}
    world["staleness"] = "polynomial"
    run = hamlet.learn(towards_own_row, X, X[:, 0], algorithm="fedbuff", buffer_size=3, server_lr=0.8, **world)

    server, version, buffer = np.zeros(3), 0, []
    taken = [(server, 0)] * 7
    ends = sorted((k * long, client) for client, long in enumerate(steps_s) for k in range(1, int(20.5 / long) + 1))
    for _, client in ends:
        model, then = taken[client]
        buffer.append(0.3 * (X[client] - model) / np.sqrt(1 + version - then))
        if len(buffer) == 3:
            server, version, buffer = server + 0.8 * np.mean(buffer, axis=0), version + 1, []
        taken[client] = server, version
    np.testing.assert_allclose(run.parameters, [server] * 7, atol=1e-5)
    assert run.curve["messages"].iloc[-1] == 7 + 2 * len(ends)


def test_the_clients_of_fedbuff_share_the_line_of_its_server() -> None:
    # A message has 128 bits, so the server sends one in 2 s.
    world: Any = {"deal": range(4), "start": np.zeros(3), "test": 0, "rows_per_s": 10, "server_bits_per_s": 64}
    run = hamlet.learn(towards_own_row, np.eye(4, 3), np.arange(4.0), algorithm="fedbuff", seconds=21, **world)
    assert run.curve["messages"].iloc[-1] == 4 + 2 * 10


@pytest.mark.parametrize("peers", [20, 400])
def test_with_its_defaults_fedbuff_learns_and_beats_fedavg_among_stragglers(peers: int) -> None:
    X, y = load_digits(return_X_y=True)
    speeds = np.where(np.arange(peers) % 10, 1, 0.1) * 1600 / peers
    world: Any = {"peers": peers, "rows_per_s": speeds, "seconds": 60, "seeds": [21], "eval_every": 1000}
    errors = hamlet.compare("mlp:hidden=16", X, y, variants=["fedbuff", "fedavg"], **world).table()["mean"]
    assert errors["fedbuff"] < min(0.12, errors["fedavg"]), f"seed 21: {errors}"


def test_fedbuff_takes_attacks_defences_and_churn_and_goes_on(halves: Rows, tmp_path: Path) -> None:
    world: Any = {"algorithm": "fedbuff", "peers": 20, "rows_per_s": np.linspace(10, 30, 20), "churn": 0.2}
    world |= {"message_loss": 0.1, "byzantine": 0.2, "attack": "sign-flip:9", "attack_pace": 4, **LOGISTIC}
    assert hamlet.learn(logistic_step, *halves, rounds=30, **world).error > 0.3
    whole = hamlet.learn(logistic_step, *halves, rounds=30, defence="median", **world)
    hamlet.learn(logistic_step, *halves, rounds=11, defence="median", **world).save(tmp_path / "run")
    resumed = hamlet.learn(
        logistic_step, *halves, rounds=30, defence="median", resume=hamlet.load(tmp_path / "run"), **world
    )
    assert (resumed.parameters == whole.parameters).all() and whole.error < 0.1, "seed 1"


def test_judging_grows_with_peers_plus_test_rows_and_finds_the_worst_peer() -> None:
    def judged(peers: int) -> int:
        pairs = []

        def predict(parameters: Any, X: Any) -> Any:
            pairs.append(len(parameters) * len(X))
            return parameters @ X.T

        X = np.ones((peers, 1))
        X[1234] = 50
        world: Any = {"deal": range(peers), "start": [0], "algorithm": "local", "rounds": 1, "predict": predict}
        test = np.ones((peers // 2, 1)), np.ones(peers // 2)
        run = hamlet.learn(lambda _, rows, mask: rows[0][:, 0], X, np.ones(peers), test=test, **world)
        assert run.curve[["worst_peer", "error_worst_peer"]].iloc[-1].tolist() == [1234, 49]
        return sum(pairs)

    assert judged(40_000) <= 10.5 * judged(4000)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"seconds": 5}, "^seconds: training has to take time"),
        ({"seconds": 5, "rounds": 5, "rows_per_s": 1}, "^rounds: seconds= says when"),
        ({"buffer_size": 5}, "^buffer_size: algorithm='gossip' has no use"),
        ({"algorithm": "fedbuff", "asynchronous": False}, "^asynchronous: .*always asynchronous"),
        ({"algorithm": "fedbuff", "compression": "top-k:0.5"}, "whole changes"),
    ],
)
def test_mistakes_are_named(halves: Rows, options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        hamlet.learn("logistic", *halves, peers=5, **options)
