"""The baselines that send nothing, and the graph of D-PSGD. Those that send take their rounds in Rust."""

from __future__ import annotations

import numpy as np

from hamlet import _native
from hamlet.trainer import Trainer, Whole

# The most peers that a trainer gets in one call, as in gossip learning.
BATCH = 1024
# The models that a peer sends in a round unless told otherwise, as in gossip learning.
MODELS_PER_ROUND = 5


def step_alone(simulation: _native.Simulation, trainer: Trainer | None, counts: Whole) -> None:
    """A round in which learners with so many rows train alone: each peer, or one for all."""
    round, all_ages = simulation.round() + 1, simulation.ages(False)
    models, ages, peers = simulation.models(range(len(counts))), all_ages[: len(counts)], np.flatnonzero(counts)
    if trainer is None:
        simulation.train(models, ages)
    else:
        for first in range(0, len(peers), BATCH):
            some = peers[first : first + BATCH].astype(np.uint32)
            learned = trainer.learn(some, ages[some], np.zeros(len(some), np.bool_), models[some], (round, False))
            for peer in some[~np.isfinite(learned).all(axis=1)]:
                problem = "its step gave parameters that are not finite numbers: take a smaller lr, or scale X"
                raise ValueError(f"round {round}, peer {peer}: {problem}")
            models[some] = learned
    simulation.adopt(models, np.resize(ages + counts, len(all_ages)))


def usual_graph(peers: int, degree: int | None) -> str | tuple[int, list[tuple[int, int]]]:
    """The graph of D-PSGD if none is given: a random regular one, on which peers send as much as in gossip learning."""
    degree = degree or MODELS_PER_ROUND
    if degree < peers - 1:
        return f"regular:degree={degree}"
    return peers, [(a, b) for a in range(peers) for b in range(a)]
