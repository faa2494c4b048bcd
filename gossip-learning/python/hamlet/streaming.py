"""`hamlet.stream`: live video in a simulated network, by the program `hamlet-lab`."""

from __future__ import annotations

import html
import json
import math
import os
import shutil
import subprocess
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import numpy as np
import pandas as pd

from hamlet.intervals import intervals
from hamlet.progress import Progress
from hamlet.warn import about, warn

# The fields of a scenario that name a file.
FILES = ("file", "matrix")
# The options that `stream` sets itself, and those that run nothing.
TAKEN = ("json", "tables", "report", "print", "help")
# The figures that a table has unless others are asked for.
USUAL = ("on_time_ratio", "latency_ms.p99", "upload_ratio_mean", "source_upload_ratio")


@dataclass(frozen=True, repr=False)
class Streamed:
    """The results of `hamlet-lab simulate`. A notebook shows them as their report."""

    figures: dict[str, Any]
    """All of `--json`, such as `on_time_ratio`. A latency is `inf` if so many segments never came.

    Of several seeds these are means; `refused`, `evicted`, `events`, `control_bytes_by_kind` and
    `invariant_violations` are sums. `scenario` is the world as TOML.
    """
    peers: pd.DataFrame
    """A row for each peer and seed."""
    deliveries: pd.DataFrame
    """A row for each segment at each honest viewer. Its `latency_ms` is `inf` if it was owed and never came."""
    report: str
    """The report with its plots, as one page of HTML."""

    def __repr__(self) -> str:
        peers, on_time, upload = (self.figures[name] for name in ("peers", "on_time_ratio", "upload_ratio_mean"))
        scored = "nothing scored" if on_time is None else f"{on_time:.5f} on time"
        return f"<hamlet.Streamed: {peers} peers, {scored}, upload {upload:.3f} times the stream>"

    def table(self, *figures: str) -> pd.DataFrame:
        """For each figure, such as `latency_ms.p99`: its `mean` over `seeds`, and a 95 % interval, `low` to `high`."""
        runs = pd.json_normalize(self.figures.get("runs", [self.figures]))
        for name in set(figures) - set(runs):
            raise ValueError(f"there is no figure {name!r}: there are {', '.join(runs.select_dtypes('number'))}")
        values = runs[list(figures or USUAL)].astype(float).melt(var_name="figure")
        is_finite = (values["value"] != math.inf).groupby(values["figure"], sort=False).all()
        found = intervals(values["value"].replace(math.inf, 0).groupby(values["figure"], sort=False))
        found.loc[~is_finite, ["mean", "low", "high"]] = math.inf, math.nan, math.inf
        return found

    def _repr_html_(self) -> str:
        # In a frame, its style leaves the notebook alone.
        style = "width: 100%; height: 900px; border: 0"
        return f'<iframe title="Report" srcdoc="{html.escape(self.report)}" style="{style}"></iframe>'


@dataclass(frozen=True, repr=False)
class Grid:
    """The results of a stream under every combination of some options."""

    options: list[str]
    """The options that were varied."""
    worlds: dict[tuple[Any, ...], Streamed]
    """The results of each combination of their values."""

    def __repr__(self) -> str:
        return str(self.table())

    def table(self, figure: str = "on_time_ratio") -> pd.DataFrame:
        """For each combination: the `mean` of a figure over its `seeds`, and a 95 % interval, `low` to `high`."""
        lines = {values: world.table(figure) for values, world in self.worlds.items()}
        return pd.concat(lines, names=[*self.options, "figure"]).droplevel("figure")


def stream(
    scenario: str | os.PathLike[str] | Mapping[str, Any], *, progress: bool | None = None, **options: Any
) -> Any:
    """Simulates a live stream by `hamlet-lab simulate`, which is on the PATH, or where HAMLET_LAB says.

    The program's warnings, and invariants that were broken, become warnings here.

    Args:
        scenario: The name of a preset, such as `"streamer"`; a dictionary with the fields of a scenario; or the path
            of a scenario, or of results to run again.
        progress: Whether to show progress; if not given, at terminals and in notebooks.
        options: Those of `hamlet-lab simulate`, with underscores: `peers=64, byzantine=0.3, seeds=range(1, 4)`. Any
            but `seeds` may be a list of values, as in `byzantine=[0, 0.3]`.

    Returns:
        A `Streamed`; or, if options are lists, a `Grid` with one for every combination of their values.

    Raises:
        FileNotFoundError: The program is not installed.
        ValueError: It refuses the scenario or an option; the message is its own.
    """
    program = shutil.which(os.environ.get("HAMLET_LAB", "hamlet-lab"))
    if program is None:
        raise FileNotFoundError("there is no program hamlet-lab: put it on the PATH, or set HAMLET_LAB to its path")
    lists = {name: one for name, one in options.items() if isinstance(one, Iterable) and not isinstance(one, str)}
    varied = {name: list(values) for name, values in lists.items() if name != "seeds"}
    for name in (name for name, values in varied.items() if len(set(values)) != len(values) or not values):
        raise ValueError(f"{name}={varied[name]}: name one value or more, each once")
    cases = {values: dict(zip(varied, values, strict=True)) for values in product(*varied.values())}
    worlds, said = {}, set[str]()
    with Progress(100 * len(cases), progress, "%") as shown:
        for values, case in cases.items():
            words = [_option(name, value) for name, value in (options | case).items() if value is not None]
            with about(", ".join(f"{name}={value}" for name, value in case.items()), said):
                worlds[values] = _simulate([program, "simulate", *words], scenario, shown)
    return Grid(list(varied), worlds) if varied else worlds[()]


def _simulate(words: list[str], scenario: Any, shown: Progress) -> Streamed:
    """Runs the program for one world, and moves the progress on by 100."""
    with TemporaryDirectory() as temporary:
        folder, said, first = Path(temporary), [], shown.round
        words += [_world(scenario, folder), "--json=-", f"--tables={folder}", f"--report={folder / 'report.html'}"]
        with (
            (folder / "figures").open("w+", encoding="utf-8") as out,
            subprocess.Popen([*words, "--progress"], stdout=out, stderr=subprocess.PIPE, encoding="utf-8") as program,
        ):
            try:
                for line in program.stderr or ():
                    if line.startswith("progress: "):
                        shown.move_to(first + int(line.split()[1]))
                    elif not line.startswith("wrote the report"):
                        said.append(line.replace(f"{folder}{os.sep}", "").rstrip())
            except BaseException:
                program.kill()
                raise
        printed = (folder / "figures").read_text("utf-8")
        if not printed.startswith("{"):
            problem = "\n".join(said) or printed.strip()
            raise ValueError(problem or f"hamlet-lab ended with the status {program.returncode}")
        shown.move_to(first + 100)
        for line in said:
            warn(line.removeprefix("warning: "))
        peers, deliveries = (_table(folder / f"{name}.csv") for name in ("peers", "deliveries"))
        if len(deliveries):
            is_lost = deliveries["latency_ms"].isna() & deliveries["is_owed_from_3s"]
            deliveries["latency_ms"] = deliveries["latency_ms"].mask(is_lost, math.inf)
        figures = json.loads(printed)
        _spell_infinity(figures)
        return Streamed(figures, peers, deliveries, (folder / "report.html").read_text("utf-8"))


def _spell_infinity(figures: dict[str, Any]) -> None:
    """JSON has null both for a wait that never ended, which becomes `inf`, and for one that nobody had."""

    def spell(table: dict[str, Any], names: Iterable[str], worst: dict[str, Any]) -> None:
        for name in (name for name in names if table[name] is None):
            table[name] = math.inf
            worst.get(name, {})["value"] = math.inf

    runs, worst, joins = figures.get("runs", []), figures.get("worst", {}), figures.get("joins", {})
    for run in runs:
        _spell_infinity(run)
    if figures["on_time_ratio"] is not None:
        spell(figures["latency_ms"], figures["latency_ms"], worst.get("latency_ms", {}))
    for period in (period for period in figures.get("course", ()) if period["on_time_ratio"] is not None):
        spell(period, ["latency_ms_p99"], {})
    for wait, count in (("playing_ms", "newcomers"), ("place_ms", "place_counted")):
        names = [name for name in joins if name.startswith(wait) and joins[count]]
        names = [name for name in names if not runs or any(run["joins"][name] == math.inf for run in runs)]
        spell(joins, names, worst.get("joins", {}))


def _option(name: str, value: Any) -> str:
    if name in TAKEN:
        raise ValueError(f"{name}: stream() returns the figures, the tables and the report: leave {name} out")
    value = _seeds(value) if name == "seeds" else value
    return f"--{name.replace('_', '-')}={str(value).lower() if isinstance(value, bool | np.bool_) else value}"


def _seeds(value: Any) -> str:
    """Seeds as the program takes them. A number is refused: it could be a count, or one seed."""
    if isinstance(value, str):
        return value
    seeds = list(value) if isinstance(value, Iterable) else []
    if not seeds or seeds != list(range(seeds[0], seeds[-1] + 1)):
        raise ValueError(f"seeds={value!r:.40}: give consecutive seeds, such as range(1, 4)")
    return f"{seeds[0]}..{seeds[-1]}"


def _world(scenario: Any, folder: Path) -> str:
    """The argument that names the scenario. A dictionary is written into the folder."""
    if isinstance(scenario, Mapping):
        (folder / "scenario").write_text("\n".join(_fields(scenario)), "utf-8")
        return str(folder / "scenario")
    # The names of presets have neither dots nor slashes.
    is_preset = isinstance(scenario, str) and {".", "/", "\\"}.isdisjoint(scenario)
    return f"--preset={scenario}" if is_preset else os.fspath(scenario)


def _fields(table: Mapping[str, Any]) -> list[str]:
    """The fields of a table as TOML. Dots in their names lead into tables, and files are in the working directory."""
    found = []
    for name, value in table.items():
        parts = name.split(".")
        if parts[-1] in FILES and isinstance(value, str | os.PathLike):
            value = str(Path(value).absolute())
        if value is not None:
            found.append(f"{'.'.join(map(_toml, parts))} = {_toml(_seeds(value) if name == 'seeds' else value)}")
    return found


def _toml(value: Any) -> str:
    if isinstance(value, Mapping):
        return f"{{ {', '.join(_fields(value))} }}"
    if isinstance(value, Iterable) and not isinstance(value, str):
        return f"[{', '.join(map(_toml, value))}]"
    return json.dumps(value.item() if isinstance(value, np.generic) else value, ensure_ascii=False)


def _table(path: Path) -> pd.DataFrame:
    return pd.read_csv(path) if path.stat().st_size else pd.DataFrame()
