"""Networks of PyTorch."""

from pathlib import Path

import numpy as np
import pytest
import torch
from conftest import Rows

import hamlet


def network(*between: object) -> object:
    torch.manual_seed(1)
    return torch.nn.Sequential(torch.nn.Linear(5, 8), *between, torch.nn.ReLU(), torch.nn.Linear(8, 2))


def test_a_step_is_that_of_an_optimiser(halves: Rows) -> None:
    """One round without messages: each peer has done a plain gradient step on the mean loss of its rows."""
    X, y = halves
    net, owners = network(), np.arange(400) % 7
    owners[owners == 6] = 0
    run = hamlet.learn(net, X, y, deal=owners, test=0, rounds=1, lr=0.3, message_loss=0.999999, models_per_round=1)
    for peer in range(6):
        one = network()
        optimiser = torch.optim.SGD(one.parameters(), lr=0.3)
        rows = torch.from_numpy(X[owners == peer])
        label = torch.from_numpy((y[owners == peer] == "below").astype(int))
        torch.nn.functional.cross_entropy(one(rows), label).backward()
        optimiser.step()
        wanted = torch.cat([parameter.detach().flatten() for parameter in one.parameters()])
        np.testing.assert_allclose(run.parameters[peer], wanted, atol=1e-5)


def test_networks_learn_and_come_back(halves: Rows, tmp_path: Path) -> None:
    X, y = halves
    net = network()
    before = [parameter.detach().clone() for parameter in net.parameters()]
    run = hamlet.learn(net, torch.from_numpy(X), y, lr=hamlet.decay(0.5), rounds=60, graph="regular:degree=10")
    assert run.error < 0.12
    assert all((old == new).all() for old, new in zip(before, net.parameters(), strict=True))
    with torch.no_grad():
        found = run.model(peer=3)(torch.from_numpy(X)).argmax(1).numpy()
    assert (run.classes[found] == run.predict(X, peer=3)).all()
    run.save(tmp_path / "run.npz")
    assert (hamlet.load(tmp_path / "run.npz", net).predict(X) == run.predict(X)).all()
    with pytest.raises(ValueError, match=r"hamlet.load\(path, model\)"):
        hamlet.load(tmp_path / "run.npz").predict(X)
    with pytest.raises(ValueError, match="it has 6 parameters"):
        hamlet.load(tmp_path / "run.npz", torch.nn.Linear(5, 1))


def test_one_output_is_a_number_or_log_odds(halves: Rows) -> None:
    X, y = halves
    assert hamlet.learn(torch.nn.Linear(5, 1), X, y, rounds=40, lr=0.5).error < 0.12
    assert hamlet.learn(torch.nn.Linear(5, 1), X, X[:, 0] + 1, rounds=100, lr=0.1).error < 0.1
    with pytest.raises(ValueError, match="1 outputs, and y with 3 classes wants 3"):
        hamlet.learn(torch.nn.Linear(5, 1), X, np.arange(400) % 3)
    with pytest.raises(ValueError, match=r"it takes no rows of the shape \(4,\)"):
        hamlet.learn(torch.nn.Linear(5, 1), X[:, :4], y)


def test_dropout_repeats_and_leaves_other_draws_alone(halves: Rows) -> None:
    net = network(torch.nn.Dropout(0.5))
    torch.manual_seed(5)
    wanted = torch.rand(1)
    torch.manual_seed(5)
    runs = [hamlet.learn(net, *halves, rounds=5).parameters for _ in range(2)]
    assert torch.rand(1) == wanted
    assert (runs[0] == runs[1]).all()
    without = hamlet.learn(net.eval(), *halves, rounds=5).parameters
    assert (without != runs[0]).any()


def test_batch_norm_on_single_rows_is_refused_unless_frozen(halves: Rows) -> None:
    net = network(torch.nn.BatchNorm1d(8))
    with pytest.raises(ValueError, match="layer '1': BatchNorm1d .* GroupNorm"):
        hamlet.learn(net, *halves)
    net[1].eval()
    assert hamlet.learn(net, *halves, rounds=40).error < 0.2


def test_frozen_parameters_stay_shared(halves: Rows) -> None:
    net = network()
    net[0].requires_grad_(False)
    run = hamlet.learn(net, *halves, rounds=5)
    assert run.parameters.shape[1] == 8 * 2 + 2
    assert (run.model()[0].weight == net[0].weight).all()


def test_uneven_deals_are_learned_in_groups(halves: Rows) -> None:
    run = hamlet.learn(network(), *halves, peers=40, deal="dirichlet:0.05", rounds=60, lr=0.5, local_steps=2)
    assert run.error < 0.15


def test_a_step_too_long_names_peer_and_round(halves: Rows) -> None:
    with pytest.raises(ValueError, match="round 1, peer 0: .* smaller lr"):
        hamlet.learn(network(), *halves, lr=1e30)


def test_a_network_in_eval_mode_is_pointed_out(halves: Rows) -> None:
    net = torch.nn.Sequential(torch.nn.Dropout(), torch.nn.Linear(5, 2))
    with pytest.warns(UserWarning, match="eval mode"):
        hamlet.learn(net.eval(), *halves, peers=2, rounds=1)


def test_the_jury_lets_peers_of_one_class_each_learn_and_takes_no_attack_for_skew() -> None:
    draws, y = np.random.default_rng(3), np.arange(1000) % 10
    X = (draws.normal(size=(10, 5))[y] + 0.3 * draws.normal(size=(1000, 5))) @ draws.normal(size=(5, 16)) / 5**0.5
    torch.manual_seed(0)
    net = torch.nn.Sequential(torch.nn.Linear(16, 32), torch.nn.ReLU(), torch.nn.Linear(32, 10))
    options = {"deal": np.arange(1000) % 50, "test": (X, y), "rounds": 250, "eval_every": 250}
    assert hamlet.learn(net, X, y, defence="jury", **options).error < hamlet.learn(net, X, y, **options).error + 0.03
    attacked = options | {"deal": "dirichlet:0.3", "peers": 50, "rounds": 60, "byzantine": 0.3, "attack": "sign-flip"}
    assert hamlet.learn(net, X, y, defence="jury", **attacked).error < 0.3
