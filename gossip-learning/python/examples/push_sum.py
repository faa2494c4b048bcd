"""Stochastic gradient push (Assran, Loizou, Ballas and Rabbat 2019) on directed exponential graphs.

As in the paper, two receivers a step give a lower error after equally many steps, and one receiver takes less time.
A lost message takes its weight with it, so the algorithm diverges under loss or churn.
"""

import numpy as np
from sklearn.datasets import load_digits

import hamlet


class PushSum(hamlet.Algorithm):
    def start(self) -> None:
        # A peer's model is the ratio of its parameters to its weight, the last column.
        self.mass = np.column_stack([self.models, np.ones(len(self.models), np.float32)])

    def step(self, links: hamlet.Links) -> np.ndarray:
        mass, models = self.mass[links.peers], self.models[links.peers]
        mass[:, :-1] += self.train(links.peers, models) - models
        mass /= 1 + links.counts[:, None].astype(np.float32)
        self.keep(links.peers, mass)
        return mass

    def receive(self, inbox: hamlet.Inbox) -> None:
        self.keep(inbox.peers, self.mass[inbox.peers] + inbox.sum())

    def keep(self, peers: np.ndarray, mass: np.ndarray) -> None:
        self.mass[peers], self.models[peers] = mass, mass[:, :-1] / mass[:, -1:]


def exponential(peer: int, peers: int, round: int, count: int = 1) -> list[int]:
    return [(peer + 2 ** ((round + more) % (peers - 1).bit_length())) % peers for more in range(count)]


if __name__ == "__main__":
    variants = {
        "one receiver": {"sampler": exponential},
        "two receivers": {"sampler": lambda peer, peers, round: exponential(peer, peers, round, 2)},
    }
    world = {"peers": 64, "deal": "dirichlet:0.1", "rows_per_s": 1000, "bits_per_s": 1e6, "rounds": 30}
    found = hamlet.compare(
        "mlp:hidden=16", *load_digits(return_X_y=True), algorithm=PushSum, variants=variants, **world
    )
    print(found.table().round(3))
