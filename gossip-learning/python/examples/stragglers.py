"""Accuracy over time of gossip learning, FedAvg and FedBuff, under churn (after Hegedűs, Danner and Jelasity 2021).

100 peers learn a logistic regression, and a tenth of them are stragglers. The paper's availability trace is of real
phones. This one is drawn: a third of the peers are online, for two minutes on average.
"""

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from sklearn.datasets import load_digits

import hamlet

# Times offline and online alternate, from long before the run.
changes = np.random.default_rng(1).exponential([240, 120], (100, 30, 2)).reshape(100, -1).cumsum(1) - 1000
sessions = pd.DataFrame(changes.reshape(-1, 2).clip(0), np.arange(100).repeat(30), ["from_s", "to_s"]).query("to_s > 0")
sessions.to_csv("drawn_sessions.csv", index_label="peer")
peers, (starts, ends) = sessions.index.to_numpy(), sessions.to_numpy().T


def online_peer(peer: int, round: int, rng: np.random.Generator) -> int:
    """Like the server, a peer chooses among those that are online when a round of 8 s begins."""
    now = 8 * (round - 1)
    return rng.choice(peers[(starts <= now) & (now < ends) & (peers != peer)])


# A peer trains for 2 s, and a straggler for 200 s. A model takes 2 s on a peer's line; the server's is unlimited.
speeds = {"seconds": 800, "bits_per_s": 10_400, "rows_per_s": np.where(np.arange(100) % 10, 8, 0.08)}
variants = {
    "gossip": {"asynchronous": True, "sampler": online_peer, "weight": "age", "round_s": 8},
    "FedAvg, deadline of 8 s": {"algorithm": "fedavg", "deadline_s": 8},
    "FedAvg, deadline of 240 s": {"algorithm": "fedavg", "deadline_s": 240},
    "FedBuff": {"algorithm": "fedbuff", "round_s": 8},
}
X, y = load_digits(return_X_y=True)
found = hamlet.compare("logistic", X, y, variants=variants, peers=100, trace="drawn_sessions.csv", **speeds)

# Offline peers keep old models, so this is the accuracy of those that are online; in FedAvg, that of the server.
found.curves["accuracy"] = 1 - found.curves["error_online_mean"]
print(found.table("accuracy").round(3))
first = found.curves.query("accuracy >= 0.85").groupby(["variant", "seed"], sort=False)["seconds"].min()
print("Seconds until the accuracy is 85 %:", first.unstack().round(), sep="\n")
found.plot("accuracy").set(ylim=(0.5, 1))
plt.savefig("stragglers.png")
