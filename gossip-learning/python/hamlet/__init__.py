"""Gossip learning with any model: thousands of peers that average their models and keep their rows.

>>> import hamlet
>>> import numpy as np
>>> X = np.random.default_rng(1).normal(size=(600, 4))
>>> run = hamlet.learn("pegasos", X, X[:, 0] > X[:, 1], rounds=50)
>>> bool(run.error < 0.1)
True
"""

from hamlet.algorithm import Algorithm, Inbox, Links, PeerAlgorithm
from hamlet.backdoor import Backdoor
from hamlet.comparison import Comparison, compare
from hamlet.estimator import Learner
from hamlet.live import Peer, join, new_task
from hamlet.results import Run, load
from hamlet.simulate import learn
from hamlet.streaming import Grid, Streamed, stream
from hamlet.trainer import decay
from hamlet.training import by_round

__all__ = [
    "Algorithm",
    "Backdoor",
    "Comparison",
    "Grid",
    "Inbox",
    "Learner",
    "Links",
    "Peer",
    "PeerAlgorithm",
    "Run",
    "Streamed",
    "by_round",
    "compare",
    "decay",
    "join",
    "learn",
    "load",
    "new_task",
    "stream",
]
