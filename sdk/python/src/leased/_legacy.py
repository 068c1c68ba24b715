"""The errors of 0.4.0 and earlier, whose agents send no `subcode`.

This is the only module that matches the text of an agent's error. Those texts no longer change.
"""

import re

# The first match counts. The last three are requests that only those agents reject.
_SUBCODES = (
    ("unavailable", "shutting down|context canceled|service is closed", "shutting_down"),
    ("overloaded", "too many requests are (waiting|in flight)", "queue_full"),
    ("overloaded", "has not decided in time", "cluster_slow"),
    ("invalid", "cost: is incomplete", "incomplete_cost"),
    ("invalid", "concurrency limit|no slots", "slot_mismatch"),
    ("invalid", "invalid cost", "invalid_cost"),
    ("invalid", "^timeout_ms", "wait_too_long"),
    ("invalid", 'unknown field "first_hit"', "first_hit_unsupported"),
    ("invalid", 'unknown field "(align|zone)"', "align_unsupported"),
)


def legacy_subcode(code: str | None, detail: str) -> str:
    """Return the subcode of an error response that has none."""
    matches = (sub for of, pattern, sub in _SUBCODES if of == code and re.search(pattern, detail))
    return next(matches, "other")


def lacks_local_command(stderr: str) -> bool:
    """Report whether `leased local` has failed because the binary is too old to have it."""
    return "see 'leased --help'" in stderr
