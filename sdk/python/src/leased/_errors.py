"""The exceptions of this package."""

from collections.abc import Mapping
from typing import Any, Literal

from ._results import Decision

Reason = Literal["unreachable", "cluster", "lost", "overloaded"]


class LeasedError(Exception):
    """The base class. `code` and `subcode` are those of the HTTP API."""

    code = "error"
    subcode = "other"

    def __init__(self, message: str, code: str | None = None) -> None:
        super().__init__(message)
        if code:
            self.code = code


class Denied(LeasedError):
    """A limit has too few credits. Nothing was charged."""

    code = "denied"

    def __init__(self, message: str, decision: Decision | None = None) -> None:
        super().__init__(message)
        self.decision = Decision(False, code=self.code) if decision is None else decision

    @property
    def retry_after(self) -> float | None:
        """The seconds until a retry can succeed, if that is known."""
        return self.decision.retry_after


class TooLarge(Denied):
    """The cost exceeds the whole limit, so a retry cannot succeed."""

    code = "too_large"


class Blocked(Denied):
    """An operator has blocked the key or the limit."""

    code = "blocked"


class Unavailable(LeasedError):
    """No decision was possible, or its response was lost."""

    code = "unavailable"
    reason: Reason = "cluster"
    """No agent responds ("unreachable"), the agent has no decision from the cluster ("cluster"),
    a connection ended before its response ("lost"), or the error is Overloaded ("overloaded")."""


class Overloaded(Unavailable):
    """This process or the agent is congested. It is no outage, so it never fails open."""

    code = "overloaded"
    reason: Reason = "overloaded"


class Invalid(LeasedError, ValueError):
    """An argument is malformed, or does not fit the budget."""

    code = "invalid"


class UnknownBudget(Invalid):
    """The budget does not exist."""

    code = "unknown_budget"


class Unauthorized(LeasedError):
    """A token or certificate is rejected ("unauthenticated"), or lacks a permission ("forbidden").

    With "forbidden", that may be the agent's own. A proxy's refusal is "unauthenticated". It never
    fails open.
    """

    code = "unauthenticated"


class SlotLost(LeasedError):
    """The caller no longer holds its slot, and must stop its work."""

    code = "expired"


_BY_CODE: dict[str | None, type[LeasedError]] = {
    "unavailable": Unavailable,
    "overloaded": Overloaded,
    "unknown_budget": UnknownBudget,
    "unauthenticated": Unauthorized,
    "forbidden": Unauthorized,
}


def error_for(body: Mapping[str, Any]) -> LeasedError:
    """Return the exception for an error response that is not a denial."""
    code = body.get("code")
    detail = str(body.get("detail", code))
    error = _BY_CODE.get(code, Invalid)(detail, code)
    error.subcode = body.get("subcode") or "other"
    return error


def unavailable(reason: Reason, detail: str, cause: BaseException | None = None) -> Unavailable:
    """Return the exception for a call that got no response."""
    error = Overloaded(detail) if reason == "overloaded" else Unavailable(detail)
    error.reason, error.__cause__ = reason, cause
    return error


def denial(decision: Decision) -> Denied:
    """Return the exception for a decision that is not allowed."""
    kind = {"too_large": TooLarge, "blocked": Blocked}.get(decision.code or "", Denied)
    return kind(decision.detail or "denied", decision)
