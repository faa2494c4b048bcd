"""`hamlet.compare`: several algorithms or settings on the same splits, over seeds."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import cycle
from typing import Any

import numpy as np
import pandas as pd

from hamlet import arguments
from hamlet.algorithm import is_own, name_of
from hamlet.intervals import intervals
from hamlet.progress import is_watched
from hamlet.results import Run, new_axes
from hamlet.simulate import learn
from hamlet.warn import about, warn

ALGORITHMS = ("gossip", "central", "local", "fedavg", "d-psgd", "epidemic")


@dataclass(repr=False)
class Comparison:
    """The curves of all runs of a comparison."""

    curves: pd.DataFrame
    """The lines of each `Run.curve`, with the `variant` and the `seed` of its run."""
    finished: bool
    """Whether all runs were done."""
    conditions: pd.DataFrame = field(default_factory=pd.DataFrame)
    """The lines of each `Run.conditions`, by `variant` and `seed`."""
    _steps_per_round: dict[str, float] = field(default_factory=dict)

    def __repr__(self) -> str:
        return f"{self.table() if len(self.curves) else 'no run is done'}"

    def table(self, column: str = "error_mean") -> pd.DataFrame:
        """For each variant at its end: the `mean` over its `seeds`, and a 95 % interval, `low` to `high`.

        Before them stand its last `round` and, with a clock, its `seconds`.
        """
        ends = self.curves.assign(value=self._column(column)).groupby(["variant", "seed"], sort=False).tail(1)
        when = ends.groupby("variant", sort=False)[[x for x in ("round", "seconds") if x in ends]].mean()
        when["round"] = when["round"].round().astype(int)
        return when.join(intervals(ends["value"].groupby(ends["variant"], sort=False)))

    def time_to(self, error: float, x: str = "seconds") -> pd.DataFrame:
        """For each variant and seed: the `seconds`, or another column, until its error was at most this; or NaN.

        Only judged rounds count. If that can overstate a figure by more than a tenth, there is a warning.
        """
        runs, rounds = [self.curves["variant"], self.curves["seed"]], self.curves["round"]
        hits = self.curves["error_mean"] <= error
        unjudged = rounds - rounds.groupby(runs, sort=False).shift(fill_value=0) - 1
        is_first = hits & (hits.groupby(runs, sort=False).cumsum() == 1)
        for line in self.curves.index[is_first & (unjudged > rounds / 10)][:1]:
            variant, last = self.curves["variant"][line], rounds[line]
            problem = f"{variant!r} got there in one of the rounds {last - unjudged[line]} to {last}"
            warn(f"time_to gives upper bounds, since few rounds were judged ({problem}): set a smaller eval_every")
        steps = self.curves["variant"].map(lambda name: self._steps_per_round.get(name, 1.0)).astype(float)
        for line in self.curves.index[is_first & (steps - 1 > rounds * steps / 10)][:1]:
            problem = f"{self.curves['variant'][line]!r} takes {steps[line]:.0f} steps in one"
            warn(f"time_to gives upper bounds, since only ends of rounds are judged ({problem}): set a smaller round_s")
        times = self._column(x).where(hits).groupby(runs, sort=False).min()
        return times.unstack().loc[self.curves["variant"].unique()]

    def plot(self, column: str = "error_mean", x: str | None = None, ax: Any = None) -> Any:
        """Draws means and 95 % intervals by `seconds`, without a clock by `round`, or by another column; returns axes.

        By traffic, a variant that sends nothing is a horizontal line at its last value.
        """
        x = x or ("seconds" if self._has_clock() else "round")
        means, along = self._means(column, x), self._means(x, x)["mean"]
        ax = ax or new_axes()
        # Equal curves, such as those of FedAvg and central training on full batches, both stay visible.
        for (name, lines), style in zip(means.groupby("variant", sort=False), cycle(["-", "-", ":", "--", "-."])):
            places = along[lines.index]
            if along.any() and (places == 0).all():
                places, lines = [along[along != 0].min(), along.max()], lines.iloc[[-1, -1]]
            is_point = np.ptp(places) == 0
            (drawn,) = ax.plot(places, lines["mean"], style, marker="o" if is_point else None, label=name)
            width = 4 if is_point else 0
            ax.fill_between(places, lines["low"], lines["high"], color=drawn.get_color(), alpha=0.2, lw=width)
        label = "simulated seconds" if x == "seconds" else x
        ax.set(xlabel=label, ylabel=f"{'error' if column == 'error_mean' else column}, mean and 95 % interval")
        if (self.curves[column] >= 0).all():
            ax.set_ylim(0, 1.05 * self.curves[column].max())
        ax.locator_params(axis="x", integer=x != "seconds")
        ax.legend()
        return ax

    def _column(self, column: str) -> pd.Series:
        if column not in self.curves:
            raise ValueError(f"there is no column {column!r}: the curves have {', '.join(self.curves.columns)}")
        return self.curves[column].astype(float)

    def _has_clock(self) -> bool:
        return "seconds" in self.curves and bool(self.curves["seconds"].notna().all())

    def _means(self, column: str, x: str) -> pd.DataFrame:
        """Over the seeds of each variant: in each round, or at each moment at which its first seed was judged."""
        lines = self.curves.assign(value=self._column(column))
        if x == "seconds" and self._has_clock():
            each = [_at_moments(runs, column == x) for _, runs in lines.groupby("variant", sort=False)]
            lines = pd.concat(each, ignore_index=True)
        means = intervals(lines["value"].groupby([lines["variant"], lines["round"]], sort=False)).reset_index()
        # Under seconds= the seeds take different numbers of rounds.
        seeds = lines["seed"].groupby([lines["variant"], lines["round"]], sort=False).size().reset_index(drop=True)
        return means[seeds == seeds.groupby(means["variant"]).transform("max")]


def _at_moments(runs: pd.DataFrame, is_time: bool) -> pd.DataFrame:
    """The newest line of each seed at each moment at which the first seed was judged, numbered by that one's rounds."""
    first = runs.loc[runs["seed"] == runs["seed"].iloc[0], ["round", "seconds"]]
    each = [
        pd.merge_asof(first, run.drop(columns="round"), on="seconds").dropna(subset="seed")
        for _, run in runs.groupby("seed", sort=False)
    ]
    lines = pd.concat(each, ignore_index=True).sort_values("round", kind="stable")
    return lines.assign(value=lines["seconds"]) if is_time else lines


def compare(
    model: Any,
    X: Any,
    y: Any = None,
    *,
    variants: Sequence[Any] | Mapping[str, Mapping[str, Any]] = ALGORITHMS,
    seeds: Iterable[int] = (1, 2, 3),
    progress: bool | None = None,
    **options: Any,
) -> Comparison:
    """Runs each variant under each seed. Under one seed all have the same test rows, owners and first model.

    Where algorithms differ, or only some are asynchronous, all get `train_first=True`, so that each is judged after
    averaging. With `seconds=` all end at the same simulated time, and the peers of `local` wait for nobody.

    Ctrl-C ends it and returns the runs that are done, with `finished` False.

    Args:
        model: As for `hamlet.learn`.
        X: Rows.
        y: Their labels.
        variants: Values of `algorithm=`; or, by any names, the arguments in which variants differ, such as
            `{"median": {"defence": "median"}, "mine": {"defence": mine}}`.
        seeds: The seeds. They change splits, deals, batches and messages; a network starts from the parameters it has.
        progress: Whether to show progress; if not given, at terminals and in notebooks.
        options: Arguments of `hamlet.learn` for all variants. Each algorithm takes those of `graph`,
            `models_per_round`, `asynchronous`, `staleness` and the arguments of servers that it has a use for; any
            other that one of them cannot honour is refused.

    >>> X = np.random.default_rng(1).normal(size=(300, 4))
    >>> found = compare("logistic", X, X[:, 0] > 0, variants=["gossip", "local"], peers=100, rounds=30).table()
    >>> bool(found["high"]["gossip"] < found["low"]["local"])
    True
    """
    arguments.refuse(options, ["seed", "resume"], "a comparison starts a run for each of seeds=")
    if not isinstance(seeds, Iterable):
        raise TypeError(f"seeds={seeds!r}: give a list of seeds, such as range({seeds!r})")
    seeds = list(seeds)
    if not seeds or len(set(seeds)) < len(seeds):
        raise ValueError(f"seeds={seeds}: name one or more, each once")
    each = _arguments(variants, options)
    said = set[str]()

    def start(name: str, **more: Any) -> Run:
        with about(f"variant {name!r}", said):
            return learn(**{"model": model, "X": X, "y": y, **each[name], **more})

    def check(name: str) -> dict[str, Any]:
        return start(name, rounds=0, seconds=None, seed=seeds[0], progress=False).settings

    # A mistake in the last variant should not wait for the runs of all others.
    for name in _other_merges({name: check(name) for name in each}):
        each[name]["merge"] = "average"
    shows, curves = is_watched() if progress is None else progress, list[pd.DataFrame]()
    runs = [(seed, name) for seed in seeds for name in each]
    met, steps = {}, {}
    with suppress(KeyboardInterrupt):
        for seed, name in runs:
            if shows:
                print(f"run {len(curves) + 1} of {len(runs)}: {name}, seed {seed}", file=sys.stderr)
            run = start(name, seed=seed, progress=shows)
            if not run.finished:
                break
            curves.append(run.curve.assign(variant=name, seed=seed))
            met[name, seed], steps[name] = run.conditions, run._steps_per_round
    if not curves:
        return Comparison(pd.DataFrame(), False)
    conditions = pd.concat(met, names=["variant", "seed"]).sort_index()
    return Comparison(pd.concat(curves, ignore_index=True), len(curves) == len(runs), conditions, steps)


def _arguments(variants: Any, options: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """The arguments of each variant."""
    if isinstance(variants, str) or not variants:
        raise ValueError(f"variants={variants!r}: give a list of algorithms, or arguments by names")
    if not isinstance(variants, Mapping):
        arguments.refuse(options, ["algorithm"], "variants= names the algorithms")
        listed = list(variants)
        variants = {name_of(one): {"algorithm": one} for one in listed}
        if len(variants) < len(listed):
            raise ValueError(
                "variants: two have the same name: give each one, as in {'mine': {'algorithm': Mine(0.1)}}"
            )
    each, unused = {}, {*arguments.LINKS, "staleness"}
    for key, own in variants.items():
        # pandas takes None for a missing name, and a tuple for one name a line.
        name = str(key) if key is None or isinstance(key, tuple) else key
        if not hasattr(own, "keys"):
            raise ValueError(f"variants[{key!r}]={own!r}: give arguments by name, such as {{'algorithm': 'fedavg'}}")
        arguments.refuse(own, ["seed", "resume"], "a comparison starts a run for each of seeds=")
        algorithm = own.get("algorithm", options.get("algorithm", "gossip"))
        left_out = set(arguments.LINKS) & set(arguments.unused_by(algorithm))
        if algorithm == "d-psgd" and (options | own).get("graph") is not None:
            left_out.add("models_per_round")
        is_asynchronous = algorithm == "fedbuff" or (
            "asynchronous" not in left_out and (options | own).get("asynchronous")
        )
        if algorithm == "local" or is_own(algorithm) or not is_asynchronous:
            left_out.add("staleness")
        unused &= left_out
        each[name] = {option: value for option, value in options.items() if option not in left_out} | dict(own)
        if algorithm == "local" and each[name].get("seconds") is not None:
            each[name].setdefault("asynchronous", True)
    arguments.refuse(options, sorted(unused), "no variant has a use for it")
    if (
        len({(name_of(given.get("algorithm", "gossip")), bool(given.get("asynchronous"))) for given in each.values()})
        > 1
    ):
        for name, given in each.items():
            _judge_after_averaging(name, given)
    return each


def _other_merges(each: dict[str, dict[str, Any]]) -> list[str]:
    """The variants that have to average because others do by default, which would pass for their own effect."""
    defaults = {
        name: arguments.merge_of(given)
        for name, given in each.items()
        if given["algorithm"] == "gossip" and not given.keys() & {"merge", "models_per_round"}
    }
    together = [name for name, merge in defaults.items() if merge]
    pairwise = [name for name, merge in defaults.items() if together and not merge]
    for name in (name for name in pairwise if arguments.needs_pairs(each[name])):
        warn(f"variant {together[0]!r} averages a round's models, and {name!r} merges pairs: give each its merge")
    return [name for name in pairwise if not arguments.needs_pairs(each[name])]


def _judge_after_averaging(name: str, given: dict[str, Any]) -> None:
    """A model that has just trained on skewed rows is much worse than one that was just averaged."""
    if given.get("algorithm", "gossip") not in ("gossip", "d-psgd") or given.get("train_first") is not None:
        return
    if (given.get("merge") or ("mu" if arguments.needs_pairs(given) else "average")).startswith("average"):
        given["train_first"] = True
    elif given.get("merge") != "um":
        problem = f"variant {name!r} merges model by model, so it is judged after training and not after averaging"
        warn(f"{problem}: take merge='average' or 'um', or accept that by train_first=False")
