"""Simulated seconds: how long each round would last. The clock changes no model, and no message."""

from __future__ import annotations

from typing import Any

import numpy as np

from hamlet import _native
from hamlet.data import Array, plain


class Clock:
    """A round lasts until its slowest peer is done.

    A message takes half a ping, plus the time that the slower of its two ends needs for all its messages of the round.
    """

    def __init__(self, given: dict[str, Any], rows: Array, delays_s: Array | None, is_pairwise: bool) -> None:
        """Each peer learns from so many `rows` in a round. `delays_s` are one way; peer p has row p, modulo."""
        self.algorithm, self.is_pairwise = given["algorithm"], is_pairwise
        self.trains_first = self.algorithm == "epidemic" or given.get("train_first", False)
        self.peers = peers = len(rows)
        # A server has the place after the last peer.
        self.bits_per_s = np.append(_rates(given, "bits_per_s", peers), _rates(given, "server_bits_per_s", 1))
        self.rows_per_s = speeds = _rates(given, "rows_per_s", peers)
        self.work_s = rows / (speeds.max() if self.algorithm == "central" else speeds)
        self.delays_s = np.zeros((1, 1)) if delays_s is None else delays_s
        self.hosts = np.append(np.arange(peers) % len(self.delays_s), self.delays_s.max(1).argmin())
        self.seconds = 0.0

    def inputs(self) -> list[Array]:
        """All that it goes by."""
        return [self.bits_per_s, self.rows_per_s, self.delays_s]

    def tick(self, simulation: _native.Simulation) -> None:
        """Adds the round that was just taken."""
        senders, receivers, sizes, arrive = simulation.transfers().T
        arrive, ends = arrive.astype(bool), self.peers + 1
        upload_s = np.bincount(senders, 8 * sizes, ends) / self.bits_per_s
        download_s = np.bincount(receivers, 8 * sizes * arrive, ends) / self.bits_per_s
        way_s = self.delays_s[self.hosts[senders], self.hosts[receivers]]
        takes_s = np.maximum(upload_s[senders], arrive * download_s[receivers]) + arrive * way_s
        sent_s, received_s = np.zeros(ends), np.zeros(ends)
        np.maximum.at(sent_s, senders, takes_s)
        np.maximum.at(received_s, receivers, arrive * takes_s)
        sent_s, received_s = sent_s[:-1], received_s[:-1]

        if self.algorithm == "fedavg":
            done_s = received_s + self.work_s * (np.bincount(senders, minlength=ends)[:-1] > 0) + sent_s
        else:
            steps = simulation.online() * (1 + simulation.is_gated())
            work_s = self.work_s * (np.bincount(receivers, arrive, self.peers) if self.is_pairwise else steps)
            if self.trains_first:
                done_s = work_s + sent_s
            else:
                # The step of D-PSGD does not wait for the models of others.
                done_s = np.maximum(work_s + (0 if self.algorithm == "d-psgd" else received_s), sent_s)
        self.seconds += float(done_s.max())


def _rates(given: dict[str, Any], name: str, count: int) -> Array:
    """A rate for each of so many; infinite if it was not given."""
    rates = plain(given.get(name, np.inf))
    if rates.dtype.kind not in "iuf" or rates.shape not in ((), (count,)) or not (rates > 0).all():
        each = f", or one for each of the {count} peers" * (count > 1)
        raise ValueError(f"{name}={given[name]!r:.40}: write a number above 0{each}")
    return np.broadcast_to(rates.astype(float), count)
