"""Rules and attacks with a published name compute what their papers say; results cover whom they claim to."""

from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet


def learn(rows: Rows, **options: Any) -> hamlet.Run:
    return hamlet.learn(logistic_step, *rows, **LOGISTIC | {"peers": 20, "rounds": 20, "test": rows} | options)


@pytest.mark.parametrize(("defence", "f"), [("trimmed-mean", 4), ("margin+trimmed-mean", 6)])
def test_a_trimmed_mean_trims_the_share_that_was_stated(halves: Rows, defence: str, f: int) -> None:
    by_hand = learn(halves, algorithm="fedavg", defence=lambda received: np.sort(received, 0)[f:-f].mean(0))
    built_in = learn(halves, algorithm="fedavg", defence=defence, defence_share=0.2)
    np.testing.assert_allclose(built_in.parameters, by_hand.parameters, atol=1e-5)


def test_a_rule_that_cannot_take_the_stated_f_is_refused(halves: Rows) -> None:
    with pytest.raises(ValueError, match="bulyan.* cannot tolerate f = 6 among 20"):
        learn(halves, algorithm="fedavg", defence="bulyan", defence_share=0.3)


def test_inner_product_manipulation_negates_the_update_and_defeats_krum(halves: Rows) -> None:
    def run(attack: Any) -> hamlet.Run:
        return learn(halves, algorithm="fedavg", byzantine=0.4, defence="krum", attack=attack, attack_strength=0.1)

    by_hand = run(lambda honest, targets, strength: targets - strength * (honest.mean(0) - targets))
    np.testing.assert_allclose(run("inner-product").parameters, by_hand.parameters, atol=1e-5)
    assert by_hand.error > 0.8


def test_dissensus_cancels_the_pull_of_honest_neighbours(halves: Rows) -> None:
    # Each honest peer has the Byzantine hub as a neighbour, and Metropolis-Hastings weights differ by degree.
    graph = nx.star_graph(6)
    graph.add_edges_from([(1, 2), (2, 3), (2, 4), (4, 5), (5, 6)])
    attacked = learn(halves, peers=7, algorithm="d-psgd", graph=graph, byzantine=[0], attack="dissensus")
    alone = learn(halves, peers=7, algorithm="local")
    np.testing.assert_allclose(attacked.parameters[1:], alone.parameters[1:], atol=1e-4)


def test_a_median_counts_the_models_that_carry_a_parameter(halves: Rows) -> None:
    with pytest.warns(UserWarning, match="compression leaves too few models"):
        assert learn(halves, peers=10, algorithm="fedavg", defence="median", compression="subsample:0.1").error < 0.1
    for defence in ("krum", lambda received: np.median(received, 0)):
        with pytest.warns(UserWarning, match="compression: .* left out"):
            learn(halves, algorithm="fedavg", defence=defence, compression="subsample:0.1")


@pytest.mark.parametrize("algorithm", ["gossip", "fedavg", "d-psgd", "epidemic"])
def test_attacks_and_the_online_error_go_by_the_peers_that_are_there(
    halves: Rows, algorithm: str, tmp_path: Path
) -> None:
    (tmp_path / "log").write_text("x,y,z\n" + "".join(f"{peer},{3 if peer < 10 else 0},99\n" for peer in range(9, 20)))
    columns = {"peer": "x", "offline_from": "y", "offline_to": 3}
    watched = []

    def watch(honest: Any, own: Any) -> Any:
        watched.append(len(honest))
        return own

    with pytest.warns(UserWarning, match="it lacks 9"):
        trace = {"trace": tmp_path / "log", "trace_columns": columns, "round_s": 1}
        run = learn(halves, algorithm=algorithm, byzantine=[0, 1], attack=watch, **trace)
    last = run.curve.iloc[-1]
    errors = [np.mean(run.predict(halves[0], peer) != halves[1]) for peer in range(2, 9)]
    assert watched[:5] == [8, 8, 8, 7, 7] and last["online_peers"] == 7
    assert last["error_online_mean"] == pytest.approx(np.mean(errors))
    run.save(tmp_path / "run")
    assert "`x` is offline from `y`" in hamlet.load(tmp_path / "run").notes[0]


def test_the_last_round_judges_everybody_and_names_the_worst(halves: Rows) -> None:
    # Peer 199 hears only the Byzantine peer 198.
    graph = nx.random_regular_graph(6, 198, seed=1)
    graph.add_edge(198, 199)
    attacked = {"graph": graph, "byzantine": [198], "attack": lambda: [9, -9, 18, 0, 0]}
    run = learn(halves, peers=200, sample=5, eval_every=10, **attacked)
    errors = [np.mean(run.predict(halves[0], peer) != halves[1]) for peer in np.flatnonzero(run.honest)]
    assert run.curve["judged_peers"].tolist() == [5, 199] and run.error == pytest.approx(np.mean(errors))
    assert run.curve[["worst_peer", "error_worst_peer"]].iloc[-1].tolist() == [199, pytest.approx(errors[-1])]
    assert errors[-1] > 0.9
