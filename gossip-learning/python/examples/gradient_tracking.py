"""Gradient tracking (Nedić, Olshevsky and Shi 2017), which adapts and then combines, on a ring.

Each peer's rows follow another line. As in the paper, it reaches the optimum with a constant rate, and D-PSGD does not.
"""

import networkx as nx
import numpy as np

import hamlet


class GradientTracking(hamlet.Algorithm):
    def start(self) -> None:
        # A peer's own last step, and its estimate of the mean step of all.
        self.own, self.mean = np.zeros_like(self.models), np.zeros_like(self.models)

    def step(self, links: hamlet.Links) -> np.ndarray:
        peers, models = links.peers, self.models[links.peers]
        own = self.train(peers, models) - models
        mean = self.mean[peers] + own - self.own[peers]
        self.own[peers], self.mean[peers], self.models[peers] = own, mean, models + mean
        return np.hstack([self.models[peers], mean])

    def receive(self, inbox: hamlet.Inbox) -> None:
        for state, theirs in zip((self.models, self.mean), np.hsplit(inbox.sum(inbox.weights), 2), strict=True):
            state[inbox.peers] = (1 - inbox.total) * state[inbox.peers] + theirs


def descend(parameters: np.ndarray, rows: tuple[np.ndarray, np.ndarray], mask: np.ndarray) -> np.ndarray:
    off = (np.einsum("brf,bf->br", rows[0], parameters) - rows[1]) * mask / mask.sum(1, keepdims=True)
    return parameters - 0.05 * np.einsum("br,brf->bf", off, rows[0])


if __name__ == "__main__":
    rng, owners = np.random.default_rng(1), np.arange(640) % 16
    X = rng.normal(size=(640, 5))
    y = (X * rng.normal(1, 1, (16, 5))[owners]).sum(1)
    optimum = np.linalg.lstsq(X, y, rcond=None)[0]
    for name, algorithm in {"gradient tracking": GradientTracking, "D-PSGD": "d-psgd"}.items():
        world = {"deal": owners, "graph": nx.cycle_graph(16), "start": np.zeros(5), "test": 0, "rounds": 500}
        run = hamlet.learn(descend, X, y, algorithm=algorithm, **world)
        print(f"{name}: largest distance from the optimum {np.linalg.norm(run.parameters - optimum, axis=1).max():.1e}")
