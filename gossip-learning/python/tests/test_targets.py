"""Rows, labels and outputs as PyTorch's users have them: the error and the answers mean what they should."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pytest
import torch
from conftest import Rows
from torch import Tensor, nn
from torch.nn import functional
from torch.utils.data import DataLoader, TensorDataset, WeightedRandomSampler

import hamlet

FEW = {"peers": 4, "rounds": 30}
TOKENS = np.random.default_rng(1).integers(6, size=(200, 3))


class Wrapped(nn.Linear):
    """A layer whose output passes through a function."""

    def __init__(self, outputs: int, wrap: Callable[[Tensor], Any]) -> None:
        super().__init__(5, outputs)
        self.wrap = wrap

    def forward(self, X: Tensor) -> Any:
        return self.wrap(super().forward(X))


@pytest.fixture(autouse=True)
def seeded() -> None:
    torch.manual_seed(1)


@pytest.mark.parametrize(
    ("outputs", "wrap", "loss"),
    [
        (1, torch.sigmoid, nn.BCELoss()),
        (1, torch.sigmoid, None),
        (1, lambda out: out, nn.MSELoss()),
        (1, lambda out: out, lambda out, y: functional.binary_cross_entropy(out[:, 0].sigmoid(), y)),
        (1, lambda out: out.squeeze(1), None),
        (2, lambda out: out.softmax(1), None),
        (2, lambda out: (out, out.relu()), nn.CrossEntropyLoss()),
        (2, lambda out: {"hidden": -out, "logits": out}, None),
        (2, lambda out: (out, out.square().mean()), lambda out, y: functional.cross_entropy(out[0], y) + out[1] / 100),
        (4, lambda out: out, None),
    ],
)
def test_outputs_of_any_form_are_read_as_classes(
    halves: Rows, tmp_path: Path, outputs: int, wrap: Any, loss: Any
) -> None:
    X, y = halves
    net = Wrapped(outputs, wrap)
    run = hamlet.learn(net, X, y, loss=loss, lr=0.4, **FEW)
    assert run.error < 0.11 and np.mean(run.predict(X) != y) < 0.08
    run.save(tmp_path / "run")
    assert (hamlet.load(tmp_path / "run", net).predict(X) == run.predict(X)).all()


def test_a_loss_for_classes_takes_floats_as_classes(halves: Rows) -> None:
    X, y = halves[0], (halves[1] == "above").astype("float32")
    run = hamlet.learn(nn.Linear(5, 1), X, y, loss=nn.BCEWithLogitsLoss(), **FEW)
    assert run.classes.tolist() == [0, 1] and run.error < 0.1
    shares = 1 / (1 + np.exp(-X[:, 0]))
    soft = hamlet.learn(nn.Linear(5, 1), X, shares, loss=nn.BCEWithLogitsLoss(), **FEW)
    assert soft.error < 0.03 and np.abs(soft.predict(X) - shares).max() < 0.1


def test_the_weight_of_a_rare_class_raises_its_recall(halves: Rows) -> None:
    X, y = halves[0].copy(), (np.arange(400) % 16 == 0).astype(int)
    X[y == 1, 0] += 1.5
    losses = nn.CrossEntropyLoss(), nn.CrossEntropyLoss(torch.tensor([1.0, 15.0]))
    plain, weighted = (hamlet.learn(nn.Linear(5, 2), X, y, loss=loss, **FEW).predict(X[y == 1]) for loss in losses)
    assert plain.mean() < 0.35 and weighted.mean() > 0.6


@pytest.mark.parametrize("peers", [4, 1000])
def test_the_defaults_learn_with_few_peers_and_with_many(peers: int) -> None:
    X = np.random.default_rng(1).normal(size=(2000, 2))
    net = nn.Sequential(nn.Linear(2, 16), nn.ReLU(), nn.Linear(16, 2))
    assert hamlet.learn(net, X, X[:, 0] * X[:, 1] > 0, peers=peers, sample=4).error < 0.05


def test_the_defaults_learn_numbers_of_any_size(halves: Rows) -> None:
    X = halves[0]
    assert hamlet.learn(nn.Linear(5, 1), X, 1000 + 300 * X[:, 0], peers=4, rounds=60).error < 3


def test_running_statistics_travel_and_are_saved(halves: Rows, tmp_path: Path) -> None:
    X, y = 20 * halves[0] + 50, halves[1]
    net = nn.Sequential(nn.BatchNorm1d(5), nn.Linear(5, 2))
    run = hamlet.learn(net, X, y, deal=X[:, 3] > 50, rounds=60)
    # Each peer sees one side of this column, and knows the mean of both.
    assert run.error < 0.1 and abs(run.model()[0].running_mean[3] - 50) < 3
    run.save(tmp_path / "run")
    assert (hamlet.load(tmp_path / "run", net).predict(X) == run.predict(X)).all()


@pytest.mark.parametrize("container", [np.asarray, pd.DataFrame, torch.from_numpy])
def test_integers_are_looked_up_or_computed_with(container: Any) -> None:
    X, y = container(TOKENS), TOKENS[:, 0] > 2
    for net in (nn.Sequential(nn.Embedding(6, 4), nn.Flatten(), nn.Linear(12, 2)), nn.Linear(3, 2)):
        assert np.mean(hamlet.learn(net, X, y, peers=4, rounds=100, sample=1).predict(X) != y) < 0.1


@pytest.mark.parametrize("loss", [None, lambda out, y: functional.cross_entropy(out.flatten(0, 1), y.flatten())])
def test_next_tokens_are_judged_without_their_padding(loss: Any) -> None:
    y = (TOKENS + 1) % 6
    y[::2, 2] = -100
    y_test = np.where(y == 0, 1, y)
    net = nn.Sequential(nn.Embedding(6, 8), nn.Linear(8, 6))
    run = hamlet.learn(net, TOKENS, y, test=(TOKENS, y_test), loss=loss, **FEW)
    assert (run.predict(TOKENS) == (TOKENS + 1) % 6).all()
    assert run.error == pytest.approx((y == 0).sum() / (y >= 0).sum())


def test_many_labels_or_numbers_for_a_row(halves: Rows) -> None:
    X = halves[0]
    y = (X[:, :3] > 0).astype("float32")
    run = hamlet.learn(
        nn.Linear(5, 3), X, y, test=(X, y), loss=nn.BCEWithLogitsLoss(), sample=1, algorithm="fedavg", **FEW
    )
    assert run.error == pytest.approx(np.mean(run.predict(X) != y)) and run.error < 0.06
    X = X[:, [0, 0, 1, 1]]
    run = hamlet.learn(nn.Sequential(nn.Linear(4, 2), nn.Linear(2, 4)), X, X, test=(X, X), peers=1, rounds=100)
    assert run.error == pytest.approx(np.sqrt(np.mean((run.predict(X) - X) ** 2)), rel=1e-3) and run.error < 0.1


def test_data_sets_and_loaders_bring_rows_labels_and_batches(halves: Rows) -> None:
    X, y = torch.from_numpy(halves[0]), torch.from_numpy(halves[1] == "above").long()
    net, rows = nn.Linear(5, 2), TensorDataset(X, y)
    few = {"peers": 4, "rounds": 3}
    wanted = hamlet.learn(net, X, y, test=(X, y), batch_size=32, **few)
    for found in (
        hamlet.learn(net, rows, test=rows, batch_size=32, **few),
        hamlet.learn(net, DataLoader(rows, 32, shuffle=True), test=DataLoader(rows, 7), **few),
    ):
        assert (found.parameters == wanted.parameters).all() and found.error == wanted.error
    with pytest.raises(ValueError, match="batch_size=8: the DataLoader has 32"):
        hamlet.learn(net, DataLoader(rows, 32), batch_size=8)
    with pytest.raises(ValueError, match="without its sampler"):
        hamlet.learn(net, DataLoader(rows, 32, sampler=WeightedRandomSampler([1.0] * 400, 400)))
    with pytest.raises(ValueError, match="invalid items"):
        hamlet.learn(net, TensorDataset(X))

    class Jittered(TensorDataset):
        def __getitem__(self, row: int) -> tuple[Tensor, Tensor]:
            return X[row] + torch.randn(5), y[row]

    with pytest.warns(UserWarning, match="read only once"):
        hamlet.learn(net, Jittered(X, y), **few)


def test_losses_and_own_metrics_are_in_the_curve(halves: Rows) -> None:
    X, y = torch.from_numpy(halves[0]), torch.from_numpy(halves[1] == "above").long()
    metrics = {"seen": "train_loss", "unseen": "test_loss", "right": lambda y, found: np.mean(y == found)}
    metrics["top"] = lambda y, outputs: outputs.max()
    run = hamlet.learn(nn.Linear(5, 2), X[:300], y[:300], test=(X[300:], y[300:]), peers=2, rounds=3, metrics=metrics)
    last, nets = run.curve.iloc[-1], [run.model(peer).requires_grad_(False) for peer in range(2)]
    seen = [functional.cross_entropy(net(X[hand]), y[hand]) for net, hand in zip(nets, run.partition, strict=True)]
    assert last.seen == pytest.approx(np.mean(seen), rel=1e-4)
    assert last.unseen == pytest.approx(
        np.mean([functional.cross_entropy(net(X[300:]), y[300:]) for net in nets]), 1e-4
    )
    assert last.top == pytest.approx(np.mean([net(X[300:]).max() for net in nets]), rel=1e-4)
    assert last.right == pytest.approx(1 - run.error)


@pytest.mark.parametrize("optimizer", [torch.optim.Adam, torch.optim.Rprop])
def test_a_resumed_network_ends_where_one_long_run_does(halves: Rows, tmp_path: Path, optimizer: Any) -> None:
    net = nn.Sequential(nn.Linear(5, 4), nn.BatchNorm1d(4), nn.Dropout(0.2), nn.Linear(4, 2))
    same = {"peers": 4, "optimizer": optimizer, "batch_size": 50, "delay": "0..2", "churn": 0.2}
    hamlet.learn(net, *halves, rounds=3, **same).save(tmp_path / "run")
    resumed = hamlet.learn(net, *halves, rounds=6, resume=hamlet.load(tmp_path / "run"), **same)
    assert (resumed.parameters == hamlet.learn(net, *halves, rounds=6, **same).parameters).all()
    with pytest.raises(ValueError, match=f"another optimizer: give {optimizer.__name__}"):
        hamlet.learn(net, *halves, resume=resumed, **same | {"optimizer": torch.optim.RMSprop})


def test_a_file_of_an_older_release_is_asked(halves: Rows, tmp_path: Path) -> None:
    for net, y in ((nn.Linear(5, 1), halves[1]), (nn.Linear(5, 2), halves[1]), (nn.Linear(5, 1), halves[0][:, 0])):
        run = hamlet.learn(net, halves[0], y, peers=4, rounds=3)
        run.save(tmp_path / "run")
        older = ("curve", "columns", "settings", "parameters", "ages", "honest", "communities", "classes")
        with np.load(tmp_path / "run.npz") as file:
            np.savez(tmp_path / "older", **{name: file[name] for name in older if name in file})
        assert (hamlet.load(tmp_path / "older", net).predict(halves[0]) == run.predict(halves[0])).all()


def test_what_a_network_cannot_honour_is_refused(halves: Rows) -> None:
    net = nn.Linear(5, 2)
    scheduled = torch.optim.SGD(net.parameters(), lr=0.1)
    torch.optim.lr_scheduler.StepLR(scheduled, 10)
    rates = torch.optim.SGD([{"params": [net.weight], "lr": 0.1}, {"params": [net.bias], "lr": 0.2}])
    for options, message in [
        ({"start": np.ones(12)}, "start: all peers start from the network's own"),
        ({"predict": print}, "predict: a network predicts"),
        ({"scale": True}, "scale: networks and functions get X as it is"),
        ({"loss": lambda out, y: functional.cross_entropy(out, y) + net.weight.norm()}, "loss: .* weight_decay"),
        ({"loss": nn.BCEWithLogitsLoss()}, r"loss: it does not take outputs of the shape \(3, 2\)"),
        ({"optimizer": torch.optim.SGD(nn.Linear(5, 2).parameters())}, "optimizer: .* another network"),
        ({"optimizer": scheduled}, "optimizer: its scheduler"),
        ({"optimizer": rates, "lr": 0.3}, "lr: the groups of optimizer="),
        ({"optimizer": "adam"}, "optimizer='adam': write torch.optim.Adam"),
        ({"local_steps": 2, "local_epochs": 2}, "exclude each other"),
        ({"batch_size": 0}, "batch_size=0"),
        ({"shuffle": False}, "shuffle: without batch_size"),
        ({"lr": -1}, "lr=-1"),
    ]:
        with pytest.raises(ValueError, match=message):
            hamlet.learn(net, *halves, **options)
