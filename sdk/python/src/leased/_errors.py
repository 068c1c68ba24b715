"""The exceptions of this package."""

from ._results import Decision


class LeasedError(Exception):
    """The base class. `code` is the error code of the HTTP API."""

    code = "error"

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


class Invalid(LeasedError, ValueError):
    """An argument is malformed, or does not fit the budget."""

    code = "invalid"


class UnknownBudget(Invalid):
    """The budget does not exist."""

    code = "unknown_budget"


class Unauthorized(LeasedError):
    """The token is missing or unknown ("unauthenticated"), or lacks a permission ("forbidden")."""

    code = "unauthenticated"


class SlotLost(LeasedError):
    """The caller no longer holds its slot, and must stop its work."""

    code = "expired"


_BY_CODE: dict[str | None, type[LeasedError]] = {
    "unavailable": Unavailable,
    "overloaded": Unavailable,
    "unknown_budget": UnknownBudget,
    "unauthenticated": Unauthorized,
    "forbidden": Unauthorized,
}


def error_for(code: str | None, detail: str) -> LeasedError:
    """Return the exception for an error response that is not a denial."""
    return _BY_CODE.get(code, Invalid)(detail, code)


def denial(decision: Decision) -> Denied:
    """Return the exception for a decision that is not allowed."""
    kind = {"too_large": TooLarge, "blocked": Blocked}.get(decision.code or "", Denied)
    return kind(decision.detail or "denied", decision)
