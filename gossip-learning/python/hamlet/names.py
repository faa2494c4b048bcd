"""Which peer a name stands for. Files and JSON turn numbers into text, so 7, 7.0 and "7" are one name."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from typing import Any

from hamlet.warn import warn


def keys(names: Sequence[Any]) -> list[int | str]:
    """The names as they are compared. Those that differ only by their spelling, as "7" and "07", stay apart."""
    texts = [" ".join(unicodedata.normalize("NFC", str(name)).split()) for name in names]
    found = [int(text.partition(".")[0]) if re.fullmatch(r"-?\d+(\.0)?", text) else text for text in texts]
    return found if len(set(found)) == len(found) else [str(name) for name in names]


def ordered(names: Sequence[Any]) -> list[int]:
    """The places of these names in the order of peers: by value if all are whole numbers, else sorted."""
    found = keys(names)
    by: Sequence[Any] = found if _are_numbers(found) else names
    return sorted(range(len(names)), key=by.__getitem__)


def peers_of(nodes: Sequence[Any], owners: Sequence[Any] | None) -> list[int]:
    """The peer of each node of a graph: the owner of its name, else the one at its place among the nodes."""
    found, known = keys(nodes), {key: peer for peer, key in enumerate(keys(owners or []))}
    if set(found) == set(known):
        return [known[key] for key in found]
    counts_peers = any(set(found) == set(range(first, first + len(known))) for first in (0, 1))
    if known and not counts_peers and (len(found) != len(known) or not known.keys().isdisjoint(found)):
        strays = [f"node {key!r} is missing from deal=" for key in found if key not in known]
        lacking = [f"owner {key!r} is missing from the graph" for key in known.keys() - set(found)]
        raise ValueError(f"graph: {', and '.join(strays[:1] + sorted(lacking)[:1])}: give both the same names")
    order = ordered(nodes) if _are_numbers(found) else list(range(len(nodes)))
    if owners and not (counts_peers and _are_numbers(list(known))):
        pairs = ", ".join(f"{nodes[node]!r} is {owner!r}" for node, owner in zip(order[:3], owners, strict=False))
        warn(f"graph: no node has an owner's name, so they are paired in order ({pairs}, …): give both the same names")
    peers = {node: peer for peer, node in enumerate(order)}
    return [peers[node] for node in range(len(nodes))]


def _are_numbers(found: Sequence[int | str]) -> bool:
    return all(isinstance(key, int) for key in found)
