"""What could be misread gives the right result, or a message that names the cause."""

import warnings
from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from conftest import LOGISTIC, Rows, logistic_step
from sklearn.datasets import load_digits

import hamlet


def learn(rows: Any, **options: Any) -> hamlet.Run:
    return hamlet.learn(logistic_step, *rows, **{"peers": 12, "rounds": 10, **LOGISTIC, **options})


@pytest.mark.parametrize("way", ["graph", "route"])
def test_a_jury_that_cuts_a_bridge_says_so(way: str) -> None:
    X, y = load_digits(return_X_y=True)

    def run(graph: nx.Graph, deal: Any) -> None:
        links: Any = {"graph": graph} if way == "graph" else {"sampler": lambda peer: list(graph[peer])}
        hamlet.learn("mlp:hidden=16", X, y, deal=deal, defence="jury", train_first=True, rounds=60, sample=1, **links)

    with pytest.warns(UserWarning, match=r"the jury cut \d+ honest peers off"):
        run(nx.barbell_graph(6, 0), np.arange(len(y)) % 6 + 6 * (y % 2))
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        run(nx.complete_graph(12), np.arange(len(y)) % 12)


@pytest.mark.parametrize("defence", ["jury", "median", "clip:radius=1", "acute+sieve"])
def test_any_defence_that_cuts_a_cluster_off_counts_its_peers(defence: str) -> None:
    X, y = load_digits(return_X_y=True)
    world: Any = {"algorithm": "d-psgd", "defence": defence, "train_first": True, "rounds": 60, "eval_every": 60}
    clusters = {"graph": nx.barbell_graph(5, 0), "deal": np.arange(len(y)) % 5 + 5 * (y >= 5)}
    with pytest.warns(UserWarning, match="cut 5 honest peers off"):
        assert hamlet.learn("mlp:hidden=16", X, y, **clusters, **world).error > 0.45, "seed 1"
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        hamlet.learn("mlp:hidden=16", X, y, graph="regular:degree=6", peers=20, deal="dirichlet:0.3", **world)


def test_clip_has_the_weights_and_the_radius_of_clipped_gossip() -> None:
    graph, X = nx.barbell_graph(4, 0), np.random.default_rng(1).normal(size=(8, 3))
    world: Any = {"algorithm": "d-psgd", "graph": graph, "deal": range(8), "start": np.zeros(3), "train_first": True}
    world |= {"defence": "clip", "defence_share": 0.25, "rounds": 1, "test": 0}
    run = hamlet.learn(lambda _, rows, mask: rows[0][:, 0], X, np.arange(8.0), **world)
    for peer, others in graph.adjacency():
        weights = np.array([1 / (1 + max(graph.degree[peer], graph.degree[other])) for other in others])
        ways = X[list(others)] - X[peer]
        lengths = np.linalg.norm(ways, axis=1)
        radius = np.sqrt((weights * lengths**2)[lengths < lengths.max()].sum())
        wanted = X[peer] + (weights * np.minimum(1, radius / lengths)) @ ways
        np.testing.assert_allclose(run.parameters[peer], wanted, atol=1e-5)


def test_dissensus_knows_the_neighbours_of_a_route(halves: Rows) -> None:
    graph, attack = nx.circulant_graph(12, [1, 2]), {"byzantine": [0, 6], "attack": "dissensus"}
    routed = learn(halves, sampler=lambda peer: graph[peer], **attack)
    assert routed.parameters == pytest.approx(learn(halves, graph=graph, **attack).parameters, abs=1e-4), "seed 1"


def test_results_of_functions_are_checked(halves: Rows) -> None:
    matrix = nx.to_numpy_array(nx.cycle_graph(12), dtype=int)
    with pytest.warns(UserWarning, match=r"sampler\(\) returned 12 zeros and ones.*flatnonzero"):
        learn(halves, sampler=lambda peer: matrix[peer])
    with pytest.raises(ValueError, match=r"sampler\(\) returned weights"):
        learn(halves, sampler=lambda: {0: 0.9, 1: 0.0})
    with pytest.warns(UserWarning, match=r"predict\(\) returned .*none of the classes 0 to 1"):
        learn(halves, predict=lambda parameters, X: parameters @ X.T)


def test_a_metric_that_returns_no_number_is_named(halves: Rows) -> None:
    with pytest.raises(TypeError, match="metrics: mine returned None"):
        learn(halves, metrics={"mine": lambda y, predicted: None})


def test_a_mask_is_not_taken_for_byzantine_peers_without_a_word(halves: Rows) -> None:
    with pytest.warns(UserWarning, match="byzantine: its 12 zeros and ones.*flatnonzero"):
        learn(halves, byzantine=[0] * 9 + [1] * 3, attack="sign-flip")


def test_speeds_go_by_their_index(halves: Rows) -> None:
    def seconds(owners: list[Any], speeds: Any) -> float:
        run = learn(halves, peers=None, deal=np.repeat(owners, [40, 360]), test=halves, rounds=1, rows_per_s=speeds)
        return float(run.curve["seconds"].item())

    named = {"watch": 4, "server": 36, "unused": 1}
    assert seconds(["watch", "server"], pd.Series(named)) == seconds(["watch", "server"], named) == 10
    assert seconds([7, 30], pd.Series({"30": 36, "7": 4})) == seconds([0, 1], pd.Series([36, 4], [1, 0])) == 10
    assert seconds(["a", "b"], pd.Series([4, 36])) == 10
    with pytest.raises(ValueError, match="rows_per_s: its index lacks the owner 'phone'"):
        seconds(["watch", "phone"], pd.Series(named))


def test_a_missing_speed_and_a_table_in_place_of_a_file_are_named(halves: Rows) -> None:
    owned: Any = {"peers": None, "deal": np.repeat(["phone", "watch"], 200)}
    with pytest.raises(ValueError, match="rows_per_s: peer 'watch' has nan"):
        learn(halves, rows_per_s=pd.Series({"watch": None, "phone": 5}), **owned)
    with pytest.raises(ValueError, match=r"rows_per_s has the shape \(2, 1\)"):
        learn(halves, rows_per_s=pd.DataFrame({"speed": [1, 2]}), **owned)
    for name in ("trace", "pings"):
        with pytest.raises(TypeError, match=f"{name}: invalid type DataFrame: save it as CSV"):
            learn(halves, round_s=1, **{name: pd.DataFrame({"peer": [0], "from_s": [0], "to_s": [1]})})


def test_speeds_of_peers_without_names_go_by_their_numbers_or_say_so(halves: Rows) -> None:
    def models(speeds: Any) -> Any:
        world = {"peers": 3, "graph": nx.path_graph(3), "rounds": 2, "asynchronous": True}
        return learn(halves, rows_per_s=speeds, **world).parameters

    expected = models([100, 400, 200])
    assert (models([400, 200, 100]) != expected).any()
    assert (models({1: 400, 2: 200, 0: 100}) == expected).all() and (models({2: 400, 3: 200, 1: 100}) == expected).all()
    with pytest.warns(UserWarning, match="rows_per_s: its index, such as 'a', names no peers"):
        assert (models({"a": 100, "hub": 400, "b": 200}) == expected).all()


@pytest.mark.parametrize("name", ["y", "deal", "communities"])
def test_values_for_rows_go_by_their_index(halves: Rows, name: str) -> None:
    X, y = pd.DataFrame(halves[0]), pd.Series(halves[1])
    values: Any = {"y": y, "deal": pd.Series(np.arange(400) // 40), "communities": pd.Series(np.arange(400) // 200)}
    plain = hamlet.learn("logistic", X, rounds=3, **values)
    with pytest.warns(UserWarning, match=f"^{name} has the index of its rows in another order"):
        shuffled = hamlet.learn("logistic", X, rounds=3, **values | {name: values[name].sample(frac=1, random_state=1)})
    assert (shuffled.parameters == plain.parameters).all() and (shuffled.communities == plain.communities).all()


def test_a_row_of_totals_is_named() -> None:
    table = pd.DataFrame(np.random.default_rng(1).uniform(1, 9, (30, 3)))
    table.loc["Total"] = table.sum()
    with pytest.warns(UserWarning, match="the last row of X and y is the sum of the others"):
        hamlet.learn("linear", table[[0, 1]], table[2], rounds=1)


def test_time_to_says_when_it_gives_bounds(halves: Rows) -> None:
    world: Any = {"variants": ["gossip"], "peers": 12, "rounds": 20, "seeds": [1], "rows_per_s": 30}
    often, seldom = (hamlet.compare("logistic", *halves, eval_every=every, **world) for every in (1, 10))
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert often.time_to(0.2, "round")[1].item() < 10
    with pytest.warns(UserWarning, match="upper bounds.*rounds 1 to 10.*eval_every"):
        assert seldom.time_to(0.2, "round")[1].item() == 10


def test_a_trace_follows_the_clock(halves: Rows, tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.write_text("peer,offline_from,offline_to\n0,6,12\n" + "".join(f"{peer},18,100\n" for peer in range(12)))
    # A round takes 3 s. One in which nobody is online lasts until somebody comes.
    run = learn(halves, trace=log, rows_per_s=10, rounds=8)
    assert run.curve["seconds"].tolist() == [3, 6, 9, 12, 15, 18, 100, 103]
    assert run.curve["online_peers"].tolist() == [12, 12, 11, 11, 12, 12, 0, 12]
    with pytest.warns(UserWarning, match="round_s: it has no effect"):
        learn(halves, trace=log, rows_per_s=10, round_s=1)
    run.save(tmp_path / "run")
    log.write_text(log.read_text().replace("6,12", "6,13"))
    with pytest.raises(ValueError, match="log has changed"):
        learn(halves, trace=log, rows_per_s=10, resume=hamlet.load(tmp_path / "run"))
