"""Prints the new total of each word that came."""

from collections import Counter

from pipe import ranges, state

totals = Counter(state())
for lines in ranges():
    new = Counter(" ".join(lines).split())
    totals.update(new)
    print("".join(f"{word}\t{totals[word]}\n" for word in new), end="")
