"""Models of Hamlet's own, which learn without Python."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import numpy.typing as npt

from hamlet import _native
from hamlet.data import Labels, Scaling
from hamlet.trainer import Floats


@dataclass(frozen=True)
class Native:
    """A model by its name, such as `mlp:hidden=32`, over scaled features."""

    name: str
    labels: Labels
    scaling: Scaling
    level: float = 0.0
    unit: float = 1.0
    """The model learns (label - level) / unit."""

    def answer(self, models: Floats, X: npt.NDArray[Any]) -> Floats:
        """The labels that each model gives to these rows."""
        found = _native.predict(self.name, self.labels.count, models, self.scaling(X))
        return found * np.float32(self.unit) + np.float32(self.level)
