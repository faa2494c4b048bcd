"""The figures of `hamlet-lab simulate --tables FOLDER`, from its tables: python tables.py FOLDER"""

import sys

import pandas as pd

peers, rows = (pd.read_csv(f"{sys.argv[1]}/{name}.csv") for name in ("peers", "deliveries"))
honest, owed = peers[~peers.is_byzantine], rows[rows.is_owed]
print("delivered", owed.is_delivered.mean())
print("on time", (owed.latency_ms <= 1500).mean())
print("from 3 s after arrival", (rows[rows.is_owed_from_3s].latency_ms <= 1500).mean())
print("at the worst peer", (owed.latency_ms <= 1500).groupby(owed.peer).mean().min())
print("repaired", owed.is_repaired.mean())
print("latency p50, ms", owed.latency_ms.fillna(float("inf")).quantile(0.5, "lower"))
print("upload over stream", (honest.sent_bytes / honest.stream_bytes).sum() / honest.presence_share.sum())
print("upload of the source", (peers.sent_bytes / peers.stream_bytes)[peers.is_source].max())
