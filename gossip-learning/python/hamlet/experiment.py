"""One run: the arguments of `hamlet.learn` become rows, a trainer and a simulation, which then takes its rounds."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from hashlib import sha256
from numbers import Real
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np
import pandas as pd

from hamlet import _native, arguments, interrupts
from hamlet.algorithm import is_own
from hamlet.attacks import ADAPTIVE
from hamlet.backdoor import Backdoor, poisoned, triggered
from hamlet.baselines import usual_graph
from hamlet.checkpoint import Checkpoint, check_settings, checksum
from hamlet.clock import Speeds
from hamlet.data import Array, Labels, Scaling, Table, beside, is_dataset, plain
from hamlet.driver import Driver, uses_all_links
from hamlet.effects import doubts
from hamlet.functions import Functions
from hamlet.graph import links
from hamlet.hooks import Attack, Defence, Sampler
from hamlet.inputs import Inputs
from hamlet.measured import Placement
from hamlet.metrics import Metrics
from hamlet.native import Native
from hamlet.progress import Progress, is_watched
from hamlet.results import Answers, Run, is_network
from hamlet.rows import Rows
from hamlet.task import Task, unpacked
from hamlet.training import Training
from hamlet.warn import warn

if TYPE_CHECKING:
    from hamlet.network import Network

# Arguments that Rust takes as they are.
PLAIN = [
    *("partner", "weight", "parts", "cache", "tokens", "pass_through", "message_loss"),
    *("defence_models", "defence_share", "participation", "buffer_size", "server_lr"),
    *("train_first", "compression"),
]
# The bound on a model's norm unless one is given: it only keeps sums of squares finite in 32-bit floats.
NORM_MAX = 1e15
# The rounds of a run that its clock ends.
ENDLESS = 2**32 - 1


class Experiment:
    """A run before its first round, or where it is resumed."""

    def __init__(self, given: dict[str, Any]) -> None:
        """`given` holds the arguments that are not None."""
        self.given, self.seed, self.algorithm = given, given["seed"], given["algorithm"]
        if is_own(self.algorithm):
            arguments.refuse(given, ["resume"], "the state of your own algorithm is not saved")
            # Its links are those of a built-in algorithm.
            self.algorithm = "d-psgd" if uses_all_links(given) else "gossip"
        self.settings = {name: one for name, one in given.items() if name not in ("X", "y", "test", "start", "resume")}
        self.name: str | None = given["model"] if isinstance(given["model"], str) else None
        attack = given.get("attack")
        self.forge = attack if callable(attack) else ADAPTIVE.get(str(attack))
        merge = arguments.merge_of(given)
        arguments.check_merging(given, merge)
        self.network: Network | None = None
        self.inputs: Inputs | None = None
        self.owners: list[Any] | None = None
        self.rounds = given.get("rounds", ENDLESS)
        self.splits_as_lab = getattr(given.get("resume"), "_splits_as_lab", True)
        self.world = self._read()
        self.scaling: Scaling | None = None
        self.trainer, self.answers = self._model()
        judges = "predict" in given or not isinstance(self.trainer, Functions)
        self.test = self.world.test if judges else self.world.test[:0]
        self.simulation = self._simulation(merge)
        self.hands = self.simulation.rows()
        self.metrics = Metrics(given.get("metrics"), self.answers, self.trainer, self.world.labels, self.test)
        self.train = self._poison(attack) if isinstance(attack, Backdoor) else self.world.train
        self.counts = self.hands[1]
        if self.trainer is not None or self.algorithm == "central":
            rows = Rows(*self.hands).pooled() if self.algorithm == "central" else Rows(*self.hands)
            self.counts = rows.counts
            if self.trainer is not None:
                self.trainer.settle(self.train, self.test, rows, self.seed)
        if self.network is not None and "asynchronous" in given:
            self.network.taken = np.zeros(2 * len(self.counts), np.int64)
        self.attack, self.defence = None, None
        if self.forge is not None:
            self.attack = Attack(self.forge, given.get("attack_strength"), self.seed)
        if callable(given.get("defence")):
            self.defence = Defence(given["defence"], self.trainer, self.seed)
            if self.algorithm in ("fedavg", "fedbuff") and "loss" in self.defence.wanted:
                raise ValueError("defence: its function wants `loss`, and a server has no rows: do without")
        self.speeds = self._speeds() if arguments.has_clock(given) else None
        placement = Placement(len(self.hands[1]), self.owners, 1 if self.speeds else given.get("round_s", 1), self.seed)
        self.sessions, self.notes = None, []
        if "trace" in given:
            columns = given.get("trace_columns", {})
            self.sessions, reading = placement.sessions(Path(given["trace"]), columns)
            self.notes.append(reading)
        self.delays = placement.delays(Path(given["pings"])) if "pings" in given else None
        paths = [given.get(name) for name in ("graph", "trace", "pings")]
        files = [Path(one) for one in paths if isinstance(one, str | PathLike) and Path(one).is_file()]
        self.files = {str(one): sha256(one.read_bytes()).hexdigest() for one in files}
        self.sampler = None
        if callable(given.get("sampler")):
            self.sampler = Sampler(given["sampler"], placement.peers, self.seed)
        self.driver = Driver(given, self.simulation, self.trainer) if is_own(given["algorithm"]) else None
        self.hooks = [hook for hook in (self.attack, self.defence, self.sampler, self.driver) if hook is not None]
        self.curve: list[dict[str, float]] = []
        if "resume" in given:
            self._resume(given.pop("resume"))
        self._has_routed = bool(self.curve)
        self.simulation.connect(self.sessions, self.delays, self.speeds)
        if not self.simulation.round():
            self.simulation.check(self.sampler is not None)
        ends = [peer for peer, _ in self.simulation.arcs()] if "models_per_round" in given else []
        for doubt in doubts(given, self.world, self.hands[1], np.bincount(ends) if ends else None):
            warn(doubt)

    def _read(self) -> Task:
        given, test = self.given, self.given.get("test")
        X, y, batching = unpacked(given.get("X"), given.get("y"), "X", self.seed, given)
        if y is None and not (self.name or "").startswith("kmeans"):
            raise ValueError("y is missing: only kmeans learns without labels")
        if is_dataset(test):
            test = unpacked(test, None, "test", self.seed, {})[:2]
        if is_network(given["model"]):
            from hamlet.nets.unpacking import Unpacking
            from hamlet.network import Network

            net = given["model"]
            if isinstance(X, Mapping):
                self.inputs = Inputs.of(X)
                net, X = Unpacking(net, self.inputs), self.inputs.packed(X)
                if isinstance(test, tuple) and test:
                    test = (self.inputs.packed(test[0], "X_test"), *test[1:])
            training = Training(**batching | {name: given[name] for name in arguments.TRAINING if name in given})
            self.network = Network(net, given.get("loss"), training)
        elif batching:
            raise ValueError("X: only networks learn in the batches of a DataLoader: give its dataset")
        return Task.of(X, y, test, given.get("communities"), self._label, self.network is not None, self._shuffled)

    def _shuffled(self, count: int) -> Array:
        """Rows that are split here come in the order of `hamlet-lab learn`, so that both give the same figures."""
        if self.splits_as_lab and isinstance(self.given.get("test"), Real):
            return _native.shuffled_rows(count, self.seed).astype(np.int64)
        return np.random.default_rng(self.seed).permutation(count)

    def _poison(self, attack: Backdoor) -> Table:
        """Plants a backdoor in the rows to learn from, and has its success measured."""
        arguments.refuse(self.given, ["attack_strength"], "the strength of a backdoor is its share=")
        if self.inputs is not None:
            attack = replace(attack, trigger=partial(self.inputs.changed, attack.trigger))
        self.metrics.triggered = triggered(attack, self.test, self.world.labels)
        train = poisoned(attack, self.world.train, self.world.labels, self.hands, self.simulation.honest(), self.seed)
        self.simulation.replace_rows(self._table(train))
        return train

    def _label(self, X: Array, y: Array) -> Labels:
        kinds = self.given.get("task"), self.given.get("classes")
        return Labels.of(y, *kinds) if self.network is None else self.network.label(X, y, *kinds)

    def _model(self) -> tuple[Network | Functions | None, Answers]:
        """What learns, unless Rust does; and what answers."""
        given, labels, X = self.given, self.world.labels, self.world.train.X
        if self.network is not None:
            return self.network, self.network.asked
        if self.name is None:
            if "start" not in given:
                raise ValueError("start is missing: give the parameters that all peers begin with, flat")
            functions = Functions(given["model"], given["start"], given.get("predict"), given.get("loss"), labels)
            return functions, functions
        if X.ndim != 2:
            shape = (self.world.rows, *X.shape[1:])
            raise ValueError(f"X has the shape {shape}, and {self.name} takes flat rows: X.reshape(len(X), -1)")
        family = self.name.partition(":")[0]
        if labels.count is None and "task" not in given and family in ("pegasos", "logistic", "adaline"):
            raise ValueError(
                f"{self.name} learns classes, and y has decimal points: set task='classes', or take 'linear'"
            )
        self.scaling = Scaling.of(X, given.get("scale", True), intercept=family != "kmeans")
        level, unit = 0.0, 1.0
        if isinstance(before := getattr(given.get("resume"), "_answers", None), Native):
            level, unit = before.level, before.unit
        elif family == "mlp" and labels.count is None and given.get("scale", True):
            level, unit = float(self.world.train.y.mean()), float(self.world.train.y.std()) or 1.0
        return None, Native(self.name, labels, self.scaling, level, unit)

    def _simulation(self, merge: str | None) -> _native.Simulation:
        given, world = self.given, self.world
        deal, count = beside(given["X"], given.get("deal"), "deal"), world.labels.count
        is_dealt = deal is None or isinstance(deal, str)
        owners, hands, homes = (None, None, []) if is_dealt else world.hands(deal)
        self.owners = owners
        has_many_labels = world.train.y.ndim > 1
        if has_many_labels and self.network is not None:
            self._refuse_for_many_labels()
            count = None if self.network.objective.readout.kind == "number" else 2
        graph = links(given.get("graph"), owners)
        if self.algorithm == "d-psgd" and graph is None:
            peers = given.get("peers", len(world.train) if owners is None else len(owners))
            graph = usual_graph(peers, given.get("models_per_round"))
        rows = {"labels": count, "has_many_labels": has_many_labels, "communities": world.communities, "graph": graph}
        rows |= {"train": self._table(world.train), "test": self._table(self.test), "hands": hands, "homes": homes}
        rows |= {"peers": given.get("peers"), "deal": deal if is_dealt else None}
        options = {name: given.get(name) for name in PLAIN} | {"model": self.name, "merge": merge} | self._adversary()
        options |= {name: str(given[name]) if name in given else None for name in ("delay", "churn")}
        options |= {name: None if callable(given.get(name)) else given.get(name) for name in ("defence", "sampler")}
        options["algorithm"] = self.algorithm
        options["on_arrival"] = bool(given["algorithm"].on_arrival) if is_own(given["algorithm"]) else None
        options["tensors"] = [] if self.network is None else self.network.asked.copies.layout.sizes()
        own = None
        if self.trainer is not None:
            own = self.trainer.start, given.get("norm_max", NORM_MAX)
        try:
            return _native.Simulation(rows, options, own, _free_bytes(), self.seed)
        except ValueError as problem:
            if str(problem).startswith("attack="):
                adaptive = ", ".join(f"`{name}`" for name in ADAPTIVE)
                raise ValueError(f"{problem}, {adaptive}; or a function, or a hamlet.Backdoor") from None
            raise

    def _speeds(self) -> Speeds:
        rows: Array = self.counts
        if self.network is not None:
            batches, steps = self.network.training.plan(self.counts, 1)
            rows = self.counts * steps / batches
        return Speeds(self.given, np.resize(rows, len(self.hands[1])), self.owners)

    def _refuse_for_many_labels(self) -> None:
        given = self.given
        wanting = {
            "deal": isinstance(given.get("deal"), str) and given["deal"].startswith("dirichlet"),
            "attack": given.get("attack") == "label-flip",
            "cache": given.get("cache", 1) > 1,
        }
        for name in (name for name, wants in wanting.items() if wants):
            raise ValueError(f"{name}={given[name]!r}: it needs one label for each row, and y has many: take another")

    def _adversary(self) -> dict[str, Any]:
        """Who attacks, and how, as Rust takes it."""
        byzantine, attack, strength = (self.given.get(name) for name in ("byzantine", "attack", "attack_strength"))
        if strength is not None and not (isinstance(strength, Real) and np.isfinite(float(strength))):
            raise ValueError(f"attack_strength={strength!r}: write a finite number")
        chosen = None
        if byzantine is not None and not isinstance(byzantine, Real):
            index = plain(byzantine if hasattr(byzantine, "__array__") else list(byzantine))
            if index.size and not (index.ndim == 1 and index.dtype.kind in "iu" and index.min() >= 0):
                raise ValueError(f"byzantine={byzantine!r:.40}: write a share such as 0.2, or a list of peers' numbers")
            if index.size > 2 and index.max() <= 1:
                problem = f"its {index.size} zeros and ones are read as the peers 0 and 1"
                warn(f"byzantine: {problem}: for a mask, give numpy.flatnonzero(mask)")
            chosen, byzantine = None if attack == "none" else index.astype(int).tolist(), None
        if self.forge is not None:
            # The function replaces the messages, and this attack changes nothing else.
            attack, strength = "sign-flip", None
        if isinstance(attack, Backdoor):
            # Flipped twice, a model is sent as it is.
            attack, strength = "sign-flip", -1.0
        strength = None if attack == "none" else strength
        return {"byzantine": byzantine, "byzantine_peers": chosen, "attack": attack, "attack_strength": strength}

    def _table(self, rows: Table) -> tuple[Any, Any, Any]:
        """Rows as Rust takes them: without what it has nothing to do with."""
        y = rows.y if rows.y.ndim == 1 else np.zeros(len(rows), np.float32)
        if isinstance(self.answers, Native):
            y = (y - np.float32(self.answers.level)) / np.float32(self.answers.unit)
        return None if self.scaling is None else self.scaling(rows.X), y, rows.communities

    def _checksum(self) -> Array:
        arcs = np.array(self.simulation.arcs(), np.uint32).ravel()
        delays = np.zeros((1, 1)) if self.speeds and self.delays is None else self.delays
        inputs = (self.sessions, *(self.speeds.inputs() if self.speeds else ()), delays)
        measured = [np.array(one) for one in inputs if one is not None]
        return checksum(self.train.X, self.train.y, *self.hands, self.simulation.honest(), arcs, *measured)

    def _resume(self, run: Any) -> None:
        if not isinstance(run, Run):
            raise ValueError(f"resume={run!r:.40}: give a run, as hamlet.learn and hamlet.load return it")
        if run._checkpoint is None:
            causes = "it was stopped within a round, by Ctrl-C or its seconds, or saved without its state"
            causes += ", as are runs whose functions keep a `memory`"
            raise ValueError(f"resume: that run cannot go on, since {causes}: start it again")
        check_settings(run.settings, self.settings)
        state = run._checkpoint.arrays()
        if not np.array_equal(state["checksum"], self._checksum()):
            for path in (path for path, then in run.files.items() if self.files.get(path, then) != then):
                raise ValueError(f"resume: that run had other rows or peers, since {path} has changed: restore it")
            raise ValueError(
                "resume: that run had other rows or peers: give the same X, y, test, deal, graph, files and adversaries"
            )
        self.simulation.restore(state["simulation"])
        if self.simulation.round() > self.rounds:
            raise ValueError(f"rounds={self.rounds}: that run has done {self.simulation.round()}: write more")
        if self.network is not None:
            self.network.asked.check_frozen(state.get("frozen"))
            self.network.restore(state["optimisers"])
            self.network.taken = state["taken"].copy() if "taken" in state else None
        for hook, memories in zip(self.hooks, run._checkpoint.copy_of_memories(), strict=False):
            hook.memories = memories
        if "seconds" in state:
            # Earlier releases kept them beside the simulation.
            self.simulation.seconds = float(state["seconds"])
        self.curve = run.curve.to_dict("records")

    def _state(self) -> dict[str, Array]:
        state = {"simulation": self.simulation.state(), "checksum": self._checksum()}
        if self.network is not None:
            state |= {"optimisers": self.network.state(), "frozen": self.network.asked.frozen}
            state |= {} if self.network.taken is None else {"taken": self.network.taken}
        return state

    def _round(self) -> dict[str, float] | None:
        """Takes a round, and returns its line of the curve if it is judged."""
        simulation, given = self.simulation, self.given
        for hook in self.hooks:
            hook.begin(simulation.round() + 1)
        if self.sampler is not None:
            receivers = self.sampler()
            self._has_routed = self._has_routed or any(set(to) - {peer} for peer, to in enumerate(receivers))
            simulation.route(receivers)
        if self.network is not None and given.get("staleness") == "normalised" and self.algorithm != "local":
            self.network.whole_step = simulation.step_lengths()[0]
        if self.driver is None:
            simulation.step(self.trainer, self.attack, self.defence)
        else:
            simulation.step_own(self.driver, self.attack)
        point = simulation.measure(self.rounds, given.get("eval_every"), given["sample"], self.trainer)
        if point is not None:
            if isinstance(self.answers, Native):
                point |= {name: value * self.answers.unit for name, value in point.items() if "error" in name}
            if self.speeds is not None:
                point["seconds"] = simulation.seconds
            sample = point["judged_peers"] if simulation.is_finished(self.rounds) else given["sample"]
            self.metrics.add(point, simulation, int(sample), self.seed)
            self.curve.append(point)
        return point

    def _conditions(self) -> list[tuple[str, float | None, float]]:
        late, dropped = self.simulation.overloads()
        timed = {"deadline_s": ("late_clients", None, late), "asynchronous": ("dropped_models", None, dropped)}
        return self.simulation.conditions() + [line for name, line in timed.items() if name in self.given]

    def _outlasted_trace(self) -> Iterator[str]:
        """A warning if the run went on after the last session of its trace."""
        last = max((end for *_, end in self.sessions or ()), default=math.inf)
        start = f"trace: {self.given.get('trace')}: all its peers are offline after"
        if self.speeds is None and last <= self.simulation.round() - 1:
            yield f"{start} round {math.ceil(last)}: take fewer or shorter rounds"
        elif self.speeds is not None and last < self.simulation.seconds:
            yield f"{start} {last:g} s: take a shorter run, or faster peers"

    def run(self) -> Run:
        """Takes all rounds that are left, or those until Ctrl-C."""
        simulation, rounds = self.simulation, self.rounds
        checkpoint: Checkpoint | None = Checkpoint(self._state, [hook.memories for hook in self.hooks])
        for note in self.notes if self.given.get("progress", is_watched()) else ():
            print(note, file=sys.stderr)
        try:
            with (
                Progress(
                    None if rounds == ENDLESS else rounds - simulation.round(), self.given.get("progress")
                ) as shown,
                interrupts.deferred() as pressed,
            ):
                while not simulation.is_finished(rounds) and not pressed.is_set():
                    shown.step(self._round())
        except KeyboardInterrupt:
            checkpoint = None
        is_finished = checkpoint is not None and not pressed.is_set()
        if self.driver is not None or (is_finished and "seconds" in self.given):
            # No checkpoint has the state of an algorithm, and optimisers have gone on into a round that was cut short.
            checkpoint = None
        if self.sampler is not None and is_finished and self.curve and not self._has_routed:
            raise ValueError("sampler: its function never returned another peer: for that, take algorithm='local'")
        for warning in [*self._outlasted_trace(), *simulation.warnings()]:
            warn(warning)
        parameters = simulation.parameters(False)
        return Run(
            curve=pd.DataFrame(self.curve),
            finished=is_finished,
            parameters=parameters,
            global_parameters=simulation.parameters(True) if simulation.is_gated() else parameters,
            ages=simulation.ages(False),
            honest=simulation.honest(),
            communities=np.array(self.world.communities)[simulation.communities()],
            classes=self.world.labels.classes,
            settings=self.settings,
            _answers=self.answers,
            columns=self.world.columns,
            _hands=(self.world.places[self.hands[0]], self.hands[1]),
            _checkpoint=checkpoint,
            _conditions=self._conditions(),
            notes=self.notes,
            version=_native.VERSION,
            files=self.files,
            algorithm=None if self.driver is None else self.driver.state(),
            _splits_as_lab=self.splits_as_lab,
            _steps_per_round=max(1.0, simulation.step_lengths()[1]),
        )


def _free_bytes() -> int | None:
    """Memory that is free, where the system says it."""
    try:
        lines = Path("/proc/meminfo").read_text().splitlines()
    except OSError:
        return None
    free = [int(line.split()[1]) * 1024 for line in lines if line.startswith("MemAvailable")]
    return free[0] if free else None
