"""Which functions of PyTorch a network or a loss calls."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from torch import Tensor
from torch.overrides import TorchFunctionMode


class Calls(TorchFunctionMode):
    """Notes the name and the keyword arguments of every call within its `with` block, even of one that fails."""

    def __init__(self) -> None:
        super().__init__()
        self.seen: list[tuple[str, dict[str, Any]]] = []
        self.sizes: list[int] = []
        """The numbers in the result of each call."""

    def __torch_function__(
        self, func: Callable[..., Any], types: Any, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None
    ) -> Any:
        self.seen.append((getattr(func, "__name__", ""), kwargs or {}))
        result = func(*args, **(kwargs or {}))
        parts = result if isinstance(result, tuple) else (result,)
        self.sizes.append(sum(part.numel() for part in parts if isinstance(part, Tensor)))
        return result

    def of(self, *names: str) -> list[dict[str, Any]]:
        """The keyword arguments of each call of one of these functions."""
        return [arguments for name, arguments in self.seen if name in names]
