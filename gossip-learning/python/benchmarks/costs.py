#!/usr/bin/env python3
"""What an algorithm in Python, a convolutional network and judging cost, each as a ratio of processor times.

    pip install torch scikit-learn
    python benchmarks/costs.py [--json PATH]

Each time is the best of five runs on one thread. The two sides of a ratio take turns.
"""

import argparse
import copy
import json
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
import torch
from sklearn.datasets import load_digits
from sklearn.preprocessing import scale
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters

import hamlet


def ratio(first: Callable[[], object], second: Callable[[], object]) -> float:
    def spent(work: Callable[[], object]) -> float:
        began = time.process_time()
        work()
        return time.process_time() - began

    best = np.min([[spent(first), spent(second)] for _ in range(5)], axis=0)
    return float(best[0] / best[1])


class Averaging(hamlet.Algorithm):
    def step(self, links: hamlet.Links) -> np.ndarray:
        self.models[links.peers] = trained = self.train(links.peers, self.models[links.peers])
        return trained

    def receive(self, inbox: hamlet.Inbox) -> None:
        self.models[inbox.peers] = (1 - inbox.total) * self.models[inbox.peers] + inbox.sum(inbox.weights)


def algorithm(model: str | nn.Module) -> float:
    """An algorithm over arrays against built-in gossip, among 1,000 peers that send five models a round."""
    X, y = load_digits(return_X_y=True)
    options: Any = {"peers": 1000, "rounds": 50, "eval_every": 50, "test": 0.02, "models_per_round": 5}
    run = partial(hamlet.learn, model, scale(X), y, **options)
    return ratio(partial(run, algorithm=Averaging), partial(run, train_first=True))


def convolutions() -> float:
    """Hamlet against a loop over 100 peers, with 40 images of 28 x 28 each. Both judge all peers after five rounds."""
    first, second = (nn.Sequential(nn.Conv2d(*sizes, 5), nn.ReLU(), nn.MaxPool2d(2)) for sizes in [(1, 8), (8, 16)])
    net, rng = nn.Sequential(first, second, nn.Flatten(), nn.Linear(256, 10)), np.random.default_rng(1)
    X, y = torch.randn(4100, 1, 28, 28), torch.arange(4100) % 10

    def loop() -> None:
        own = copy.deepcopy(net)
        optimizer = torch.optim.SGD(own.parameters(), lr=0.1)
        models = parameters_to_vector(own.parameters()).detach().repeat(100, 1)
        for _ in range(5):
            models = torch.stack([models[[peer, *rng.choice(100, 5)]].mean(0) for peer in range(100)])
            for model, rows, labels in zip(models, X.split(40), y.split(40), strict=False):
                vector_to_parameters(model, own.parameters())
                optimizer.zero_grad()
                nn.functional.cross_entropy(own(rows), labels).backward()  # type: ignore[no-untyped-call]
                optimizer.step()
        with torch.no_grad():
            for model in models:
                vector_to_parameters(model, own.parameters())
                (own(X[4000:]).argmax(1) != y[4000:]).sum()

    options: Any = {"test": (X[4000:], y[4000:]), "peers": 100, "rounds": 5, "eval_every": 5, "lr": 0.1}
    return ratio(partial(hamlet.learn, net, X[:4000], y[:4000], **options), loop)


def judging() -> float:
    """One judged round of 100,000 peers against one of 10,000, with a test row for every four peers."""
    X = np.random.default_rng(1).normal(size=(125_000, 16))

    def run(rows: int) -> None:
        hamlet.learn("logistic", X[:rows], X[:rows, 0] > X[:rows, 1], test=0.2, peers=rows * 4 // 5, rounds=1)

    return ratio(partial(run, 125_000), partial(run, 12_500))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--json", type=Path, metavar="PATH", help="where to write the figures")
    path = parser.parse_args().json
    torch.set_num_threads(1)
    found = {
        "algorithm over gossip, logistic": algorithm("logistic"),
        "algorithm over gossip, mlp": algorithm("mlp:hidden=32"),
        "algorithm over gossip, PyTorch": algorithm(nn.Sequential(nn.Linear(64, 32), nn.ReLU(), nn.Linear(32, 10))),
        "convolutions over a plain loop": convolutions(),
        "ten times the peers and test rows": judging(),
    }
    for name, figure in found.items():
        print(f"{name:36}{figure:6.2f}")
    if path is not None:
        path.write_text(json.dumps(found, indent=2))


if __name__ == "__main__":
    main()
