"""Gossip against federated learning, by traffic, with churn and subsampling (after Hegedűs, Danner and Jelasity 2019).

100 peers learn a logistic regression on Spambase. Sessions are lognormal here: for measured ones, give trace= and
round_s= in place of churn=. Bytes include the server's downloads. Gossip also sends to offline peers, and its error
includes their models; that of federated learning is the server's.
"""

from pathlib import Path

import matplotlib.pyplot as plt
import pandas as pd

import hamlet

rows = pd.read_csv(Path(__file__).parents[2] / "data/spambase.csv.gz")
X, y = rows.drop(columns="type"), rows["type"]

gossip = {"algorithm": "gossip", "models_per_round": 1, "weight": "age"}
federated = {"algorithm": "fedavg"}
tenth = {"compression": "subsample:0.1"}
variants = {
    "gossip": gossip | {"rounds": 400},
    "federated": federated | {"rounds": 200},
    "gossip, 10 % subsampled": gossip | tenth | {"rounds": 2600},
    "federated, 10 % subsampled": federated | tenth | {"rounds": 350},
}
worlds = {"no churn": None, "80 % offline, median session 20 rounds": "0.8:mu=3,sigma=1"}

figure, panels = plt.subplots(1, 2, figsize=(11, 4.5), sharey=True, layout="constrained")
for panel, (title, churn) in zip(panels, worlds.items(), strict=True):
    found = hamlet.compare("logistic", X, y, peers=100, churn=churn, variants=variants, seeds=range(1, 11))
    print(title, found.table().assign(bytes=found.table("bytes")["mean"]).round(3), sep="\n")
    found.plot(x="bytes", ax=panel).set(title=title, xscale="log", ylim=(0, 0.45))
panels[1].get_legend().remove()
figure.savefig("gossip_or_federated.png")
