"""The oracle: a peer that hears from nobody takes the steps of a plain PyTorch loop over its rows."""

import copy
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
import pytest
import torch
from torch import Tensor, nn, optim
from torch.nn import functional

import hamlet
from hamlet.nets.engines import Vectorised

ROUNDS = 3
# Peers of unequal size, two of them alike, so that batches are filled up, grouped, and alone.
HANDS = np.split(np.arange(40), [5, 10, 17, 28])


class Apply(nn.Module):
    """`function(X, *layers)` as a network."""

    def __init__(self, function: Callable[..., Any], *layers: nn.Module) -> None:
        super().__init__()
        self.function, self.layers = function, nn.ModuleList(layers)

    def forward(self, X: Tensor) -> Any:
        return self.function(X, *self.layers)


class Centred(nn.Module):
    """Keeps a running mean of its own, and assigns it anew in each step."""

    def __init__(self) -> None:
        super().__init__()
        self.register_buffer("mean", torch.zeros(4))

    def forward(self, X: Tensor) -> Tensor:
        if self.training:
            self.mean = 0.5 * self.mean + 0.5 * X.detach().mean(0)
        return X - self.mean


def dense(*between: nn.Module, outputs: int = 3) -> nn.Module:
    return nn.Sequential(nn.Linear(4, 4), *between, nn.Tanh(), nn.Linear(4, outputs))


def recurrent(kind: type[nn.Module]) -> nn.Module:
    return Apply(lambda X, layer, head: head(layer(X[..., None])[0][:, -1]), kind(1, 4, batch_first=True), dense())


def looked_up(**options: Any) -> nn.Module:
    return nn.Sequential(nn.Embedding(5, 2, **options), nn.Flatten(), nn.Linear(8, 3))


def tied() -> nn.Module:
    net = dense(nn.Linear(4, 4))
    net[1].weight = net[0].weight
    return net


def pictures(*norm: nn.Module) -> nn.Module:
    layers = nn.Conv2d(1, 4, 2, padding=1), *norm, nn.ReLU(inplace=True), nn.AdaptiveAvgPool2d(1), nn.Flatten()
    return nn.Sequential(nn.Unflatten(1, (1, 2, 2)), *layers, nn.Linear(4, 3))


def attention() -> nn.Module:
    layer = nn.TransformerEncoderLayer(2, 1, 4, dropout=0.0, batch_first=True, layer_norm_eps=0.1)
    return nn.Sequential(nn.Unflatten(1, (2, 2)), layer, nn.Flatten(), nn.Linear(4, 3))


LAYERS: dict[str, Callable[[], nn.Module]] = {
    "dense": dense,
    "layer norm": lambda: dense(nn.LayerNorm(4)),
    "batch norm": lambda: dense(nn.BatchNorm1d(4)),
    "cumulative batch norm": lambda: dense(nn.BatchNorm1d(4, momentum=None)),
    "batch norm without running statistics": lambda: dense(nn.BatchNorm1d(4, track_running_stats=False)),
    "convolution": lambda: pictures(nn.GroupNorm(2, 4)),
    "convolution and batch norm": lambda: pictures(nn.BatchNorm2d(4)),
    "lstm": partial(recurrent, nn.LSTM),
    "gru": partial(recurrent, nn.GRU),
    "rnn": partial(recurrent, nn.RNN),
    "lstm cell": lambda: Apply(lambda X, cell, head: head(cell(X, cell(X))[0]), nn.LSTMCell(4, 4), dense()),
    "attention": attention,
    "embedding": looked_up,
    "embedding with padding_idx": partial(looked_up, padding_idx=0),
    "embedding with max_norm": partial(looked_up, max_norm=0.5),
    "tied weights": tied,
    "spectral norm": lambda: dense(nn.utils.parametrizations.spectral_norm(nn.Linear(4, 4))),
    "a buffer of its own": lambda: dense(Centred()),
    "rows that know each other": lambda: dense(Apply(lambda X: X - X.mean(0))),
    "the size of the batch": lambda: dense(Apply(lambda X: X * 5 / len(X))),
    "a branch by the rows": lambda: Apply(lambda X, a, b: a(X) if X.sum() > 0 else b(X), dense(), dense()),
    "an unused layer": lambda: Apply(lambda X, used, _: used(X), dense(), dense()),
}
WEIGHTS = torch.tensor([1.0, 5.0, 0.2])
# The number of outputs, the kind of labels, and the loss.
LOSSES: dict[str, tuple[int, str, Callable[..., Tensor]]] = {
    "class weights": (3, "classes", nn.CrossEntropyLoss(weight=WEIGHTS)),
    "class weights in a function": (3, "classes", lambda out, y: functional.nll_loss(out.log_softmax(1), y, WEIGHTS)),
    "a class that does not occur": (3, "outer classes", nn.CrossEntropyLoss(weight=WEIGHTS)),
    "ignore_index": (3, "classes", nn.CrossEntropyLoss(ignore_index=2)),
    "smoothing": (3, "classes", nn.CrossEntropyLoss(label_smoothing=0.2)),
    "sum": (3, "classes", nn.CrossEntropyLoss(reduction="sum")),
    "soft labels": (3, "shares", nn.CrossEntropyLoss()),
    "pos_weight": (1, "yes or no", nn.BCEWithLogitsLoss(pos_weight=torch.tensor(3.0))),
    "signs": (1, "signs", nn.SoftMarginLoss()),
    "huber": (1, "numbers", nn.HuberLoss()),
    "a root of the mean": (1, "numbers", lambda out, y: functional.mse_loss(out, y).sqrt()),
}
OPTIMISERS: dict[str, Callable[..., optim.Optimizer]] = {
    "momentum": partial(optim.SGD, lr=0.1, momentum=0.9, nesterov=True, weight_decay=0.01),
    "adam": partial(optim.Adam, lr=0.01, amsgrad=True),
    "adamw": partial(optim.AdamW, lr=0.01, weight_decay=0.3),
    "adamax": optim.Adamax,
    "nadam": optim.NAdam,
    "radam": partial(optim.RAdam, lr=0.01),
    "adagrad": partial(optim.Adagrad, lr=0.1, lr_decay=0.1, initial_accumulator_value=0.5),
    "adadelta": optim.Adadelta,
    "rmsprop": partial(optim.RMSprop, momentum=0.5, centered=True),
    "asgd": optim.ASGD,
    "lbfgs": partial(optim.LBFGS, lr=0.1, max_iter=2),
    "groups": lambda parameters: optim.SGD(
        [{"params": [one for one in parameters if one.dim() == axes], "lr": 0.1 * axes} for axes in (1, 2)]
    ),
}


def rows(kind: str = "classes") -> tuple[Tensor, Tensor]:
    draws = torch.Generator().manual_seed(1)
    X, y = torch.randn(40, 4, generator=draws), torch.arange(40) % 3
    labels = {
        "classes": y,
        "outer classes": y // 2 * 2,
        "shares": X[:, :3].softmax(1),
        "yes or no": (y > 1).float(),
        "signs": (y > 1).float() * 2 - 1,
        "numbers": X.sum(1),
    }
    return X, labels[kind]


def made(make: Callable[[], nn.Module]) -> nn.Module:
    torch.manual_seed(1)
    return make()


def plain_loop(
    net: nn.Module,
    X: Tensor,
    y: Tensor,
    loss: Callable[..., Tensor] = functional.cross_entropy,
    optimizer: Callable[..., optim.Optimizer] | None = None,
    lr: Any = None,
    batch_size: int = 1000,
    local_epochs: int = 1,
    max_grad_norm: float = float("inf"),
    rounds: int = ROUNDS,
) -> nn.Module:
    net = copy.deepcopy(net)
    optimiser = (optimizer or optim.SGD)(list(net.parameters()))
    for round in range(rounds):
        for group in optimiser.param_groups if lr is not None else ():
            group["lr"] = lr(round * len(X)) if callable(lr) else lr
        for batch in list(zip(X.split(batch_size), y.split(batch_size), strict=True)) * local_epochs:

            def closure(X: Tensor = batch[0], y: Tensor = batch[1]) -> Tensor:
                optimiser.zero_grad()
                found = loss(net(X).squeeze(1), y)
                found.backward()
                nn.utils.clip_grad_norm_(net.parameters(), max_grad_norm)
                return found

            optimiser.step(closure)
    return net


def assert_plain(net: nn.Module, X: Tensor, y: Tensor, **training: Any) -> None:
    """One peer with all rows, and five peers that lose every message, end where plain loops do."""
    order = {"shuffle": False} if "batch_size" in training else {}
    for peers in ({"peers": 1}, {"deal": HANDS, "message_loss": 0.999999}):
        run = hamlet.learn(net, X, y, test=0, rounds=ROUNDS, **peers, **training, **order)
        assert sorted(np.concatenate(run.partition)) == list(range(40))
        for peer, hand in enumerate(run.partition):
            wanted, found = plain_loop(net, X[hand], y[hand], **training).state_dict(), run.model(peer).state_dict()
            assert any((wanted[name] != first).any() for name, first in net.state_dict().items())
            for name in (name for name in wanted if not name.endswith("num_batches_tracked")):
                np.testing.assert_allclose(found[name], wanted[name], atol=1e-5, err_msg=f"peer {peer}, {name}")


@pytest.mark.parametrize("name", LAYERS)
def test_layers(name: str) -> None:
    X, y = rows()
    assert_plain(made(LAYERS[name]), (X.abs() * 2).long() % 5 if "embedding" in name else X, y, lr=0.2)


@pytest.mark.parametrize("name", LOSSES)
def test_losses(name: str) -> None:
    outputs, kind, loss = LOSSES[name]
    assert_plain(made(partial(dense, outputs=outputs)), *rows(kind), loss=loss, lr=0.1)


@pytest.mark.parametrize("name", OPTIMISERS)
def test_optimisers_in_batches(name: str) -> None:
    assert_plain(made(dense), *rows(), optimizer=OPTIMISERS[name], batch_size=6)


@pytest.mark.parametrize("optimizer", [None, OPTIMISERS["momentum"], OPTIMISERS["adamw"]])
def test_rates_by_age_epochs_and_clipping(optimizer: Any) -> None:
    training = {"lr": hamlet.decay(0.2, span=10), "batch_size": 8, "local_epochs": 2, "max_grad_norm": 0.3}
    assert_plain(made(dense), *rows(), optimizer=optimizer, **training)


def test_an_optimiser_that_is_made_already_is_a_pattern_and_stays_unused() -> None:
    net = made(dense)
    own = optim.Adam(net[2].parameters(), lr=0.05)
    run = hamlet.learn(net, *rows(), test=0, rounds=ROUNDS, deal=HANDS, algorithm="local", optimizer=own)
    X, y = (part[HANDS[1]] for part in rows())
    wanted = plain_loop(net, X, y, optimizer=lambda parameters: optim.Adam(parameters[2:], lr=0.05))
    np.testing.assert_allclose(
        run.parameters[1], nn.utils.parameters_to_vector(wanted.parameters()).detach(), atol=1e-5
    )
    assert not own.state


@pytest.mark.parametrize(("name", "calls"), [("dense", 2), ("convolution", 2), ("batch norm", 4), ("lstm", 0)])
def test_peers_step_together_where_they_can(name: str, calls: int, monkeypatch: pytest.MonkeyPatch) -> None:
    seen, step = [], Vectorised.step

    def noted(self: Vectorised, places: np.ndarray, models: Tensor, batch: Any, rates: Tensor) -> None:
        seen.append(float(rates[0]))
        step(self, places, models, batch, rates)

    monkeypatch.setattr(Vectorised, "step", noted)
    hamlet.learn(made(LAYERS[name]), *rows(), test=0, rounds=1, deal=HANDS, lr=0.25)
    assert seen.count(0.25) == calls


def test_each_epoch_takes_each_row_once_in_a_new_order() -> None:
    seen: list[list[float]] = []

    def loss(out: Tensor, y: Tensor) -> Tensor:
        seen.append(y.tolist())
        return functional.mse_loss(out, y)

    training = {"loss": loss, "batch_size": 16, "test": 0, "peers": 1, "rounds": 2, "lr": 0.0}
    hamlet.learn(nn.Linear(4, 1), rows()[0], np.arange(40.0), local_epochs=2, **training)
    assert [len(batch) for batch in seen[-12:]] == [16, 16, 8] * 4
    epochs = np.concatenate(seen[-12:]).reshape(4, 40)
    assert (np.sort(epochs) == np.arange(40)).all() and len(np.unique(epochs, axis=0)) == 4
    hamlet.learn(nn.Linear(4, 1), rows()[0], np.arange(40.0), local_steps=2, shuffle=False, **training)
    assert sorted(np.concatenate(seen[-4:-1])) == list(range(40)) and seen[-1] == seen[-4]


def test_a_last_row_joins_the_batch_before_it_where_batch_norm_needs_two() -> None:
    run = hamlet.learn(made(LAYERS["batch norm"]), *rows(), test=0, rounds=1, peers=1, batch_size=39, lr=0.2)
    whole = hamlet.learn(made(LAYERS["batch norm"]), *rows(), test=0, rounds=1, peers=1, lr=0.2)
    np.testing.assert_allclose(run.parameters, whole.parameters, atol=1e-5)


PACES = [3, 1, 4, 3, 2]
OWN_PACE: dict[str, Any] = {"deal": HANDS, "test": 0, "rounds": ROUNDS, "asynchronous": True, "round_s": 1}
OWN_PACE |= {"rows_per_s": [pace * len(hand) for pace, hand in zip(PACES, HANDS, strict=True)], "algorithm": "local"}


@pytest.mark.parametrize("name", OPTIMISERS)
def test_optimisers_of_peers_that_have_taken_different_numbers_of_steps(name: str) -> None:
    (X, y), net, training = rows(), made(dense), dict[str, Any](optimizer=OPTIMISERS[name])
    if name not in ("groups", "lbfgs"):
        training["lr"] = lambda age: 0.03 / (1 + age / 20)
    run = hamlet.learn(net, X, y, **OWN_PACE, **training)
    for peer, hand in enumerate(run.partition):
        wanted = plain_loop(net, X[hand], y[hand], rounds=ROUNDS * PACES[peer], **training)
        flat = nn.utils.parameters_to_vector(wanted.parameters()).detach()
        np.testing.assert_allclose(run.parameters[peer], flat, atol=1e-5, err_msg=f"peer {peer}")


def test_different_numbers_of_steps_cost_no_further_calls(monkeypatch: pytest.MonkeyPatch) -> None:
    calls, step = [], Vectorised.step
    monkeypatch.setattr(Vectorised, "step", lambda self, *given: calls.append(self.stacked) or step(self, *given))
    for training in ({"lr": 0.1}, {"optimizer": optim.Adam}):
        hamlet.learn(made(dense), *rows(), **OWN_PACE, **training)
    plain = calls.count(None)
    # A first step makes the optimiser's state, and takes a call of its own.
    assert 0 < len(calls) - plain <= plain + len(HANDS)
