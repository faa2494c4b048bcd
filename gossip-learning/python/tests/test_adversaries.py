"""Attacks and defences of one's own, their strength, and who attacks."""

import numpy as np
import pytest
from conftest import LOGISTIC, Rows, logistic_step

import hamlet
from hamlet.attacks import min_max, min_sum

SMALL = {"peers": 30, "rounds": 8, **LOGISTIC}


def test_a_defence_of_ones_own_equals_the_same_built_in(halves: Rows) -> None:
    def median(own, received):
        return np.median([own, *received], axis=0)

    attacked = {"byzantine": 0.2, "attack": "sign-flip", "delay": "0..2", **SMALL}
    own, built_in = (hamlet.learn(logistic_step, *halves, defence=one, **attacked) for one in (median, "median"))
    np.testing.assert_allclose(own.parameters, built_in.parameters, atol=1e-5)


def against_the_update(honest: np.ndarray, strength: float, memory: dict[str, np.ndarray]) -> np.ndarray:
    before, memory["mean"] = memory.get("mean", 0), honest.mean(0)
    return before - strength * (honest.mean(0) - before)


@pytest.mark.parametrize(
    ("name", "function"),
    [
        ("little-is-enough", lambda honest, strength: honest.mean(0) - strength * honest.std(0)),
        ("negated-mean", lambda honest, strength: -strength * honest.mean(0)),
        ("inner-product", against_the_update),
        ("repulsion", lambda honest, targets, strength: targets + strength * (targets - honest.mean(0))),
        ("dissensus", lambda honest, targets, strength: targets - strength * (honest[:, None] - targets).sum(0) / 6),
        ("sign-flip", lambda own, strength: -strength * own),
    ],
)
def test_an_attack_of_ones_own_equals_the_same_built_in_at_any_strength(halves: Rows, name: str, function) -> None:
    def parameters(attack: object, strength: float) -> np.ndarray:
        attacked = {"byzantine": 0.2, "attack": attack, "attack_strength": strength, "delay": "0..2"}
        return hamlet.learn(logistic_step, *halves, **attacked, **SMALL).parameters

    np.testing.assert_allclose(parameters(function, 2.5), parameters(name, 2.5), atol=1e-4)
    assert np.abs(parameters(name, 2.5) - parameters(name, 0.3)).max() > 0.05


def test_a_defence_remembers_senders_and_tests_models_on_the_own_rows(halves: Rows) -> None:
    scores = {}

    def wary(own, received, senders, loss, memory, peer):
        for sender, excess in zip(senders, loss(received) - loss(own), strict=True):
            memory[sender] = memory.get(sender, 0) + excess
        scores[peer] = memory
        return np.mean([own, *received[[memory[sender] < 1 for sender in senders]]], axis=0)

    attacked = {"peers": 10, "rounds": 30, "byzantine": [2, 7], "attack": "sign-flip", "attack_strength": 5, **LOGISTIC}
    run = hamlet.learn(logistic_step, *halves, defence=wary, **attacked)
    assert np.flatnonzero(~run.honest).tolist() == [2, 7]
    assert sorted(sender for sender, score in scores[0].items() if score > 1) == [2, 7]
    assert run.error < 0.1 and hamlet.learn(logistic_step, *halves, **attacked).error > 0.2


def test_functions_defend_the_models_of_hamlet_too(halves: Rows) -> None:
    attacked = {"peers": 30, "rounds": 20, "byzantine": 0.2, "attack": lambda honest: -5 * honest.mean(0)}

    def nearest(own, received):
        return np.mean([own, *received[received @ own >= 0]], axis=0)

    assert hamlet.learn("logistic", *halves, defence=nearest, **attacked).error < 0.15
    assert hamlet.learn("logistic", *halves, **attacked).error > 0.2


def test_a_classic_defence_can_be_told_another_share(halves: Rows) -> None:
    attacked = {"byzantine": 0.3, "attack": "gaussian", "defence": "trimmed-mean", "models_per_round": 15, **SMALL}
    told, true, misled = (hamlet.learn(logistic_step, *halves, **attacked, defence_share=s) for s in (None, 0.3, 0.01))
    assert (told.parameters == true.parameters).all() and misled.error > 2 * true.error


def test_adaptive_attacks_go_exactly_as_far_as_honest_models_do() -> None:
    honest = np.random.default_rng(1).normal(size=(20, 50)) * np.linspace(0.1, 2, 50)
    between = np.linalg.norm(honest[:, None] - honest, axis=2)
    assert np.linalg.norm(honest - min_max(honest), axis=1).max() == pytest.approx(between.max())
    assert np.sum((honest - min_sum(honest)) ** 2) == pytest.approx((between**2).sum(1).max())


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"defence": lambda models: models}, "defence: its function wants 'models', and can get own, received"),
        ({"defence": lambda received: received}, r"defence\(\) returned the shape \(\d+, 5\), and \(5,\)"),
        ({"defence": lambda own: own * np.nan}, r"round 1, peer 0: invalid result of defence\(\)"),
        ({"byzantine": 0.2, "attack": lambda honest: honest}, r"attack\(\) returned the shape \(24, 5\)"),
        ({"byzantine": 0.2, "attack": lambda own: own, "attack_strength": 2}, "attack_strength: .* no argument"),
        ({"byzantine": 0.2, "attack": "label-flip", "attack_strength": 2}, "attack_strength: this attack has no"),
        ({"byzantine": 0.2, "attack": "evil"}, "`min-max`, `min-sum`; or a function"),
        ({"byzantine": [3, 30], "attack": "gaussian"}, "byzantine: there are peers 0 to 29, not 30"),
        ({"byzantine": range(16), "attack": "gaussian"}, "byzantine: at most half"),
        ({"byzantine": [3]}, "byzantine: Byzantine peers need an attack"),
    ],
)
def test_mistakes_are_named(halves: Rows, options: dict[str, object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        hamlet.learn(logistic_step, *halves, **options, **SMALL)
