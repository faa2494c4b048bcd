"""Arguments whose effect depends on the rows and the peers: a run warns where it is not the one asked for."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np

from hamlet.arguments import has_clock
from hamlet.data import Array
from hamlet.task import Task

# The most different whole numbers among labels that suggest classes.
FEW_CLASSES = 100


def doubts(given: dict[str, Any], task: Task, counts: Array, degrees: Array | None) -> Iterator[str]:
    """Warnings for a run whose peers have so many rows, and in a graph so many neighbours."""
    reach = len(counts) - 1 if degrees is None else int(degrees.max())
    if given.get("sampler") == "matching" and given.get("models_per_round", 0) > 1:
        yield "models_per_round: a matching gives each peer one partner a round: write 1, or take another sampler"
    elif given.get("models_per_round", 0) > reach:
        yield f"models_per_round: no peer has more than {reach} others to send to: write at most that, or link more"
    rows = int(counts.sum() if given["algorithm"] == "central" else counts.max())
    if given.get("batch_size", 0) > rows:
        yield f"batch_size: it has no effect, since no peer has more than {rows} rows: write a smaller one"
    asked = given.get("participation", 1) * np.count_nonzero(counts)
    if abs(max(1, round(asked)) - asked) > asked / 4 or asked < round(asked) == np.count_nonzero(counts):
        yield f"participation: {max(1, round(asked))} of the peers train in a round, not {asked:.2f}: take more peers"
    if given.get("buffer_size", 0) > np.count_nonzero(counts):
        yield f"buffer_size: there are only {np.count_nonzero(counts)} clients to fill it: write at most that"
    if "asynchronous" in given and not given.keys() & {"bits_per_s", "rows_per_s"}:
        yield "asynchronous: all peers have the same pace, a step in each round: give rows_per_s or bits_per_s"
    if "round_s" in given and has_clock(given) and "asynchronous" not in given:
        yield "round_s: it has no effect, since the trace follows the clock of bits_per_s and rows_per_s: leave it out"
    if given.get("cache", 1) > 1 and given.get("metrics"):
        yield "cache: errors are those of a vote, and metrics those of the newest model: leave cache out to compare"
    if "defence_share" in given and given.get("defence") in ("sieve", "acute+sieve"):
        yield "defence_share: it has no effect, since the sieve assumes no share: leave it out"
    if callable(given.get("defence")) and given.get("compression", "").startswith(("subsample", "top-k")):
        problem = "your defence gets the receiver's own value for each parameter that was left out"
        yield f"compression: {problem}, and these can outvote the others: skip them there, or quantise"
    if task.labels.classes is None and "task" not in given and str(given["model"]).startswith("mlp"):
        values = np.unique(task.train.y)
        if len(values) <= FEW_CLASSES and (values == values.round()).all():
            problem = f"y holds {len(values)} whole numbers as floats, which count as a regression"
            yield f"{problem}: set task='classes' or task='regression'"
