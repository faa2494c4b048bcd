"""A network of several inputs, as one that takes them side by side."""

from __future__ import annotations

import inspect
import math
from typing import Any

import torch
from torch import Tensor, nn

from hamlet.inputs import Inputs


class Unpacking(nn.Module):
    """Hands the inputs to `net` by keyword, or as a dictionary if its one parameter has none of their names."""

    def __init__(self, net: nn.Module, inputs: Inputs) -> None:
        super().__init__()
        self.net, self.inputs, self.training = net, inputs, net.training
        wanted = list(inspect.signature(net.forward).parameters.values())
        is_single = len(wanted) == 1 and wanted[0].kind != inspect.Parameter.VAR_KEYWORD
        self.takes_dictionary = is_single and wanted[0].name not in inputs.shapes

    def forward(self, X: Tensor) -> Any:
        shapes, types = self.inputs.shapes, self.inputs.types
        parts = zip(shapes, torch.split(X, [math.prod(shape) for shape in shapes.values()], 1), strict=True)
        named = {key: one.reshape(-1, *shapes[key]).to(getattr(torch, types[key])).contiguous() for key, one in parts}
        return self.net(named) if self.takes_dictionary else self.net(**named)
