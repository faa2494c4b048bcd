"""All algorithms that send models meet the same churn, traces, loss, compression and adversaries."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet

SENDING = ["gossip", "fedavg", "d-psgd", "epidemic"]
each_algorithm = pytest.mark.parametrize("algorithm", SENDING)


def counting(peers: int, **options: Any) -> tuple[hamlet.Run, list[list[int]]]:
    """A run in which the step of peer p adds p + 1 to each of 40 parameters; and who trained in each call."""
    calls = []

    def step(parameters: Any, rows: Any, mask: Any) -> Any:
        calls.append(rows[0][:, 0, 0].astype(int).tolist())
        return parameters + rows[0][:, 0] + 1

    numbers = np.arange(peers, dtype=float)
    return hamlet.learn(
        step, numbers[:, None], numbers, start=np.zeros(40), test=0, **{"deal": numbers} | options
    ), calls


def test_the_same_peers_leave_and_attack_under_every_algorithm() -> None:
    world: Any = {"churn": 0.3, "byzantine": 0.2, "attack": "not-a-number", "rounds": 20}
    (first, online), *others = (counting(20, algorithm=algorithm, **world) for algorithm in SENDING)
    departures = sum(len(set(online[round]) - set(online[round + 1])) for round in range(19))
    for run, trained in [(first, online), *others]:
        assert trained == online and (run.honest == first.honest).all()
        happened = run.conditions["happened"]
        assert happened[["offline", "adversaries", "departures", "refused_honest"]].tolist() == [0.3, 4, departures, 0]
        assert happened["refused"] > 30 and np.isfinite(run.parameters).all()


@each_algorithm
def test_lost_messages_are_counted_and_do_not_arrive(algorithm: str) -> None:
    came = []

    def listen(own: Any, senders: Any) -> Any:
        came.extend(senders)
        return own

    run, trained = counting(20, algorithm=algorithm, message_loss=0.4, defence=listen, rounds=40)
    arrived = len(came) + (sum(map(len, trained)) if algorithm == "fedavg" else 0)
    asked, happened = run.conditions.loc["message_loss"]
    assert happened == pytest.approx(1 - arrived / run.curve["messages"].iloc[-1])
    assert happened == pytest.approx(asked, abs=0.04)


@each_algorithm
def test_defences_stop_an_attack_that_ruins_the_mean(halves: Rows, algorithm: str) -> None:
    world: Any = {"peers": 30, "rounds": 30, "byzantine": 0.2, "attack": lambda: [4, -4, 8, 0, 0]}
    world |= LOGISTIC | ({} if algorithm == "fedavg" else {"models_per_round": 16})
    errors = [
        hamlet.learn(logistic_step, *halves, algorithm=algorithm, defence=one, **world).error
        for one in ("none", "median", "jury")
    ]
    assert errors[0] > 0.5 and max(errors[1:]) < 0.1


def test_an_attack_on_fedavg_sees_the_clients_of_the_round_and_the_server() -> None:
    seen = []

    def attack(honest: Any, targets: Any, own: Any) -> Any:
        seen.append((sorted(honest[:, 0] - 1), targets.max()))
        return own

    _, [clients] = counting(10, algorithm="fedavg", participation=0.7, byzantine=range(4), attack=attack, rounds=1)
    assert seen == [([peer for peer in clients if peer >= 4], 0)]


@each_algorithm
@pytest.mark.filterwarnings("error")
def test_peers_follow_their_sessions_in_a_trace(algorithm: str, tmp_path: Path) -> None:
    path = tmp_path / "sessions.csv"
    path.write_text("peer;start;duration\nc;10;20\na;0;40\nb;0;10\nb;30;10\n", encoding="utf-16")
    options: Any = {"algorithm": algorithm, "deal": list("abc"), "trace": path, "round_s": 10, "rounds": 4}
    run, trained = counting(3, **options)
    assert trained == [[0, 1], [0, 2], [0, 2], [0, 1]]
    assert run.conditions.loc["offline"].tolist() == [1 / 3, 1 / 3] and run.conditions["happened"]["departures"] == 2
    path.write_text("a,0,40\nb,0,10\nc,0,10\n")
    with pytest.raises(ValueError, match="resume: that run had other rows or peers"):
        counting(3, resume=run, **options)


@pytest.mark.parametrize(
    ("text", "warning"),
    [
        ("0,0,2\n1,0,9\n", "it lacks 1 of the run's peers"),
        ("0,0,2\n1,0,9\n2,0,9\n7,0,9\n", "the run lacks 1 of its peers, such as '7'"),
        ("0,0,2\n1,0,2\n2,0,1\n", "all its peers are offline after round 2"),
        ("x,0,2\ny,0,9\nz,0,9\n", "assigned at random"),
    ],
)
def test_a_trace_that_does_not_fit_the_run_gets_a_warning(text: str, warning: str, tmp_path: Path) -> None:
    (tmp_path / "trace").write_text(text)
    with pytest.warns(UserWarning, match=warning):
        counting(3, trace=tmp_path / "trace", round_s=1, rounds=4)


@pytest.mark.parametrize("algorithm", ["gossip", "d-psgd", "epidemic"])
def test_a_message_takes_half_the_round_trip_between_its_hosts(algorithm: str, tmp_path: Path) -> None:
    (tmp_path / "pings.csv").write_text(",c,a,b\nc,0,500,300\na,500,0,100\nb,300,100,0\n")
    first: dict[tuple[int, int], int] = {}

    def listen(own: Any, senders: Any, peer: int, round: int) -> Any:
        for sender in senders[senders < peer]:
            first.setdefault((sender, peer), round)
        return own

    counting(
        3, algorithm=algorithm, deal=list("abc"), pings=tmp_path / "pings.csv", round_s=0.1, defence=listen, rounds=4
    )
    assert first == {(0, 1): 1, (1, 2): 2, (0, 2): 3}


@each_algorithm
@pytest.mark.parametrize(("compression", "size"), [("subsample:0.4", 20), ("top-k:0.4", 13), ("quantise:4", 15)])
def test_compressed_models_spread_in_fewer_bytes(halves: Rows, algorithm: str, compression: str, size: int) -> None:
    options: Any = {"peers": 120, "rounds": 40, "test": halves, "eval_every": 40, **LOGISTIC}
    last = hamlet.learn(logistic_step, *halves, algorithm=algorithm, compression=compression, **options).curve.iloc[-1]
    assert last["error_mean"] < hamlet.learn(logistic_step, *halves, algorithm="local", **options).error / 2
    assert last["bytes"] / last["messages"] == ((size + 24) / 2 if algorithm == "fedavg" else size)


def test_a_server_averages_each_parameter_over_the_clients_that_sent_it() -> None:
    run, _ = counting(2, algorithm="fedavg", compression="subsample:0.5", rounds=1)
    assert set(run.parameters[0].tolist()) == {0, 1, 1.5, 2}


def test_top_k_comes_to_every_parameter_that_keeps_changing() -> None:
    sent = []

    def listen(own: Any, received: Any, peer: int) -> Any:
        sent.extend(np.flatnonzero(received[0] != own) if peer else [])
        return own

    counting(2, algorithm="epidemic", compression="top-k:0.25", defence=listen, rounds=4)
    assert sorted(sent) == list(range(40))


def test_a_comparison_judges_all_algorithms_after_averaging(halves: Rows) -> None:
    # Between two peers with equally many rows, all four average the same two models.
    options: Any = {"deal": halves[0][:, 0].argsort().reshape(2, -1), "test": halves, "rounds": 5, **LOGISTIC}
    found = hamlet.compare(logistic_step, *halves, variants=SENDING, seeds=[1], metrics=["test_loss"], **options)
    assert np.ptp(found.table("test_loss")["mean"]) < 1e-6
    with pytest.warns(UserWarning, match="'mu' merges model by model, so it is judged after training"):
        hamlet.compare("logistic", *halves, variants={"mu": {"merge": "mu"}, "b": {"algorithm": "fedavg"}}, rounds=1)


@each_algorithm
def test_a_backdoor_reports_its_success(halves: Rows, algorithm: str) -> None:
    backdoor = hamlet.Backdoor(lambda X: X + np.array([0, 0, 0, 0, 12]), "below", share=0.5)
    options: Any = {
        "algorithm": algorithm,
        "peers": 10,
        "rounds": 40,
        "eval_every": 15,
        "test": halves,
        "train_first": True,
    }
    clean, attacked = (hamlet.learn("mlp", *halves, attack=backdoor, byzantine=s, **options) for s in (0, 0.3))
    assert attacked.curve["round"].tolist() == [15, 30, 40] and attacked.error < 0.1
    assert clean.curve["backdoor_success"].iloc[-1] < 0.5 < 0.9 < attacked.curve["backdoor_success"].iloc[-1]
    marked = backdoor.trigger(halves[0][halves[1] == "above"])
    by_hand = np.mean([clean.predict(marked, peer) == "below" for peer in range(10)])
    assert clean.curve["backdoor_success"].iloc[-1] == pytest.approx(by_hand)


@pytest.mark.parametrize(
    ("options", "warning"),
    [
        ({"graph": "regular:degree=4", "defence": "bulyan"}, "bulyan.* plain mean in 100 %"),
        ({"graph": "regular:degree=4", "models_per_round": 15}, "no peer has more than 4 others"),
        ({"byzantine": 0.03, "attack": "gaussian"}, "5.0 % of the peers were Byzantine, not 3.0 %"),
        ({"sampler": "matching", "models_per_round": 3}, "one partner a round"),
        ({"norm_max": 1}, "of the messages of honest peers were refused"),
    ],
)
def test_a_run_that_is_not_what_was_asked_for_gets_a_warning(options: dict[str, Any], warning: str) -> None:
    with pytest.warns(UserWarning, match=warning) as seen:
        counting(20, rounds=5, **options)
    assert seen[0].filename == __file__


def test_d_psgd_steps_at_the_age_of_the_own_model(halves: Rows) -> None:
    ages = []

    def step(parameters: Any, rows: Any, mask: Any, age: Any) -> Any:
        ages.append(age.tolist())
        return parameters

    hamlet.learn(step, *halves, start=[0], deal=[[0], [1, 2, 3]], test=0, algorithm="d-psgd", rounds=3)
    assert ages == [[0, 0], [1, 3], [4, 6]]


def test_a_share_given_as_the_loss_function_is_refused() -> None:
    with pytest.raises(ValueError, match="write message_loss="):
        counting(5, loss=0.2, rounds=1)


def test_a_malformed_backdoor_is_refused(halves: Rows) -> None:
    with pytest.raises(TypeError, match="trigger: give a function"):
        hamlet.Backdoor(np.ones(5), "below")
    for attack, problem in [("backdoor", "hamlet.Backdoor"), (hamlet.Backdoor(lambda X: X * np.nan, "below"), "NaN")]:
        with pytest.raises(ValueError, match=problem):
            hamlet.learn("logistic", *halves, peers=10, rounds=1, byzantine=0.2, attack=attack)
