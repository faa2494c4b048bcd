"""Prints the twenty most frequent words of the last so many seconds. It keeps a count for each second and word."""

import json
import sys
import time
from collections import Counter

from pipe import keep, ranges, state

counts = Counter(state())
for lines in ranges():
    records = map(json.loads, lines)
    new = Counter(f"{it['unix_ms'] // 1000} {word}" for it in records for word in it["value"].split())
    counts.update(new)
    changed, words, oldest = set(new), Counter[str](), time.time() - int(sys.argv[1])
    for key in list(counts):
        second, word = key.split()
        if int(second) >= oldest:
            words[word] += counts[key]
        else:
            del counts[key]
            changed.add(key)
    keep({key: counts.get(key) for key in changed})
    if words or changed:
        print(json.dumps(dict(words.most_common(20))))
