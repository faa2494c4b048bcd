"""`hamlet.join`: a model of one's own on a live network, beside the node that runs there."""

from __future__ import annotations

import http.client
import json
import os
import re
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from hamlet.arguments import TRAINING, refuse
from hamlet.data import Array, Labels, Table, column_names, features, in_order, one_each, plain
from hamlet.functions import Functions, shaped
from hamlet.progress import Progress
from hamlet.results import is_network
from hamlet.rows import Rows
from hamlet.task import unpacked
from hamlet.trainer import Floats, Trainer, Turn, bound
from hamlet.training import Training, by_round
from hamlet.warn import warn

if TYPE_CHECKING:
    from torch import nn

# How long to wait for a node that is restarting, in seconds.
AGAIN = 1.0
# A node answers within 20 s, whether there is something to do or not.
PATIENCE = 60.0
# The most numbers of a model: one message holds them all.
MAX_PARAMETERS = 65_536
# A node counts a step as so many rows, or as `min_rows` if that is more.
STEP_ROWS = 10


class NodeError(RuntimeError):
    """The node refuses; the message says why."""


def default_folder(system: str) -> Path:
    """The data folder that `hamlet` takes if none is named."""
    chosen, xdg = Path(os.environ.get("XDG_DATA_HOME", "")), Path.home() / ".local/share/hamlet"
    if chosen.is_absolute():
        return chosen / "hamlet"
    usual = {
        "win32": Path(os.environ.get("LOCALAPPDATA") or Path.home() / "AppData/Local", "hamlet"),
        "darwin": Path.home() / "Library/Application Support/hamlet",
    }
    return xdg if xdg.is_dir() else usual.get(system, xdg)


class Node:
    """The node that runs in a data folder."""

    def __init__(self, folder: str | os.PathLike[str] | None) -> None:
        self.folder = Path(folder or os.environ.get("HAMLET_FOLDER") or default_folder(sys.platform))

    def ask(self, route: str, body: Any) -> str:
        """Sends a request, and returns the answer's text."""
        try:
            access = json.loads((self.folder / "control.json").read_text())
        except FileNotFoundError:
            raise ConnectionError(f"{self.folder}: no node runs here: start `hamlet node --folder …`") from None
        # Not by a proxy, whatever the environment says: the node is on this machine.
        connection = http.client.HTTPConnection(access["address"], timeout=PATIENCE)
        headers = {"authorization": f"Bearer {access['token']}", "content-type": "application/json"}
        try:
            connection.request("POST", f"/api/v1/learning/{route}", json.dumps(body), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        if answer.status != 200:
            raise NodeError(json.loads(text)["error"] if text.startswith("{") else text or answer.reason)
        return text


def new_task(
    path: str | os.PathLike[str],
    model: Any = None,
    *,
    label: str,
    classes: Any = None,
    start: Any = None,
    norm_max: float | None = None,
    round_s: float | None = None,
    folder: str | os.PathLike[str] | None = None,
) -> None:
    """Writes a task in which peers of a live network learn a model of your own.

    The file holds the first parameters, never code: whoever takes part brings the same model along.

    Args:
        path: The file to write, for `hamlet.join`.
        model: A PyTorch network, for its parameters and running statistics: at most 65,536 numbers.
        label: What the model predicts, for people.
        classes: The classes, in the order of the model's outputs; none for a regression.
        start: For models that are not PyTorch modules: the first parameters, flat.
        norm_max: The largest Euclidean norm of an honest model.
        round_s: How long a round lasts, in seconds; by default as long as the models need that may use a twentieth of a
            stream's rate.
        folder: The data folder of a running node, which signs the task.
    """
    if is_network(model):
        from hamlet.network import first_model

        refuse({"start": start}, ["start"], "all peers start from the network's own parameters")
        start = first_model(model)
    elif model is not None and start is None:
        raise ValueError(f"model: {type(model).__name__} is not a PyTorch module: give its first parameters as start=")
    if start is None:
        raise ValueError("start is missing: give the parameters that all peers begin with, flat")
    first = np.ascontiguousarray(plain(start), dtype=np.float32)
    if first.ndim != 1:
        raise ValueError(f"start has the shape {first.shape}: give all parameters in one flat array")
    if len(first) > MAX_PARAMETERS:
        problem = f"the model has {len(first):,} parameters, and that of a live task at most {MAX_PARAMETERS:,}"
        raise ValueError(f"{problem}: take a smaller one, or freeze layers by requires_grad_(False)")
    task = {
        "label": label,
        "classes": [] if classes is None else [str(one) for one in plain(classes)],
        "start": first.tolist(),
        "norm_max": norm_max or bound(first),
        "round_s": round_s,
    }
    Path(path).write_text(Node(folder).ask("new", task))


def join(
    task: str | os.PathLike[str],
    step: Any,
    X: Any = None,
    y: Any = None,
    *,
    folder: str | os.PathLike[str] | None = None,
    loss: Callable[..., Any] | None = None,
    predict: Callable[..., Any] | None = None,
    lr: float | Callable[[Any], Any] | by_round | None = None,
    optimizer: Any = None,
    batch_size: int | None = None,
    local_steps: int | None = None,
    local_epochs: int | None = None,
    shuffle: bool | None = None,
    max_grad_norm: float | None = None,
    min_rows: int = 10,
    noise: float = 0.5,
) -> Peer:
    """Takes part in a task of `hamlet.new_task` with the node that runs in `folder`.

    The node sends and receives models; this process learns in the background, from rows that stay here. When it ends,
    the node goes on passing models of others on, until `Peer.leave`.

    Args:
        task: The task's file.
        step: The PyTorch network of the task; or a function `step(parameters, rows, mask)`, as for `hamlet.learn`.
            Without X it is `step(parameters)`, and finds its rows itself.
        X: The own rows, in any order; or, without y, a `Dataset` or `DataLoader`.
        y: Their labels.
        folder: The node's data folder.
        loss: For a network, a loss such as `torch.nn.functional.cross_entropy`. For a step function,
            `loss(parameters, rows, mask)`, or `loss(parameters)` without X: the mean loss of each model. Without it
            there is no model of people alike, since nothing tells who that is.
        predict: For a step function: `predict(parameters, X)`, for `Peer.predict`.
        lr: The learning rate of a network. This and the next six are those of `hamlet.learn`, and mean the same.
        optimizer: The optimiser of a network.
        batch_size: The rows of one step.
        local_steps: Steps in each round.
        local_epochs: Passes over the own rows in each round. Rounds are long, so several cost no time.
        shuffle: Whether each epoch draws its batches anew.
        max_grad_norm: The longest gradient.
        min_rows: The fewest rows to learn from: single ones could be recovered from the models.
        noise: Noise on every step, as a share of its length.
    """
    given = {name: value for name, value in locals().items() if value is not None}
    if is_network(step):
        refuse(given, ["predict"], "a network predicts by its outputs")
    else:
        refuse(given, TRAINING, "a step function takes its steps itself")
    X, y, batching = unpacked(X, y, "X", 1, given)
    training = Training(**batching | {name: given[name] for name in TRAINING if name in given})
    node = Node(folder)
    text = Path(task).read_text(encoding="utf-8-sig")
    about = json.loads(node.ask("carry", {"text": text, "rows_least": min_rows, "noise": noise}))
    labels = _labels(about["classes"], y)
    trainer: Trainer
    if X is None:
        refuse(given, ["y"], "there is no X")
        trainer = Alone(step, about["parameters"], predict, loss, labels)
        rows = min_rows
    else:
        table = _own(X, y, labels, is_network(step))
        rows = len(table)
        if rows < min_rows:
            raise ValueError(
                f"X has {rows} rows, from which single ones could be recovered: bring {min_rows}, or set min_rows"
            )
        if is_network(step):
            from hamlet.network import Network

            trainer = Network(step, loss, training, is_live=True)
            kind = "regression" if labels.classes is None else "classes"
            trainer.label(table.X, labels.decode(table.y), None if table.y.ndim > 1 else kind, labels.classes)
        else:
            trainer = Functions(step, np.zeros(about["parameters"]), predict, loss, labels)
        all_rows = Rows(np.arange(rows, dtype=np.uint32), np.array([rows], np.uint32))
        trainer.settle(table, table[:1], all_rows, 1)
    if len(trainer.start) != about["parameters"]:
        raise ValueError(f"step has {len(trainer.start)} parameters, and the task's model {about['parameters']}")
    can_compare, counted = loss is not None or is_network(step), max(STEP_ROWS, min_rows)
    stated = re.search(r"^norm_max = (\S+)", text, re.MULTILINE)
    return Peer(
        node,
        about["task"],
        trainer,
        labels,
        rows,
        can_compare=can_compare,
        counted=counted,
        columns=column_names(X),
        norm_max=float(stated[1]) if stated else np.inf,
    )


def _labels(names: list[str], y: Any) -> Labels:
    """The classes of a task, which holds them as texts. They are numbers where they read so, unless y holds texts."""
    if not names:
        return Labels(None)
    kind = "" if y is None else plain(y).dtype.kind
    if kind == "b" and set(names) == {"False", "True"}:
        return Labels(np.array(names) == "True")
    for number in (int, float) if kind in ("", "i", "u", "f") else ():
        with suppress(ValueError):
            return Labels(np.array([number(name) for name in names]))
    return Labels(np.array(names))


def _own(X: Any, y: Any, labels: Labels, for_network: bool) -> Table:
    """The own rows, with the task's numbers for their classes."""
    rows = features(X, keeps_integers=for_network)
    if y is None:
        raise ValueError("y is missing: give a label for each row")
    found = one_each(y, len(rows), "y", may_be_many=for_network and labels.classes is None)
    named = found.astype(str) if labels.classes is not None and labels.classes.dtype.kind == "U" else found
    return Table(rows, labels.encode(named), np.zeros(len(rows), np.uint32))


class Alone:
    """A step function that finds its rows itself."""

    def __init__(
        self,
        step: Callable[..., Any],
        parameters: int,
        predict: Callable[..., Any] | None,
        loss: Callable[..., Any] | None,
        labels: Labels,
    ) -> None:
        if not callable(step) or is_network(step):
            raise ValueError("X is missing: only functions find their rows themselves")
        self.step, self.loss = step, loss
        self.start: Floats = np.zeros(parameters, np.float32)
        self.others = Functions(step, self.start, predict, None, labels)

    def settle(self, train: Table, test: Table, rows: Rows, seed: int) -> None:
        """There is nothing to settle."""

    def learn(
        self,
        peers: npt.NDArray[Any],
        ages: npt.NDArray[Any],
        mirrored: npt.NDArray[np.bool_],
        models: Floats,
        turn: Turn,
    ) -> Floats:
        return shaped(self.step(models), models.shape, "step")

    def losses(self, peers: npt.NDArray[Any], models: Floats) -> Floats:
        assert self.loss is not None
        return shaped(self.loss(models), (len(models),), "loss")

    def predict(self, models: Floats, rows: list[int] | None = None) -> Floats:
        return np.empty((len(models), 0), np.float32)

    def answer(self, models: Floats, X: Array) -> Array:
        return self.others.answer(models, X)


class Peer:
    """This process's part in a task."""

    def __init__(
        self,
        node: Node,
        task: str,
        trainer: Trainer,
        labels: Labels,
        rows: int,
        *,
        can_compare: bool,
        counted: int = STEP_ROWS,
        columns: list[str] | None = None,
        norm_max: float = np.inf,
    ) -> None:
        self.task = task
        """The name of the task."""
        self.rounds = 0
        """Rounds in which this process has learned."""
        self.losses: dict[str, float] = {}
        """The mean losses of both models on the own rows."""
        self._node, self._trainer, self._labels = node, trainer, labels
        self._rows, self._can_compare = rows, can_compare
        self._counted, self._columns = min(rows, counted), columns
        self._norm_max = norm_max
        self._models: Floats | None = None
        self._problem: BaseException | None = None
        self._is_over = threading.Event()
        self._thread = threading.Thread(target=self._run, name="hamlet", daemon=True)
        self._thread.start()

    def wait(self, rounds: int, progress: bool | None = None) -> Peer:
        """Waits until this process has learned in so many more rounds. Ctrl-C ends that, and the peer learns on.

        Raises:
            Exception: Whatever `step` raised.
        """
        last = self.rounds + rounds
        with Progress(rounds, progress) as shown:
            try:
                while self.rounds < last and not self._is_over.is_set():
                    before = self.rounds
                    self._is_over.wait(0.05)
                    for _ in range(before, self.rounds):
                        shown.step({"error_mean": self.losses.get("everybody", float("nan"))})
            except KeyboardInterrupt:
                return self
        self._complain()
        return self

    def parameters(self, everybody: bool = False) -> Floats:
        """The parameters of the model of people like oneself, or of everybody's."""
        self._complain()
        if self._models is None:
            raise RuntimeError("no round has begun yet: call wait(1) first")
        model: Floats = self._models[int(everybody)]
        return model

    def predict(self, X: Any, everybody: bool = False) -> npt.NDArray[Any]:
        """The labels that the model of people like oneself, or everybody's, gives to these rows."""
        model = self.parameters(everybody)[None]
        rows = features(in_order(X, self._columns), keeps_integers=hasattr(self._trainer, "asked"))
        return self._labels.decode(self._trainer.answer(model, rows)[0])

    def network(self, everybody: bool = False) -> nn.Module:
        """The PyTorch network with the parameters of one of the models."""
        from hamlet.network import Network

        if not isinstance(self._trainer, Network):
            raise TypeError("this task's model is a function: take parameters()")
        return self._trainer.asked.module(self.parameters(everybody))

    def stop(self) -> None:
        """Learns no more. The node still passes the models on."""
        self._is_over.set()
        self._thread.join(PATIENCE)

    def leave(self) -> None:
        """Takes part no more: the node forgets the models."""
        self._is_over.set()
        self._node.ask("leave", {"task": self.task})

    def _complain(self) -> None:
        if self._problem is not None:
            raise self._problem

    def _run(self) -> None:
        done = None
        try:
            while not self._is_over.is_set():
                try:
                    request = json.loads(self._node.ask("steps", {"task": self.task, "done": done}))
                except (OSError, http.client.HTTPException):
                    # The node restarts: what was done counts no more.
                    request = None
                    time.sleep(AGAIN)
                done = None if request is None else self._do(request)
        except Exception as problem:
            if not self._is_over.is_set():
                self._problem = problem
                self._is_over.set()

    def _do(self, request: dict[str, Any]) -> dict[str, Any]:
        """Does what the node asks for."""
        models = np.array(request["models"], np.float32)
        nobody = np.zeros(len(models), np.uint32)
        if request["want"] == "losses":
            if not self._can_compare:
                return {"number": request["number"], "losses": []}
            # A model that fits nothing may have a loss that no message can hold.
            most = float(np.finfo(np.float32).max)
            losses = np.nan_to_num(self._trainer.losses(nobody, models), nan=most, posinf=most)
            self.losses = {"like_me": float(losses[0]), "everybody": float(losses[1])}
            return {"number": request["number"], "losses": losses.tolist()}
        learned = np.concatenate([self._learn(models, request["ages"], place) for place in range(len(models))])
        if not np.isfinite(learned).all():
            raise ValueError("step made a parameter that is not finite: take a smaller learning rate")
        if np.linalg.norm(learned, axis=1).max() > self._norm_max:
            problem = f"the model's norm exceeds the task's norm_max, {self._norm_max:.3g}, so other peers refuse it"
            warn(f"{problem}: scale features and labels, or make a task with a larger norm_max")
        self._models = learned
        self.rounds += 1
        return {"number": request["number"], "models": learned.tolist(), "rows": self._rows}

    def _learn(self, models: Floats, ages: list[int], place: int) -> Floats:
        """A step of the local model, which is the first, or of the global one, at the rate of a simulation."""
        steps = ages[place] // self._counted
        age = np.array([min(steps * self._rows, np.iinfo(np.uint32).max)], np.uint32)
        nobody, honest = np.zeros(1, np.uint32), np.zeros(1, np.bool_)
        return self._trainer.learn(nobody, age, honest, models[place : place + 1], (steps + 1, place == 0))
