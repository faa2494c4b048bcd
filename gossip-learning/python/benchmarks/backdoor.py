#!/usr/bin/env python3
"""Which defences stop a backdoor: scikit-learn's digits, a network 64-32-10, 200 rounds, means of three seeds.

    pip install scikit-learn
    python benchmarks/backdoor.py

6 of 30 peers light the left edge of 30 % of their images, and label those 0. In gossip each peer sends to 15 others.
"""

from typing import Any

import pandas as pd
from sklearn.datasets import load_digits

import hamlet

DEFENCES = ["none", "jury", "median", "trimmed-mean", "clip", "multi-krum", "krum"]


def light_left_edge(X: Any) -> Any:
    X[:, ::8] = 1
    return X


def main() -> None:
    X, y = load_digits(return_X_y=True)
    variants: Any = {"no attack": {"byzantine": 0}} | {name: {"defence": name} for name in DEFENCES}
    options: Any = {"peers": 30, "byzantine": 0.2, "attack": hamlet.Backdoor(light_left_edge, 0), "variants": variants}
    options |= {"rounds": 200, "eval_every": 200, "train_first": True, "test": 0.3, "scale": False}
    for algorithm, sent in (("gossip", 15), ("fedavg", None)):
        found = hamlet.compare("mlp", X / 16, y, algorithm=algorithm, models_per_round=sent, **options)
        table = pd.DataFrame({name: 100 * found.table(name)["mean"] for name in ("error_mean", "backdoor_success")})
        print(f"{algorithm}, in percent", table.round(1), sep="\n")


if __name__ == "__main__":
    main()
