#!/usr/bin/env python3
"""What stragglers cost in rounds and at the peers' own pace, and what simulating that pace costs.

    pip install torch scikit-learn
    python benchmarks/asynchronous.py [--json PATH]

Peers learn scikit-learn's digits, dealt evenly, and send five models in a step. Times to an error are simulated, and
means of three seeds among 100 peers. Errors on unequal rows are in percent, after the time of 30 rounds. Costs are
processor time for each training step among 1,000 peers, without judging, in the best of three runs.
"""

import argparse
import json
import time
from pathlib import Path
from typing import Any

import numpy as np
import torch
from sklearn.datasets import load_digits
from sklearn.preprocessing import scale

import hamlet

X, y = load_digits(return_X_y=True)
MODES: dict[str, dict[str, Any]] = {"rounds": {"train_first": True}, "asynchronous": {"asynchronous": True}}


def seconds_to_error(slow: str, mode: dict[str, Any]) -> float:
    """Until the mean error of all peers is 15 %, if a tenth of them has a hundredth of the `slow` rates."""
    factors = np.where(np.arange(100) % 10, 1, 0.01)
    rates = {"rows_per_s": 100, "bits_per_s": 1e6}
    world = {name: rate * (factors if name in slow else 1) for name, rate in rates.items()}
    options: Any = {"variants": {"only": mode}, "peers": 100, "rounds": 30, **world}
    return float(hamlet.compare("mlp:hidden=16", X, y, **options).time_to(0.15).to_numpy().mean())


def errors_on_unequal_rows(model: str, deal: Any) -> dict[str, float]:
    """After 30 steps of the peer with the most rows, if all learn from equally many rows a second."""
    seconds = 30 * 0.8 * np.bincount(deal).max() / 100
    options: Any = {"deal": deal, "test": 0.2, "rows_per_s": 100, "seconds": seconds, "eval_every": 1000}
    found = hamlet.compare(model, X, y, variants=MODES, seeds=range(101, 104), **options)
    return {f"{name}_error": 100 * error for name, error in found.table()["mean"].items()}


def microseconds_per_step(model: Any, speeds: Any, mode: dict[str, Any]) -> float:
    def spent(rounds: int) -> tuple[float, float]:
        options: Any = {"peers": 1000, "rounds": rounds, "eval_every": 1000, "test": 0, "rows_per_s": speeds}
        began = time.process_time()
        run = hamlet.learn(model, scale(X), y, **options, **mode)
        return time.process_time() - began, run.curve["messages"].item() / 5

    short, long = (min(spent(rounds) for _ in range(3)) for rounds in (2, 22))
    return 1e6 * (long[0] - short[0]) / (long[1] - short[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--json", type=Path, metavar="PATH", help="where to write the figures")
    path, found = parser.parse_args().json, dict[str, dict[str, float]]()
    torch.set_num_threads(1)
    for slow in ("nothing", "rows_per_s", "rows_per_s and bits_per_s"):
        found[f"slow: {slow}"] = {f"{name}_to_error_s": seconds_to_error(slow, mode) for name, mode in MODES.items()}
    rng = np.random.default_rng(1)
    shares = rng.lognormal(0, 1.2, (40, 1)) * rng.dirichlet([0.2] * 10, 40)
    deals = {"one owns five classes": np.where(y < 5, 0, 1 + np.arange(len(y)) % 30)}
    deals["lognormal rows"] = np.array([rng.choice(40, p=shares[:, digit] / shares[:, digit].sum()) for digit in y])
    for model in ("logistic", "mlp:hidden=16"):
        found |= {f"{model}, {name}": errors_on_unequal_rows(model, deal) for name, deal in deals.items()}
    net = torch.nn.Sequential(torch.nn.Linear(64, 32), torch.nn.ReLU(), torch.nn.Linear(32, 10))
    paces = {"stragglers": np.where(np.arange(1000) % 10, 1, 0.01)}
    paces["speeds from 1 to 2"] = np.random.default_rng(1).uniform(1, 2, 1000)
    paces["lognormal speeds"] = np.random.default_rng(1).lognormal(0, 1, 1000)
    kinds = {"built-in": ("mlp:hidden=32", {}), "PyTorch": (net, {}), "Adam": (net, {"optimizer": torch.optim.Adam})}
    for kind, (model, training) in kinds.items():
        for pace, speeds in paces.items():
            found[f"{kind}, {pace}"] = {
                f"{name}_step_us": microseconds_per_step(model, speeds, mode | training) for name, mode in MODES.items()
            }
    for world, figures in found.items():
        print(f"{world:36}", *(f"{name} {figure:.1f}" for name, figure in figures.items()), sep="  ")
    if path is not None:
        path.write_text(json.dumps(found, indent=2))


if __name__ == "__main__":
    main()
