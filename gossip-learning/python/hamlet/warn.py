"""Warnings that point at the user's own line."""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

# The start of each warning, and the warnings that were given with it.
_subject: ContextVar[tuple[str, set[str]]] = ContextVar("subject")


@contextmanager
def about(subject: str, said: set[str]) -> Iterator[None]:
    """Begins warnings with their subject, and gives only those that are new to `said`."""
    token = _subject.set((subject and f"{subject}: ", said))
    try:
        yield
    finally:
        _subject.reset(token)


def warn(message: str) -> None:
    """Warns at the line that called into this package."""
    start, said = _subject.get(("", set[str]()))
    message = start + message
    if message in said:
        return
    said.add(message)
    frame, level, outside = inspect.currentframe(), 1, 1
    while frame is not None:
        level += 1
        if frame.f_globals.get("__name__", "").startswith("hamlet."):
            outside = level
        frame = frame.f_back
    warnings.warn(message, stacklevel=outside)
