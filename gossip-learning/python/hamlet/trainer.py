"""What a simulation asks of a model that is not its own."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from hamlet.data import Table
from hamlet.rows import Rows

Floats = npt.NDArray[np.float32]
Whole = npt.NDArray[np.uint32]
Places = npt.NDArray[np.int64]
Turn = tuple[int, bool]
"""The round, from 1, and whether the models are local ones, kept beside global ones."""


class Trainer(Protocol):
    """Learns and judges for up to 1,024 peers in one call. Models are the rows of an array."""

    start: Floats

    def settle(self, train: Table, test: Table, rows: Rows, seed: int) -> None:
        """Learns from these rows, and judges by those."""

    def learn(self, peers: Whole, ages: Whole, mirrored: npt.NDArray[np.bool_], models: Floats, turn: Turn) -> Floats:
        """The models after each peer has learned from its own rows; one that is `mirrored` flips its labels."""

    def losses(self, peers: Whole, models: Floats) -> Floats:
        """The mean loss of each model on the rows of the peer beside it."""

    def predict(self, models: Floats, rows: list[int] | None = None) -> Floats:
        """The labels that each model gives to the test rows at these places, or to all."""

    def answer(self, models: Floats, X: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """The labels that each model gives to other rows."""


def bound(start: Floats) -> float:
    """A length that no honest model reaches that began so."""
    return float(10 * (len(start) ** 0.5 + np.linalg.norm(start)))


@dataclass(frozen=True)
class decay:
    """A learning rate that falls with the age of a model, the number of rows that it has seen.

    It is `most` for a new model, and half of that at the age `span`.

    >>> decay(0.5, span=100)(100)
    0.25
    """

    most: float
    span: float = 1000.0

    def __post_init__(self) -> None:
        if not (self.most > 0 and self.span > 0):
            raise ValueError(f"{self}: both numbers are greater than 0")

    def __call__(self, age: Any) -> Any:
        """The rate at this age, or at each age of an array."""
        return self.most / (1 + age / self.span)
