"""Copies of a network and of its optimiser that keep the user's hooks, which `copy.deepcopy` drops or fails on."""

from __future__ import annotations

import copy
from collections.abc import Callable
from typing import Any

from torch import Tensor, nn, optim
from torch.nn.utils.prune import BasePruningMethod
from torch.overrides import TorchFunctionMode

from hamlet.warn import warn

# Where PyTorch keeps hooks, and the method that registers one.
OF_TENSORS = {"_backward_hooks": "register_hook", "_post_accumulate_grad_hooks": "register_post_accumulate_grad_hook"}
OF_OPTIMISERS = {
    "_optimizer_step_pre_hooks": "register_step_pre_hook",
    "_optimizer_step_post_hooks": "register_step_post_hook",
}
OF_LAYERS = ("_forward_pre_hooks", "_backward_hooks", "_backward_pre_hooks")


def cloned(net: nn.Module) -> nn.Module:
    """A deep copy, also of layers that keep a computed weight, as pruned ones do. Its tensors have no hooks."""
    kept = (one for layer in net.modules() for one in vars(layer).values() if isinstance(one, Tensor))
    return copy.deepcopy(net, {id(one): one.detach().clone() for one in kept if not one.is_leaf})


def apply_masks(net: nn.Module) -> None:
    """Computes the weights of pruned layers, as their next call would."""
    for layer in net.modules():
        for hook in layer._forward_pre_hooks.values():
            if isinstance(hook, BasePruningMethod):
                setattr(layer, hook._tensor_name, hook.apply_mask(layer).detach())  # type: ignore[no-untyped-call, unused-ignore]


def has_hooks(net: nn.Module) -> bool:
    """Whether the network has hooks that need the tensors of a single model."""
    of_layers = any(getattr(layer, kind, None) for layer in net.modules() for kind in OF_LAYERS)
    return of_layers or any(getattr(one, kind, None) for one in net.parameters() for kind in OF_TENSORS)


def has_step_hooks(optimiser: optim.Optimizer) -> bool:
    """Whether its step does more than that of its class."""
    return "step" in vars(optimiser) or any(getattr(optimiser, kind, None) for kind in OF_OPTIMISERS)


def copy_gradient_hooks(original: nn.Module, net: nn.Module) -> None:
    """Registers the hooks of a network's parameters with those of its copy."""
    for source, target in zip(original.parameters(), net.parameters(), strict=True):
        for kind, register in OF_TENSORS.items() if target.requires_grad else ():
            for hook in (getattr(source, kind, None) or {}).values():
                getattr(target, register)(Watched(hook, original))


def step_hooks(optimiser: optim.Optimizer, original: nn.Module) -> list[tuple[str, Watched]]:
    """The hooks of an optimiser, each with the method that registers it."""
    return [
        (register, Watched(hook, original))
        for kind, register in OF_OPTIMISERS.items()
        for hook in getattr(optimiser, kind, {}).values()
    ]


class Watched(TorchFunctionMode):
    """A hook that warns if its first call touches the user's own network, which no peer trains."""

    def __init__(self, hook: Callable[..., Any], original: nn.Module) -> None:
        super().__init__()
        self.hook, self.watched = hook, {id(one) for one in original.parameters()}

    def __call__(self, *args: Any) -> Any:
        if not self.watched:
            return self.hook(*args)
        with self:
            result = self.hook(*args)
        self.watched = set()
        return result

    def __torch_function__(
        self, func: Callable[..., Any], types: Any, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None
    ) -> Any:
        if not self.watched.isdisjoint(map(id, args)):
            self.watched = set()
            remedy = "take them from the hook's arguments, such as optimizer.param_groups"
            warn(f"a hook uses the parameters of the network that was given, and each peer trains a copy: {remedy}")
        return func(*args, **(kwargs or {}))
