"""Algorithms side by side, and runs that go on."""

import pickle
import signal
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet


def test_all_algorithms_are_compared_on_the_same_split(halves: Rows) -> None:
    same = {"peers": 120, "deal": "dirichlet:0.5", "rounds": 30, **LOGISTIC}
    found = hamlet.compare(logistic_step, *halves, **same)
    table = found.table()
    assert table.index.tolist() == ["gossip", "central", "local", "fedavg", "d-psgd", "epidemic"]
    assert found.finished and (table["seeds"] == 3).all() and (table["round"] == 30).all()
    assert table["mean"].drop("local").max() < 0.12 < 0.25 < table["mean"]["local"]
    runs = [hamlet.learn(logistic_step, *halves, **same, algorithm="local", seed=seed) for seed in (1, 2, 3)]
    errors = [run.error for run in runs]
    assert table["high"]["local"] == pytest.approx(np.mean(errors) + 4.3027 * np.std(errors, ddof=1) / 3**0.5, 1e-4)
    gossip = hamlet.learn(logistic_step, *halves, **same | {"rounds": 1})
    assert all(map(np.array_equal, gossip.partition, runs[0].partition))
    pytest.importorskip("matplotlib").use("agg")
    axes = found.plot()
    assert [line.get_label() for line in axes.lines] == table.index.tolist() and len(axes.collections) == 6
    assert axes.lines[2].get_ydata()[-1] == pytest.approx(np.mean(errors))


def test_baselines_take_the_models_of_hamlet_too(halves: Rows) -> None:
    table = hamlet.compare("logistic", *halves, peers=180, rounds=30, seeds=[1]).table()
    assert table["mean"].drop("local").max() < 0.15 < table["mean"]["local"]


def test_variants_differ_by_any_argument_and_none_is_dropped(halves: Rows) -> None:
    attacked = {"peers": 40, "rounds": 20, "byzantine": 0.2, "attack": "gaussian", **LOGISTIC}
    variants = {"open": {}, "median": {"defence": "median", "models_per_round": 10}}
    table = hamlet.compare(logistic_step, *halves, variants=variants, seeds=[1, 2], **attacked).table()
    assert table["mean"]["median"] < 0.15 < table["mean"]["open"]
    with pytest.raises(ValueError, match="byzantine: algorithm='central' has no use for it"):
        hamlet.compare(logistic_step, *halves, **attacked)
    with pytest.raises(ValueError, match="graph: no variant has a use for it"):
        hamlet.compare("logistic", *halves, variants=["fedavg", "local"], graph="regular")


@pytest.mark.parametrize(
    "options",
    [
        {"delay": "1..3", "churn": 0.2, "byzantine": [1, 5], "attack": "dissensus", "attack_strength": 3},
        {"models_per_round": 3, "defence": "jury", "byzantine": 0.2, "attack": "min-max"},
        {"algorithm": "epidemic"},
        {"algorithm": "d-psgd", "compression": "top-k:0.3", "delay": "0..3", "churn": 0.2},
        {"algorithm": "fedavg", "defence": "jury", "byzantine": 0.2, "attack": "stale-replay", "message_loss": 0.2},
    ],
)
def test_a_resumed_run_is_one_long_run(halves: Rows, tmp_path: Path, options: dict[str, object]) -> None:
    same = {"peers": 30, **options}
    wanted, first = (hamlet.learn("logistic", *halves, rounds=rounds, **same) for rounds in (12, 5))
    first.save(tmp_path / "run")
    for kept in (first, hamlet.load(tmp_path / "run"), pickle.loads(pickle.dumps(first))):
        found = hamlet.learn("logistic", *halves, rounds=12, resume=kept, **same)
        assert (found.parameters == wanted.parameters).all()
        pd.testing.assert_frame_equal(found.conditions, wanted.conditions)
        pd.testing.assert_frame_equal(found.curve.dropna(axis=1), wanted.curve.dropna(axis=1))


def test_a_run_goes_on_only_as_it_began(halves: Rows) -> None:
    X, y = halves
    run = hamlet.learn("logistic", X, y, peers=30, rounds=5)
    with pytest.raises(ValueError, match="resume: that run had another churn: leave churn out"):
        hamlet.learn("logistic", X, y, peers=30, churn=0.1, resume=run)
    with pytest.raises(ValueError, match="resume: that run had other rows"):
        hamlet.learn("logistic", -X, y, peers=30, resume=run)
    with pytest.raises(ValueError, match="rounds=3: that run has done 5"):
        hamlet.learn("logistic", X, y, peers=30, rounds=3, resume=run)


@pytest.mark.parametrize("presses", [1, 2])
def test_ctrl_c_waits_for_the_end_of_the_round_unless_pressed_twice(halves: Rows, presses: int) -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    calls = []

    def step(parameters, rows, mask):
        calls.append(1)
        for _ in range(presses if len(calls) == 3 else 0):
            signal.raise_signal(signal.SIGINT)
        return logistic_step(parameters, rows, mask)

    run = hamlet.learn(step, *halves, rounds=6, **LOGISTIC)
    assert not run.finished and len(run.curve) == 4 - presses
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    if presses == 2:
        with pytest.raises(ValueError, match="stopped within a round"):
            hamlet.learn(step, *halves, rounds=6, resume=run, **LOGISTIC)
    else:
        resumed = hamlet.learn(step, *halves, rounds=6, resume=run, **LOGISTIC)
        assert (resumed.parameters == hamlet.learn(step, *halves, rounds=6, **LOGISTIC).parameters).all()


@pytest.mark.parametrize("own", [{"compression": "quantise:8"}, {"defence": lambda own: own}, {"defence": "jury"}])
def test_variants_merge_alike_if_one_has_to_average(halves: Rows, own: dict[str, object]) -> None:
    same = {"peers": 20, "deal": "dirichlet:1", "rounds": 2, "seeds": [1]}
    found = hamlet.compare("logistic", *halves, variants={"plain": {}, "other": own}, **same)
    assert found.table("messages")["mean"].tolist() == [200, 200]
    with pytest.warns(UserWarning, match="'other' averages a round's models, and 'plain' merges pairs"):
        hamlet.compare("logistic", *halves, variants={"plain": {"partner": "own"}, "other": own}, **same)


def test_a_warning_names_its_variant_and_comes_once(halves: Rows) -> None:
    variants = {"few": {"models_per_round": 2}, "many": {"models_per_round": 20}}
    with pytest.warns(UserWarning) as seen:
        hamlet.compare("logistic", *halves, variants=variants, peers=10, rounds=2)
        hamlet.learn("logistic", *halves, models_per_round=20, peers=10, rounds=2)
    starts = [str(one.message).partition(":")[0] for one in seen if "no peer has more" in str(one.message)]
    assert starts == ["variant 'many'", "models_per_round"] and seen[0].filename == __file__


def test_variants_may_be_named_by_the_values_of_a_grid(halves: Rows) -> None:
    table = hamlet.compare("logistic", *halves, variants={None: {}, ("a", 1): {}, 2: {}}, peers=10, rounds=2).table()
    assert table["seeds"].to_dict() == {"None": 3, "('a', 1)": 3, 2: 3}


def test_malformed_seeds_and_variants_are_refused_by_name(halves: Rows) -> None:
    with pytest.raises(TypeError, match=r"seeds=5: .* range\(5\)"):
        hamlet.compare("logistic", *halves, seeds=5)
    with pytest.raises(ValueError, match="'fedavg': give arguments by name"):
        hamlet.compare("logistic", *halves, variants={"server": "fedavg"})


def test_a_plot_shows_variants_that_send_nothing_or_are_judged_once(halves: Rows) -> None:
    pytest.importorskip("matplotlib").use("agg")
    variants = {"gossip": {}, "local": {"algorithm": "local"}, "once": {"eval_every": 5}}
    found = hamlet.compare("logistic", *halves, variants=variants, peers=10, rounds=5)
    gossip, local, once = found.plot(x="bytes").lines
    assert list(local.get_xdata()) == list(gossip.get_xdata()[[0, -1]])
    assert set(local.get_ydata()) == {found.table()["mean"]["local"]} and once.get_marker() == "o"


def test_runs_share_a_plot_by_traffic(halves: Rows) -> None:
    pytest.importorskip("matplotlib").use("agg")
    X, y = halves
    good, bad = (hamlet.learn("logistic", X, one, peers=10, rounds=9, eval_every=9) for one in (y, y[::-1]))
    axes = bad.plot(good.plot(x="bytes"), x="bytes")
    assert axes.lines[1].get_xydata().tolist() == [[bad.curve["bytes"][0], bad.error]]
    assert axes.get_ylim()[1] > bad.error > good.error and axes.lines[1].get_marker() == "o"
