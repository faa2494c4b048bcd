"""The one-peer exponential graph against a ring, by simulated seconds.

64 peers with skewed labels learn a classifier of ten classes, on lines of 1 to 10 Mbit/s.
"""

import numpy as np
from sklearn.datasets import load_digits

import hamlet


def exponential(peer: int, peers: int, round: int) -> int:
    """Sends to the peer 1, 2, 4, … places on, and then begins again."""
    return (peer + 2 ** ((round - 1) % (peers - 1).bit_length())) % peers


def ring(peer: int, peers: int) -> list[int]:
    return [(peer - 1) % peers, (peer + 1) % peers]


X, y = load_digits(return_X_y=True)
variants = {"one-peer exponential": {"sampler": exponential}, "ring": {"sampler": ring}}
peers = {"peers": 64, "deal": "dirichlet:0.1", "bits_per_s": np.linspace(1e6, 10e6, 64), "rows_per_s": 5000}
found = hamlet.compare("mlp:hidden=16", X, y, variants=variants, rounds=40, train_first=True, **peers)

print(found.table().round(3))
print("Seconds until the error is 30 %:", found.time_to(0.3).round(1), sep="\n")
found.plot(x="seconds").figure.savefig("exponential_graph.png")
