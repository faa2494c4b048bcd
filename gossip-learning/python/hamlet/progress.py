"""How far a run is, on the standard error."""

from __future__ import annotations

import math
import sys
import time
from types import TracebackType
from typing import Any


def is_watched() -> bool:
    """Whether somebody looks: at a terminal, or at a notebook."""
    shell = sys.modules.get("IPython")
    kernel = type(shell.get_ipython()).__name__ if shell else ""
    return sys.stderr.isatty() or kernel == "ZMQInteractiveShell"


class Progress:
    """A line that grows: tqdm's if that is installed, else a plain one."""

    def __init__(self, rounds: int | None, show: bool | None, unit: str = "round") -> None:
        """The number of `rounds` is not known where a clock ends the run."""
        self.rounds, self.round, self.error, self.unit = rounds, 0, "", unit
        self.show = is_watched() if show is None else show
        self.told = 0.0
        self.bar: Any = None
        if self.show:
            try:
                from tqdm import tqdm
            except ImportError:
                return
            self.bar = tqdm(total=rounds, unit=unit, file=sys.stderr, leave=False)

    def __enter__(self) -> Progress:
        return self

    def step(self, point: dict[str, float] | None) -> None:
        """Tells of one more round, and of its errors if it was judged."""
        if point is not None and not math.isnan(point["error_mean"]):
            self.error = f"error {point['error_mean']:.4f}"
            self.error += f" after {point['seconds']:.4g} s" if "seconds" in point else ""
        self.move_to(self.round + 1)

    def move_to(self, done: int) -> None:
        """Tells that so many units are done."""
        more, self.round = done - self.round, done
        if self.bar is not None:
            self.bar.set_postfix_str(self.error, refresh=False)
            self.bar.update(more)
        elif self.show and time.monotonic() > self.told + 0.1:
            self.told = time.monotonic()
            count = f"round {done}/{self.rounds}" if self.rounds else f"round {done}"
            count = f"{done / self.rounds:.0%}" if self.unit == "%" and self.rounds else count
            sys.stderr.write(f"\r{count}  {self.error} ")
            sys.stderr.flush()

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self.bar is not None:
            self.bar.close()
        elif self.show:
            sys.stderr.write("\r" + " " * 60 + "\r")
            sys.stderr.flush()
