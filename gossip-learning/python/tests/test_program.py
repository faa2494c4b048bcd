"""What `hamlet-lab learn` makes of a table that pandas wrote, and of Ctrl-C."""

import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import hamlet

LAB = os.environ.get("HAMLET_LAB") or shutil.which("hamlet-lab") or ""
pytestmark = pytest.mark.skipif(not LAB, reason="no `hamlet-lab`: HAMLET_LAB names one")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def flats() -> pd.DataFrame:
    areas = np.random.default_rng(1).integers(20, 140, 40)
    return pd.DataFrame({"flats": 1, "area": areas, "rent": 900.5 + 11 * areas})


def learn(table: pd.DataFrame) -> tuple[Any, str]:
    """The curve, if the table was read, and what the program said."""
    table.to_csv("flats.csv")
    words = "learn --data flats.csv --label rent --rounds 3 --json -"
    done = subprocess.run([LAB, *words.split()], capture_output=True, text=True, check=False)
    return done.stdout and json.loads(done.stdout)["curve"], done.stderr


def test_the_index_of_filtered_or_shuffled_rows_is_named(flats: pd.DataFrame) -> None:
    for table in (flats.drop(5), flats.sample(frac=1, random_state=1)):
        assert "`1` numbers the rows" in learn(table)[1]
    curve, said = learn(flats.set_axis(flats.index % 7))
    assert curve and "numbers the rows" not in said


def test_a_row_of_totals_does_not_change_how_the_columns_are_read(flats: pd.DataFrame) -> None:
    clean, _ = learn(flats)
    flats.loc["Total"] = flats.sum()
    curve, said = learn(flats)
    assert clean and curve == clean, said
    assert "line 42, which holds totals" in said
    # The word alone makes no sum.
    flats.loc["Total"] = flats.loc[0]
    curve, said = learn(flats)
    assert not curve and "`Total` is not a number" in said


def test_the_report_of_an_interrupted_run_says_so() -> None:
    words = [LAB, "learn", "--data=synthetic:rows=200,features=2", "--json=run.json", "--report=run.html"]
    subprocess.run([*words, "--rounds=3"], capture_output=True, check=True)
    assert "<h1>Synthetic" in Path("run.html").read_text()
    with subprocess.Popen([*words, "--rounds=1000000"], stdout=subprocess.DEVNULL) as program:
        while program.poll() is None and not Path("run.json.state").exists():
            time.sleep(0.01)
        program.send_signal(signal.SIGINT)
    assert "<h1>Interrupted: Synthetic" in Path("run.html").read_text()


@pytest.mark.parametrize(
    "options",
    [
        {"rounds": 9, "churn": 0.2},
        {"seconds": 5, "train_first": True},
        {"seconds": 5, "asynchronous": True, "byzantine": 0.2, "attack": "sign-flip", "attack_pace": 3},
        {"seconds": 5, "algorithm": "local", "asynchronous": True},
        {"seconds": 5, "algorithm": "central"},
        {"seconds": 5, "algorithm": "fedavg", "participation": 0.5, "deadline_s": 0.4},
        {"seconds": 5, "algorithm": "fedbuff", "buffer_size": 3},
        {"seconds": 5, "algorithm": "d-psgd", "graph": "regular:degree=4", "train_first": True},
    ],
)
def test_python_and_the_program_give_the_same_figures(halves: Any, options: dict[str, Any]) -> None:
    X, y = halves
    pd.DataFrame(X).add_prefix("x").assign(y=y).to_csv("rows.csv", index=False)
    options = {"peers": 12, "deal": "dirichlet:0.5", "rows_per_s": 100, "seed": 5, **options}
    words = [f"--{name.replace('_', '-')}" + f"={one}" * (one is not True) for name, one in options.items()]
    words += ["--data=rows.csv", "--label=y", "--model=logistic", "--csv=curve.csv"]
    subprocess.run([LAB, "learn", *words], capture_output=True, check=True)
    columns = ["round", "seconds", "error_mean", "age_mean", "bytes"]
    found = hamlet.learn("logistic", X, y, **options).curve[columns]
    pd.testing.assert_frame_equal(found, pd.read_csv("curve.csv")[columns], check_dtype=False, atol=1e-5, rtol=1e-4)
