"""Rows and labels from a `Dataset` or a `DataLoader`."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from typing import Any

import numpy as np
import torch
from torch.utils.data import DataLoader, IterableDataset, RandomSampler, SequentialSampler

from hamlet.data import Array, plain
from hamlet.nets.draws import forked


def read(source: Any, name: str, seed: int) -> tuple[Any, Array]:
    """All rows and labels, in the order of the data set. They are read once."""
    is_loader = isinstance(source, DataLoader)
    dataset = source.dataset if is_loader else source
    collate = source.collate_fn if is_loader and source.batch_size is not None else None
    if is_loader:
        _check(source, name)
    with forked(seed, torch.device("cpu")):
        batches = [_pair(batch, name) for batch in DataLoader(dataset, batch_size=256, collate_fn=collate)]
        if not batches:
            raise ValueError(f"{name} has no rows")
        if not isinstance(dataset, IterableDataset):
            again, _ = _pair(next(iter(DataLoader(dataset, batch_size=256, collate_fn=collate))), name)
            if not all(np.array_equal(one, batches[0][0][key], equal_nan=True) for key, one in again.items()):
                problem = f"{name} returns other rows each time, and is read only once"
                warnings.warn(f"{problem}: move random transforms into the network, for training mode", stacklevel=4)
    try:
        X = {key: np.concatenate([inputs[key] for inputs, _ in batches]) for key in batches[0][0]}
        y = np.concatenate([labels for _, labels in batches])
    except ValueError as problem:
        raise ValueError(f"{name}: its rows differ in shape ({problem}): pad them to one") from None
    return X.get(None, X), y


def _pair(batch: Any, name: str) -> tuple[dict[str | None, Array], Array]:
    """The inputs of a batch by their names, a single one under None; and its labels."""
    if isinstance(batch, Mapping) and (label := next((key for key in ("labels", "label") if key in batch), None)):
        batch = {key: one for key, one in batch.items() if key != label}, batch[label]
    if not (isinstance(batch, tuple | list) and len(batch) == 2):
        raise ValueError(f"{name}: invalid items: expected (row, label), or a dictionary with 'labels'")
    inputs = batch[0] if isinstance(batch[0], Mapping) else {None: batch[0]}
    # A DataLoader turns rows that are lists into a list of columns.
    if any(isinstance(one, list) and isinstance(one[0], torch.Tensor) for one in inputs.values()):
        raise ValueError(f"{name}: its rows are lists or tuples: let it return tensors, several in a dictionary")
    return {key: plain(one) for key, one in inputs.items()}, plain(batch[1])


def batching(source: Any) -> dict[str, Any]:
    """The arguments of `hamlet.learn` that a `DataLoader` stands for."""
    if not isinstance(source, DataLoader) or source.batch_size is None:
        return {}
    return {"batch_size": source.batch_size, "shuffle": isinstance(source.sampler, RandomSampler)}


def _check(loader: DataLoader[Any], name: str) -> None:
    sampler = loader.sampler
    is_plain = isinstance(loader.dataset, IterableDataset) or type(sampler) is SequentialSampler
    if type(sampler) is RandomSampler:
        is_plain = not sampler.replacement and sampler.num_samples == len(sampler.data_source)
    if not is_plain or (loader.batch_size is None and loader.batch_sampler is not None):
        raise ValueError(f"{name}: peers draw their own batches, without its sampler: choose rows by deal= or a Subset")
    if loader.drop_last:
        raise ValueError(f"{name}: peers learn from all their rows, and some have few: leave drop_last out")
