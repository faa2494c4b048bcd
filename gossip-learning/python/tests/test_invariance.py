"""Changes that must not change a result, for every algorithm. A test's name ends in its seed; SEEDS=20 tries more."""

import os
from typing import Any

import networkx as nx
import numpy as np
import pytest

import hamlet
from hamlet.comparison import ALGORITHMS

SENDING = ["gossip", "fedavg", "d-psgd", "epidemic"]
PEERS, ROWS = 12, 900
pytestmark = pytest.mark.parametrize("seed", range(1, 1 + int(os.environ.get("SEEDS", 2))))


def regression(seed: int, unit: float = 1, **options: Any) -> hamlet.Run:
    """Least squares by a step function whose models are proportional to the labels."""

    def step(parameters: Any, rows: Any, mask: Any) -> Any:
        off = (np.einsum("brf,bf->br", rows[0], parameters) - rows[1]) * mask / mask.sum(1, keepdims=True)
        return parameters - 0.2 * np.einsum("br,brf->bf", off, rows[0])

    draws = np.random.default_rng(seed)
    X = draws.normal(size=(ROWS, 12))
    y = unit * (X @ draws.normal(size=12) + 0.1 * draws.normal(size=ROWS))
    model: Any = {} if "model" in options else {"model": step, "start": np.zeros(12), "predict": lambda w, X: w @ X.T}
    return hamlet.learn(X=X, y=y, peers=PEERS, rounds=20, seed=seed, **model, **options)


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_names_and_orders_change_nothing_beyond_chance(algorithm: str, seed: int, tmp_path: Any) -> None:
    draws = np.random.default_rng(seed)
    owner, X = np.arange(ROWS) % PEERS, draws.normal(size=(ROWS, 4))
    # A quarter of the owners form a clique of their own, with other labels.
    side = (owner % 4 == 0).astype(int)
    y = (X[:, :3].argmax(1) + side) % 3
    edges = np.array([(a, b) for a in range(PEERS) for b in range(a) if side[a] == side[b]])

    def errors(peers: Any, labels: Any, sides: Any, rows: Any, graph: Any) -> Any:
        data = X[rows], labels[y[rows]]
        options: Any = {"graph": graph} if algorithm in ("gossip", "d-psgd") else {}
        # With few senders, the last round would decide by chance whose labels a peer follows.
        options |= {"models_per_round": PEERS - 1} if algorithm == "epidemic" else {}
        options |= {"deal": peers[owner[rows]], "communities": sides[side[rows]], "test": (*data, sides[side[rows]])}
        run = hamlet.learn("logistic", *data, algorithm=algorithm, rounds=30, eval_every=30, seed=seed, **options)
        return run.curve[["error_mean", "error_worst_community", "error_all_mean"]].iloc[-1]

    wanted = errors(np.arange(PEERS), np.arange(3), np.arange(2), np.arange(ROWS), nx.Graph(edges.tolist()))
    for pattern in ("{}", "{}00", "site{}"):
        peers = np.array([pattern.format(number) for number in draws.permutation(PEERS)])
        graph = nx.Graph(peers[draws.permutation(edges)].tolist())
        nx.write_edgelist(graph, tmp_path / "graph.txt", data=False)
        for form in (graph, tmp_path / "graph.txt"):
            labels, sides = draws.permutation(["2", "10", "x"]), draws.permutation(["north", "south"])
            np.testing.assert_allclose(errors(peers, labels, sides, draws.permutation(ROWS), form), wanted, atol=0.04)


@pytest.mark.parametrize("defence", ["none", "median", "jury"])
@pytest.mark.parametrize("algorithm", SENDING)
def test_adversaries_that_behave_honestly_change_nothing(algorithm: str, defence: str, seed: int) -> None:
    world: Any = {"algorithm": algorithm, "defence": defence, "churn": 0.25, "message_loss": 0.2, "unit": 1000}
    wanted, found = regression(seed, **world), regression(seed, byzantine=[0, 5, 7], attack=lambda own: own, **world)
    np.testing.assert_array_equal(found.parameters, wanted.parameters)
    assert found.curve["refused"].equals(wanted.curve["refused"])


@pytest.mark.parametrize("model", [{}, {"model": "linear"}, {"model": "mlp:rate=0.02"}], ids=str)
@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_the_unit_of_the_labels_changes_nothing(algorithm: str, model: dict[str, Any], seed: int) -> None:
    hostile: Any = {"byzantine": 0.25, "attack": "sign-flip", "defence": "jury", "compression": "quantise:8"}
    for world in [{}, hostile] if algorithm in SENDING else [{}]:
        # Powers of two scale floats exactly.
        errors = [
            regression(seed, unit, algorithm=algorithm, **model, **world).error / unit for unit in (1, 2**-10, 2**14)
        ]
        assert np.isfinite(errors[0]) and errors == pytest.approx([errors[0]] * 3, rel=1e-3)


OPTIONS: list[dict[str, Any]] = [
    *({"churn": share} for share in (0.01, 0.3)),
    *({"message_loss": share} for share in (1e-9, 0.3)),
    *({"delay": rounds} for rounds in (0.5, 2)),
    *({"defence": rule} for rule in ("median", "trimmed-mean", "multi-krum", "bulyan", "nnm+median", "clip", "krum")),
    *({"compression": how} for how in ("subsample:1", "subsample:0.5", "top-k:0.5", "quantise:4")),
    *({"byzantine": 0.25, "attack": name} for name in ("wrong-community", "label-flip", "stale-replay", "min-max")),
    *({"participation": share} for share in (0.5, 0.99)),
    {"models_per_round": 2},
    {"graph": "regular:degree=3"},
    {"defence_share": 0.2},
    {"norm_max": 0.1},
    {"tokens": "simple:3"},
]


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_an_option_has_an_effect_or_is_named(algorithm: str, seed: int, recwarn: pytest.WarningsRecorder) -> None:
    plain = regression(seed, algorithm=algorithm).parameters
    assert not recwarn.list
    for options in OPTIONS:
        recwarn.clear()
        try:
            has_effect = not np.allclose(regression(seed, algorithm=algorithm, **options).parameters, plain, atol=1e-5)
            said = " ".join(str(one.message) for one in recwarn)
        except ValueError as problem:
            has_effect, said = False, str(problem)
        assert has_effect or any(name.replace("_", " ") in said.replace("_", " ") for name in options), options
