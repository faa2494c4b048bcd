#!/usr/bin/env python3
"""Peak memory of a process that judges ten small language models, with more test rows and with a larger vocabulary.

pip install torch
python benchmarks/memory.py
"""

import resource
import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context


def peak_mib(rows: int, words: int) -> float:
    """One round on sequences of 32 tokens."""
    import numpy as np
    from torch import nn

    import hamlet

    text = np.random.default_rng(1).integers(words, size=(10 + rows, 33))
    X, y = text[:, :-1], text[:, 1:]
    net = nn.Sequential(nn.Embedding(words, 16), nn.Linear(16, words))
    hamlet.learn(net, X[:10], y[:10], test=(X[10:], y[10:]), peers=10, rounds=1, progress=False)
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / (2**20 if sys.platform == "darwin" else 2**10)


if __name__ == "__main__":
    for rows, words in [(500, 500), (5000, 500), (500, 5000)]:
        with ProcessPoolExecutor(1, get_context("spawn")) as process:
            print(f"{rows} test rows, {words} words: {process.submit(peak_mib, rows, words).result():.0f} MiB")
