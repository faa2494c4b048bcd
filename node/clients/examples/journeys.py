"""Prints a journey once its person has not moved for five minutes."""

import json
from math import asin, cos, radians, sin, sqrt

from pipe import keep, ranges, state

REST_S = 300
# Smaller steps are noise of the receiver.
STEP_KM = 0.05
EARTH_KM = 6371


def distance_km(one: list[float], other: list[float]) -> float:
    north, east, to_north, to_east = map(radians, one + other)
    haversine = sin((to_north - north) / 2) ** 2 + cos(north) * cos(to_north) * sin((to_east - east) / 2) ** 2
    return 2 * EARTH_KM * asin(sqrt(haversine))


people = state()
for lines in ranges():
    changed = {}
    for line in lines:
        person, time, *degrees = line.split("\t")
        now, place = int(time), [float(part) for part in degrees]
        resting = {"left": now, "moved": now, "place": place, "km": 0}
        last = people.get(person, resting)
        if now - last["moved"] >= REST_S:
            if last["km"]:
                print(
                    json.dumps(
                        {"person": person, "left": last["left"], "came": last["moved"], "km": round(last["km"], 1)}
                    )
                )
            last = resting
        elif now > last["moved"] and (step := distance_km(last["place"], place)) >= STEP_KM:
            last = {**resting, "left": last["left"], "km": last["km"] + step}
        elif now > last["moved"] and not last["km"]:
            last = {**resting, "place": last["place"]}
        people[person] = changed[person] = last
    keep(changed)
