"""The rows of a run: which are learned from and which judged by, and who owns them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from numbers import Real
from typing import Any

import numpy as np
import pandas as pd

from hamlet.data import Array, Labels, Table, beside, column_names, features, in_order, is_dataset, one_each, plain
from hamlet.names import ordered
from hamlet.trainer import Places, Whole
from hamlet.warn import warn


@dataclass(frozen=True)
class Given:
    """Rows as they were given, read and checked."""

    X: Array
    y: Array
    communities: Whole
    names: list[str]
    """Those of the communities, in the order of their numbers."""

    @classmethod
    def of(cls, X: Any, y: Any, communities: Any, for_network: bool, like: Given | None = None) -> Given:
        """Rows to learn from, or test rows `like` those. Without labels all are zero."""
        ending = "" if like is None else "_test"
        rows = features(X, "X" + ending, for_network)
        y, communities = beside(X, y, "y" + ending), beside(X, communities, "communities" + ending)
        if not len(rows):
            raise ValueError(f"X{ending} has no rows")
        found = np.zeros(len(rows), np.float32) if y is None else one_each(y, len(rows), "y" + ending, for_network)
        for name, test, train in () if like is None else (("X", rows, like.X), ("y", found, like.y)):
            if test.shape[1:] != train.shape[1:]:
                raise ValueError(f"{name}_test has rows of the shape {test.shape[1:]}, and {name} of {train.shape[1:]}")
        if _ends_in_totals(rows, found):
            warn(f"the last row of X{ending} and y{ending} is the sum of the others: if it holds totals, leave it out")
        if communities is None:
            return cls(rows, found, np.zeros(len(rows), np.uint32), ["everybody"])
        values = _for_each_row(communities, len(rows), "communities" + ending).astype(str)
        names = np.unique(values) if like is None else np.array(like.names)
        for unknown in np.setdiff1d(values, names).tolist():
            raise ValueError(f"communities_test: {unknown!r} has no rows to learn from")
        return cls(rows, found, np.searchsorted(names, values).astype(np.uint32), names.tolist())

    def table(self, labels: Labels, name: str) -> Table:
        """The same with labels as numbers."""
        return Table(self.X, labels.encode(self.y, name), self.communities)


@dataclass(frozen=True)
class Task:
    """Rows to learn from and to judge by, in random order."""

    labels: Labels
    train: Table
    test: Table
    communities: list[str]
    """Their names, in the order of their numbers."""
    places: Places
    """The place in X of each row to learn from."""
    homes: Whole
    """The community of each row in X."""
    columns: list[str] | None

    @property
    def rows(self) -> int:
        """The number of rows in X."""
        return len(self.homes)

    @classmethod
    def of(
        cls,
        X: Any,
        y: Any,
        test: Any,
        communities: Any,
        label: Callable[[Array, Array], Labels],
        for_network: bool,
        shuffled: Callable[[int], Places],
    ) -> Task:
        """Reads what the arguments of `hamlet.learn` hold; `label` says what the labels of some rows are, and
        `shuffled` puts so many rows in order.
        """
        given, columns = Given.of(X, y, communities, for_network), column_names(X)
        count, homes = len(given.X), given.communities
        order = shuffled(count)
        if not isinstance(test, tuple):
            if not (isinstance(test, Real) and 0 <= float(test) < 1):
                raise ValueError(f"test={test!r:.40}: write a share from 0 to below 1, or (X_test, y_test)")
            labels = label(given.X, given.y)
            table, kept = given.table(labels, "y"), count - int(np.ceil(count * float(test)))
            if not kept:
                raise ValueError(f"test={test}: none of the {count} rows is left to learn from: write a smaller share")
            return cls(labels, table[order[:kept]], table[order[kept:]], given.names, order[:kept], homes, columns)
        wanted = {"X_test": X, "y_test": y, "communities_test": communities}
        names = [part for part, known in wanted.items() if known is not None]
        if len(test) != len(names):
            problem = f"test has {len(test)} parts: give ({', '.join(names)})"
            raise ValueError(f"{problem}, or a share of the rows such as 0.1")
        parts = dict(zip(names, test, strict=True))
        X_test = in_order(parts["X_test"], columns, "X_test")
        judged = Given.of(X_test, parts.get("y_test"), parts.get("communities_test"), for_network, given)
        labels = label(given.X, np.concatenate([given.y, judged.y]))
        return cls(
            labels, given.table(labels, "y")[order], judged.table(labels, "y_test"), given.names, order, homes, columns
        )

    def hands(self, deal: Any) -> tuple[list[Any], tuple[Whole, Whole], list[int]]:
        """The names of the peers; their rows to learn from, one peer after another, and the number of each one's;
        and their communities, each that of its first row to learn from, or else of one to judge by.

        `deal` names an owner for each row of X, or holds the places in X of each peer's rows.
        """
        place = np.full(self.rows, -1)
        place[self.places] = np.arange(len(self.places))
        if not isinstance(deal, Mapping) and not _holds_lists(deal):
            owners = _for_each_row(deal, self.rows, "deal")
            names, first, numbers = np.unique(owners, return_index=True, return_inverse=True)
            order = ordered(names.tolist())
            names, first, numbers = names[order], first[order], np.argsort(order)[numbers[self.places]]
            rows, counts = np.argsort(numbers, kind="stable"), np.bincount(numbers, minlength=len(names))
            first[counts > 0] = self.places[np.unique(numbers, return_index=True)[1]]
            return names.tolist(), (rows.astype(np.uint32), counts.astype(np.uint32)), self.homes[first].tolist()
        items = list(deal.items() if isinstance(deal, Mapping) else enumerate(deal))
        lists = dict(items[peer] for peer in ordered([name for name, _ in items]))
        hands, homes = [], []
        for peer, given in lists.items():
            index = plain(given if hasattr(given, "__array__") else list(given))
            if index.size and not (index.ndim == 1 and index.dtype.kind in "iu"):
                raise ValueError(f"deal[{peer!r}]: give the places of this peer's rows in X, as integers")
            for wrong in index[(index < 0) | (index >= self.rows)]:
                raise ValueError(f"deal[{peer!r}] holds {wrong}, and X has the rows 0 to {self.rows - 1}")
            hand = place[index.astype(np.int64)]
            hands.append(hand[hand >= 0])
            homes.append(int(self.homes[index[np.argmax(hand >= 0)]]) if len(hand) else 0)
        if not any(map(len, hands)):
            raise ValueError("deal: no peer has a row to learn from")
        sizes = np.array([len(one) for one in hands], np.uint32)
        return list(lists), (np.concatenate(hands).astype(np.uint32), sizes), homes


def unpacked(X: Any, y: Any, name: str, seed: int, given: dict[str, Any]) -> tuple[Any, Any, dict[str, Any]]:
    """Rows and labels, read from X if it is a `Dataset` or a `DataLoader`; and the batches that the latter asks for.

    These must agree with the arguments that were `given`.
    """
    if not is_dataset(X):
        return X, y, {}
    if y is not None:
        raise ValueError(f"y: {name} is a data set, which brings its labels: leave y out")
    from hamlet.nets import datasets

    batching = datasets.batching(X)
    for option, value in batching.items():
        if given.get(option, value) != value:
            raise ValueError(
                f"{option}={given[option]}: the DataLoader has {value}: leave {option} out, or give its dataset"
            )
    return *datasets.read(X, name, seed), batching


def _ends_in_totals(X: Array, y: Array) -> bool:
    """Whether the last label is the sum of the others, and so is a feature."""

    def adds_up(values: Array) -> bool:
        above, last = values[:-1].astype(float), values[-1]
        return bool((np.isclose(above.sum(0), last, rtol=0.002) & (abs(last) > abs(above).max(0))).any())

    return len(y) > 8 and y.ndim == 1 and y.dtype.kind in "iuf" and adds_up(y) and adds_up(X)


def _holds_lists(deal: Any) -> bool:
    if isinstance(deal, list | tuple):
        return len(deal) > 0 and hasattr(deal[0], "__len__") and not isinstance(deal[0], str) and np.ndim(deal[0]) != 0
    return getattr(deal, "ndim", 1) == 2 and deal.shape[1] > 1


def _for_each_row(values: Any, rows: int, name: str) -> Array:
    found = plain(values)
    if found.shape != (rows,):
        raise ValueError(f"{name} has the shape {found.shape}, and there are {rows} rows: give one for each")
    for row in np.flatnonzero(pd.isna(found))[:1]:
        warn(f"{name}[{row}] is missing, which counts as a name of its own: fill it in, or leave its row out")
    if found.dtype.kind == "O":
        found = pd.Series(found).infer_objects().to_numpy()
    return found.astype(str) if found.dtype.kind == "O" else found
