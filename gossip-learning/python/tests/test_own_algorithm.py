"""A sampler of one's own, and simulated seconds."""

from pathlib import Path
from typing import Any

import networkx as nx
import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet


def adding(peers: int, **options: Any) -> hamlet.Run:
    """Peer p has p + 1 rows, and adds p to each of 24 parameters in its first step. A message has 800 bits."""

    def step(parameters: Any, rows: Any, mask: Any, age: Any) -> Any:
        return parameters + rows[0][:, 0] * (age == 0)[:, None]

    owners = np.repeat(np.arange(peers, dtype=float), np.arange(peers) + 1)
    return hamlet.learn(step, owners[:, None], owners, start=np.zeros(24), test=0, deal=owners, **options)


def test_the_one_peer_exponential_graph_reaches_the_exact_mean_in_log_n_rounds() -> None:
    def exponential(peer: int, peers: int, round: int) -> int:
        return (peer + 2 ** (round - 1)) % peers

    first, last = (adding(8, sampler=exponential, train_first=True, rounds=rounds) for rounds in (1, 3))
    assert first.parameters[:, 0].tolist() == [3.5, 0.5, 1.5, 2.5, 3.5, 4.5, 5.5, 6.5]
    assert (last.parameters == 3.5).all() and last.curve["messages"].tolist() == [8, 16, 24]


def test_a_sampler_may_name_nobody_itself_or_a_peer_twice() -> None:
    receivers = [None, np.array([1, 0, 0]), {0}]
    run = adding(3, sampler=lambda peer: receivers[peer], train_first=True, rounds=1)
    assert run.parameters[:, 0].tolist() == [1, 1, 2] and run.curve["messages"].tolist() == [2]


def test_a_random_sampler_and_the_clock_go_on_where_they_stopped(halves: Rows, tmp_path: Path) -> None:
    options: Any = {"sampler": lambda peers, rng: rng.choice(peers, 2), "peers": 9, "churn": 0.3, **LOGISTIC}
    options |= {"bits_per_s": np.arange(1, 10), "rows_per_s": 40, "eval_every": 3}
    hamlet.learn(logistic_step, *halves, rounds=4, **options).save(tmp_path / "run")
    resumed = hamlet.learn(logistic_step, *halves, rounds=9, resume=hamlet.load(tmp_path / "run"), **options)
    whole = hamlet.learn(logistic_step, *halves, rounds=9, **options)
    assert (resumed.parameters == whole.parameters).all()
    assert resumed.curve["seconds"].iloc[-1] == whole.curve["seconds"].iloc[-1]


@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        # Training takes 1, 2 and 6 s; the slow line needs 8 s for two messages; a message travels for 0.1 s.
        ({"algorithm": "local"}, 6),
        ({"algorithm": "central"}, 6),
        ({"algorithm": "epidemic", "models_per_round": 2}, 6 + 8.1),
        ({"algorithm": "gossip", "models_per_round": 2}, 8.1 + 6),
        ({"algorithm": "d-psgd", "graph": nx.complete_graph(3)}, 8.1),
        # The server is at the first host, whose peer has the slow line.
        ({"algorithm": "fedavg"}, 4 + 1 + 4),
        ({"algorithm": "fedavg", "server_bits_per_s": 400}, 6.1 + 6 + 6.1),
        ({"sampler": lambda peer: {1: 2}.get(peer)}, 1.1 + 6),
    ],
)
def test_a_round_lasts_until_its_slowest_peer_is_done(options: dict[str, Any], seconds: float, tmp_path: Path) -> None:
    (tmp_path / "pings").write_text(",0,1,2\n0,0,200,200\n1,200,0,200\n2,200,200,0\n")
    lines = {"bits_per_s": [200, 800, 800], "rows_per_s": [1, 1, 0.5], "pings": tmp_path / "pings"}
    timed = adding(3, rounds=2, **lines, **options)
    assert timed.curve["seconds"].tolist() == pytest.approx([seconds, 2 * seconds])
    untimed = {name: one for name, one in options.items() if name != "server_bits_per_s"}
    assert (timed.parameters == adding(3, rounds=2, **untimed).parameters).all()


def test_the_clock_counts_compression_and_waits_for_nobody_who_is_offline(halves: Rows, tmp_path: Path) -> None:
    assert adding(2, rounds=1, bits_per_s=8, compression="quantise:8").curve["seconds"].item() == 24 + 8 + 4
    (tmp_path / "log").write_text("peer,from,to\n0,0,\n1,0,1\n")
    away = adding(2, rounds=2, bits_per_s=[800, 8], rows_per_s=[1, 0.1], trace=tmp_path / "log", round_s=1)
    assert away.curve["seconds"].tolist() == [100 + 20, 120 + 1]
    pairs = hamlet.learn("logistic", *halves, test=halves, peers=2, rounds=1, rows_per_s=100)
    assert pairs.curve["seconds"].item() == 2


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"sampler": lambda peer: peer + 1}, r"round 1, peer 2: sampler\(\) returned 3: return numbers of peers"),
        ({"sampler": lambda: [True, False, True]}, "returned True"),
        ({"sampler": lambda node: 0}, "sampler: its function wants 'node', and can get peer, peers"),
        ({"sampler": [[1], [2], [0]]}, "sampler=.*: give a name, or a function"),
        ({"sampler": lambda: 0, "models_per_round": 2}, "models_per_round: the function of sampler="),
        ({"sampler": lambda: 0, "algorithm": "fedavg"}, "sampler: algorithm='fedavg' has no use"),
        ({"bits_per_s": [1, 2]}, "bits_per_s=.*one for each of the 3 peers"),
        ({"rows_per_s": "fast"}, "rows_per_s='fast': write a number above 0"),
        ({"bits_per_s": 1, "delay": 1}, "delay: a round with a clock waits"),
        ({"server_bits_per_s": 1}, "server_bits_per_s: algorithm='gossip' has no use"),
    ],
)
def test_mistakes_are_named(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        adding(3, rounds=1, **options)
