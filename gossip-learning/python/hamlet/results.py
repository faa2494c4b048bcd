"""What a run leaves: a curve of errors, and the models of all peers."""

from __future__ import annotations

import json
import os
import sys
import zipfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt
import pandas as pd

from hamlet._native import FORMAT
from hamlet.checkpoint import Checkpoint
from hamlet.data import Array, Labels, Scaling, features, in_order
from hamlet.native import Native
from hamlet.trainer import Floats, Whole

# The beginning of the names of a checkpoint's arrays in a file.
RESUME = "resume_"


class Answers(Protocol):
    """Whatever can ask models."""

    def answer(self, models: Floats, X: Array) -> Array:
        """The labels that each model gives to these rows, as numbers."""


@dataclass(frozen=True)
class Model:
    """The model of one peer."""

    parameters: Floats
    predict: Callable[[Any], Array]


@dataclass(repr=False)
class Run:
    """A run that ended, perhaps early."""

    curve: pd.DataFrame
    """A line for each round that was judged. Errors are shares of wrong labels, or root mean squared errors.

    `error_mean` is that of (local) models on rows of their peer's own community, `error_worst_community` the mean of
    the worst one, `global_error_mean` that of global models on all test rows. Traffic counts from the first round on.
    `error_online_mean` leaves out the peers that are offline. `worst_peer` has the largest error, `error_worst_peer`,
    of the `judged_peers`: a sample, and in the last round all honest peers. The last round of a large run takes its
    means from a sample too, and looks for the worst among all.
    """
    finished: bool
    """Whether all its rounds or seconds were done."""
    parameters: Floats
    """The newest model of each peer, a row each."""
    global_parameters: Floats
    """The newest global models; the same ones if the sampler keeps no second model."""
    ages: Whole
    """How many rows each model has seen."""
    honest: npt.NDArray[np.bool_]
    """Which peers are not Byzantine."""
    communities: Array
    """The community of each peer."""
    classes: Array | None
    """The classes in the order of their numbers; none for a regression."""
    settings: dict[str, Any]
    """The arguments of the run that were given."""
    _answers: Answers | None = field(default=None)
    columns: list[str] | None = None
    """The columns of the data frame that was learned from; `predict` finds them by name."""
    _hands: tuple[Array, Array] | None = None
    _checkpoint: Checkpoint | None = None
    _conditions: Sequence[tuple[str, float | None, float]] = ()
    notes: list[str] = field(default_factory=list)
    """How the run's trace was understood."""
    version: str = ""
    """The version of Hamlet that ran it; empty in the files of earlier ones."""
    files: dict[str, str] = field(default_factory=dict)
    """The SHA-256 of each file of its graph, trace and pings."""
    algorithm: Any = None
    """The run's copy of your own algorithm; of a `PeerAlgorithm`, a list of each peer's. No file has it."""
    _steps_per_round: float = 1.0
    _splits_as_lab: bool = True
    """False for the runs of releases in which NumPy shuffled the rows."""

    def __repr__(self) -> str:
        rounds = int(self.curve["round"].iloc[-1]) if len(self.curve) else 0
        early = "" if self.finished else ", ended early"
        return f"<hamlet.Run: {len(self.parameters)} peers, {rounds} rounds{early}, error {self.error:.4f}>"

    @property
    def error(self) -> float:
        """The mean error of honest peers when they were judged last."""
        return float(self.curve["error_mean"].iloc[-1]) if len(self.curve) else float("nan")

    @property
    def conditions(self) -> pd.DataFrame:
        """What was `asked` for beside what `happened`: shares of Byzantine peers, offline peers and lost messages.

        Below them are counts of adversaries, departures, refused messages, and honest ones refused by bounds or jury;
        with a deadline, `late_clients`; among asynchronous peers, `dropped_models` that met a full downlink.
        """
        table = pd.DataFrame(list(self._conditions), columns=["condition", "asked", "happened"])
        return table.set_index("condition").astype(float)

    @property
    def partition(self) -> list[Array]:
        """For each peer, the places in X of the rows that it learned from: a value for `deal=`."""
        if self._hands is None:
            raise ValueError("this run was saved without its partition: run it again")
        places, counts = self._hands
        return np.split(places, np.cumsum(counts)[:-1])

    def _newest(self, peer: int | None, kind: str) -> Floats:
        if kind not in ("local", "global"):
            raise ValueError(f"kind={kind!r}: write 'local' or 'global'")
        if peer is None:
            peer = int(np.argmax(self.honest))
        if not 0 <= peer < len(self.parameters):
            raise IndexError(f"peer={peer}: there are peers 0 to {len(self.parameters) - 1}")
        newest: Floats = (self.parameters if kind == "local" else self.global_parameters)[peer]
        return newest

    def predict(self, X: Any, peer: int | None = None, kind: str = "local") -> Array:
        """The labels that a peer's model gives to these rows; the first honest peer's if none is named."""
        if self._answers is None:
            raise ValueError("this run was loaded without its model: write hamlet.load(path, model)")
        if inputs := getattr(self._answers, "inputs", None):
            X = inputs.packed(X)
        rows = features(in_order(X, self.columns), keeps_integers=hasattr(self._answers, "module"))
        numbers = self._answers.answer(self._newest(peer, kind)[None], rows)[0]
        if self.classes is not None and not np.isin(numbers, np.arange(len(self.classes))).all():
            remedy = "return numbers of classes or their scores, or set task='regression'"
            raise ValueError(f"predict() returned what is none of the {len(self.classes)} classes: {remedy}")
        return Labels(self.classes).decode(numbers)

    def model(self, peer: int | None = None, kind: str = "local") -> Any:
        """A peer's model: a copy of the network with its parameters, or an object with `parameters` and `predict`."""
        newest = self._newest(peer, kind)
        module = getattr(self._answers, "module", None)
        if module is not None:
            return module(newest)
        return Model(newest, lambda X: self.predict(X, peer, kind))

    def plot(self, ax: Any = None, *, x: str | None = None) -> Any:
        """Draws errors by `seconds`, without a clock by `round`, or by another column; returns Matplotlib's axes."""
        x = x or ("seconds" if "seconds" in self.curve else "round")
        if x not in self.curve:
            raise ValueError(f"there is no column {x!r}: the curve has {', '.join(self.curve.columns)}")
        ax = ax or new_axes()
        curves = {"error_mean": "own community"}
        if len(np.unique(self.communities)) > 1:
            curves["error_worst_community"] = "worst community"
        if self.global_parameters is not self.parameters:
            curves = {name: f"local models, {label}" for name, label in curves.items()}
            curves["global_error_mean"] = "global models, all rows"
        for name, label in curves.items():
            ax.plot(self.curve[x], self.curve[name], marker="o" if len(self.curve) == 1 else None, label=label)
        # An earlier run on these axes has fixed their limits.
        ax.autoscale(axis="y")
        ax.set(xlabel=x, ylabel="error", ylim=(0, None))
        if len(curves) > 1:
            ax.legend()
        return ax

    def save(self, path: str | os.PathLike[str]) -> None:
        """Writes curve, settings, the models of all peers and what `resume=` needs to one .npz file, without pickle."""
        to = _named(path)
        arrays: dict[str, Any] = {
            "format": np.array(FORMAT),
            "curve": self.curve.to_numpy(dtype=np.float64, na_value=np.nan),
            "columns": np.array(self.curve.columns, dtype=str),
            "settings": np.array(json.dumps({"finished": self.finished, **self.settings}, default=_for_json)),
            "parameters": self.parameters,
            "conditions": np.array(json.dumps(self._conditions)),
            "notes": np.array(self.notes, dtype=str),
            "version": np.array(self.version),
            "files": np.array(json.dumps(self.files)),
            "splits_as_lab": np.array(self._splits_as_lab),
            "ages": self.ages,
            "honest": self.honest,
            "communities": self.communities,
        }
        if self.global_parameters is not self.parameters:
            arrays["global_parameters"] = self.global_parameters
        if self.classes is not None:
            arrays["classes"] = self.classes
        if isinstance(self._answers, Native):
            scaling = self._answers.scaling
            arrays |= {"mean": scaling.mean, "deviation": scaling.deviation, "intercept": np.array(scaling.intercept)}
            arrays["label_scaling"] = np.array([self._answers.level, self._answers.unit])
        if about := getattr(self._answers, "about", None):
            arrays["network"] = np.array(json.dumps(about()))
        if self.columns is not None:
            arrays["features"] = np.array(self.columns)
        if self._hands is not None:
            arrays["partition_rows"], arrays["partition_counts"] = self._hands
        if self._checkpoint is not None and not any(self._checkpoint.memories):
            arrays |= {RESUME + name: array for name, array in self._checkpoint.arrays().items()}
        # A crash leaves the old file or the new one.
        beside = to.with_name(to.name + ".hamlet-draft")
        with beside.open("wb") as file:
            np.savez(file, allow_pickle=False, **arrays)
        beside.replace(to)


def new_axes() -> Any:
    """The axes of a new figure."""
    try:
        import matplotlib.pyplot as plt
    except ImportError:
        raise ImportError("plot() needs Matplotlib: pip install 'hamlet-learning[plot]'") from None
    return plt.subplots()[1]


def load(path: str | os.PathLike[str], model: Any = None) -> Run:
    """Reads what `Run.save` wrote.

    To ask models of your own, name the `model` again: the network, or the function that was `predict=`.
    """
    place = _named(path)
    kept = _arrays(place)
    if (found := int(kept.get("format", 0))) > FORMAT:
        raise ValueError(f"{place} has format {found}, and this version of Hamlet reads up to {FORMAT}: upgrade Hamlet")
    if not {"settings", "parameters", "curve"} <= kept.keys():
        raise ValueError(f"{place} holds no run: make one by run.save()")
    settings = json.loads(str(kept["settings"]))
    if settings.get("asynchronous"):
        # Releases that had no choice of the rule had this one.
        settings.setdefault("staleness", "polynomial:a=1")
    labels = Labels(kept.get("classes"))
    answers: Answers | None = None
    if "mean" in kept:
        scaling = Scaling(kept["mean"], kept["deviation"], bool(kept["intercept"]))
        answers = Native(settings["model"], labels, scaling, *map(float, kept.get("label_scaling", ())))
    elif model is not None:
        answers = _ask(model, labels, kept["parameters"][0], json.loads(str(kept.get("network", "null"))))
    curve = pd.DataFrame(kept["curve"], columns=list(kept["columns"]))
    counts = ("round", "messages", "bytes", "refused", "worst_peer", "judged_peers", "online_peers")
    whole = [column for column in counts if column in curve and curve[column].notna().all()]
    state = {name.removeprefix(RESUME): array for name, array in kept.items() if name.startswith(RESUME)}
    return Run(
        curve=curve.astype(dict.fromkeys(whole, np.int64)),
        finished=settings.pop("finished"),
        parameters=kept["parameters"],
        global_parameters=kept["global_parameters" if "global_parameters" in kept else "parameters"],
        ages=kept["ages"],
        honest=kept["honest"],
        communities=kept["communities"],
        classes=labels.classes,
        settings=settings,
        _answers=answers,
        columns=kept["features"].tolist() if "features" in kept else None,
        _hands=(kept["partition_rows"], kept["partition_counts"]) if "partition_rows" in kept else None,
        _checkpoint=Checkpoint(lambda: state, []) if state else None,
        _conditions=json.loads(str(kept.get("conditions", "[]"))),
        notes=[str(note) for note in kept.get("notes", [])],
        version=str(kept.get("version", "")),
        files=json.loads(str(kept.get("files", "{}"))),
        _splits_as_lab=bool(kept.get("splits_as_lab", False)),
    )


def _arrays(place: Path) -> dict[str, Any]:
    """The arrays in a file; none if it is no ZIP archive."""
    with place.open("rb") as file:
        if file.read(2) != b"PK":
            return {}
        try:
            with zipfile.ZipFile(file) as archive:
                # NumPy would parse the head of an array before its checksum is checked.
                if name := archive.testzip():
                    raise zipfile.BadZipFile(f"the checksum of {name} is wrong")
        except (zipfile.BadZipFile, EOFError, OSError, RuntimeError, UnicodeError) as error:
            raise ValueError(f"{place} is damaged: {error}") from None
    with np.load(place, allow_pickle=False) as arrays:
        return dict(arrays)


def _for_json(value: Any) -> Any:
    return value.item() if isinstance(value, np.generic) else repr(value)


def _named(path: str | os.PathLike[str]) -> Path:
    """The path with the ending that NumPy gives."""
    path = Path(path)
    return path if path.suffix == ".npz" else path.with_name(path.name + ".npz")


def _ask(model: Any, labels: Labels, newest: Floats, about: dict[str, Any] | None) -> Answers:
    """What asks models of this kind."""
    if is_network(model):
        from hamlet.network import Asked

        network = Asked.loaded(model, labels, about)
        if len(network.start) != len(newest):
            problem = f"it has {len(network.start)} parameters, and the models that were saved {len(newest)}"
            raise ValueError(f"model: {problem}: name the network that they were learned with")
        network.check_frozen((about or {}).get("frozen"))
        return network
    from hamlet.functions import Functions

    return Functions(model, newest, model, None, labels)


def is_network(model: Any) -> bool:
    """Whether this is a network of PyTorch, which is not imported for the question."""
    torch = sys.modules.get("torch")
    return torch is not None and isinstance(model, torch.nn.Module)
