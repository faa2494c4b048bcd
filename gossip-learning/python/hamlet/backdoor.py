"""A backdoor by data poisoning: models answer as they should, unless a row carries the trigger."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from hamlet.data import Array, Labels, Table, plain
from hamlet.trainer import Whole


@dataclass(frozen=True)
class Backdoor:
    """A value of `attack=`: Byzantine peers poison some of their rows, and otherwise follow the protocol.

    The curve gets a column `backdoor_success`: of the test rows of other classes, the share that honest models assign
    to the target once the trigger is on them. With `byzantine=0` it shows what the trigger does to clean models.
    """

    trigger: Callable[[Any], Any]
    """Gets a copy of some rows, as a NumPy array or a dictionary of them, and returns them with the trigger."""
    target: Any
    """The label of poisoned rows."""
    share: float = 0.3
    """The share of a Byzantine peer's rows that it poisons, rounded up."""

    def __post_init__(self) -> None:
        if not callable(self.trigger):
            raise TypeError("Backdoor, trigger: give a function that gets rows and returns them with the trigger")
        if not 0 < self.share <= 1:
            raise ValueError(f"Backdoor, share={self.share}: write a number above 0, at most 1")


def poisoned(
    attack: Backdoor, train: Table, labels: Labels, hands: tuple[Whole, Whole], honest: Array, seed: int
) -> Table:
    """The rows to learn from, after the Byzantine peers have poisoned theirs."""
    (rows, counts), draws = hands, np.random.default_rng([seed, 3])
    X, y, is_honest = train.X.copy(), train.y.copy(), honest.repeat(counts)
    if np.intersect1d(rows[is_honest], rows[~is_honest]).size:
        raise ValueError("attack: a backdoor poisons rows, and deal= gives some to honest peers too: repeat those in X")
    each = np.split(rows[~is_honest], np.cumsum(counts[~honest])[:-1])
    chosen = np.concatenate([draws.permutation(hand)[: int(np.ceil(attack.share * len(hand)))] for hand in each])
    if len(chosen):
        X[chosen], y[chosen] = _marked(attack, X[chosen]), _target(attack, labels)
    return replace(train, X=X, y=y)


def triggered(attack: Backdoor, test: Table, labels: Labels) -> Table:
    """The test rows of other classes, with the trigger and the target's label."""
    target = _target(attack, labels)
    others = test[test.y != target]
    if not len(others):
        raise ValueError("attack: a backdoor's success needs test rows of other classes than its target: set test=")
    return replace(others, X=_marked(attack, others.X), y=np.full_like(others.y, target))


def _target(attack: Backdoor, labels: Labels) -> int:
    if labels.classes is None:
        raise ValueError("attack: a backdoor needs one class for each row: set task='classes', or take another attack")
    classes: list[Any] = labels.classes.tolist()
    if attack.target not in classes:
        raise ValueError(f"attack: invalid backdoor target {attack.target!r}: expected one of {classes[:20]}")
    return classes.index(attack.target)


def _marked(attack: Backdoor, X: Array) -> Array:
    marked = plain(attack.trigger(X.copy()))
    if marked.shape != X.shape or np.array_equal(marked.astype(X.dtype), X):
        raise ValueError(
            f"attack: the backdoor's trigger has to change its rows, and return them in the shape {X.shape}"
        )
    if not np.isfinite(marked).all():
        raise ValueError("attack: the backdoor's trigger returned NaN or infinity: return finite numbers")
    return marked.astype(X.dtype)
