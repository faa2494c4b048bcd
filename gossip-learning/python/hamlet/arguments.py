"""Arguments of `hamlet.learn` that would have no effect: each is refused by its name."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping
from numbers import Integral, Real
from os import PathLike
from typing import Any

from hamlet.algorithm import is_own, name_of
from hamlet.attacks import ADAPTIVE
from hamlet.training import Training

TRAINING = [field.name for field in dataclasses.fields(Training)]
# What gossip learning alone has.
GOSSIP = ["merge", "partner", "weight", "parts", "cache", "sampler", "tokens", "pass_through"]
# What all algorithms take that send models.
SENDING = [
    *("message_loss", "churn", "trace", "trace_columns", "round_s", "compression", "norm_max", "train_first"),
    *(
        "byzantine",
        "attack",
        "attack_strength",
        "attack_pace",
        "staleness",
        "defence",
        "defence_models",
        "defence_share",
    ),
]
DELAYS = ["delay", "pings"]
FEDAVG = ["participation", "server_bits_per_s", "deadline_s"]
FEDBUFF = ["buffer_size", "server_lr", "server_bits_per_s"]
SERVER = [*FEDAVG, *FEDBUFF]
# What each baseline takes of these, and of the arguments that say who sends to whom.
BASELINES = {
    "central": [],
    "local": ["asynchronous", "churn", "trace", "trace_columns", "round_s"],
    "fedavg": [*FEDAVG, *SENDING],
    "fedbuff": ["asynchronous", *FEDBUFF, *SENDING],
    "d-psgd": ["graph", "models_per_round", "asynchronous", *SENDING, *DELAYS],
    "epidemic": ["models_per_round", "asynchronous", *SENDING, *DELAYS],
}
LINKS = ["graph", "models_per_round", "asynchronous", *SERVER]
# What a class of the user's own takes: it merges and compresses by itself.
OWN = [
    *("graph", "models_per_round", "sampler", "asynchronous", "message_loss", "churn", "trace", "trace_columns"),
    *("round_s", "byzantine", "attack", "attack_strength", "attack_pace", *DELAYS),
]


def unused_by(algorithm: Any) -> list[str]:
    """The arguments that this algorithm has no use for."""
    if algorithm == "gossip":
        return SERVER
    if not is_own(algorithm) and name_of(algorithm) not in BASELINES:
        known = f"gossip, {', '.join(BASELINES)}; or give a subclass of hamlet.Algorithm"
        raise ValueError(f"algorithm={algorithm!r}: write {known}")
    used = OWN if is_own(algorithm) else BASELINES[algorithm]
    return [name for name in GOSSIP + SENDING + DELAYS + LINKS if name not in used]


def has_clock(given: dict[str, Any]) -> bool:
    """Whether rounds are timed."""
    return any(name in given for name in ("bits_per_s", "rows_per_s", "server_bits_per_s", "asynchronous"))


def refuse(given: dict[str, Any], names: Iterable[str], reason: str) -> None:
    """Raises a ValueError for the first of these arguments that was given."""
    for name in names:
        if given.get(name) is not None:
            raise ValueError(f"{name}: {reason}: leave {name} out")


def check_model(given: dict[str, Any], is_network: bool) -> None:
    """Refuses what belongs to another kind of model."""
    model = given["model"]
    if isinstance(given.get("loss"), Real):
        raise ValueError(f"loss={given['loss']}: it takes a loss function: for lost messages, write message_loss=")
    if isinstance(model, str):
        refuse(given, ["lr"], f"{model!r} has its rate in its name, as in 'mlp:hidden=32,rate=0.1'")
        refuse(given, [*TRAINING, "loss", "start", "predict", "norm_max"], f"{model!r} learns in Rust, row by row")
        if model.startswith("kmeans"):
            refuse(given, ["y", "task", "classes"], "kmeans learns without labels")
        return
    if given.get("scale"):
        raise ValueError("scale: networks and functions get X as it is: scale it first, and leave scale out")
    if is_network:
        refuse(given, ["start"], "all peers start from the network's own parameters")
        refuse(given, ["predict"], "a network predicts by its outputs")
    elif isinstance(model, type):
        raise TypeError(f"model: {model.__name__} is a class: give an instance of it")
    elif callable(model):
        refuse(given, TRAINING, "a step function takes its steps itself")
    else:
        raise TypeError(f"model: invalid type {type(model).__name__}: expected a PyTorch module, a function or a name")


def check_run(given: dict[str, Any]) -> None:
    """Refuses values that make no sense, and what the other arguments leave without effect."""
    algorithm = given["algorithm"]
    if "asynchronous" in given:
        _check_asynchronous(given)
    else:
        refuse(
            given, ["staleness", "attack_pace"], "in synchronous rounds (without asynchronous=True) all take one step"
        )
    if has_clock(given) and "asynchronous" not in given:
        refuse(given, ["delay"], "a round with a clock waits for its messages, so give their times by pings=")
        refuse(given, [] if "trace" in given else ["round_s"], "bits_per_s= and rows_per_s= say how long a round lasts")
    if has_clock(given):
        # Only the clock goes by the pings, for every algorithm.
        given = {name: one for name, one in given.items() if name != "pings"}
    refuse(given, unused_by(algorithm), f"algorithm={name_of(algorithm)!r} has no use for it")
    if not has_clock(given):
        refuse(given, ["deadline_s"], "without bits_per_s= or rows_per_s= no client takes any time")
    if "seconds" in given:
        refuse(given, ["rounds"], "seconds= says when the run ends")
        if not given.keys() & {"rows_per_s", "asynchronous"}:
            raise ValueError("seconds: training has to take time: set rows_per_s")
    for name, least in {
        "rounds": 0,
        "sample": 1,
        "peers": 1,
        "models_per_round": 1,
        "seed": 0,
        "eval_every": 1,
        "buffer_size": 1,
    }.items():
        if name in given and not (isinstance(given[name], Integral) and given[name] >= least):
            raise ValueError(f"{name}={given[name]!r}: write a whole number from {least}")
    bounds = {"participation": 1, "defence_share": 0.5, "norm_max": float("inf"), "round_s": 1e9, "deadline_s": 1e9}
    bounds |= {"attack_pace": 1000, "seconds": 1e9, "server_lr": 1000}
    for name, most in bounds.items():
        if name in given and not (isinstance(given[name], Real) and 0 < given[name] <= most):
            raise ValueError(f"{name}={given[name]!r}: write a number above 0, at most {most}")
    if algorithm in ("fedavg", "epidemic") and not given.get("train_first", True):
        refuse(given, ["train_first"], f"algorithm={algorithm!r} always trains first")
    for file, drawn in (("trace", "churn"), ("pings", "delay")):
        if file in given:
            if not isinstance(given[file], str | PathLike):
                raise TypeError(f"{file}: invalid type {type(given[file]).__name__}: save it as CSV, and give the path")
            refuse(given, [drawn], f"{file}= replaces it")
            if "round_s" not in given and not has_clock(given):
                raise ValueError(f"{file}: its times have to become rounds: set round_s, the seconds of a round")
    if not given.keys() & {"trace", "pings", "asynchronous"}:
        refuse(given, ["round_s"], "only trace= and pings= count in seconds")
    if "trace" not in given:
        refuse(given, ["trace_columns"], "there is no trace=")
    if not isinstance(given.get("trace_columns", {}), Mapping):
        raise ValueError(
            "trace_columns: give the column of each role, as in {'peer': 'node', 'from': 't0', 'to': 't1'}"
        )
    if given.get("task") not in (None, "classes", "regression"):
        raise ValueError(f"task={given['task']!r}: write 'classes' or 'regression'")
    if given.get("task") == "regression":
        refuse(given, ["classes"], "a regression has none")
    if "models_per_round" in given and "merge" in given:
        raise ValueError(f"models_per_round and merge={given['merge']!r} exclude each other: leave one out")
    if not isinstance(given.get("deal", ""), str) and "peers" in given:
        raise ValueError(f"peers={given['peers']}: deal= names the owner of each row already: leave peers out")
    if algorithm == "d-psgd" and "graph" in given:
        refuse(given, ["models_per_round"], "D-PSGD sends to every neighbour in graph=")
    sampler = given.get("sampler", "")
    if callable(sampler):
        refuse(given, ["graph", "models_per_round", "merge"], "the function of sampler= names all receivers of a round")
    elif not isinstance(sampler, str):
        raise ValueError(f"sampler={sampler!r:.40}: give a name, or a function that returns the receivers of a peer")
    elif sampler.partition(":")[0] in ("uniform", "view", "matching") and not given.get("pass_through"):
        refuse(given, ["graph"], f"sampler={given['sampler']!r} chooses among all peers")


def _check_asynchronous(given: dict[str, Any]) -> None:
    if not given["asynchronous"]:
        refuse(given, ["asynchronous"], "the clients of FedBuff are always asynchronous")
    if given["asynchronous"] not in (True, 1):
        raise ValueError(f"asynchronous={given['asynchronous']!r}: write True or False")
    if given["algorithm"] == "fedavg":
        refuse(given, ["asynchronous"], "the rounds of FedAvg are synchronous: set deadline_s=, or take fedbuff")
    if not given.get("train_first", True):
        refuse(given, ["train_first"], "asynchronous peers always train first")
    if not given.get("merge", "average").startswith("average"):
        refuse(given, ["merge"], "asynchronous peers average what has come")


def merge_of(given: dict[str, Any]) -> str | None:
    """How peers merge. All but Hamlet's own models, attacks and defences need rounds that they take together."""
    if "models_per_round" in given:
        return f"average:{given['models_per_round']}"
    attack = ADAPTIVE.get(str(given.get("attack")), given.get("attack"))
    functions = {"attack": attack, "defence": given.get("defence"), "sampler": given.get("sampler")}
    hooks = [name for name, one in functions.items() if callable(one)]
    if hooks and not given.get("merge", "average").startswith("average"):
        raise ValueError(f"merge={given['merge']!r}: this {hooks[0]} acts on a whole round: write merge='average'")
    is_together = hooks or not isinstance(given["model"], str) or given["algorithm"] != "gossip"
    is_together = is_together or given.get("peers") == 1 or given.get("train_first") or "compression" in given
    is_together = is_together or "asynchronous" in given or _judges_skewed_rows(given)
    merge: str | None = given.get("merge", "average" if is_together else None)
    return merge


def needs_pairs(given: dict[str, Any]) -> bool:
    """Whether some argument only works where peers merge model by model."""
    if given.get("defence_models") and given.get("defence") != "jury":
        return True
    return any(given.get(option) for option in ("partner", "parts", "tokens", "pass_through"))


def _judges_skewed_rows(given: dict[str, Any]) -> bool:
    """Model by model, the jury would take the labels of honest peers for an attack."""
    deal = given.get("deal", "even")
    is_even = isinstance(deal, str) and deal in ("one", "even")
    return given.get("defence") == "jury" and not is_even and not needs_pairs(given)


def check_merging(given: dict[str, Any], merge: str | None) -> None:
    """Refuses what has no effect with this way to merge, or without an attack or a defence."""
    attack, defence = given.get("attack"), given.get("defence", "none")
    walk = (merge or "mu").partition(":")[0]
    if attack is None:
        refuse(given, ["attack_strength", "attack_pace"], "there is no attack=")
    if attack not in (None, "none") and "byzantine" not in given:
        raise ValueError("attack: nobody attacks: set byzantine= to a share of the peers, or to a list of them")
    if walk in ("average", "rw"):
        refuse(given, ["partner", "weight"][: 1 + (walk == "rw")], f"merge={walk!r} merges no pairs of models")
    if defence == "none":
        # `defence="none"` is the control in a sweep over defences, with the same other arguments.
        refuse(given, () if "defence" in given else ["defence_models", "defence_share"], "there is no defence=")
        return
    refuse(given, ["partner", "weight"], "a defence merges by its own rule")
    if walk in ("um", "rw"):
        refuse(given, ["merge"], "a defence merges first, by its own rule")
    rule = None if callable(defence) else defence.removeprefix("margin+").partition(":")[0]
    if rule in (None, "jury", "mean", "median", "geometric-median") or (
        rule == "clip" and not defence.endswith(("clip", "adaptive"))
    ):
        refuse(given, ["defence_share"], "this defence assumes no share of Byzantine peers")
    if walk == "average" and defence != "jury":
        refuse(given, ["defence_models"], "this defence sees the models of one round, as many as models_per_round says")
