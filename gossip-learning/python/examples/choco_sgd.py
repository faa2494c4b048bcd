"""CHOCO-SGD (Koloskova, Stich and Jaggi 2019) with top-k compression, on a torus.

As in the paper, it reaches an error with fewer bytes than D-PSGD, which sends whole models.
"""

import networkx as nx
import numpy as np
from sklearn.datasets import load_digits

import hamlet


class ChocoSgd(hamlet.Algorithm):
    sparse = True

    def __init__(self, share: float = 0.05, gamma: float = 0.3) -> None:
        self.share, self.gamma = share, gamma

    def start(self) -> None:
        # Since the start: the change that a peer has made public, and the weighted sum of its neighbours' changes.
        self.first, self.total = self.models[0].copy(), np.zeros((len(self.models), 1), np.float32)
        self.public, self.theirs = np.zeros_like(self.models), np.zeros_like(self.models)

    def step(self, links: hamlet.Links) -> np.ndarray:
        peers, dropped = links.peers, round((1 - self.share) * len(self.first))
        self.models[peers] = models = self.train(peers, self.models[peers])
        change = models - self.first - self.public[peers]
        sizes = abs(change)
        change *= sizes >= np.partition(sizes, dropped, axis=1)[:, dropped, None]
        self.public[peers] += change
        self.total[peers] = links.total
        return change

    def receive(self, inbox: hamlet.Inbox) -> None:
        peers = inbox.peers
        self.theirs[peers] = theirs = self.theirs[peers] + inbox.sum(inbox.weights)
        self.models[peers] += self.gamma * (theirs - self.total[peers] * self.public[peers])


if __name__ == "__main__":
    torus = nx.convert_node_labels_to_integers(nx.grid_2d_graph(5, 5, periodic=True))
    world = {"peers": 25, "deal": "dirichlet:0.3", "graph": torus, "rounds": 100}
    found = hamlet.compare("mlp:hidden=16", *load_digits(return_X_y=True), variants=[ChocoSgd, "d-psgd"], **world)
    print("Megabytes until the error is 10 %:", (found.time_to(0.1, x="bytes") / 1e6).round(2), sep="\n")
