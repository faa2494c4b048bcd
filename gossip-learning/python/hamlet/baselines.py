"""The graph of D-PSGD. All baselines take their rounds in Rust."""

from __future__ import annotations

# The models that a peer sends in a round unless told otherwise, as in gossip learning.
MODELS_PER_ROUND = 5


def usual_graph(peers: int, degree: int | None) -> str | tuple[int, list[tuple[int, int]]]:
    """The graph of D-PSGD if none is given: a random regular one, on which peers send as much as in gossip learning."""
    degree = degree or MODELS_PER_ROUND
    if degree < peers - 1:
        return f"regular:degree={degree}"
    return peers, [(a, b) for a in range(peers) for b in range(a)]
