"""Where the tensors of a network lie in the flat vector that travels."""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np
import torch
from torch import Tensor, nn

from hamlet.data import Array
from hamlet.nets.hooked import cloned
from hamlet.trainer import Floats


class Layout:
    """The parameters that want gradients, in the order of `named_parameters`; then buffers that training changes."""

    def __init__(self, net: nn.Module, buffers: Iterable[str]) -> None:
        self.parameters = [name for name, one in net.named_parameters() if one.requires_grad]
        if not self.parameters:
            raise ValueError("model: no parameter of this network wants a gradient: call requires_grad_(True) first")
        self.buffers = list(buffers)
        tensors = self.tensors(net)
        self.shapes = {name: one.shape for name, one in tensors.items()}
        self.device = tensors[self.parameters[0]].device
        self.start: Floats = torch.cat([one.detach().flatten().float() for one in tensors.values()]).cpu().numpy()

    def sizes(self) -> list[int]:
        """The number of entries of each parameter."""
        return [self.shapes[name].numel() for name in self.parameters]

    def tensors(self, net: nn.Module) -> dict[str, Tensor]:
        """The tensors of this copy of the network that travel."""
        found: dict[str, Tensor] = dict(net.named_parameters())
        if self.buffers:
            found |= dict(net.named_buffers())
        return {name: found[name] for name in self.parameters + self.buffers}

    def fingerprint_of_rest(self, net: nn.Module) -> Array:
        """The norm and one projection of each tensor that does not travel. Unlike a hash, these tolerate rounding."""
        stored, found = net.state_dict(), []
        for name, one in (*net.named_parameters(), *net.named_buffers()):
            if name in stored and name not in self.shapes and not name.endswith("num_batches_tracked"):
                flat = one.detach().cpu().to_dense().flatten().double().nan_to_num(0, 1, -1)
                found.append([float(flat.norm()), float(flat @ torch.arange(len(flat), dtype=flat.dtype).cos_())])
        return np.reshape(found, (-1, 2))

    def split(self, models: Tensor) -> dict[str, Tensor]:
        """Views of flat models, [B, P], by the names of the network."""
        views, first = {}, 0
        for name, shape in self.shapes.items():
            views[name] = models[:, first : first + shape.numel()].view(len(models), *shape)
            first += shape.numel()
        return views

    def sound(self, views: dict[str, Tensor]) -> dict[str, Tensor]:
        """Copies of the buffers among `views`. Noise and adversaries can make a variance negative: it becomes 0."""
        return {
            name: (views[name].clamp(min=0) if name.endswith("running_var") else views[name].clone()).contiguous()
            for name in self.buffers
        }

    def fill(self, net: nn.Module, model: Tensor) -> None:
        """Writes a flat model into a copy of the network."""
        views = self.split(model[None])
        views |= self.sound(views)
        with torch.no_grad():
            for name, one in self.tensors(net).items():
                one.copy_(views[name][0] if one.is_floating_point() else views[name][0].round())

    def read(self, net: nn.Module, model: Tensor) -> None:
        """Writes a copy of the network into a flat model."""
        views = self.split(model[None])
        for name, one in self.tensors(net).items():
            views[name][0].copy_(one.detach())


def own_copy(net: nn.Module) -> nn.Module:
    """A copy with 32-bit floats, as they travel."""
    for name, one in net.named_parameters():
        if nn.parameter.is_lazy(one) or one.is_complex():
            remedy = "store its parts as real numbers" if one.is_complex() else "call the network on some rows first"
            raise ValueError(f"model, parameter {name!r}: it has no real values to send: {remedy}")
    return cloned(net).float()


def running_statistics(net: nn.Module) -> list[str]:
    """The buffers of BatchNorm and InstanceNorm layers that learn."""
    names = []
    for path, layer in net.named_modules():
        if isinstance(layer, nn.modules.batchnorm._NormBase) and layer.training and layer.track_running_stats:
            # The count matters only to a cumulative average.
            kept = ["running_mean", "running_var"] + ["num_batches_tracked"] * (layer.momentum is None)
            names += [f"{path}.{name}".lstrip(".") for name in kept]
    return names


def changing_buffers(net: nn.Module, X: Tensor) -> list[str]:
    """The running statistics, and all other buffers of the `state_dict` that training on these rows changes."""
    names, trained, kept = running_statistics(net), cloned(net), net.state_dict()
    # What was written to counts, though its values may be the same this time.
    before = {name: (one, one._version) for name, one in trained.named_buffers()}
    with torch.no_grad():
        trained(X)
    for name, after in trained.named_buffers():
        is_new = name in kept and name in before and name not in names and not name.endswith("num_batches_tracked")
        if is_new and (after is not before[name][0] or after._version != before[name][1] or _differ(after, kept[name])):
            if after.shape != kept[name].shape:
                raise ValueError(f"model, buffer {name!r}: training changes its shape: make it persistent=False")
            names.append(name)
    return names


def _differ(one: Tensor, other: Tensor) -> bool:
    return not torch.equal(one.nan_to_num(), other.nan_to_num())
