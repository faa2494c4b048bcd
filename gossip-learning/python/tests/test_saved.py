"""Saved runs: those of earlier releases, damaged ones, and those of a newer format.

Each file in `saved` was written by the package of the commit in its name, by `learn(name, rounds=6).save(…)`. The CSV
file beside it is the curve of `learn(name, rounds=12)` there. Never record them anew.
"""

import zlib
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest

import hamlet

pytestmark = pytest.mark.filterwarnings("ignore:message loss")

SAVED = Path(__file__).parent / "saved"
OPTIONS: dict[str, dict[str, Any]] = {
    "50a57a4": {"delay": 2},
    "7cd4bc3": {"merge": "average", "compression": "top-k:0.5"},
    "62e47f5": {"merge": "average", "rows_per_s": 40, "bits_per_s": 800},
    "6d23ded": {"rows_per_s": [1, 20, 20, 30, 40, 40], "bits_per_s": 8000, "asynchronous": True},
}


def learn(release: str, **more: Any) -> hamlet.Run:
    X = (np.arange(180).reshape(60, 3) ** 2 % 17 - 8) / 4
    options = {"peers": 6, "churn": 0.2, "message_loss": 0.1, "scale": False, **OPTIONS[release], **more}
    return hamlet.learn("logistic", X, X[:, 0] > X[:, 1], **options)


@pytest.mark.parametrize("release", OPTIONS)
def test_a_run_of_an_earlier_release_goes_on_to_its_figures(release: str, tmp_path: Path) -> None:
    learn(release, rounds=9, resume=hamlet.load(SAVED / release)).save(tmp_path / "again")
    resumed = learn(release, rounds=12, resume=hamlet.load(tmp_path / "again"))
    then = pd.read_csv(SAVED / f"{release}.csv")
    pd.testing.assert_frame_equal(resumed.curve[then.columns], then, check_dtype=False, rtol=1e-9)
    assert (resumed.parameters == learn(release, rounds=12, resume=hamlet.load(SAVED / release)).parameters).all()


def test_a_damaged_file_is_called_so(tmp_path: Path) -> None:
    whole = (SAVED / "6d23ded.npz").read_bytes()
    for damaged in (whole[:-100], whole[:300] + bytes([whole[300] ^ 1]) + whole[301:]):
        (tmp_path / "run.npz").write_bytes(damaged)
        with pytest.raises(ValueError, match="run.npz is damaged"):
            hamlet.load(tmp_path / "run")


def test_a_state_that_is_cut_short_is_not_taken_for_an_older_one(tmp_path: Path) -> None:
    with np.load(SAVED / "6d23ded.npz") as file:
        np.savez(tmp_path / "run", **{**file, "resume_simulation": file["resume_simulation"][:-20]})
    with pytest.raises(ValueError, match="resume: that run is damaged: it ends too early"):
        learn("6d23ded", rounds=12, resume=hamlet.load(tmp_path / "run"))


def test_a_newer_format_is_called_so(tmp_path: Path) -> None:
    learn("6d23ded", rounds=1).save(tmp_path / "run")
    with np.load(tmp_path / "run.npz") as file:
        newer = int(file["format"]) + 1
        state = b"HAMLEAR" + bytes([newer])
        state += zlib.crc32(state).to_bytes(4, "little")
        np.savez(tmp_path / "file", **{**file, "format": newer})
        np.savez(tmp_path / "state", **{**file, "resume_simulation": np.frombuffer(state, np.uint8)})
    for name in ("file", "state"):
        with pytest.raises(ValueError, match=f"has format {newer}, .* upgrade Hamlet"):
            learn("6d23ded", rounds=2, resume=hamlet.load(tmp_path / name))
