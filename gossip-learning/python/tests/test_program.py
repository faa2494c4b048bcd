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
