"""The speeds of peers, by which a simulation counts seconds."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd

from hamlet.data import Array, plain
from hamlet.names import keys
from hamlet.warn import warn


class Speeds:
    """How fast peers train and send, as Rust takes it."""

    def __init__(self, given: dict[str, Any], rows: Array, owners: list[Any] | None) -> None:
        """Each peer learns from so many `rows` in a step."""
        self.bits_per_s = _rates(given, "bits_per_s", len(rows), owners)
        self.rows_per_s = _rates(given, "rows_per_s", len(rows), owners)
        self.server_bits_per_s = float(_rates(given, "server_bits_per_s", 1, None)[0])
        self.work_s = rows / (self.rows_per_s.max() if given["algorithm"] == "central" else self.rows_per_s)
        self.rows, self.is_asynchronous = rows.astype(float), "asynchronous" in given
        self.staleness, self.attack_pace = given.get("staleness", "normalised"), given.get("attack_pace", 1)
        self.until_s = given.get("seconds")
        self.deadline_s, self.round_s = given.get("deadline_s"), given.get("round_s") if self.is_asynchronous else None

    def inputs(self) -> list[Array]:
        """The rates that were given."""
        return [np.append(self.bits_per_s, self.server_bits_per_s), self.rows_per_s]


def _rates(given: dict[str, Any], name: str, count: int, owners: list[Any] | None) -> Array:
    """A rate for each of so many; infinite if it was not given."""
    found = given.get(name, np.inf)
    rates = plain(_by_name(found, name, count, owners) if isinstance(found, pd.Series | Mapping) else found)
    fits = rates.dtype.kind in "iuf" and rates.shape in ((), (count,))
    if fits and (rates > 0).all():
        return np.broadcast_to(rates.astype(float), count)
    if fits and rates.ndim:
        peer = int(np.argmin(rates > 0))
        raise ValueError(f"{name}: peer {(owners or range(count))[peer]!r} has {rates[peer]}: write a number above 0")
    shown = f"={found!r:.40}" if rates.ndim < 2 else f" has the shape {rates.shape}"
    each = f", or one for each of the {count} peers" * (count > 1)
    raise ValueError(f"{name}{shown}: write a number above 0{each}")


def _by_name(rates: Any, name: str, count: int, owners: list[Any] | None) -> list[Any]:
    """The rates in the order of peers, whose names are those of their owners, or else their numbers."""
    names, values = keys(list(rates.keys())), [value for _, value in rates.items()]
    named = dict(zip(names, values, strict=True))
    if len(named) < len(names):
        raise ValueError(f"{name}: its index has a name twice: give one rate for each peer")
    known = keys(owners or range(count))
    # Peers may be counted from 1, as in graphs and traces.
    firsts = [0, 1] if known == list(range(count)) else [0]
    for wanted in (known, *(range(first, first + count) for first in firsts if len(names) == count)):
        if all(key in named for key in wanted):
            return [named[key] for key in wanted]
    if owners is None:
        if len(values) == count > 1:
            problem = f"its index, such as {names[0]!r}, names no peers, so the rates go by position"
            warn(f"{name}: {problem}: name the owners by deal=, or give an array")
        return values
    lacking = next(key for key in keys(owners) if key not in named)
    raise ValueError(f"{name}: its index lacks the owner {lacking!r}: name all owners of deal=, or give an array")
