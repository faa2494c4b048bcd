"""Rows reach the peers that they are meant for, and an argument without effect is refused."""

from pathlib import Path

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from conftest import Rows

import hamlet


def senders(graph: nx.Graph, deal: object) -> list[set[int]]:
    """From whom each peer hears."""
    heard = [set() for _ in graph]

    def listen(own, senders, peer):
        heard[peer].update(senders.tolist())
        return own

    X = np.random.default_rng(1).normal(size=(12, 2))
    hamlet.learn("logistic", X, np.arange(12) % 2, deal=deal, graph=graph, defence=listen, test=0, rounds=3)
    return heard


def test_owners_are_peers_in_their_natural_order_and_keep_their_place_without_rows(halves: Rows) -> None:
    owners = np.minimum(np.arange(400), 30)
    for deal in (owners, pd.Series(owners, dtype=object)):
        run = hamlet.learn("pegasos", *halves, deal=deal, rounds=2, test=0.3)
        assert len(run.partition) == 31 and min(map(len, run.partition)) == 0
        assert all((owners[hand] == peer).all() for peer, hand in enumerate(run.partition))


def test_a_partition_is_lists_of_places(halves: Rows) -> None:
    lists = [[7, 3, 9], range(100, 200), np.array([3, 4]), []]
    for deal in (lists, dict(reversed(list(enumerate(lists))))):
        run = hamlet.learn("pegasos", *halves, deal=deal, test=halves, rounds=2)
        assert [hand.tolist() for hand in run.partition] == list(map(list, lists))
    with pytest.raises(ValueError, match=r"deal\[1\] holds 400, and X has the rows 0 to 399"):
        hamlet.learn("pegasos", *halves, deal=[[1], [2, 400]])


def test_nodes_of_a_graph_are_found_by_number_or_name() -> None:
    assert senders(nx.Graph([(2, 0), (1, 2)]), np.arange(12) % 3) == [{2}, {2}, {0, 1}]
    assert senders(nx.Graph([("c", "a"), ("b", "c")]), list("abc") * 4) == [{2}, {2}, {0, 1}]
    with pytest.warns(UserWarning, match="weights of its edges"):
        senders(nx.Graph([(2, 0, {"weight": 3}), (1, 2)]), np.arange(12) % 3)


def test_columns_are_found_by_name(halves: Rows, tmp_path: Path) -> None:
    X, y = pd.DataFrame(halves[0], columns=list("abcde")), halves[1]
    turned = X[list("edcba")]
    run = hamlet.learn("logistic", X, y, test=(turned, y), peers=10, rounds=20)
    run.save(tmp_path / "run")
    assert run.error < 0.1
    assert (hamlet.load(tmp_path / "run").predict(turned.assign(more="text")) == run.predict(halves[0])).all()
    with pytest.raises(ValueError, match="X has no column 'b'"):
        run.predict(X.rename(columns={"b": "B"}))


@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("graph", {"graph": nx.cycle_graph(6, nx.DiGraph)}),
        ("graph", {"graph": "regular:degree=3", "sampler": "uniform"}),
        ("lr", {"lr": 0.1}),
        ("local_steps", {"local_steps": 5}),
        ("batch_size", {"batch_size": 5}),
        ("start", {"start": np.ones(6)}),
        ("loss", {"loss": print}),
        ("norm_max", {"norm_max": 3}),
        ("y", {"model": "kmeans"}),
        ("lr", {"model": print, "start": np.ones(6), "lr": 0.1}),
        ("classes", {"task": "regression", "classes": [0, 1]}),
        ("attack", {"attack": "sign-flip"}),
        ("attack_strength", {"attack_strength": 2}),
        ("partner", {"partner": "own", "models_per_round": 2}),
        ("weight", {"weight": "age", "defence": "median"}),
        ("merge", {"merge": "rw", "defence": "median"}),
        ("merge", {"merge": "mu", "defence": lambda own: own}),
        ("defence_models", {"defence_models": 8}),
        ("defence_models", {"defence_models": 8, "defence": "krum", "models_per_round": 2}),
        ("defence_share", {"defence_share": 0.2, "defence": "jury"}),
        ("participation", {"participation": 0.5}),
        ("churn", {"churn": 0.1, "algorithm": "central"}),
        ("delay", {"delay": 1, "algorithm": "fedavg"}),
        ("train_first", {"train_first": False, "algorithm": "epidemic"}),
        ("round_s", {"round_s": 10}),
        ("trace", {"trace": "sessions.csv"}),
        ("churn", {"trace": "sessions.csv", "round_s": 10, "churn": 0.1}),
        ("compression", {"compression": "top-k:10"}),
        ("models_per_round", {"models_per_round": 2, "graph": "regular:degree=3", "algorithm": "d-psgd"}),
        ("algorithm", {"algorithm": "fedprox"}),
        ("metrics", {"metrics": ["test_loss"]}),
        ("metrics", {"metrics": {"bytes": lambda y, found: 0}}),
        ("rounds", {"rounds": -1}),
    ],
)
def test_what_would_have_no_effect_is_refused_by_name(halves: Rows, name: str, options: dict[str, object]) -> None:
    with pytest.raises(ValueError, match=rf"^{name}\b"):
        hamlet.learn(**{"model": "logistic", "X": halves[0], "y": halves[1], "peers": 6, **options})


def test_what_would_silently_do_nothing_or_the_wrong_thing_is_refused(halves: Rows) -> None:
    def auc(y_true: np.ndarray, y_score: np.ndarray) -> float:
        raise AssertionError("it would get labels")

    with pytest.raises(ValueError, match="metrics: auc takes scores"):
        hamlet.learn("logistic", *halves, peers=8, rounds=1, metrics=[auc])
    with pytest.raises(ValueError, match="of 8 peers is nobody"):
        hamlet.learn("logistic", *halves, peers=8, rounds=1, byzantine=0.05, attack="sign-flip")
    with pytest.raises(ValueError, match="defence_share"):
        hamlet.learn("logistic", *halves, peers=8, rounds=1, defence="median", defence_share=0.2)
