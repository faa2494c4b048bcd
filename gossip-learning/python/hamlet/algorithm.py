"""Whole algorithms as classes: with state for each peer, messages of their own, and a step on a timer or on arrival."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Protocol

import numpy as np

from hamlet import _native
from hamlet.trainer import Floats, Places, Whole


@dataclass(frozen=True)
class Links:
    """K links that B peers have: to the receivers of their step, or from the senders of their messages."""

    peers: Places
    """The peers, ascending, [B]."""
    counts: Places
    """How many links each has, [B]. Those of one peer follow each other."""
    senders: Places
    """The sender of each link, [K]."""
    receivers: Places
    """Its receiver, [K]."""
    weights: Floats
    """Its weight in an average, [K]: by Metropolis-Hastings where peers send to all their neighbours in a graph, and
    otherwise 1 / (1 + its peer's count)."""

    @cached_property
    def total(self) -> Floats:
        """The sum of each peer's weights, [B, 1]. Its own model has the rest."""
        owners = np.repeat(np.arange(len(self.peers)), self.counts)
        return np.bincount(owners, self.weights, len(self.peers)).astype(np.float32)[:, None]


@dataclass(frozen=True)
class Inbox(Links):
    """K messages that B peers have received, each peer's in the order of arrival."""

    _rows: Floats
    _places: Whole

    @cached_property
    def messages(self) -> Floats:
        """The messages, [K, M]."""
        return self._rows[self._places]

    def sum(self, weights: Any = 1.0) -> Floats:
        """The sum of each peer's messages, [B, M], each times its weight. It copies no message."""
        each = np.ascontiguousarray(np.broadcast_to(weights, self._places.shape), np.float32)
        return _native.sum_rows(self._rows, self._places, each, self.counts.astype(np.uint32))


class Host(Protocol):
    """The run, as an algorithm sees it."""

    round: int
    rng: np.random.Generator

    def train(self, peers: Any, models: Any) -> Floats: ...

    def send(self, senders: Any, receivers: Any, messages: Any) -> None: ...


class Common:
    """What both ways to write an algorithm have. A message is a flat array of M numbers, equally many in a run."""

    on_arrival = False
    """Whether a peer takes a step only at the start and after it has received something, and not on a timer."""
    bits = 32
    """The bits that are counted for each number of a message: fewer if the algorithm quantises."""
    sparse = False
    """Whether zeros are left out of a message. Each other number then costs 16 bits more, or 32 if M is over 65,536."""
    _host: Host

    @property
    def round(self) -> int:
        """The round, from 1."""
        return self._host.round

    @property
    def rng(self) -> np.random.Generator:
        """Random numbers that follow from the run's seed."""
        return self._host.rng

    def start(self) -> None:
        """Sets up the state, before the first step."""


class Algorithm(Common):
    """An algorithm over arrays of all N peers. Give a subclass, or an instance of one, as `algorithm=`.

    >>> import hamlet
    >>> class Averaging(hamlet.Algorithm):
    ...     def step(self, links):
    ...         self.models[links.peers] = self.train(links.peers, self.models[links.peers])
    ...         return self.models[links.peers]
    ...
    ...     def receive(self, inbox):
    ...         self.models[inbox.peers] = (1 - inbox.total) * self.models[inbox.peers] + inbox.sum(inbox.weights)
    >>> X = np.random.default_rng(1).normal(size=(600, 4))
    >>> bool(hamlet.learn("logistic", X, X[:, 0] > X[:, 1], algorithm=Averaging, peers=20, rounds=20).error < 0.1)
    True
    """

    models: Floats
    """The model of each peer, [N, P]. These are judged."""

    def step(self, links: Links) -> Any:
        """Takes a step of each of `links.peers`. It may return a message for each, [B, M], to go over all its links."""
        raise NotImplementedError(f"{type(self).__name__} needs a method step()")

    def receive(self, inbox: Inbox) -> None:
        """Takes in the messages that have come."""
        raise NotImplementedError(f"{type(self).__name__} needs a method receive()")

    def train(self, peers: Any, models: Any) -> Floats:
        """These `models`, [B, P], after each has trained on the rows of its peer as in a built-in algorithm's step."""
        return self._host.train(peers, models)

    def send(self, senders: Any, receivers: Any, messages: Any) -> None:
        """Sends K `messages`, [K, M], each to its own receiver. They leave with their sender's step, or its next."""
        self._host.send(senders, receivers, messages)


class PeerAlgorithm(Common):
    """An algorithm of one peer: each gets a copy of the object. It costs a call of Python for each step and message.

    >>> import hamlet
    >>> class RandomWalk(hamlet.PeerAlgorithm):
    ...     on_arrival = True
    ...
    ...     def step(self, receivers):
    ...         self.model = self.train(self.model)
    ...         self.send(receivers[0], self.model)
    ...
    ...     def receive(self, sender, message):
    ...         self.model = message
    >>> X = np.random.default_rng(1).normal(size=(600, 4))
    >>> bool(hamlet.learn("logistic", X, X[:, 0] > X[:, 1], algorithm=RandomWalk, peers=5, rounds=20).error < 0.1)
    True
    """

    peer: int
    """Its number."""
    peers: int
    """The number of all peers."""
    model: Floats
    """Its model, [P]. This is judged."""

    def step(self, receivers: list[int]) -> None:
        """Takes a step, for which the graph or the sampler has named these `receivers`."""
        raise NotImplementedError(f"{type(self).__name__} needs a method step()")

    def receive(self, sender: int, message: Floats) -> None:
        """Takes in a message."""
        raise NotImplementedError(f"{type(self).__name__} needs a method receive()")

    def train(self, model: Any) -> Floats:
        """This `model` after it has trained on the peer's rows."""
        trained: Floats = self._host.train([self.peer], [model])[0]
        return trained

    def send(self, receivers: int | Iterable[int], message: Any) -> None:
        """Sends a message to one peer or several. It leaves with this step, or from `receive` with the next."""
        each = list(receivers) if isinstance(receivers, Iterable) else [receivers]
        if each:
            self._host.send([self.peer] * len(each), each, [message] * len(each))


def is_own(algorithm: Any) -> bool:
    """Whether this value of `algorithm=` is a class of the user's, or an instance of one."""
    return issubclass(algorithm if isinstance(algorithm, type) else type(algorithm), Common)


def name_of(algorithm: Any) -> str:
    """The name of a built-in algorithm, or that of the class."""
    return getattr(algorithm, "__name__", type(algorithm).__name__) if is_own(algorithm) else str(algorithm)
