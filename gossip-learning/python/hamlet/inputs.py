"""Several inputs for each row, such as a tokenizer's output. They are dealt and batched side by side in one array."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from hamlet.data import Array, plain

# From here on a 32-bit float does not hold every whole number.
EXACT = 1 << 24


@dataclass(frozen=True)
class Inputs:
    """The inputs of a network, in the order of their names."""

    shapes: dict[str, list[int]]
    """The shape that each has for one row."""
    types: dict[str, str]
    """The name of each one's type."""

    @classmethod
    def of(cls, X: Mapping[str, Any]) -> Inputs:
        """Those of these rows."""
        if not X:
            raise ValueError("X is an empty dictionary: give an array for each input of the network")
        arrays = {key: _array(X, key, "X") for key in sorted(X)}
        types = {key: {"b": "bool", "f": "float32"}.get(one.dtype.kind, "int64") for key, one in arrays.items()}
        return cls({key: list(one.shape[1:]) for key, one in arrays.items()}, types)

    def packed(self, X: Any, name: str = "X") -> Array:
        """The inputs of each row, flat."""
        if not isinstance(X, Mapping) or set(X) != set(self.shapes):
            raise ValueError(f"{name}: give a dictionary with the inputs {', '.join(self.shapes)}")
        arrays = [_array(X, key, name) for key in self.shapes]
        for (key, shape), one in zip(self.shapes.items(), arrays, strict=True):
            if one.shape != (wanted := (len(arrays[0]), *shape)):
                remedy = "give all inputs the same rows, and pad all data to one length"
                raise ValueError(f"{name}[{key!r}] has the shape {one.shape}, not {wanted}: {remedy}")
            if self.types[key] != "float32" and ((abs(one) > EXACT) | (one % 1 != 0)).any():
                raise ValueError(f"{name}[{key!r}]: this input takes whole numbers up to {EXACT}: renumber its values")
        return np.concatenate([one.reshape(len(one), -1) for one in arrays], axis=1, dtype=np.float32)

    def changed(self, change: Callable[[Any], Any], X: Array) -> Array:
        """Packed rows, after a function of their dictionary has changed them."""
        ends = np.cumsum([np.prod(shape, dtype=int) for shape in self.shapes.values()])
        parts = zip(self.shapes, np.split(X, ends[:-1], axis=1), strict=True)
        return self.packed(
            change({key: one.reshape(-1, *self.shapes[key]).astype(self.types[key]) for key, one in parts})
        )


def _array(X: Mapping[str, Any], key: str, name: str) -> Array:
    try:
        found = plain(X[key])
    except ValueError:
        raise ValueError(f"{name}[{key!r}]: its rows differ in length: pad them to one") from None
    if found.dtype.kind not in "biuf" or not found.ndim or not np.isfinite(found).all():
        raise ValueError(f"invalid {name}[{key!r}]: expected an array of finite numbers; encode it, or leave it out")
    return found
