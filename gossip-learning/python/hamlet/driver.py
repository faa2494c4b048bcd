"""Runs an algorithm of the user's own: it stands between that and the simulation, and checks what goes to Rust."""

from __future__ import annotations

import copy
from typing import Any

import numpy as np

from hamlet import _native
from hamlet.algorithm import Algorithm, Inbox, Links, PeerAlgorithm, name_of
from hamlet.data import Array, plain
from hamlet.hooks import Hook
from hamlet.trainer import Floats, Places, Trainer, Whole

# The most peers that a trainer gets in one call, as in the built-in algorithms.
BATCH = 1024


class Each(Algorithm):
    """A copy of one peer's algorithm for each peer."""

    def __init__(self, one: PeerAlgorithm) -> None:
        self.one, self.on_arrival, self.bits, self.sparse = one, one.on_arrival, one.bits, one.sparse

    def start(self) -> None:
        self.all = [copy.deepcopy(self.one) for _ in self.models]
        for peer, one in enumerate(self.all):
            one._host, one.peer, one.peers, one.model = self._host, peer, len(self.all), self.models[peer].copy()
            one.start()
        self._note(np.arange(len(self.all)))

    def step(self, links: Links) -> None:
        for peer, receivers in zip(links.peers, np.split(links.receivers, np.cumsum(links.counts)), strict=False):
            self.all[peer].step(receivers.tolist())
        self._note(links.peers)

    def receive(self, inbox: Inbox) -> None:
        for sender, receiver, message in zip(inbox.senders, inbox.receivers, inbox.messages, strict=True):
            self.all[receiver].receive(int(sender), message.copy())
        self._note(inbox.peers)

    def _note(self, peers: Places) -> None:
        for peer in peers:
            if (shape := np.shape(self.all[peer].model)) != self.models.shape[1:]:
                raise ValueError(f"peer {peer}: its model has the shape {shape}, and {self.models.shape[1:]} is wanted")
            self.models[peer] = self.all[peer].model


class Driver(Hook):
    """A copy of the user's algorithm in one run."""

    def __init__(self, given: dict[str, Any], simulation: _native.Simulation, trainer: Trainer | None) -> None:
        super().__init__(given["seed"], 7)
        own = given["algorithm"]
        self.name, own = name_of(own), own() if isinstance(own, type) else copy.deepcopy(own)
        self.algorithm: Algorithm = Each(own) if isinstance(own, PeerAlgorithm) else own
        self.trainer, self.native = trainer, simulation.trainer()
        self.rows, self.ages = simulation.rows()[1], simulation.ages(False)
        self.has_adversaries = not simulation.honest().all()
        self.mirrored = ~simulation.honest() & (given.get("attack") == "label-flip")
        ends = np.array(simulation.arcs(), np.int64).reshape(-1, 2)
        self.arcs = np.sort(ends @ [len(self.rows), 1]) if "graph" in given else None
        self.degrees = np.bincount(ends[:, 0], minlength=len(self.rows)) if uses_all_links(given) else None
        self.width: int | None = None
        self.unsent: list[tuple[Places, Places, Floats]] = []
        self.algorithm._host, self.algorithm.models = self, simulation.parameters(False)
        self.shape = self.algorithm.models.shape
        self.algorithm.start()

    def state(self) -> Any:
        """The algorithm as it is now; that of each peer, if it is written for one."""
        return self.algorithm.all if isinstance(self.algorithm, Each) else self.algorithm

    def train(self, peers: Any, models: Any) -> Floats:
        """See `Algorithm.train`."""
        peers, before = self._peers(peers, "train").astype(np.uint32), plain(models)
        if before.shape != (len(peers), self.shape[1]):
            raise self._wrong(f"train() got the shape {before.shape}, and {(len(peers), self.shape[1])} is wanted")
        after, owning = np.array(before, np.float32, order="C"), np.flatnonzero(self.rows[peers])
        if self.trainer is None:
            self.native.learn(peers, self.ages[peers], self.mirrored[peers], after)
        else:
            for first in range(0, len(owning), BATCH):
                places, turn = owning[first : first + BATCH], (self.round, False)
                some = peers[places]
                after[places] = self.trainer.learn(some, self.ages[some], self.mirrored[some], after[places], turn)
        self.ages[peers] = np.minimum(self.ages[peers].astype(np.int64) + self.rows[peers], 2**32 - 1)
        broken = ~np.isfinite(np.einsum("bp,bp->b", after, after))
        if broken.any() and not self.has_adversaries:
            problem = "has parameters that are not finite numbers: take a smaller lr, or scale X"
            raise self._wrong(f"the trained model of peer {peers[broken][0]} {problem}")
        after[broken] = before[broken]
        return after

    def send(self, senders: Any, receivers: Any, messages: Any) -> None:
        """See `Algorithm.send`."""
        senders, receivers = self._peers(senders, "send"), self._peers(receivers, "send")
        if len(senders) != len(receivers):
            raise self._wrong(f"send() got {len(senders)} senders and {len(receivers)} receivers: give one of each")
        strays = (
            senders == receivers if self.arcs is None else ~np.isin(senders * len(self.rows) + receivers, self.arcs)
        )
        for place in np.flatnonzero(strays)[:1]:
            others = "another peer" if self.arcs is None else "a neighbour in graph="
            raise self._wrong(f"peer {senders[place]} sends to {receivers[place]}: send to {others}")
        if len(senders):
            self.unsent.append((senders, receivers, self._messages(messages, len(senders), "send() got").copy()))

    def step(self, peers: Whole, senders: Whole, receivers: Whole) -> tuple[Floats, Whole, list[Whole]]:
        """The rows that these peers send and the bytes of each; then sender, receiver and row of each message."""
        links = Links(*self._links(peers, senders, receivers, senders))
        returned = self.algorithm.step(links)
        rows, ways = [], [np.empty((3, 0), np.int64)]
        if returned is not None:
            rows.append(self._messages(returned, len(peers), "step() returned"))
            ways.append(np.array([senders, receivers, np.repeat(np.arange(len(peers)), links.counts)]))
        if self.unsent:
            senders_, receivers_, messages = (np.concatenate(part) for part in zip(*self.unsent, strict=True))
            leave = np.isin(senders_, peers)
            ways.append(np.array([senders_[leave], receivers_[leave], sum(map(len, rows)) + np.arange(leave.sum())]))
            rows.append(messages[leave])
            self.unsent = [] if leave.all() else [(senders_[~leave], receivers_[~leave], messages[~leave])]
        table = rows[0] if len(rows) == 1 else np.concatenate(rows or [np.empty((0, 0), np.float32)])
        return table, self._bytes(table), list(np.concatenate(ways, axis=1).astype(np.uint32, order="C"))

    def receive(self, rows: Floats, senders: Whole, receivers: Whole, places: Whole) -> None:
        """Hands over messages, each of which is the row at its place."""
        self.algorithm.receive(Inbox(*self._links(np.unique(receivers), senders, receivers, receivers), rows, places))

    def show(self) -> tuple[Floats, Whole]:
        """The models that are judged, and their ages."""
        models = np.ascontiguousarray(plain(self.algorithm.models), np.float32)
        if models.shape != self.shape:
            raise self._wrong(f"its models have the shape {models.shape}, and {self.shape} is wanted")
        return models, self.ages

    def _links(
        self, peers: Whole, senders: Whole, receivers: Whole, owners: Whole
    ) -> tuple[Places, Places, Places, Places, Floats]:
        """The fields of `Links`. Each link belongs to one of these `peers`, its owner."""
        counts = np.searchsorted(owners, peers, "right") - np.searchsorted(owners, peers)
        most = np.repeat(counts, counts)
        if self.degrees is not None:
            most = np.maximum(self.degrees[senders], self.degrees[receivers])
        weights = (1 / (1 + most)).astype(np.float32)
        return peers.astype(np.int64), counts, senders.astype(np.int64), receivers.astype(np.int64), weights

    def _peers(self, given: Any, method: str) -> Places:
        peers: Array = plain(given)
        is_whole = peers.ndim == 1 and (peers.dtype.kind in "iu" or not len(peers))
        if not is_whole or (len(peers) and not 0 <= peers.min() <= peers.max() < len(self.rows)):
            raise self._wrong(f"{method}() got {given!r:.40}: give numbers of peers, 0 to {len(self.rows) - 1}")
        return peers.astype(np.int64)

    def _messages(self, given: Any, count: int, source: str) -> Floats:
        try:
            messages = np.ascontiguousarray(plain(given), np.float32)
        except TypeError:
            raise self._wrong(f"{source} something other than numbers: a message is a flat array") from None
        if messages.ndim != 2 or len(messages) != count or not messages.shape[1]:
            raise self._wrong(f"{source} the shape {messages.shape}: give {count} flat messages, a row each")
        self.width = self.width or messages.shape[1]
        if messages.shape[1] != self.width:
            remedy = "fill shorter ones with zeros, which cost nothing with sparse = True"
            raise self._wrong(f"{source} messages of {messages.shape[1]} numbers after some of {self.width}: {remedy}")
        return messages

    def _bytes(self, rows: Floats) -> Whole:
        bits, counts = self.algorithm.bits, np.full(len(rows), rows.shape[1])
        if self.algorithm.sparse:
            bits, counts = bits + (16 if rows.shape[1] <= 2**16 else 32), np.count_nonzero(rows, axis=1)
        return np.asarray(np.ceil(counts * bits / 8), np.uint32)

    def _wrong(self, problem: str) -> ValueError:
        return ValueError(f"round {self.round}, {self.name}: {problem}")


def uses_all_links(given: dict[str, Any]) -> bool:
    """Whether the links of a step lead to all neighbours in a graph."""
    return "graph" in given and not given.keys() & {"models_per_round", "sampler"}
