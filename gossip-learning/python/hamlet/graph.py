"""Links between peers, from wherever researchers have them."""

from __future__ import annotations

import bz2
import gzip
import os
import warnings
from pathlib import Path
from typing import Any

from hamlet import _native
from hamlet.names import peers_of
from hamlet.warn import warn


def links(graph: Any, owners: list[Any] | None) -> Any:
    """A graph as Rust takes it: a description, or the number of peers and their links."""
    if graph is None:
        return None
    if hasattr(graph, "edges") and hasattr(graph, "nodes"):
        return _of_networkx(graph, owners)
    path = Path(graph)
    if not path.exists():
        # Families of random graphs have neither dots nor slashes in their names.
        if isinstance(graph, os.PathLike) or not {".", "/", "\\"}.isdisjoint(graph.partition(":")[0]):
            raise FileNotFoundError(f"graph: there is no file {path}")
        return str(graph)
    nodes, edges, notes = _native.read_graph(str(path), content(path))
    for note in notes:
        warn(f"graph: {path}: {note}")
    peers = peers_of(nodes, owners)
    return len(peers), [(peers[a], peers[b]) for a, b in edges]


def content(path: Path) -> bytes:
    """The bytes of a file, unpacked if gzip or bzip2 has packed them."""
    found = path.read_bytes()
    if found.startswith(b"BZh"):
        return bz2.decompress(found)
    return gzip.decompress(found) if found.startswith(b"\x1f\x8b") else found


def _of_networkx(graph: Any, owners: list[Any] | None) -> tuple[int, list[tuple[int, int]]]:
    """Nodes are the peers of their names, or of their numbers; other nodes are peers in the order of the graph."""
    if graph.is_directed() and not all(graph.has_edge(b, a) for a, b in graph.edges()):
        raise ValueError("graph: it is directed, and models cross links both ways: give graph.to_undirected()")
    if len({weight for *_, weight in graph.edges(data="weight")}) > 1:
        warnings.warn("graph: the weights of its edges are not used: all links count the same", stacklevel=4)
    nodes = list(graph.nodes)
    numbers = dict(zip(nodes, peers_of(nodes, owners), strict=True))
    return len(numbers), [(numbers[a], numbers[b]) for a, b in graph.edges()]
