"""PyTorch networks: each peer takes the steps of a plain training loop, many at once where that is the same."""

from __future__ import annotations

import io
import math
import warnings
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import asdict
from itertools import product
from typing import Any

import numpy as np
import numpy.typing as npt
import torch
from torch import Tensor, nn

from hamlet.data import Array, Labels, Table
from hamlet.inputs import EXACT, Inputs
from hamlet.nets import probe
from hamlet.nets.draws import Private, forked
from hamlet.nets.engines import JUDGING, Batch, Copies, Looped, Vectorised
from hamlet.nets.hooked import cloned, copy_gradient_hooks
from hamlet.nets.layout import Layout, changing_buffers, own_copy, running_statistics
from hamlet.nets.objective import Loss, Objective, Readout, scores
from hamlet.nets.optimisers import Recipe, Stacked
from hamlet.nets.unpacking import Unpacking
from hamlet.rows import Rows, groups
from hamlet.trainer import Floats, Places, Turn, Whole
from hamlet.training import Training, Usual, by_round

# The most numbers that rows, or gradients, of one call take: more would only fill memory.
ROOM = 1 << 26
# The most numbers that a layer puts out in one call, unless a single row or batch needs more. Larger tensors miss the
# processor's cache: a convolutional network would train at half the speed of a plain loop.
OUTPUT = 1 << 20
# Layers that train differently in eval mode.
BY_MODE = (nn.modules.dropout._DropoutNd, nn.modules.batchnorm._BatchNorm)


class Asked:
    """A network that answers with any of its models."""

    def __init__(self, copies: Copies, readout: Readout, takes_integers: bool) -> None:
        self.copies, self.readout, self.takes_integers = copies, readout, takes_integers
        self.start, self.device = copies.layout.start, copies.layout.device
        self.is_vectorised = False
        self.inputs = copies.net.inputs if isinstance(copies.net, Unpacking) else None
        self.widths: dict[torch.Size, int] = {}
        self.frozen = copies.layout.fingerprint_of_rest(copies.net)

    @classmethod
    def loaded(cls, net: nn.Module, labels: Labels, about: dict[str, Any] | None) -> Asked:
        """The network of a saved run; `about` is what `Asked.about` said, in files that have it."""
        net = own_copy(net)
        if about is None:
            return Older(Copies(net, Layout(net, [])), labels)
        if about.get("inputs"):
            net = Unpacking(net, Inputs(**about["inputs"]))
        for name in set(about["buffers"]) - set(dict(net.named_buffers())):
            raise ValueError(f"model: it has no buffer {name!r}: name the network that the models were learned with")
        return cls(Copies(net, Layout(net, about["buffers"])), Readout(**about["readout"]), about["takes_integers"])

    def about(self) -> dict[str, Any]:
        """What training has found out about the network, for JSON."""
        buffers = self.copies.layout.buffers
        found = {"buffers": buffers, "readout": asdict(self.readout), "takes_integers": self.takes_integers}
        return found | {"frozen": self.frozen.tolist(), "inputs": self.inputs and asdict(self.inputs)}

    def check_frozen(self, then: Any) -> None:
        """Refuses a network whose `frozen` differs from that of a saved run, if that has kept it."""
        if then is None:
            return
        then = np.reshape(then, (-1, 2))
        if then.shape != self.frozen.shape or (abs(then - self.frozen) > 1e-5 * then[:, :1]).any():
            problem = "its frozen parameters or constant buffers differ from those of that run, which keeps no copy"
            raise ValueError(f"model: {problem}: give the network that it began with, by the same seed or state_dict")

    def tensor(self, X: Array) -> Tensor:
        """Rows as the network takes them."""
        return _tensor(X, self.takes_integers, self.device)

    def answer(self, models: Floats, X: Array) -> Array:
        """The labels that each model gives to these rows, as numbers."""
        return self._over(models, self.tensor(X), lambda out, _: self.readout(out))

    def outputs(self, models: Floats, X: Array) -> Array:
        """The scores that each model gives to these rows."""
        return self._over(models, self.tensor(X), lambda out, _: out)

    def module(self, model: Floats) -> nn.Module:
        """The network with these parameters, ready to predict."""
        filled = self.copies.module(torch.from_numpy(model))
        return filled.net if isinstance(filled, Unpacking) else filled

    def most_rows(self, X: Tensor) -> int:
        """How many of these rows go through the network in one call."""
        if X.shape[1:] not in self.widths:
            self.widths[X.shape[1:]] = probe.row_width(self.copies.judge, X)
        return max(1, OUTPUT // self.widths[X.shape[1:]])

    def _over(self, models: Floats, X: Tensor, make: Callable[[Tensor, slice], Tensor]) -> Array:
        """What `make` makes of the outputs of all models on all rows, in pieces that fit into memory."""
        if not len(X):
            return np.empty((len(models), 0), np.float32)
        if len(models) > 1 and (models[0] == models[-1]).all() and (models == models[0]).all():
            return self._over(models[:1], X, make).repeat(len(models), axis=0)
        most, found = self.most_rows(X), np.empty(0)
        together = max(1, most // len(X))
        for first, row in product(range(0, len(models), together), range(0, len(X), most)):
            some, rows = slice(first, first + together), slice(row, row + most)
            weights = torch.from_numpy(models[some]).to(self.device)
            piece = make(self.copies.outputs(weights, X[rows], self.is_vectorised), rows).cpu().numpy()
            # Pieces that were kept apart would lie between the freed outputs, and keep their memory from being reused.
            if not found.size:
                found = np.empty((len(models), len(X), *piece.shape[2:]), piece.dtype)
            found[some, rows] = piece
        return found


class Older(Asked):
    """A network of a file that does not say what its outputs mean: their number tells."""

    def __init__(self, copies: Copies, labels: Labels) -> None:
        super().__init__(copies, Readout("number", is_single=True), takes_integers=False)
        self.labels = labels

    def answer(self, models: Floats, X: Array) -> Array:
        self.takes_integers, out = _first_output(self.copies.judge, X, self.device)
        if self.labels.classes is not None:
            self.readout = Objective.of(out, self.labels.classes, None, None, self.labels.classes).readout
        return super().answer(models, X)


class Network:
    """Trains the parameters of `net` that want gradients; they travel with the buffers that training changes."""

    def __init__(self, net: nn.Module, loss: Loss | None, training: Training, is_live: bool = False) -> None:
        if loss is not None and not callable(loss):
            raise ValueError(
                f"loss={loss!r}: give a function of outputs and labels, such as torch.nn.CrossEntropyLoss()"
            )
        if isinstance(loss, type):
            raise ValueError(f"loss: {loss.__name__} is a class: write {loss.__name__}()")
        if not net.training and any(isinstance(layer, BY_MODE) for layer in net.modules()):
            problem = "the network is in eval mode, so it trains without dropout and with frozen statistics"
            warnings.warn(f"{problem}: call .train() first, unless you want that", stacklevel=5)
        if any(type(one).__module__.startswith("opacus") for one in (*net.modules(), training.optimizer)):
            remedy = "give the plain network and optimiser, or clip and add noise in a step function"
            raise ValueError(f"model: Opacus ties one optimiser to one network, and each peer trains a copy: {remedy}")
        self.net, self.loss, self.training, self.is_live = own_copy(net), loss, training, is_live
        copy_gradient_hooks(net, self.net)
        self.device = Layout(self.net, []).device
        self.taken: Places | None = None
        """Among asynchronous peers, how often each model has trained. Its batches then go by that, not by the round."""
        self.whole_step = 1.0
        """The rounds whose normalised steps add up to a whole one. The default rate falls with whole steps."""
        self.recipe = None
        if training.optimizer is not None:
            self.recipe = Recipe(training.optimizer, net, self.net, training.lr is not None)

    def label(self, X: Array, y: Array, task: str | None, classes: Any) -> Labels:
        """Finds out what the network makes of these rows, and so what their labels are."""
        with self._draws(0):
            takes_integers, out = _first_output(cloned(self.net).eval(), X, self.device)
            self.objective = Objective.of(out, y, self.loss, task, classes)
            buffers = changing_buffers(self.net, _tensor(_example(X), takes_integers, self.device))
        self.asked = Asked(Copies(self.net, Layout(self.net, buffers)), self.objective.readout, takes_integers)
        self.start = self.asked.start
        for name in set(buffers) - set(running_statistics(self.net)) if self.is_live else ():
            remedy = "make it a parameter, or persistent=False"
            raise ValueError(f"model, buffer {name!r}: of all buffers, tasks carry running statistics alone: {remedy}")
        return self.objective.labels

    def settle(self, train: Table, test: Table, rows: Rows, seed: int) -> None:
        """Learns from these rows, and judges by those."""
        self.rows, self.seed = rows, seed
        self.X, self.X_test = (self.asked.tensor(table.X) for table in (train, test))
        self.y, self.y_test = (torch.from_numpy(table.y).to(self.device) for table in (train, test))
        self.ends = self.y.min() + self.y.max()
        is_number = self.objective.readout.kind == "number" and not self.objective.readout.is_logit
        self.usual = Usual.of(float(self.y.square().mean().sqrt()) if is_number else None)
        clip = self.training.max_grad_norm
        if clip is None and self.training.lr is None and self.recipe is None:
            clip = self.usual.max_grad_norm
        clip = None if clip == math.inf else clip
        peers, tried = len(rows.counts), (self.asked.copies, self.objective, self.X, self.y)
        with self._draws(0):
            self.least = 2 if probe.needs_two_rows(self.net, self.X) else 1
            self._refuse_single_rows()
            self.asked.is_vectorised = peers > 1 and probe.vectorises(*tried)
            steps_together = self.asked.is_vectorised and (self.recipe is None or self.recipe.is_elementwise)
            self.pads = steps_together and probe.pads(*tried)
        self.engine: Looped | Vectorised = Looped(self.asked.copies, self.objective, self.recipe, clip)
        if steps_together:
            stacked = None if self.recipe is None else Stacked(self.recipe, peers)
            self.engine = Vectorised(self.asked.copies, self.objective, stacked, clip)

    def _refuse_single_rows(self) -> None:
        lone = np.flatnonzero(self.rows.counts == 1)
        if self.least > 1 and (len(lone) or self.training.batch_size == 1):
            cause = f"peer {lone[0]} has one row" if len(lone) else "batch_size is 1"
            problem = f"model, {probe.batch_norm(self.net)} takes statistics over a batch, and {cause}"
            remedy = (
                "give each two rows, take GroupNorm or LayerNorm, or freeze it with .eval() if it was trained before"
            )
            raise ValueError(f"{problem}: {remedy}")

    def _draws(self, seed: int) -> AbstractContextManager[Any]:
        return Private(seed, self.device) if self.is_live else forked(seed, self.device)

    def learn(self, peers: Whole, ages: Whole, mirrored: npt.NDArray[np.bool_], models: Floats, turn: Turn) -> Floats:
        round, is_local = turn
        rates = self._rates(peers, ages, round)
        # Each model has an optimiser of its own; local ones come after all global ones.
        owners = peers.astype(np.int64) + is_local * len(self.rows.counts)
        turns = np.full(len(peers), round)
        if self.taken is not None:
            self.taken[owners] += 1
            turns = self.taken[owners]
        seed = int(np.random.SeedSequence([self.seed, int(turns[0]), is_local, int(peers[0])]).generate_state(1)[0])
        if self.training.reset_optimizer:
            self.engine.reset(owners)
        with self._draws(seed), torch.enable_grad():
            for active, index, sizes in self.training.batches(self.rows, peers, self.least, turns, seed):
                for some in self._groups(sizes, self.engine.kinds(owners[active])):
                    places = _as_slice(active[some])
                    weights = torch.from_numpy(models[places]).to(self.device)
                    batch = self._batch(index[some], sizes[some], mirrored[places])
                    self.engine.step(owners[places], weights, batch, None if rates is None else rates[places])
                    learned = weights.cpu().numpy()
                    if not np.may_share_memory(learned, models):
                        models[places] = learned
        return models

    def _rates(self, peers: Whole, ages: Whole, round: int) -> Tensor | None:
        """The rate of each peer; none where the optimiser has its own."""
        rate: Any = self.training.lr
        if rate is None and self.recipe is not None:
            return None
        if rate is None:
            rate = self.usual.rates(round / self.whole_step, self.training.plan(self.rows.counts[peers], self.least)[1])
        elif isinstance(rate, by_round):
            rate = rate.rate(round)
        elif callable(rate):
            rate = rate(torch.from_numpy(ages.astype(np.float32)).to(self.device))
        rates = torch.as_tensor(rate, dtype=torch.float32, device=self.device).expand(len(peers))
        for wrong in rates[~(rates >= 0)][:1]:
            raise ValueError(f"round {round}: the function of lr= returned {float(wrong):g}: return a number from 0")
        return rates

    def _groups(self, sizes: Places, kinds: Places) -> Iterator[Places]:
        width = max(self.X[0].numel(), len(self.start) // 8)
        return groups(sizes, kinds, self.pads, max(1, min(ROOM // width, self.asked.most_rows(self.X))))

    def _batch(self, index: Places, sizes: Places, mirrored: npt.NDArray[np.bool_] | None = None) -> Batch:
        most = int(sizes.max())
        where = torch.from_numpy(index[:, :most]).to(self.device)
        y = self.y[where]
        if mirrored is not None and mirrored.any():
            y = torch.where(torch.from_numpy(mirrored).to(self.device)[:, None], self.ends - y, y)
        X = self.X.index_select(0, where.flatten()).view(*where.shape, *self.X.shape[1:])
        if sizes.min() == most:
            return Batch(X, y)
        return Batch(X, y, torch.from_numpy(np.arange(most) < sizes[:, None]).to(self.device, torch.float32))

    def losses(self, peers: Whole, models: Floats) -> Floats:
        found = np.zeros(len(models), np.float32)
        owning = np.flatnonzero(self.rows.counts[peers])
        sizes = self.rows.counts[peers[owning]].astype(np.int64)
        with self._draws(self.seed):
            for some in (
                groups(sizes, np.zeros_like(sizes), self.pads, self.asked.most_rows(self.X)) if len(owning) else ()
            ):
                places = _as_slice(owning[some])
                batch = self._batch(self.rows.index[peers[places]], sizes[some])
                found[places] = (
                    self.engine.losses(torch.from_numpy(models[places]).to(self.device), batch).cpu().numpy()
                )
        return found

    def test_losses(self, models: Floats, test: Table) -> Floats:
        """The loss of each model on these test rows."""
        rows, labels = self.asked.tensor(test.X), torch.from_numpy(test.y).to(self.device)
        copies, most, found = self.asked.copies, self.asked.most_rows(rows), np.zeros(len(models), np.float32)
        with self._draws(self.seed), JUDGING, torch.no_grad():
            for place, model in enumerate(torch.from_numpy(models)):
                copies.layout.fill(copies.judge, model)
                for X, y in zip(torch.split(rows, most), torch.split(labels, most), strict=True):
                    found[place] += float(self.objective(copies.judge(X.clone()), y)) * len(y) / len(test)
        return found

    def predict(self, models: Floats, rows: list[int] | None = None) -> Floats:
        X = self.X_test if rows is None else self.X_test[rows]
        with self._draws(self.seed):
            return self.asked._over(models, X, lambda out, _: self.objective.readout(out).float())

    def misses(self, models: Floats, rows: list[int] | None = None) -> Floats:
        """Where rows have many labels: how far each model misses each test row. The mean is that over all labels."""
        X, y = (self.X_test, self.y_test) if rows is None else (self.X_test[rows], self.y_test[rows])
        counts = {}

        def missed(out: Tensor, some: slice) -> Tensor:
            off, counted = self.objective.misses(self.objective.readout(out), y[some])
            counts[some.start] = float(counted.sum())
            return off

        with self._draws(self.seed):
            found = self.asked._over(models, X, missed)
        return found * np.float32(len(y) / max(1.0, sum(counts.values())))

    def answer(self, models: Floats, X: Array) -> Array:
        return self.asked.answer(models, X)

    def state(self) -> npt.NDArray[np.uint8]:
        """The states of all optimisers."""
        file = io.BytesIO()
        torch.save((self._optimiser(), self.engine.state()), file)
        return np.frombuffer(file.getvalue(), np.uint8)

    def restore(self, state: npt.NDArray[np.uint8]) -> None:
        """Goes on from a `state`. Nothing in it is run as code."""
        optimiser, kept = torch.load(io.BytesIO(state.tobytes()), weights_only=True)
        if optimiser != self._optimiser():
            raise ValueError(f"resume: that run had another optimizer: give {optimiser}, as then")
        self.engine.restore(kept)

    def _optimiser(self) -> str:
        """What decides which state an optimiser keeps."""
        if self.recipe is None:
            return "none"
        kinds = {
            name: bool(one.get(name)) for one in self.recipe.groups for name in ("momentum", "amsgrad", "centered")
        }
        return " with ".join([self.recipe.kind.__name__, *(name for name, is_on in kinds.items() if is_on)])


def first_model(net: nn.Module) -> Floats:
    """The parameters and running statistics of a network, flat, as a live task holds them."""
    return Layout(own_copy(net), running_statistics(net)).start


def _tensor(X: Array, as_integers: bool, device: torch.device) -> Tensor:
    if as_integers and X.dtype.kind == "f" and (np.round(X) != X).any():
        raise ValueError("X has fractions, and the network looks its rows up: give whole numbers")
    return torch.from_numpy(np.require(X, np.int64 if as_integers else np.float32, ["C", "W"])).to(device)


def _example(X: Array) -> Array:
    """Three rows, in an array of their own."""
    return X[np.arange(3) % len(X)]


def _first_output(judge: nn.Module, X: Array, device: torch.device) -> tuple[bool, Any]:
    """Whether the network takes these rows as integers, and its output for some of them, with gradients."""
    forms = [False]
    if X.dtype.kind in "iu":
        forms = [True, False] if int(X.max()) >= EXACT else [False, True]
    problems, rows = [], _example(X)
    for as_integers in forms:
        try:
            with torch.enable_grad():
                out = judge(_tensor(rows.copy(), as_integers, device))
        except (RuntimeError, TypeError, IndexError, ValueError, AssertionError) as problem:
            problems.append(problem)
            continue
        if scores(out).shape[:1] != (len(rows),):
            made = tuple(scores(out).shape)
            raise ValueError(
                f"model: {len(rows)} rows make the shape {made}: put the rows first, as batch_first=True does"
            )
        return as_integers, out
    reasons = "; as integers: ".join(map(str, problems if forms[0] is False else problems[::-1]))
    raise ValueError(f"model: it takes no rows of the shape {X.shape[1:]}, as those of X: {reasons}") from problems[-1]


def _as_slice(places: Places) -> Any:
    """Ascending places as a slice if they have no gap: that takes no copy."""
    return slice(places[0], places[-1] + 1) if places[-1] - places[0] + 1 == len(places) else places
