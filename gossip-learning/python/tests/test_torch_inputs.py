"""Networks of several inputs, and of outputs too large to hold for all test rows."""

from collections import UserDict
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch import Tensor, nn
from torch.utils.data import StackDataset

import hamlet

DRAWS = np.random.default_rng(1)
TOKENS = DRAWS.integers(10, size=(300, 6))
MASK = np.eye(6, dtype=bool)[DRAWS.integers(6, size=300)]
# Only the mask tells which token counts.
Y = TOKENS[MASK] % 2
ROWS = {"input_ids": TOKENS, "attention_mask": MASK}


class Masked(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        torch.manual_seed(1)
        self.scores = nn.Embedding(10, 2)

    def forward(self, input_ids: Tensor, attention_mask: Tensor) -> Any:
        return {"logits": self.scores(input_ids).masked_fill(~attention_mask[..., None], 0).sum(1)}


def test_a_network_gets_its_inputs_by_name(tmp_path: Path) -> None:
    net, tensors = Masked(), {key: torch.from_numpy(one) for key, one in ROWS.items()}
    options: Any = {"peers": 5, "rounds": 20, "optimizer": torch.optim.Adam(net.parameters(), 0.2), "test": (ROWS, Y)}
    run = hamlet.learn(net, UserDict({key: one.tolist() for key, one in ROWS.items()}), Y, **options)
    assert run.error == 0 and (run.model()(**tensors)["logits"].argmax(1).numpy() == Y).all()
    assert (hamlet.learn(net, StackDataset(**tensors, labels=Y), **options).parameters == run.parameters).all()
    run.save(tmp_path / "run")
    assert (hamlet.load(tmp_path / "run", net).predict(dict(reversed(ROWS.items()))) == Y).all()


def test_a_trigger_gets_the_inputs_by_name() -> None:
    backdoor = hamlet.Backdoor(lambda rows: rows | {"input_ids": rows["input_ids"] | 1}, target=1)
    run = hamlet.learn(Masked(), ROWS, Y, peers=5, rounds=20, lr=5, byzantine=0.2, attack=backdoor)
    assert run.curve["backdoor_success"].iloc[-1] == 1


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"input_ids": [[1], [1, 2]]}, "its rows differ in length: pad them"),
        ({"input_ids": TOKENS[:9]}, r"has the shape \(9, 6\), not \(300, 6\)"),
        ({"input_ids": TOKENS << 30}, "whole numbers up to"),
        ({"token_type_ids": TOKENS}, "unexpected keyword argument 'token_type_ids'"),
    ],
)
def test_wrong_inputs_are_named(change: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        hamlet.learn(Masked(), ROWS | change, Y, peers=5, rounds=1)


def test_judging_holds_no_larger_outputs_for_more_rows_or_words() -> None:
    def largest(rows: int, words: int) -> int:
        net, sizes = nn.Sequential(nn.Embedding(words, 2), nn.Linear(2, words)), []
        net.register_forward_hook(lambda _, __, out: sizes.append(out.numel()))
        test = np.resize(TOKENS, (rows, 6))
        hamlet.learn(net, TOKENS[:4], TOKENS[:4], test=(test, test), peers=1, rounds=1, metrics=["test_loss"])
        return int(max(sizes))

    assert max(largest(4000, 500), largest(400, 5000)) <= 1.3 * largest(400, 500)
