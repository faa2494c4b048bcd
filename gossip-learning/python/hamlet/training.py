"""What a peer does with a network in a round: which batches it takes, and at which rate."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from numbers import Integral, Real
from typing import Any

import numpy as np

from hamlet.rows import Rows
from hamlet.trainer import Places, Whole


@dataclass(frozen=True)
class by_round:
    """A learning rate that is a function of the round, which counts from 1.

    >>> by_round(lambda round: 0.5 / round).rate(5)
    0.1
    """

    rate: Callable[[int], float]


@dataclass(frozen=True)
class Usual:
    """Gradient descent for those who name neither a rate nor an optimiser."""

    first: float
    """The rate of the first round."""
    max_grad_norm: float
    """It lets the rate be high while gradients are long, and keeps one skewed peer from undoing much."""

    @classmethod
    def of(cls, scale: float | None) -> Usual:
        """For classes, or for a regression on numbers of this root mean square."""
        return cls(1.0, 2.0) if scale is None else cls(0.1, 2 * max(scale, 1.0))

    def rates(self, round: float, steps: Places) -> Any:
        """The rates of peers that take so many steps in this round.

        Models learn most while the rate is high, and agree once it is low. It does not depend on the length of the run,
        so a short run is the beginning of a long one.
        """
        return self.first * max(1 / (1 + (round / 150) ** 3), 0.05) / np.sqrt(steps)


@dataclass(frozen=True)
class Training:
    """The arguments of `hamlet.learn` and `hamlet.join` that say how a network learns."""

    lr: float | Callable[[Any], Any] | by_round | None = None
    optimizer: Any = None
    batch_size: int | None = None
    local_steps: int | None = None
    local_epochs: int | None = None
    shuffle: bool | None = None
    max_grad_norm: float | None = None
    reset_optimizer: bool | None = None

    def __post_init__(self) -> None:
        for name in ("batch_size", "local_steps", "local_epochs"):
            value = getattr(self, name)
            if value is not None and not (isinstance(value, Integral) and int(value) > 0):
                raise ValueError(f"{name}={value!r}: write a whole number from 1")
        if self.local_steps is not None and self.local_epochs is not None:
            raise ValueError("local_steps and local_epochs exclude each other: leave one out")
        if self.shuffle is not None and self.batch_size is None:
            raise ValueError("shuffle: without batch_size a step takes all rows of a peer: set batch_size too")
        if self.reset_optimizer and self.optimizer is None:
            raise ValueError("reset_optimizer: plain gradient steps keep no state: set optimizer too")
        lr: Any = self.lr
        is_number = isinstance(lr, Real) and 0 <= float(lr) < math.inf
        if not (lr is None or is_number or callable(lr) or isinstance(lr, by_round)):
            raise ValueError(f"lr={lr!r}: write a number from 0, hamlet.decay(0.5) or hamlet.by_round(function)")
        if self.max_grad_norm is not None and not self.max_grad_norm > 0:
            raise ValueError(f"max_grad_norm={self.max_grad_norm}: write a number above 0, or math.inf for no bound")

    def plan(self, counts: Whole, least: int) -> tuple[Places, Places]:
        """The batches in an epoch of peers with so many rows, and their steps in a round.

        A last batch of fewer than `least` rows joins the one before it.
        """
        rows = counts.astype(np.int64)
        batches = np.ones_like(rows)
        if self.batch_size is not None:
            batches = np.maximum(1, (rows - least) // self.batch_size + 1)
        if self.local_steps is not None:
            return batches, np.full_like(rows, self.local_steps)
        return batches, batches * (self.local_epochs or 1)

    def batches(
        self, rows: Rows, peers: Whole, least: int, round: int | Places, seed: int
    ) -> Iterator[tuple[Places, Places, Places]]:
        """For each step of a round: the places in `peers` of those that take it, their rows, and how many are real."""
        counts = rows.counts[peers].astype(np.int64)
        batches, steps = self.plan(rows.counts[peers], least)
        index = rows.index[peers, : counts.max()]
        if self.batch_size is None:
            yield from [(np.arange(len(peers)), index, counts)] * int(steps.max())
            return
        draws = np.random.default_rng(seed)
        for step in range(steps.max()):
            active = np.flatnonzero(step < steps)
            # Steps go on where those of the last round ended.
            batch = (((round - 1) * steps + step) % batches)[active]
            fresh = active[(batch == 0) | (step == 0)]
            if self.shuffle is not False and len(fresh):
                fills = np.arange(index.shape[1]) >= counts[fresh, None]
                index[fresh] = np.take_along_axis(index[fresh], (draws.random(fills.shape) + fills).argsort(1), 1)
            first = batch * self.batch_size
            sizes = np.where(batch == batches[active] - 1, counts[active] - first, self.batch_size)
            columns = first[:, None] + np.minimum(np.arange(sizes.max()), sizes[:, None] - 1)
            yield active, index[active[:, None], columns], sizes
