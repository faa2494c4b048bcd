"""What a run goes on from: all peers with their messages, optimisers and memories."""

from __future__ import annotations

import copy
import re
import zlib
from collections.abc import Callable
from numbers import Real
from typing import Any

import numpy as np

from hamlet.data import Array
from hamlet.hooks import Memories

# Arguments that may differ when a run goes on: they change no peer's state, or only its steps from then on.
FREE = (
    "rounds",
    "progress",
    "sample",
    "eval_every",
    "metrics",
    "lr",
    "batch_size",
    "local_steps",
    "local_epochs",
    "shuffle",
    "max_grad_norm",
)


class Checkpoint:
    """The state after a round. It is written out only when it is needed, since it is as large as all models."""

    def __init__(self, write: Callable[[], dict[str, Array]], memories: list[Memories]) -> None:
        self._write: Callable[[], dict[str, Array]] | None = write
        self._arrays: dict[str, Array] = {}
        self.memories = memories
        """Those of the user's own attack and defence. They may hold anything, so no file has them."""

    def arrays(self) -> dict[str, Array]:
        """The state of the `simulation`, of all `optimisers`, and the `checksum` of their rows."""
        if self._write is not None:
            self._arrays, self._write = self._write(), None
        return self._arrays

    def copy_of_memories(self) -> list[Memories]:
        """The memories, for a run that will change them."""
        return copy.deepcopy(self.memories)

    def __getstate__(self) -> dict[str, Any]:
        self.arrays()
        return self.__dict__


def checksum(*arrays: Array) -> Array:
    """A number for each array that tells it from others."""
    return np.array([zlib.crc32(np.ascontiguousarray(array).data) for array in arrays], np.uint32)


def check_settings(then: dict[str, Any], now: dict[str, Any]) -> None:
    """Refuses to go on under other arguments. Of those that are no text or number, only their presence is compared."""
    for name in sorted((then.keys() | now.keys()) - set(FREE)):
        old, new = then.get(name), now.get(name)
        # A file holds other objects as their `repr`, which is no name.
        was_name = isinstance(old, str) and re.fullmatch(r"[\w:=,.+-]+", old) is not None
        is_other = old != new if isinstance(new, str | Real) else was_name and name in ("model", "attack", "defence")
        if (old is None) != (new is None) or is_other:
            remedy = f"leave {name} out" if old is None else f"give {name}={old!r:.80}"
            raise ValueError(f"resume: that run had another {name}: {remedy}, as then")
