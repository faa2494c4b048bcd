"""Which short cuts give the same steps as a plain loop: they are tried on the network and its rows before it learns."""

from __future__ import annotations

import warnings

import numpy as np
import torch
from torch import Tensor, nn

from hamlet.nets.calls import Calls
from hamlet.nets.draws import forked
from hamlet.nets.engines import JUDGING, Batch, Copies, Looped, Vectorised, row_losses
from hamlet.nets.hooked import cloned, has_hooks
from hamlet.nets.layout import running_statistics
from hamlet.nets.objective import Objective, scores, whole_output

# The rows of a batch that is tried, and of one in which a loss is.
ROWS = 4
LOSS_ROWS = 512


def vectorises(copies: Copies, objective: Objective, X: Tensor, y: Tensor) -> bool:
    """Whether `vmap` runs this network and its loss, and two models come out of a step as they do out of a loop."""
    layout = copies.layout
    if has_hooks(copies.net) or set(layout.buffers) - set(running_statistics(copies.net)):
        return False
    batch, models = _batch(X, y), _models(copies)
    with Calls() as calls:
        draws = is_random(copies.net, batch.X[0])
    # `vmap` gets these wrong, but only for some rows.
    for options in calls.of("embedding", "embedding_bag"):
        if options.get("padding_idx") is not None or any(
            map(options.get, ("max_norm", "scale_grad_by_freq", "sparse"))
        ):
            return False

    def stepped(kind: type[Looped | Vectorised], net: nn.Module) -> Tensor:
        after, engine = models.clone(), kind(Copies(cloned(net), layout), objective, None, None)
        engine.step(np.arange(2), after, _batch(X, y), torch.ones(2, device=after.device))
        return after - models

    # The two draw in another order, so they are compared without dropout.
    steady = copies.judge if draws else copies.net
    try:
        with warnings.catch_warnings():
            # What `vmap` warns of matters only if it is used.
            warnings.simplefilter("ignore")
            if draws:
                stepped(Vectorised, copies.net)
            outputs, steps = copies.outputs(models, batch.X[0], True), stepped(Vectorised, steady)
    except Exception:
        return False
    if draws and is_random(steady, batch.X[0]):
        return True
    return _agree(outputs, copies.outputs(models, batch.X[0], False)) and _agree(steps, stepped(Looped, steady))


def pads(copies: Copies, objective: Objective, X: Tensor, y: Tensor) -> bool:
    """Whether batches may be filled up: no row's output knows another row, and the loss is a mean over rows."""
    if copies.layout.buffers or objective.takes is whole_output or batch_norm(copies.net) is not None:
        return False
    net, (first, second) = copies.module(_models(copies)[1]), _batch(X, y).X
    training = cloned(copies.net)
    copies.layout.fill(training, _models(copies)[1])

    def of_first_row(net: nn.Module, rows: Tensor) -> Tensor:
        with forked(0, rows.device):
            return scores(net(rows.clone()))[:1]

    try:
        with torch.no_grad():
            among_others = torch.cat([first[:1], second[1:]])
            if not _agree(of_first_row(training, first), of_first_row(training, among_others)):
                return False
            steady = net if is_random(training, first) else training
            if not _agree(of_first_row(steady, first), of_first_row(steady, first[:2])):
                return False
            taken = objective.takes(net(torch.cat([first, second])))
        return all(_is_mean_of_rows(objective, taken, labels) for labels in torch.split(y, LOSS_ROWS))
    except Exception:
        return False


def row_width(judge: nn.Module, X: Tensor) -> int:
    """The most numbers that one row adds to a tensor on its way through the network."""
    sizes: list[list[int]] = []
    for count in (2, 3):
        with JUDGING, torch.no_grad(), Calls() as calls:
            out = scores(judge(X[torch.arange(count) % len(X)]))
        sizes.append([out.numel(), *calls.sizes])
    return max(more - fewer for fewer, more in zip(sizes[0], sizes[1], strict=False))


def batch_norm(net: nn.Module) -> str | None:
    """The first layer that takes statistics over a batch, for people."""
    for name, layer in net.named_modules():
        if isinstance(layer, nn.modules.batchnorm._BatchNorm) and (layer.training or not layer.track_running_stats):
            return f"layer {name!r}: {type(layer).__name__}"
    return None


def needs_two_rows(net: nn.Module, X: Tensor) -> bool:
    """Whether a single row leaves a BatchNorm nothing to take statistics of."""
    if batch_norm(net) is None:
        return False
    try:
        with torch.no_grad():
            cloned(net)(X[:1].clone())
    except ValueError:
        return True
    return False


def is_random(net: nn.Module, X: Tensor) -> bool:
    """Whether the network draws random numbers from PyTorch's generators."""

    def state() -> Tensor:
        return torch.cuda.get_rng_state(X.device) if X.is_cuda else torch.get_rng_state()

    before = state()
    with torch.no_grad():
        cloned(net)(X.clone())
    return not torch.equal(before, state())


def _is_mean_of_rows(objective: Objective, taken: Tensor, y: Tensor) -> bool:
    """Compares slopes, not values: weights of classes hardly change the loss of a network that knows nothing yet."""
    out = taken[torch.arange(len(y)) % len(taken)].clone().requires_grad_()
    losses = objective.of_taken(out, y), row_losses(objective, out, y).mean()
    whole, by_rows = (torch.autograd.grad(loss, out)[0] for loss in losses)
    return _agree(whole, by_rows, 1e-5) and _agree(losses[0].detach(), losses[1].detach())


def _batch(X: Tensor, y: Tensor) -> Batch:
    rows = torch.arange(2 * ROWS).view(2, ROWS) % len(X)
    return Batch(X[rows], y[rows])


def _models(copies: Copies) -> Tensor:
    """The first model, and one beside it, in which no layer is all zeros."""
    layout = copies.layout
    models = torch.from_numpy(layout.start).repeat(2, 1)
    draws = torch.Generator().manual_seed(0)
    for name, view in layout.split(models[1:]).items():
        if name in layout.parameters:
            view += 0.01 * torch.randn(view.shape, generator=draws)
    return models.to(layout.device)


def _agree(one: Tensor, other: Tensor, within: float = 1e-3) -> bool:
    return one.shape == other.shape and bool((one - other).norm() <= within * other.norm() + 1e-9)
