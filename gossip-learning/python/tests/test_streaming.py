"""`hamlet.stream` gives what `hamlet-lab simulate` gives."""

import html
import json
import math
import os
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

import hamlet

LAB = os.environ.get("HAMLET_LAB") or shutil.which("hamlet-lab")
pytestmark = pytest.mark.skipif(LAB is None, reason="no `hamlet-lab`: HAMLET_LAB names one")


def test_a_preset_gives_figures_tables_and_a_report() -> None:
    found = hamlet.stream("claim", peers=12, seconds=3, rate="50kbit", seeds=range(3, 5))
    assert found.figures["seeds"] == [3, 4] and set(found.peers["seed"]) == {3, 4}
    owed = found.deliveries.query("is_owed")
    on_time = (owed["latency_ms"] <= 1500).groupby(owed["seed"]).mean().mean()
    assert on_time == pytest.approx(found.figures["on_time_ratio"]), "seeds 3 and 4"
    assert "<h2>Result</h2>" in found.report and html.escape(found.report) in found._repr_html_()


def test_a_dictionary_is_the_world_of_its_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path('lög "1".csv').write_text("peer,from_s,to_s\n3,0,1\n")
    Path("world.toml").write_text(
        "network = 'init'\npeers = 10\nseconds = 2.5\nrate = '50kbit'\nlinks.loss = 0.01\n"
        "churn.sessions = { kind = 'trace', file = 'lög \"1\".csv' }\n[[adversaries]]\nshare = 0.2\nbehavior = 'late'"
    )
    world = {"network": "init", "peers": np.int64(10), "seconds": 2.5, "rate": "50kbit", "links.loss": 0.01}
    world |= {"churn": {"sessions": {"kind": "trace", "file": 'lög "1".csv'}}, "attack": None}
    world |= {"adversaries": [{"share": 0.2, "behavior": "late"}]}
    subprocess.run([LAB, "simulate", "world.toml", "--json", "first.json"], check=True, capture_output=True)
    first = json.loads(Path("first.json").read_text())
    with pytest.warns(UserWarning, match="is online from"):
        for scenario in (world, "world.toml", Path("first.json")):
            found = hamlet.stream(scenario).figures
            assert (found["trace_hash"], found["scenario"]) == (first["trace_hash"], first["scenario"])


def test_a_dictionary_takes_seeds_as_an_option_does() -> None:
    found = hamlet.stream({"network": "init", "peers": 6, "seconds": 1, "seeds": range(2, 4)})
    assert found.figures["seeds"] == [2, 3]


def test_mistakes_and_warnings_are_those_of_the_program(monkeypatch: pytest.MonkeyPatch) -> None:
    for scenario, options, message in [
        ("nothing", {}, "nothing"),
        ({"peerz": 5}, {}, "peerz.*`peers`"),
        ("claim", {"byzantine": 2}, "--byzantine"),
        ("claim", {"seeds": [1, 5]}, "consecutive"),
        ("claim", {"seeds": 3}, "consecutive"),
        ("claim", {"report": "run.html"}, "leave report out"),
    ]:
        with pytest.raises(ValueError, match=message):
            hamlet.stream(scenario, **options)
    with pytest.warns(UserWarning, match="--behavior has no effect"):
        hamlet.stream({"network": "init"}, peers=6, seconds=1, behavior="late")
    monkeypatch.setenv("HAMLET_LAB", "no-such-program")
    with pytest.raises(FileNotFoundError, match="HAMLET_LAB"):
        hamlet.stream("claim")


SMALL = {"network": "init", "peers": 6, "seconds": 2, "rate": "100kbit"}


def test_lists_of_values_give_a_table_with_intervals(capsys: pytest.CaptureFixture[str]) -> None:
    found = hamlet.stream(SMALL, loss=[0, 0.1], peers=[5, 7], seeds=range(1, 4), progress=True)
    assert "%" in capsys.readouterr().err
    table = found.table("upload_ratio_mean")
    assert table.index.names == ["loss", "peers"] and table["seeds"].tolist() == [3] * 4
    alone = hamlet.stream(SMALL, loss=0.1, peers=5, seeds=range(1, 4)).figures
    uploads = [run["upload_ratio_mean"] for run in alone["runs"]]
    reach = 4.303 * np.std(uploads, ddof=1) / 3**0.5
    wanted = [alone["upload_ratio_mean"], np.mean(uploads) + reach]
    assert table.loc[(0.1, 5), ["mean", "high"]].tolist() == pytest.approx(wanted, rel=1e-4)


def test_an_option_that_is_false_wins_over_the_scenario() -> None:
    found = hamlet.stream(SMALL | {"adaptive_rate": True}, adaptive_rate=[False, True]).worlds
    assert ["played_bits_per_s_mean" in world.figures for world in found.values()] == [False, True]


def test_segments_that_never_came_are_infinitely_late() -> None:
    cut_off = {"links.faults": [{"fault": {"kind": "partition", "of": {"count": 1}}}]}
    found = hamlet.stream(SMALL | cut_off, seeds=range(1, 3))
    latencies = [one["latency_ms"] for one in (found.figures, *found.figures["runs"])]
    assert [one["p99"] for one in latencies] == [math.inf] * 3 and latencies[0]["p50"] < 1500
    assert found.figures["worst"]["latency_ms"]["p99"]["value"] == math.inf
    assert found.table()["mean"]["latency_ms.p99"] == found.deliveries["latency_ms"].max() == math.inf
