"""Prints x, y and the y that least squares over all earlier measurements predicts, then learns from this one."""

from math import isfinite

from pipe import keep, ranges, state

count, mean_x, mean_y, xx, xy = state().get("moments", [0, 0, 0, 0, 0])
for lines in ranges():
    for line in lines:
        x, y = map(float, line.split())
        if not isfinite(x * x + y * y):
            raise ValueError(f"{line!r} would spoil the model")
        if xx > 0:
            print(f"{x:g}\t{y:g}\t{mean_y + xy / xx * (x - mean_x):g}")
        count, step = count + 1, x - mean_x
        mean_x, mean_y = mean_x + step / count, mean_y + (y - mean_y) / count
        xx, xy = xx + step * (x - mean_x), xy + step * (y - mean_y)
    keep({"moments": [count, mean_x, mean_y, xx, xy]})
