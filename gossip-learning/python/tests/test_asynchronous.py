"""Peers at their own pace, and the deadline of FedAvg."""

from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step
from sklearn.datasets import load_digits

import hamlet


def counting(peers: int, **options: Any) -> hamlet.Run:
    """Each peer has one row, and a step adds 1 to its own one of 24 parameters. A message has 800 bits."""

    def step(parameters: Any, rows: Any, mask: Any) -> Any:
        return parameters + rows[0][:, 0]

    owners = np.arange(peers, dtype=float)
    return hamlet.learn(step, np.eye(24)[:peers], owners, start=np.zeros(24), test=0, deal=owners, **options)


def heard(peers: int, **options: Any) -> list[tuple[int, int, int, float]]:
    """For each model that is merged: the round, the receiver, the sender, and the steps that the sender had taken."""
    found = []

    def listen(own: Any, received: Any, senders: Any, peer: int, round: int) -> Any:
        found.extend((round, peer, int(one), float(model[one])) for one, model in zip(senders, received, strict=True))
        return own

    counting(peers, asynchronous=True, defence=listen, **options)
    return found


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"churn": 0.3, "message_loss": 0.2},
        {"byzantine": 0.2, "attack": "little-is-enough", "defence": "jury"},
        {"byzantine": 0.2, "attack": "min-max", "defence": "median"},
        {"compression": "top-k:0.4"},
        {"algorithm": "d-psgd", "graph": "regular:degree=4"},
        {"algorithm": "epidemic"},
        {"graph": "watts-strogatz:degree=6", "sampler": "triangles"},
        {"sampler": lambda peer, peers, round: (peer + round) % peers},
    ],
)
def test_equal_peers_without_delay_learn_the_models_of_rounds(halves: Rows, options: dict[str, Any]) -> None:
    world: Any = {"peers": 20, "rounds": 15, "rows_per_s": 7, **LOGISTIC, **options}
    rounds = hamlet.learn(logistic_step, *halves, train_first=True, **world)
    own_pace = hamlet.learn(logistic_step, *halves, asynchronous=True, **world)
    assert (own_pace.parameters == rounds.parameters).all(), "seed 1"
    assert own_pace.curve["seconds"].tolist() == pytest.approx(rounds.curve["seconds"].tolist())


def test_each_peer_steps_at_its_own_pace() -> None:
    run = counting(4, asynchronous=True, algorithm="local", rows_per_s=[1, 4, 0.4, 1], rounds=10)
    assert run.parameters.diagonal().tolist() == [10, 40, 4, 10] and run.curve["seconds"].iloc[-1] == 10
    # Two messages take 2 s beside 1 s of training, or 0.5 s.
    lines = {"rows_per_s": 1, "bits_per_s": [800, 3200, 3200], "round_s": 3, "rounds": 4}
    assert counting(3, asynchronous=True, defence=lambda own: own, **lines).parameters.diagonal().tolist() == [4, 8, 8]


def test_a_model_arrives_after_its_transfer_and_half_the_ping(tmp_path: Path) -> None:
    (tmp_path / "pings").write_text(",0,1\n0,0,5000\n1,5000,0\n")
    # Peer 0 trains for 1 s and uploads for 2 s, so its models arrive at 5.5, 8.5, … s. Peer 1 merges every second.
    world = {"sampler": lambda peer: {0: 1}.get(peer), "rows_per_s": 1, "round_s": 1, "pings": tmp_path / "pings"}
    assert heard(2, bits_per_s=400, rounds=9, **world) == [(6, 1, 0, 1), (9, 1, 0, 2)]


def test_a_downlink_takes_one_model_after_another_and_drops_the_rest() -> None:
    # Peer 0 begins uploads at 1, 3, … s. Each takes 10 s on the line of peer 1, and may wait for 1 s.
    world = {"sampler": lambda peer: {0: 1}.get(peer), "rows_per_s": 1, "bits_per_s": [800, 80], "round_s": 1}
    with pytest.warns(UserWarning, match="dropped before full downlinks"):
        assert heard(2, rounds=31, **world) == [(11, 1, 0, 1), (21, 1, 0, 6), (31, 1, 0, 11)]
        assert counting(2, asynchronous=True, rounds=20, **world).conditions["happened"]["dropped_models"] == 8


def test_a_fast_sender_counts_once_in_a_merge() -> None:
    world: Any = {"sampler": lambda peer: {0: 1}.get(peer), "rows_per_s": [5, 1, 1], "staleness": "constant"}
    assert counting(3, asynchronous=True, rounds=1, **world).parameters[1, :2].tolist() == [2.5, 0.5]


def test_under_a_defence_each_sender_has_one_turn_in_a_step_whatever_its_pace() -> None:
    world: Any = {"sampler": lambda peer: {0: 1}.get(peer), "rounds": 2}
    assert heard(3, rows_per_s=[5, 1, 1], **world) == [(1, 1, 0, 1), (2, 1, 0, 2)]
    world |= {"rows_per_s": 1, "byzantine": [0], "attack": lambda own: own, "attack_pace": 5}
    assert heard(3, **world) == [(1, 1, 0, 5), (2, 1, 0, 10)]
    run = counting(3, asynchronous=True, defence="median", **world)
    assert run.curve[["messages", "refused"]].iloc[-1].tolist() == [10, 8]


@pytest.mark.parametrize(("attack", "defence"), [("label-flip", "jury"), ("sign-flip", "jury"), ("gaussian", "median")])
def test_attackers_gain_nothing_by_being_ten_times_as_fast(attack: str, defence: str) -> None:
    world: Any = {"peers": 40, "deal": "even", "rounds": 30, "asynchronous": True, "rows_per_s": 100, "seed": 11}
    world |= {"byzantine": 0.2, "attack": attack, "defence": defence, "models_per_round": 10, "eval_every": 30}
    X, y = load_digits(return_X_y=True)
    usual, fast = (hamlet.learn("logistic", X, y, attack_pace=pace, **world).error for pace in (1, 10))
    assert fast < usual + 0.02 < 0.12, "seed 11"


@pytest.mark.parametrize("model", ["logistic", "mlp:hidden=16"])
@pytest.mark.parametrize("defence", [None, "jury"])
def test_a_site_with_half_of_all_rows_counts_as_in_rounds(model: str, defence: str | None) -> None:
    rng = np.random.default_rng(12)
    y = rng.choice(3, 2000, p=[0.5, 0.25, 0.25])
    X = rng.normal(size=(2000, 5)) + 3 * np.eye(5)[y]
    world: Any = {"deal": np.where(y, rng.integers(1, 12, 2000), 0), "rows_per_s": 100, "seconds": 400}
    world |= {"defence": defence, "seeds": [12, 13], "eval_every": 10_000}
    errors = hamlet.compare(model, X, y, variants={"rounds": {}, "own pace": {"asynchronous": True}}, **world).table()
    assert errors["mean"]["own pace"] < errors["mean"]["rounds"] + 0.03, f"seeds 12 and 13: {errors}"


def test_a_step_is_timed_by_the_receivers_that_get_its_model() -> None:
    world: Any = {"rows_per_s": 1, "bits_per_s": [400, np.inf, np.inf], "round_s": 1, "rounds": 9}
    found = heard(3, sampler=lambda peer, round: [1, 2] if (peer, round) == (0, 2) else None, **world)
    assert found == [(6, 1, 0, 2), (6, 2, 0, 2)]


def test_a_peer_without_rows_keeps_the_usual_pace(halves: Rows) -> None:
    world: Any = {"deal": [range(200), [], range(200, 400)], "test": halves, "rows_per_s": 100, "bits_per_s": 1e9}
    assert hamlet.learn("logistic", *halves, asynchronous=True, rounds=4, **world).curve["messages"].iloc[-1] == 24


def test_a_straggler_trains_the_model_that_it_began_with_and_merges_meanwhile() -> None:
    trained = []

    def step(parameters: Any, rows: Any, mask: Any) -> Any:
        trained.extend(parameters[rows[0][:, 0, 2] == 1].tolist())
        return parameters + rows[0][:, 0]

    world: Any = {"sampler": lambda peer: {0: 2}.get(peer), "rows_per_s": [1, 1, 0.25], "asynchronous": True}
    world |= {"start": np.zeros(3), "test": 0, "deal": [0, 1, 2], "defence": lambda received: received[0]}
    assert hamlet.learn(step, np.eye(3), [0.0, 1, 2], rounds=3, **world).parameters[2].tolist() == [3, 0, 0]
    world["defence"] = lambda own, received: np.maximum(own, received[0])
    # Its step has missed three merges.
    for rule, share in {None: 1, "polynomial": 0.5, "polynomial:a=1": 0.25, "hinge:a=7,b=2": 0.125}.items():
        run = hamlet.learn(step, np.eye(3), [0.0, 1, 2], rounds=4, staleness=rule, **world)
        assert run.parameters[2].tolist() == [4, 0, share] and trained.pop() == [0, 0, 0] and not trained


def test_a_slow_uplink_sends_the_model_that_it_had_when_its_training_ended() -> None:
    models = []

    def listen(own: Any, received: Any, peer: int, round: int) -> Any:
        models.extend([(round, *received[0, :2])] * (peer == 2))
        return np.maximum(own, received[0])

    world = {"sampler": lambda peer: {0: 1, 1: 2}.get(peer), "rows_per_s": 1, "bits_per_s": [np.inf, 200, np.inf]}
    with pytest.warns(UserWarning, match="dropped"):
        counting(3, asynchronous=True, defence=listen, rounds=10, **world)
    # Peer 1 trains until 1 s and 6 s, and uploads for 4 s. Models of peer 0 reach it at 5 s and 9 s.
    assert models == [(5, 0, 1), (10, 1, 2)]


def test_a_peer_stands_still_and_hears_nothing_while_its_trace_has_it_offline(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("peer,from_s,to_s\n0,0,\n1,0,2.5\n1,6.25,\n")
    world = {"rows_per_s": 1, "trace": tmp_path / "log", "rounds": 9, "sampler": lambda peer: 1 - peer}
    found = heard(2, **world)
    # Its third step ends at 6.75 s, and no model has come since its second.
    assert [(round, steps) for round, peer, _, steps in found if peer == 0] == [(1, 1), (2, 2), (7, 3), (8, 4), (9, 5)]
    assert [(round, steps) for round, peer, _, steps in found if peer == 1] == [(1, 1), (2, 2), (8, 7), (9, 8)]
    curve = counting(2, asynchronous=True, **world).curve
    assert curve.query("online_peers == 1")["seconds"].tolist() == [4, 5, 6, 7]


def test_an_attack_watches_all_honest_peers_and_not_only_those_that_are_due() -> None:
    watched = []

    def attack(honest: Any, own: Any, round: int) -> Any:
        watched.append((round, len(honest)))
        return own

    counting(5, asynchronous=True, rows_per_s=[3, 1, 1, 1, 1], byzantine=[0], attack=attack, rounds=2)
    assert watched == [(1, 4)] * 3 + [(2, 4)] * 3


def test_stragglers_hardly_delay_gossip() -> None:
    slow = {"rows_per_s": np.where(np.arange(50) % 10, 100, 1)}
    variants = {"equal": {"asynchronous": True}, "own pace": {"asynchronous": True, **slow}, "rounds": slow}
    world: Any = {"peers": 50, "deal": "dirichlet:0.5", "rounds": 15, "rows_per_s": 100, "variants": variants}
    seconds = hamlet.compare("mlp:hidden=16", *load_digits(return_X_y=True), **world).time_to(0.15).mean(axis=1)
    assert seconds["own pace"] <= 1.5 * seconds["equal"] < seconds["rounds"] / 20, f"seeds 1 to 3: {seconds}"


def test_a_resumed_run_ends_like_a_long_one(halves: Rows, tmp_path: Path) -> None:
    speeds = np.random.default_rng(1).lognormal(0, 1.5, (2, 12))
    world: Any = {"peers": 12, "asynchronous": True, "rows_per_s": 30 * speeds[0], "bits_per_s": 2000 * speeds[1]}
    world |= {"churn": 0.25, "delay": "0..2", "defence": "jury", "models_per_round": 2, **LOGISTIC}
    hamlet.learn(logistic_step, *halves, rounds=7, **world).save(tmp_path / "run")
    resumed = hamlet.learn(logistic_step, *halves, rounds=20, resume=hamlet.load(tmp_path / "run"), **world)
    whole = hamlet.learn(logistic_step, *halves, rounds=20, **world)
    assert (resumed.parameters == whole.parameters).all() and whole.error < 0.15, "seed 1"


@pytest.mark.parametrize(
    ("options", "seconds", "clients"),
    [
        # A model takes 1 s in each direction, and training 1, 2 and 50 s.
        ({}, 52, [0, 1, 2]),
        ({"deadline_s": 60}, 52, [0, 1, 2]),
        ({"deadline_s": 4}, 4, [0, 1]),
        ({"deadline_s": 3.5}, 3.5, [0]),
        # The server sends for 6 s, and takes 2 s for each upload.
        ({"deadline_s": 12, "server_bits_per_s": 400}, 12, [0, 1]),
        ({"deadline_s": 11, "server_bits_per_s": 400}, 11, [0]),
    ],
)
def test_fedavg_averages_what_is_back_by_the_deadline(options: Any, seconds: float, clients: list[int]) -> None:
    run = counting(3, algorithm="fedavg", rows_per_s=[1, 0.5, 0.02], bits_per_s=800, rounds=1, **options)
    assert run.curve["seconds"].item() == seconds and run.conditions["happened"].get("late_clients", 0) == 3 - len(
        clients
    )
    assert run.parameters[0, :3] == pytest.approx(np.isin(range(3), clients) / len(clients))


def test_a_client_that_leaves_misses_the_deadline_and_one_that_nobody_meets_is_named(tmp_path: Path) -> None:
    (tmp_path / "log").write_text("peer,from_s,to_s\n0,0,\n1,0,0.5\n")
    run = counting(2, algorithm="fedavg", rows_per_s=1, deadline_s=3, trace=tmp_path / "log", rounds=2)
    assert run.parameters[0, :2].tolist() == [2, 0] and run.curve["seconds"].tolist() == [3, 4]
    with pytest.warns(UserWarning, match="deadline: no honest client met it"):
        counting(2, algorithm="fedavg", rows_per_s=1, deadline_s=0.5, rounds=2)
    with pytest.warns(UserWarning, match="deadline: many clients missed it"):
        counting(3, algorithm="fedavg", rows_per_s=[1, 1, 9], deadline_s=0.5, rounds=2)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"asynchronous": True, "algorithm": "fedavg"}, "^asynchronous: .*deadline_s="),
        ({"asynchronous": True, "algorithm": "central"}, "^asynchronous: algorithm='central' has no use"),
        ({"asynchronous": True, "staleness": "linear"}, "^staleness=.*write normalised"),
        ({"staleness": "constant"}, "^staleness: in synchronous rounds"),
        ({"asynchronous": True, "attack_pace": 2}, "^attack_pace: there is no attack"),
        ({"sampler": lambda peer: peer}, "^sampler: its function never returned another peer"),
        ({"algorithm": "fedavg", "rows_per_s": 1, "message_loss": 0.1}, "give it a deadline_s"),
        ({"asynchronous": True, "merge": "mu"}, "^merge: asynchronous peers average"),
        ({"asynchronous": True, "train_first": False}, "^train_first: "),
        ({"asynchronous": "no"}, "write True or False"),
        ({"deadline_s": 1, "rows_per_s": 1}, "^deadline_s: algorithm='gossip' has no use"),
        ({"deadline_s": 1, "algorithm": "fedavg"}, "^deadline_s: without bits_per_s="),
        ({"deadline_s": 0, "algorithm": "fedavg", "rows_per_s": 1}, "^deadline_s=0: write a number above 0"),
    ],
)
def test_mistakes_are_named(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        counting(3, rounds=1, **options)


def test_a_pace_that_is_not_the_one_asked_for_is_named() -> None:
    with pytest.warns(UserWarning, match="all peers have the same pace"):
        counting(3, asynchronous=True, rounds=1, graph=nx.cycle_graph(3))
    with pytest.warns(UserWarning, match="held to 1000 steps"):
        run = counting(3, asynchronous=True, rounds=1, rows_per_s=[1, 1, 1e12], algorithm="local")
    assert run.parameters[2, 2] == 1000
