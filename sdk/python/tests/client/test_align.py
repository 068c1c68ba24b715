"""Limits that follow the calendar."""

import time

import pytest

from leased import Invalid, Limit

DAY = 86400
ZONES = {None: 0, "Asia/Tokyo": 9, "Etc/GMT+5": -5}


def ends_at_midnight(decision, hours):
    return (time.time() + decision.reset + hours * 3600 + 300) % DAY < 600


@pytest.mark.parametrize("inline", [False, True])
def test_a_window_ends_at_midnight_in_its_zone(client, name, inline):
    for zone, hours in ZONES.items():
        limit = Limit(amount=5, align="day", zone=zone)
        options = {"inline": limit} if inline else {"limits": [limit]}
        decision = client.budget(name if inline else f"{name}-{hours}", **options).decide()
        assert decision.remaining == 4 and ends_at_midnight(decision, hours)


def test_update_finds_an_aligned_limit(client, name):
    tokyo = Limit(amount=5, align="day", zone="Asia/Tokyo")
    api = client.budget(name, limits=[tokyo, Limit(amount=50, align="month")])
    api.update(limits=[Limit(amount=6, align="day"), Limit(amount=60, align="month")])
    assert [x.limit for x in api.status().limits] == [6, 60]
    assert ends_at_midnight(api.status().limits[0], 9)
    api.update(limits=[Limit(amount=7, align="day", zone="UTC")])
    assert ends_at_midnight(api.status().limits[0], 0)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"align": "year"}, "align: is 'year', must be one of minute, hour, day, week, month"),
        ({"align": ["day"]}, "align: is"),
        ({"align": "day", "per": 60}, "per: is 60, must be omitted"),
        ({"align": "day", "kind": "sliding"}, "kind: is 'sliding', must be 'window'"),
        ({"align": "day", "zone": ""}, "zone: is '', must be a time zone"),
        ({"zone": "UTC"}, "zone: is 'UTC', must be omitted without align"),
    ],
)
def test_invalid_alignments(fields, message):
    with pytest.raises(Invalid, match=message):
        Limit(amount=1, **fields)


def test_an_unknown_zone_is_named(client, name):
    limit = Limit(amount=1, align="day", zone="Mars/Olympus")
    for options in {"inline": limit}, {"limits": [limit]}:
        with pytest.raises(Invalid, match="Mars/Olympus"):
            client.budget(name, **options).decide()
