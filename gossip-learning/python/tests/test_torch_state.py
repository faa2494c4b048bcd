"""What a network and its optimiser carry beside their parameters: hooks, masks, frozen layers, rates and momentum."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from conftest import Rows
from torch import nn
from torch.nn.utils import prune

import hamlet


def mlp(seed: int = 0) -> Any:
    torch.manual_seed(seed)
    return nn.Sequential(nn.Linear(5, 8), nn.ReLU(), nn.Linear(8, 2))


def test_gradient_hooks_run(halves: Rows) -> None:
    net = mlp()
    net[0].weight.register_hook(torch.zeros_like)
    learned = hamlet.learn(net, *halves, peers=4, rounds=3).model()
    assert torch.allclose(learned[0].weight, net[0].weight) and not torch.allclose(learned[0].bias, net[0].bias)


def test_optimiser_hooks_run_once_a_step(halves: Rows) -> None:
    net, calls = mlp(), []

    def project(optimiser: Any, *_: Any) -> None:
        calls.append(1)
        for one in optimiser.param_groups[0]["params"]:
            one.data.clamp_(-0.1, 0.1)

    def projected(parameters: Any) -> Any:
        optimiser = torch.optim.SGD(parameters, lr=0.5)
        optimiser.register_step_post_hook(project)
        return optimiser

    for optimiser in (projected, projected(net.parameters())):
        assert abs(hamlet.learn(net, *halves, peers=4, rounds=3, optimizer=optimiser).parameters).max() < 0.101
    assert len(calls) == 2 * 4 * 3


def test_a_hook_on_the_network_that_nobody_trains_gets_a_warning(halves: Rows) -> None:
    net = mlp()
    optimiser = torch.optim.SGD(net.parameters(), lr=0.5)
    optimiser.register_step_post_hook(lambda *_: net[0].weight.data.clamp_(-0.1, 0.1))
    with pytest.warns(UserWarning, match="a hook uses the parameters of the network that was given"):
        hamlet.learn(net, *halves, peers=4, rounds=1, optimizer=optimiser)


def test_a_pruned_network_learns_within_its_mask(halves: Rows) -> None:
    net = mlp()
    prune.l1_unstructured(net[0], "weight", 0.5)
    run = hamlet.learn(net, *halves, test=halves, peers=4, rounds=20)
    layer = run.model()[0]
    assert run.error < 0.1 and torch.equal(layer.weight, layer.weight_orig * net[0].weight_mask)


@pytest.mark.parametrize("algorithm", ["central", "local"])
def test_a_resumed_run_takes_the_rate_of_its_new_optimiser(halves: Rows, algorithm: str) -> None:
    net = mlp()

    def run(lr: float, **options: Any) -> hamlet.Run:
        optimiser = torch.optim.SGD(net.parameters(), lr, momentum=0.9)
        return hamlet.learn(net, *halves, peers=4, algorithm=algorithm, optimizer=optimiser, **options)

    first = run(0.1, rounds=2)
    assert (run(0, rounds=4, resume=first).parameters == first.parameters).all()


@pytest.mark.parametrize("peers", [1, 4])
def test_an_optimiser_that_is_reset_has_no_momentum_in_its_first_step(halves: Rows, peers: int) -> None:
    def models(momentum: float, reset: bool) -> Any:
        net = mlp()
        options: Any = {"optimizer": torch.optim.SGD(net.parameters(), 0.1, momentum), "reset_optimizer": reset}
        return hamlet.learn(net, *halves, peers=peers, rounds=3, algorithm="fedavg", **options).parameters

    assert np.allclose(models(0.9, True), models(0, False)) and not np.allclose(models(0.9, False), models(0, False))


def test_other_frozen_parameters_are_refused(halves: Rows, tmp_path: Path) -> None:
    same, other = mlp(0), mlp(1)
    for net in (same, other):
        net[0].requires_grad_(False)
    run = hamlet.learn(same, *halves, peers=4, rounds=3)
    run.save(tmp_path / "run")
    assert (hamlet.load(tmp_path / "run", same).predict(halves[0]) == run.predict(halves[0])).all()
    with pytest.raises(ValueError, match="its frozen parameters"):
        hamlet.load(tmp_path / "run", other)
    with pytest.raises(ValueError, match="its frozen parameters"):
        hamlet.learn(other, *halves, peers=4, rounds=5, resume=run)


@pytest.mark.parametrize("compression", ["quantise:8", "top-k:0.2"])
def test_large_running_statistics_do_not_spoil_compression(compression: str) -> None:
    X = np.random.default_rng(1).normal(size=(400, 10)).astype("float32")
    torch.manual_seed(0)
    net = nn.Sequential(nn.BatchNorm1d(10), nn.Linear(10, 2))
    options = {"peers": 8, "rounds": 40, "lr": 0.2, "eval_every": 40, "compression": compression}
    for algorithm in ("gossip", "fedavg"):
        assert hamlet.learn(net, X * 60, X[:, 0] > X[:, 1], algorithm=algorithm, **options).error < 0.15


def test_an_asynchronous_peer_goes_through_its_batches_also_within_a_round(tmp_path: Path) -> None:
    X, y = np.random.default_rng(1).normal(size=(12, 3)).astype("float32"), np.arange(12) % 2
    torch.manual_seed(1)
    net = torch.nn.Linear(3, 2)
    options: Any = {"peers": 1, "test": 0, "lr": 0.1, "batch_size": 2, "local_steps": 1, "shuffle": False}
    timed = options | {"asynchronous": True, "rows_per_s": 8, "round_s": 1}
    hamlet.learn(net, X, y, rounds=1, **timed).save(tmp_path / "run")
    resumed = hamlet.learn(net, X, y, rounds=2, resume=hamlet.load(tmp_path / "run"), **timed)
    assert (resumed.parameters == hamlet.learn(net, X, y, rounds=8, **options).parameters).all(), "seed 1"


def test_a_rate_that_a_function_returns_is_checked() -> None:
    X, y = np.random.default_rng(1).normal(size=(12, 3)).astype("float32"), np.arange(12) % 2
    with pytest.raises(ValueError, match="round 3: the function of lr= returned -0.5"):
        hamlet.learn(torch.nn.Linear(3, 2), X, y, lr=hamlet.by_round(lambda round: 2.5 - round), rounds=3)
