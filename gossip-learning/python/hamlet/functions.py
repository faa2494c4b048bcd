"""Models that are functions over arrays: NumPy, JAX, and whatever else turns arrays into arrays."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

import numpy as np
import numpy.typing as npt

from hamlet.data import Labels, Table, plain
from hamlet.rows import Rows
from hamlet.trainer import Floats, Turn, Whole
from hamlet.warn import warn


class Functions:
    """Learns by `step`, judges by `predict`, and compares by `loss`."""

    def __init__(
        self,
        step: Callable[..., Any],
        start: Any,
        predict: Callable[..., Any] | None,
        loss: Callable[..., Any] | None,
        labels: Labels,
    ) -> None:
        self.step, self.guess, self.loss = step, predict, loss
        self.labels, self.has_warned = labels, False
        self.start = np.ascontiguousarray(plain(start), dtype=np.float32)
        if self.start.ndim != 1 or not len(self.start):
            raise ValueError(f"start has the shape {self.start.shape}: give all parameters in one flat array")
        try:
            self.wants_age = "age" in inspect.signature(step).parameters
        except (TypeError, ValueError):
            self.wants_age = False

    def settle(self, train: Table, test: Table, rows: Rows, seed: int) -> None:
        """Learns from these rows, and judges by those."""
        self.train, self.test, self.rows = train, test, rows
        self.ends = float(train.y.min() + train.y.max())

    def _own(self, peers: Whole, mirrored: Any = False) -> tuple[tuple[npt.NDArray[Any], Floats], Floats]:
        index, mask = self.rows.of(peers)
        y = self.train.y[index]
        y = np.where(np.reshape(mirrored, (-1, 1)), np.float32(self.ends) - y, y)
        if self.labels.classes is not None:
            y = y.astype(np.int64)
        return (self.train.X[index], y), mask

    def learn(self, peers: Whole, ages: Whole, mirrored: npt.NDArray[np.bool_], models: Floats, turn: Turn) -> Floats:
        age = {"age": ages} if self.wants_age else {}
        learned = self.step(models, *self._own(peers, mirrored), **age)
        return shaped(learned, models.shape, "step")

    def losses(self, peers: Whole, models: Floats) -> Floats:
        if self.loss is None:
            raise ValueError(
                "this sampler or defence compares models on a peer's own rows: give loss=, a function of "
                "(parameters, rows, mask) that returns the mean loss of each model"
            )
        found = np.zeros(len(models), np.float32)
        owning = self.rows.counts[peers] > 0
        if owning.any():
            found[owning] = shaped(self.loss(models[owning], *self._own(peers[owning])), (int(owning.sum()),), "loss")
        return found

    def test_losses(self, models: Floats, test: Table) -> Floats:
        """The loss of each model on these test rows."""
        assert self.loss is not None
        y = test.y if self.labels.classes is None else test.y.astype(np.int64)
        rows, mask = (test.X[None], y[None]), np.ones((1, len(y)), np.float32)
        return np.concatenate([shaped(self.loss(model[None], rows, mask), (1,), "loss") for model in models])

    def predict(self, models: Floats, rows: list[int] | None = None) -> Floats:
        if not len(self.test):
            return np.empty((len(models), 0), np.float32)
        answers, count = self.answer(models, self.test.X if rows is None else self.test.X[rows]), self.labels.count
        if count is not None and not self.has_warned:
            for stray in answers[np.isfinite(answers) & ~np.isin(answers, np.arange(count))][:1]:
                self.has_warned = True
                problem = f"predict() returned {stray:g}, which is none of the classes 0 to {count - 1}"
                warn(f"{problem}, so errors may be wrong: return these numbers, or a score for each class")
        return answers

    def answer(self, models: Floats, X: npt.NDArray[Any]) -> Floats:
        answers = self.outputs(models, X)
        if answers.ndim == 3 and self.labels.classes is not None:
            answers = answers.argmax(axis=2)
        return shaped(answers, (len(models), len(X)), "predict")

    def outputs(self, models: Floats, X: npt.NDArray[Any]) -> npt.NDArray[Any]:
        """What `predict` returns for these rows."""
        if self.guess is None:
            raise ValueError("to predict, give predict=, a function of (parameters, X)")
        return plain(self.guess(models, X))


def shaped(result: Any, shape: tuple[int, ...], name: str) -> Floats:
    """What a function returned, if it has the right shape."""
    array = np.ascontiguousarray(plain(result), dtype=np.float32)
    if array.shape != shape:
        raise ValueError(f"{name}() returned the shape {array.shape}, and {shape} is wanted")
    return array
