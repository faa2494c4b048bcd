"""`hamlet.learn`: a run from rows to models."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from hamlet import arguments
from hamlet.algorithm import Algorithm, PeerAlgorithm
from hamlet.backdoor import Backdoor
from hamlet.experiment import Experiment
from hamlet.results import Run, is_network
from hamlet.training import by_round


def learn(
    model: Any,
    X: Any,
    y: Any = None,
    *,
    test: Any = 0.1,
    task: str | None = None,
    classes: Any = None,
    communities: Any = None,
    loss: Callable[..., Any] | None = None,
    lr: float | Callable[[Any], Any] | by_round | None = None,
    optimizer: Any = None,
    reset_optimizer: bool | None = None,
    batch_size: int | None = None,
    local_steps: int | None = None,
    local_epochs: int | None = None,
    shuffle: bool | None = None,
    max_grad_norm: float | None = None,
    start: Any = None,
    predict: Callable[..., Any] | None = None,
    scale: bool | None = None,
    peers: int | None = None,
    deal: Any = None,
    rounds: int | None = None,
    seconds: float | None = None,
    algorithm: str | Algorithm | PeerAlgorithm | type[Algorithm | PeerAlgorithm] = "gossip",
    participation: float | None = None,
    buffer_size: int | None = None,
    server_lr: float | None = None,
    train_first: bool | None = None,
    compression: str | None = None,
    models_per_round: int | None = None,
    merge: str | None = None,
    partner: str | None = None,
    weight: str | None = None,
    parts: int | None = None,
    cache: int | None = None,
    graph: Any = None,
    sampler: str | Callable[..., Any] | None = None,
    tokens: str | None = None,
    pass_through: bool | None = None,
    message_loss: float | None = None,
    delay: float | str | None = None,
    churn: float | str | None = None,
    trace: str | os.PathLike[str] | None = None,
    trace_columns: Mapping[str, str | int] | None = None,
    pings: str | os.PathLike[str] | None = None,
    round_s: float | None = None,
    bits_per_s: float | Sequence[float] | Mapping[Any, float] | None = None,
    rows_per_s: float | Sequence[float] | Mapping[Any, float] | None = None,
    server_bits_per_s: float | None = None,
    asynchronous: bool | None = None,
    staleness: str | None = None,
    deadline_s: float | None = None,
    byzantine: float | Sequence[int] | None = None,
    attack: str | Backdoor | Callable[..., Any] | None = None,
    attack_strength: float | None = None,
    attack_pace: float | None = None,
    defence: str | Callable[..., Any] | None = None,
    defence_models: int | None = None,
    defence_share: float | None = None,
    norm_max: float | None = None,
    metrics: Mapping[str, Any] | Sequence[Any] | None = None,
    sample: int = 100,
    eval_every: int | None = None,
    resume: Run | None = None,
    seed: int = 1,
    progress: bool | None = None,
) -> Run:
    """Simulates peers that learn one task together and keep their rows.

    An argument without effect is refused by its name, or gets a warning. Ctrl-C ends the run after its round and
    returns what there is so far, with `finished` False; a second Ctrl-C ends it at once, and then it cannot be resumed.

    Args:
        model: A PyTorch network; a function `step(parameters, rows, mask)` that returns the parameters of B peers after
            one step, [B, P]; or a model of Hamlet's own by its name: `pegasos`, `logistic`, `adaline`, `linear`,
            `mlp:hidden=32`, `kmeans:centres=5`.
        X: Rows: an array, a data frame or a tensor; or, without y, a `Dataset` or `DataLoader` of (row, label).
            A network also takes a dictionary of arrays, such as a tokenizer's output, and gets them by keyword.
        y: A label for each row. Numbers with a decimal point are a regression, all others classes, unless the
            network's loss or `task` says otherwise. Networks also take many labels for a row, as numbers.
        test: Rows to judge by: `(X_test, y_test)`, with their communities as a third part if there are any; a
            `Dataset`; or the share of the rows that is kept for that.
        task: `classes` or `regression`.
        classes: The classes in the order of the model's outputs; sorted if not given.
        communities: The community of each row, any label.
        loss: For a network, a loss such as `torch.nn.functional.cross_entropy`. For a step function,
            `loss(parameters, rows, mask)`, the mean loss of each model; only the samplers `triangles`, `pens` and `dac`
            and defences with `fit+` need it.
        lr: The learning rate of a network: a number, a function of the model's age such as `hamlet.decay(0.5)`, or
            `hamlet.by_round(function)`. If not given, that of the optimiser; without one, a rate that falls with the
            rounds, on clipped gradients.
        optimizer: For a network, in place of plain gradient steps: `torch.optim.Adam(net.parameters())`, or a class or
            function that makes an optimiser of parameters. Each peer begins with a new one, and keeps its state.
        reset_optimizer: Whether each peer begins every round with a new optimiser, as stateless clients of FedAvg do.
        batch_size: The rows of one step; all of a peer's if not given.
        local_steps: Steps of a network in each round.
        local_epochs: In place of that, passes over a peer's rows in each round; one if neither is given.
        shuffle: Whether each epoch draws its batches anew, as it does unless this is False.
        max_grad_norm: Longer gradients are shortened to this, as by `torch.nn.utils.clip_grad_norm_`.
        start: For a step function: the parameters that all peers start from, flat.
        predict: For a step function: `predict(parameters, X)`, the label of each row by each model, [B, N], or scores
            of classes, [B, N, C]. Without it there are no errors in the curve.
        scale: Whether Hamlet's own models see features with mean 0 and variance 1, as they do unless this is False.
            `mlp` then also standardises the labels of a regression. Other models get X as it is.
        peers: The number of peers; one for each row if not given.
        deal: Who owns which rows: `one` each, `even`, by `community`, or with skewed labels, `dirichlet:0.3`; an
            owner for each row, any label; or, for each peer, a list of places in X.
        rounds: The number of rounds, 400 if not given. In each, every peer that is online sends its model and learns.
        seconds: In place of `rounds`, the simulated time at which the run ends. It needs `rows_per_s` or asynchronous
            peers. A synchronous round that would end later does not count.
        algorithm: `gossip`, or a baseline: `central`, `local`, `fedavg`, `fedbuff`, `d-psgd`, `epidemic`. Or your own:
            a subclass of `hamlet.Algorithm` or `hamlet.PeerAlgorithm`, or an instance of one.
        participation: The share of the online peers that FedAvg chooses in each round; all if not given.
        buffer_size: The changes of clients that the server of FedBuff averages in a step; 10 if not given.
        server_lr: The factor of that mean. If not given, one change of each client adds up to one round of FedAvg.
        train_first: Whether gossip and D-PSGD train before they send, so that models are judged after averaging, as
            those of FedAvg and epidemic learning are. Otherwise a round ends with training.
        compression: What peers send of a model: a random share of its parameters, `subsample:0.1`; those that changed
            most, `top-k:0.1`; or so many bits of each, `quantise:8`. The server of FedAvg sends its model whole.
        models_per_round: All peers take each round together, send to so many others, and average what came: the same
            as `merge="average:5"`, and the only way for models that are not Hamlet's own.
        merge: When a model arrives: `mu` merge, then learn; `um` learn, then merge; `rw` only learn; or `average:5`.
        partner: Merge with the `last` model received, or with the peer's `own`.
        weight: Weights of merged models: `mean`, `age`, or `limited:AGES`.
        parts: In how many parts models travel.
        cache: The number of recent models with which a peer votes on a prediction.
        graph: A random graph such as `watts-strogatz:degree=10`, a file, or a graph of NetworkX, whose nodes
            are the owners' names or the peers' numbers.
        sampler: Who receives models: `uniform`, `view`, `matching`, `graph`, or, with a second model for the own
            community, `triangles`, `pens`, `dac`. Or a function that returns the receivers of one peer in a round: a
            number, a list, or None. It gets the arguments that it names: `peer`; `peers`, their count; `round`, from 1;
            `rng`; and a dict `memory` that all peers share.
        tokens: When peers send: `always`, `simple:C`, `generalised:C,A` or `randomised:C,A`.
        pass_through: Whether peers with many neighbours pass some models on unmerged.
        message_loss: The share of the messages that are lost.
        delay: Rounds that a message takes: 1, or `1..10`.
        churn: The share of the peers that are offline: 0.1, or `0.1:mu=0,sigma=1`.
        trace: In place of `churn`, a file with a line `peer,from_s,to_s` for each session, or with outages or events.
            Its peers are owners' names or peers' numbers; other names are assigned at random. `Run.notes` says how it
            was understood.
        trace_columns: The trace's columns by their roles, where its header does not tell: `{"peer": "node", "from":
            "t0", "to": "t1"}`. Other roles are `duration`, `offline_from`, `offline_to`, `time` and `state`.
        pings: In place of `delay`, a file with a matrix of round-trip times in milliseconds. Peers get the hosts of
            their names, or else random ones. With `bits_per_s` or `rows_per_s` they lengthen synchronous rounds.
        round_s: The seconds of a round, for `trace` and `pings` without `bits_per_s` and `rows_per_s`. For
            asynchronous peers it is, if not given, the median time in which a peer trains and sends.
        bits_per_s: The bandwidth of all peers, or of each, in either direction. With this or `rows_per_s` the curve has
            a column `seconds`, in which a round lasts until its slowest peer is done, and a trace follows these
            seconds. A Series or a dictionary goes by the owners' names, or by the peers' numbers.
        rows_per_s: The rows that all peers, or each, learn from in a second.
        server_bits_per_s: The bandwidth of the server of FedAvg or FedBuff; unlimited if not given.
        asynchronous: Whether each peer trains, sends and averages at its own pace, by `rows_per_s` and `bits_per_s`.
            A model arrives after its transfer and half the ping. A round is then a unit of time, `round_s`.
        staleness: How much the step of an asynchronous peer counts. By default, `normalised`, for its length, so that
            peers with few rows or fast machines do not outweigh others. Or, as in FedAsync, by the τ merges that it has
            missed: in full, `constant`; divided by (τ + 1)^a, `polynomial:a=0.5`; or by a(τ - b) + 1, `hinge:a=10,b=4`.
            FedBuff's paper has `polynomial`.
        deadline_s: How long the server of FedAvg waits in a round. It averages the models that are back by then. With a
            clock and `message_loss` or a `trace` it needs one.
        byzantine: The share of the peers that are Byzantine, or a list of their numbers.
        attack: What they do, such as `little-is-enough`; a wrong name lists all. Or a function that returns what they
            send in a round, one model for all M messages, [P], or for each, [M, P]. It gets the arguments that it
            names: `honest`, the honest models, [H, P]; `own` and `targets`, those of each message's sender and
            receiver, [M, P]; their numbers `senders` and `receivers`; `strength`; `round`; `rng`; and a dict `memory`.
            Or a `hamlet.Backdoor`.
        attack_strength: The strength of the attack, such as the z of `little-is-enough`.
        attack_pace: How many times as fast as honest ones the Byzantine peers train and send, among asynchronous peers.
        defence: How honest peers merge, such as `jury`; a wrong name lists all. Or a function that returns one peer's
            merged model, [P]. It gets the arguments that it names: `own`, [P]; `received`, [K, P]; `senders`; `peer`;
            `loss(models)`, on the peer's rows; `round`; `rng`; and a dict `memory` of this peer. Under FedAvg the
            server merges, as the peer after the last, and has no `loss`.
        defence_models: The number of received models that a defence looks at.
        defence_share: The share of Byzantine peers that a classic defence assumes; the true one if not given. Its f
            is that share of the models that came, rounded, and at least 1.
        norm_max: The largest Euclidean norm of an honest model that is not Hamlet's own: longer ones are refused.
            If not given, 1e15, which only prevents overflow.
        metrics: Further columns of the curve, as a list or by name: `train_loss`, `test_loss`, `function(y, predicted)`
            such as scikit-learn's `f1_score`, or `function(y, outputs)` for the model's raw outputs.
        sample: The number of honest peers that are judged each time. The last round judges all; if peers times
            test rows exceed 2²², only by 64 rows each, to find the worst.
        eval_every: Models are judged every so many rounds, and after the last. If not given, in each of the first 100
            rounds, every tenth up to 1,000, and so on.
        resume: A run to go on from, until `rounds` are done in all. Give the same other arguments as then.
        seed: The seed of everything random, except for the parameters that a network comes with.
        progress: Whether to show progress; if not given, at terminals and in notebooks.

    Raises:
        ValueError: An argument makes no sense; the message says which one, and what could stand there.

    >>> import numpy as np
    >>> def step(parameters, rows, mask):
    ...     X, y = rows
    ...     off = (np.einsum("brf,bf->br", X, parameters) - y) * mask
    ...     return parameters - 0.1 * np.einsum("br,brf->bf", off, X)
    >>> X = np.random.default_rng(1).normal(size=(500, 3))
    >>> run = learn(step, X, X @ [1.0, 2.0, 3.0], start=np.zeros(3), rounds=60,
    ...             predict=lambda parameters, X: parameters @ X.T)
    >>> run.parameters[0].round(1).tolist()
    [1.0, 2.0, 3.0]
    """
    given = {name: value for name, value in locals().items() if value is not None}
    if algorithm == "fedbuff":
        given.setdefault("asynchronous", True)
    elif not asynchronous:
        given.pop("asynchronous", None)
    if seconds is None:
        given.setdefault("rounds", 400)
    arguments.check_model(given, is_network(model))
    arguments.check_run(given)
    if "asynchronous" in given and isinstance(algorithm, str):
        given.setdefault("staleness", getattr(resume, "settings", {}).get("staleness", "normalised"))
    return Experiment(given).run()
