"""Hamlet's own models, data as researchers keep it, and what is said about bad input."""

import os
import signal
import threading
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from conftest import Rows

import hamlet


@pytest.mark.parametrize("model", ["pegasos", "logistic", "adaline", "mlp:hidden=8"])
def test_models_learn_classes_of_any_name(halves: Rows, model: str) -> None:
    run = hamlet.learn(model, *halves, rounds=150)
    assert run.error < 0.12
    X, y = halves
    assert run.classes.tolist() == ["above", "below"]
    assert np.mean(run.predict(X) == y) > 0.85
    assert np.mean(run.model(peer=3).predict(X) == y) > 0.85


def test_numbers_are_a_regression_unless_said_otherwise(halves: Rows) -> None:
    X = halves[0]
    run = hamlet.learn("linear", X, 3 + X[:, 0], rounds=400, peers=60)
    assert run.classes is None and run.error < 0.2
    assert abs(run.predict([[2, 0, 0, 0, 0]])[0] - 5) < 0.4
    y = (X[:, 0] > 0).astype(float)
    assert hamlet.learn("pegasos", X, y, task="classes", rounds=30).classes.tolist() == [0, 1]
    with pytest.raises(ValueError, match="task='classes'"):
        hamlet.learn("pegasos", X, y)


def test_frames_are_taken_and_their_mistakes_named(halves: Rows) -> None:
    X, y = pd.DataFrame(halves[0], columns=list("abcde")), pd.Series(halves[1])
    assert hamlet.learn("pegasos", X, y, rounds=20).error == hamlet.learn("pegasos", *halves, rounds=20).error
    with pytest.raises(ValueError, match=r"X, column 'f': .* not numbers"):
        hamlet.learn("pegasos", X.assign(f=y), y)
    with pytest.raises(ValueError, match=r"y\[3\] is missing"):
        hamlet.learn("pegasos", X, y.where(y.index != 3))


def test_centres_need_no_labels(halves: Rows) -> None:
    run = hamlet.learn("kmeans:centres=3", halves[0], rounds=20)
    assert set(run.predict(halves[0])) <= {0, 1, 2}


def test_equal_seeds_give_equal_runs(halves: Rows) -> None:
    def once(seed: int) -> np.ndarray:
        return hamlet.learn("pegasos", *halves, rounds=10, churn=0.2, delay="1..3", seed=seed).parameters

    assert (once(1) == once(1)).all() and (once(1) != once(2)).any()


def test_rows_can_have_owners_and_links_come_from_files(halves: Rows, tmp_path: Path) -> None:
    owners = np.repeat(["anna", "ben", "carla", "dan"], 100)
    ring = tmp_path / "ring.edges"
    ring.write_text("0 1\n1 2\n2 3\n3 0\n")
    run = hamlet.learn("pegasos", *halves, deal=owners, graph=ring, rounds=5)
    assert len(run.parameters) == 4
    with pytest.raises(ValueError, match="it has 4 peers, and the run 50: set peers=4"):
        hamlet.learn("pegasos", *halves, peers=50, graph=str(ring))
    with pytest.raises(FileNotFoundError, match="no-ring.edges"):
        hamlet.learn("pegasos", *halves, graph="no-ring.edges")


def test_communities_are_judged_apart(halves: Rows) -> None:
    X, y = halves
    y = np.where(X[:, 3] > 0, y == "above", y != "above")
    groups = np.where(X[:, 3] > 0, "north", "south")
    run = hamlet.learn(
        "pegasos",
        X,
        y,
        communities=groups,
        deal="community",
        graph="planted:degree=10,between=0.02",
        sampler="triangles",
    )
    last = run.curve.iloc[-1]
    assert last.error_mean < 0.25 < last.global_error_mean
    south = int(np.argmax(run.communities == "south"))
    assert np.mean(run.predict(X, peer=south)[groups == "south"] == y[groups == "south"]) > 0.75


def test_rows_to_judge_by_can_be_given(halves: Rows) -> None:
    X, y = halves
    groups = np.arange(400) % 2
    run = hamlet.learn("pegasos", X[:300], y[:300], test=(X[300:], y[300:]), rounds=100)
    assert run.error < 0.12
    wrong = hamlet.learn("pegasos", X[:300], y[:300], test=(-X[300:], y[300:]), rounds=100)
    assert wrong.error > 0.88
    judged = (X, y, groups)
    assert hamlet.learn("pegasos", X, y, test=judged, communities=groups, rounds=3).finished
    with pytest.raises(ValueError, match="test has 2 parts: give .X_test, y_test, communities_test"):
        hamlet.learn("pegasos", X, y, test=judged[:2], communities=groups)
    with pytest.raises(ValueError, match=r"y_test\[0\] is missing"):
        hamlet.learn("pegasos", X, y, test=(X[:1], [None]))


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"y": "short"}, "X has 400 rows, and y 399 labels"),
        ({"X": "hole"}, r"X\[3, 1\] is nan"),
        ({"sampler": "friends"}, 'sampler="friends": write uniform, view, matching, graph, triangles, pens or dac'),
        ({"attack": "evil", "byzantine": 0.1}, 'attack="evil": .*`sign-flip`'),
        ({"defence": "wall"}, 'defence="wall": .*median'),
        ({"merge": "all"}, 'merge="all": write mu, um, rw or average'),
        ({"graph": "star"}, "families are erdos-renyi"),
        ({"model": "forest"}, 'model="forest": write pegasos'),
        ({"deal": "fair"}, 'deal="fair": rows are dealt by one, even'),
        ({"peers": 5000}, "5000 peers cannot share the 360 rows"),
        ({"test": 2}, "test=2: write a share"),
        ({"churn": "often"}, 'churn="often": write the share'),
    ],
)
def test_bad_input_is_named_with_a_remedy(halves: Rows, change: dict[str, object], message: str) -> None:
    X, y = halves
    if change.pop("y", None):
        y = y[:-1]
    if change.pop("X", None):
        X = X.copy()
        X[3, 1] = np.nan
    with pytest.raises(ValueError, match=message):
        hamlet.learn(**{"model": "pegasos", "X": X, "y": y, **change})


def test_ctrl_c_ends_a_run_without_python(halves: Rows) -> None:
    # Shells let programs in the background ignore it.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    timer = threading.Timer(0.5, os.kill, (os.getpid(), signal.SIGINT))
    timer.start()
    run = hamlet.learn("pegasos", *halves, rounds=100_000)
    assert not run.finished and len(run.curve) > 10


def test_a_run_comes_back_from_its_file(halves: Rows, tmp_path: Path) -> None:
    run = hamlet.learn("mlp:hidden=4", *halves, rounds=12)
    run.save(tmp_path / "models")
    assert [path.name for path in tmp_path.iterdir()] == ["models.npz"]
    again = hamlet.load(tmp_path / "models")
    pd.testing.assert_frame_equal(again.curve.dropna(axis=1), run.curve.dropna(axis=1))
    assert (again.parameters == run.parameters).all() and (again.ages == run.ages).all()
    assert again.settings["rounds"] == 12 and again.finished
    assert (again.predict(halves[0]) == run.predict(halves[0])).all()
    (tmp_path / "notes.npz").write_text("buy milk")
    with pytest.raises(ValueError, match="notes.npz holds no run"):
        hamlet.load(tmp_path / "notes")
    with pytest.raises(FileNotFoundError, match="nothing.npz"):
        hamlet.load(tmp_path / "nothing")


def test_progress_is_silent_unless_asked(halves: Rows, capsys: pytest.CaptureFixture[str]) -> None:
    hamlet.learn("pegasos", *halves, rounds=3)
    assert capsys.readouterr() == ("", "")
    hamlet.learn("pegasos", *halves, rounds=3, progress=True)
    out, err = capsys.readouterr()
    assert not out and "/3" in err


def test_the_estimator_has_the_habits_of_scikit_learn(halves: Rows) -> None:
    X, y = halves
    learner = hamlet.Learner("pegasos", rounds=40).set_params(peers=50)
    assert learner.get_params() == {"model": "pegasos", "rounds": 40, "peers": 50}
    assert learner.fit(X[:300], y[:300]).score(X[300:], y[300:]) > 0.8
    regression = hamlet.Learner("linear", rounds=300, peers=50).fit(X, X[:, 0])
    assert regression.score(X, X[:, 0]) > 0.8
    selection = pytest.importorskip("sklearn.model_selection")
    assert selection.cross_val_score(learner, X, y, cv=3).min() > 0.8


def test_sparse_rows_are_taken_and_float_classes_get_a_warning(halves: Rows) -> None:
    X, y = halves
    sparse = pytest.importorskip("scipy.sparse").csr_matrix(X)
    assert hamlet.learn("logistic", sparse, y, rounds=3).error == hamlet.learn("logistic", X, y, rounds=3).error
    with pytest.warns(UserWarning, match="2 whole numbers as floats.*task='classes'"):
        run = hamlet.learn("mlp", X, 61.0 * (y == "above"), peers=10, rounds=10)
    assert run.error < 25 and np.mean((run.predict(X) > 30) == (y == "above")) > 0.85
