"""Whole algorithms as classes: the examples beside plain loops, and the world that they run in."""

import os
import runpy
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet

EXAMPLES = Path(os.environ.get("HAMLET_CHECKOUT", Path(__file__).parents[3])) / "gossip-learning/python/examples"
PEERS, WIDTH, ROUNDS = 8, 10, 25
GRAPH = nx.lollipop_graph(4, 4)
TARGETS = np.random.default_rng(1).normal(size=(PEERS, WIDTH))
CURVATURES = np.linspace(0.05, 0.3, PEERS)[:, None]


def example(name: str) -> dict[str, Any]:
    assert len((EXAMPLES / name).read_text().splitlines()) < 50
    return runpy.run_path(str(EXAMPLES / name))


def change(x: Any) -> Any:
    """The gradient step of each peer on its own quadratic."""
    return CURVATURES * (TARGETS - x)


def learn(algorithm: Any, **options: Any) -> hamlet.Run:
    def step(parameters: Any, rows: Any, mask: Any) -> Any:
        return parameters + rows[1] * (rows[0][:, 0] - parameters)

    world = {"deal": range(PEERS), "start": np.zeros(WIDTH), "test": 0, "rounds": ROUNDS} | options
    return hamlet.learn(step, TARGETS, CURVATURES[:, 0], algorithm=algorithm, **world)


def mixing() -> Any:
    degrees = np.array([degree for _, degree in GRAPH.degree])
    weights = nx.to_numpy_array(GRAPH) / (1 + np.maximum.outer(degrees, degrees))
    return weights + np.diag(1 - weights.sum(1))


PACES = [{}, {"asynchronous": True, "rows_per_s": 2}]


@pytest.mark.parametrize("pace", PACES)
def test_push_sum_is_a_plain_loop(pace: dict[str, Any]) -> None:
    def receivers(peer: int, round: int) -> list[int]:
        return [(peer + 1) % PEERS, *([0] * (1 < peer < 7 and round % 2))]

    x, w = np.zeros((PEERS, WIDTH)), np.ones((PEERS, 1))
    for round in range(1, ROUNDS + 1):
        shares = np.eye(PEERS)
        for peer in range(PEERS):
            shares[receivers(peer, round), peer] = 1
        shares /= shares.sum(0)
        x, w = shares @ (x + change(x / w)), shares @ w
    run = learn(example("push_sum.py")["PushSum"], sampler=receivers, **pace)
    np.testing.assert_allclose(run.parameters, x / w, atol=1e-5)
    assert run.curve["bytes"].iloc[-1] == run.curve["messages"].iloc[-1] * (4 * (WIDTH + 1) + 4)


@pytest.mark.parametrize("pace", PACES)
def test_gradient_tracking_is_a_plain_loop(pace: dict[str, Any]) -> None:
    x, W = np.zeros((PEERS, WIDTH)), mixing()
    y = change(x)
    for _ in range(ROUNDS):
        before, x = x, W @ (x + y)
        y = W @ y + change(x) - change(before)
    run = learn(example("gradient_tracking.py")["GradientTracking"], graph=GRAPH, **pace)
    np.testing.assert_allclose(run.parameters, x, atol=1e-5)


@pytest.mark.parametrize("pace", PACES)
def test_choco_sgd_is_a_plain_loop(pace: dict[str, Any]) -> None:
    x, public, W = np.zeros((PEERS, WIDTH)), np.zeros((PEERS, WIDTH)), mixing()
    for _ in range(ROUNDS):
        x = x + change(x)
        for peer in range(PEERS):
            largest = np.argsort(abs(x[peer] - public[peer]))[-2:]
            public[peer, largest] = x[peer, largest]
        x = x + 0.4 * (W @ public - public)
    run = learn(example("choco_sgd.py")["ChocoSgd"](share=0.2, gamma=0.4), graph=GRAPH, **pace)
    np.testing.assert_allclose(run.parameters, x, atol=1e-5)
    assert run.curve["bytes"].iloc[-1] == ROUNDS * 2 * GRAPH.number_of_edges() * (2 * 6 + 4)


class Averaging(hamlet.Algorithm):
    def step(self, links: hamlet.Links) -> Any:
        self.models[links.peers] = self.train(links.peers, self.models[links.peers])
        return self.models[links.peers]

    def receive(self, inbox: hamlet.Inbox) -> None:
        self.models[inbox.peers] = (1 - inbox.total) * self.models[inbox.peers] + inbox.sum(inbox.weights)


@pytest.mark.parametrize(
    "world",
    [
        {"churn": 0.3},
        # On a graph, since a class has all its receivers drawn before any loss or delay, and gossip draws them in turn.
        {"message_loss": 0.2, "graph": "regular:degree=4"},
        {"delay": 2, "graph": "regular:degree=4"},
        {"trace": "log", "rows_per_s": 9, "bits_per_s": np.linspace(100, 900, 20)},
        {"trace": "log", "rows_per_s": 9, "asynchronous": True},
        {"graph": "regular:degree=6", "models_per_round": 2},
        {"byzantine": 0.2, "attack": "label-flip"},
        {"byzantine": 0.2, "attack": "little-is-enough"},
        {"byzantine": 0.2, "attack": "dissensus", "graph": "regular:degree=6"},
        {"byzantine": 0.2, "attack": "min-max", "churn": 0.2},
        {"byzantine": 0.2, "attack": "not-a-number"},
    ],
)
def test_gossip_as_a_class_meets_the_world_of_the_built_in_one(
    halves: Rows, world: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("log").write_text(
        "peer,from_s,to_s\n" + "".join(f"{peer},{peer % 4 * 2},{20 + peer * 4}\n" for peer in range(20))
    )
    world = {"peers": 20, "rounds": 12, **LOGISTIC, **world}
    own = hamlet.learn(logistic_step, *halves, algorithm=Averaging, **world)
    same = "d-psgd" if "graph" in world and "models_per_round" not in world else "gossip"
    built_in = hamlet.learn(logistic_step, *halves, algorithm=same, train_first=True, **world)
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-4, rtol=1e-4)
    columns = own.curve.columns.intersection(["bytes", "seconds", "refused", "online_peers"])
    assert own.curve[columns].equals(built_in.curve[columns]) and own.conditions.equals(built_in.conditions)


class Relay(hamlet.PeerAlgorithm):
    """One message goes round the peers, and counts its hops."""

    on_arrival = True

    def start(self) -> None:
        self.hops = 0 if self.peer == 0 else None
        self.steps: list[int] = []

    def step(self, receivers: list[int]) -> None:
        if self.hops is not None:
            self.steps.append(self.round)
            self.send((self.peer + 1) % self.peers, [self.hops + 1])
            self.model = self.model + self.hops
        self.hops = None

    def receive(self, sender: int, message: Any) -> None:
        self.hops = int(message[0])


def test_a_step_on_arrival_waits_for_its_message() -> None:
    assert [one.steps for one in learn(Relay, rounds=10).algorithm[:3]] == [[1, 9], [2, 10], [3]]
    # A step takes 1 s, and 3 s at peer 2. A message has 64 bits, and takes 1 s.
    speeds = {"rows_per_s": [1, 1, 1 / 3, 1, 1, 1, 1, 1], "bits_per_s": 64, "round_s": 1}
    run = learn(Relay, asynchronous=True, rounds=11, **speeds)
    assert [one.steps for one in run.algorithm[:6]] == [[1], [3], [7], [9], [11], []]
    assert run.parameters[:5, 0].tolist() == [0, 1, 2, 3, 4] and run.curve["bytes"].iloc[-1] == 5 * 8


class Echo(hamlet.PeerAlgorithm):
    def start(self) -> None:
        self.heard: list[tuple[int, int, float]] = []

    def step(self, receivers: list[int]) -> None:
        if (self.peer, self.round) == (0, 1):
            self.send(3, [1])
            self.send([4], [2])

    def receive(self, sender: int, message: Any) -> None:
        self.heard.append((self.round, sender, message[0]))
        if self.peer:
            self.send(sender, 10 * message)


@pytest.mark.parametrize("pace", PACES)
def test_each_receiver_gets_its_own_message_and_an_answer_leaves_with_the_next_step(pace: dict[str, Any]) -> None:
    peers = learn(Echo, rounds=3, **pace).algorithm
    assert [peers[peer].heard for peer in (0, 3, 4)] == [[(2, 3, 10), (2, 4, 20)], [(1, 0, 1)], [(1, 0, 2)]]


def test_an_asynchronous_step_lasts_as_long_as_its_own_messages_need() -> None:
    class Long(hamlet.Algorithm):
        bits = 8

        def step(self, links: hamlet.Links) -> Any:
            self.models[links.peers] += 1
            return np.ones((len(links.peers), 96))

        def receive(self, inbox: hamlet.Inbox) -> None:
            self.models[inbox.peers, 1] += 100 * inbox.counts

    # Training takes 1 s, and the 100 bytes of a message take 2 s.
    world: Any = {"sampler": lambda peer: (peer + 1) % PEERS, "rows_per_s": 1, "bits_per_s": 400, "rounds": None}
    for pace in (None, True):
        assert (learn(Long, asynchronous=pace, seconds=12, **world).parameters[:, :2] == [4, 404]).all()


def test_a_comparison_takes_classes_and_gives_each_run_its_own_state(halves: Rows) -> None:
    push_sum = example("push_sum.py")["PushSum"]()
    world: Any = {"peers": 12, "rows_per_s": np.linspace(50, 200, 12), "asynchronous": True, "seconds": 6}
    table = hamlet.compare("logistic", *halves, variants=[push_sum, Averaging, "gossip"], **world).table()
    assert table.index.tolist() == ["PushSum", "Averaging", "gossip"] and (table["mean"] < 0.1).all(), table
    assert not vars(push_sum)


def doing(step: Any) -> Any:
    return type("Mine", (Averaging,), {"step": step, "receive": lambda *_: None})


@pytest.mark.parametrize(
    ("algorithm", "options", "message"),
    [
        (doing(lambda self, _: np.ones(3)), {}, r"round 1, Mine: step\(\) returned the shape \(3,\)"),
        (doing(lambda self, _: np.ones((PEERS, self.round))), {}, "round 2, .*2 numbers after some of 1"),
        (doing(lambda self, _: self.send([0], [7], [[1]])), {"graph": GRAPH}, "peer 0 sends to 7: .*a neighbour"),
        (doing(lambda self, _: self.send([0], [8], [[1]])), {}, "give numbers of peers, 0 to 7"),
        (doing(lambda self, _: self.train([0], self.models)), {}, r"train\(\) got the shape"),
        (Averaging, {"defence": "jury"}, "^defence: algorithm='Averaging' has no use"),
        (Averaging, {"sampler": "triangles", "graph": GRAPH}, "one model for each peer"),
        (dict, {}, "give a subclass of hamlet.Algorithm"),
    ],
)
def test_mistakes_are_named(algorithm: Any, options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        learn(algorithm, **options)
