"""Rows sit on the nodes of their owners, and peers are judged on the rows of their community."""

import json
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pytest

import hamlet

X = np.random.default_rng(1).normal(size=(600, 4)).astype("float32")
OWNER = np.arange(600) % 12
NAMES = np.array([f"site {number}" for number in range(12)])
# Even and odd owners form two cliques whose labels contradict each other.
SIDE = OWNER % 2
Y = (X @ [2, 1, -1, -2] > 0) ^ SIDE
CLIQUES = nx.union(nx.complete_graph(range(0, 12, 2)), nx.complete_graph(range(1, 12, 2)))
NAMED = nx.relabel_nodes(CLIQUES, dict(enumerate(NAMES.tolist())))


def run(deal: Any = OWNER, graph: Any = CLIQUES, **options: Any) -> hamlet.Run:
    options = {"test": (X, Y, SIDE)} | options
    return hamlet.learn("logistic", X, Y, deal=deal, graph=graph, communities=SIDE, rounds=30, **options)


@pytest.mark.filterwarnings("error")
def test_owners_and_nodes_meet_however_they_were_saved(tmp_path: Path) -> None:
    nx.write_edgelist(NAMED, tmp_path / "named.csv", data=False, delimiter=";")
    nx.write_graphml(NAMED, tmp_path / "named.graphml")
    lists = json.loads(json.dumps({peer: np.flatnonzero(peer == OWNER).tolist() for peer in range(12)}))
    for deal, graph in [
        (NAMES[OWNER], tmp_path / "named.csv"),
        (NAMES[OWNER], tmp_path / "named.graphml"),
        (OWNER, nx.relabel_nodes(CLIQUES, str)),
        (OWNER, nx.relabel_nodes(CLIQUES, lambda node: node + 1)),
        (OWNER.astype(float), CLIQUES),
        (OWNER.astype(str), CLIQUES),
        (lists, CLIQUES),
    ]:
        assert run(deal, graph).error < 0.07, graph
    assert [OWNER[rows[0]] for rows in run(lists).partition] == list(range(12))


def test_nodes_without_owners_are_named() -> None:
    with pytest.raises(ValueError, match="node 'sight 3' is missing from deal=, and owner 'site 3' is missing from"):
        run(NAMES[OWNER], nx.relabel_nodes(NAMED, {"site 3": "sight 3"}))
    with pytest.warns(UserWarning, match="paired in order .* 2 is 'site 10'"):
        run(NAMES[OWNER], CLIQUES)


def test_errors_and_metrics_judge_the_rows_of_the_own_community_alone() -> None:
    metrics = {"wrong": lambda y, predicted: np.mean(y != predicted)}
    both = run(metrics=metrics)
    with pytest.warns(UserWarning, match="leave out 6 peers of communities without test rows, such as `1`"):
        one = run(metrics=metrics, test=(X[::2], Y[::2], SIDE[::2]))
    for found in (both, one):
        assert found.curve["error_worst_community"].iloc[-1] < 0.1
        np.testing.assert_allclose(found.curve["wrong"], found.curve["error_mean"])


def test_an_owner_whose_rows_are_all_test_rows_stays_in_its_community() -> None:
    for deal in (np.arange(600), [[row] for row in range(600)]):
        assert (run(deal, None, test=0.3).communities == SIDE.astype(str)).all()
