"""Client for leased, a distributed rate limiter. It calls the HTTP API of `leased agent`."""

from ._budget import AsyncBudget
from ._client import AsyncClient, Budget, Check, Client, Reservation, Slot
from ._errors import (
    Blocked,
    Denied,
    Invalid,
    LeasedError,
    Overloaded,
    SlotLost,
    TooLarge,
    Unauthorized,
    Unavailable,
    UnknownBudget,
)
from ._holds import AsyncReservation, AsyncSlot
from ._limits import Limit
from ._llm import model_family
from ._results import Cost, Decision, Event, LimitStatus, Status
from ._usage import usage_of

__all__ = [
    "AsyncBudget",
    "AsyncClient",
    "AsyncReservation",
    "AsyncSlot",
    "Blocked",
    "Budget",
    "Check",
    "Client",
    "Cost",
    "Decision",
    "Denied",
    "Event",
    "Invalid",
    "LeasedError",
    "Limit",
    "LimitStatus",
    "Overloaded",
    "Reservation",
    "Slot",
    "SlotLost",
    "Status",
    "TooLarge",
    "Unauthorized",
    "Unavailable",
    "UnknownBudget",
    "model_family",
    "usage_of",
]
