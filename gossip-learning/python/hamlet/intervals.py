"""Means over seeds, with their 95 % intervals."""

from __future__ import annotations

import math
from typing import Any

import numpy as np
import pandas as pd


def intervals(groups: Any) -> pd.DataFrame:
    """For each group of values: its `mean`, the number of its `seeds`, and the interval from `low` to `high`."""
    lines = groups.agg(mean="mean", error="sem", seeds="count")
    reach = lines.pop("error") * lines["seeds"].map({count: student(count - 1) for count in set(lines["seeds"])})
    return lines.assign(low=lines["mean"] - reach, high=lines["mean"] + reach)


def student(freedom: int) -> float:
    """The half width, in standard errors, of a 95 % interval by Student's t with so many degrees of freedom.

    >>> [round(student(freedom), 3) for freedom in (1, 2, 9)]
    [12.706, 4.303, 2.262]
    """
    if freedom < 1:
        return math.nan
    # With t = √freedom · tan(angle), the density of the angle is proportional to cos(angle)^(freedom - 1).
    ends = np.linspace(0, np.pi / 2, 10_001)
    mass = np.cumsum(np.cos((ends[1:] + ends[:-1]) / 2) ** (freedom - 1))
    return math.sqrt(freedom) * math.tan(np.interp(0.95 * mass[-1], mass, ends[1:]))
