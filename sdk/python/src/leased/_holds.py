"""Reservations and slots: what a caller holds between two requests."""

import contextlib
import os
from collections.abc import Mapping
from time import monotonic
from typing import Any, TypeVar

from ._errors import Invalid, LeasedError, SlotLost, Unavailable, denial
from ._http import is_network_error
from ._limits import SPLIT_TOKENS, TOKENS, parse_cost, with_total
from ._results import Cost, Decision
from ._session import Session, log
from ._transport import Request, Retry
from ._usage import CACHE_TOKENS, is_response, usage_of

CLEANUP_TIMEOUT = 1.0
"""The seconds by which a cleanup may delay a cancellation."""
SILENCE_TIMEOUT = 15.0
"""The seconds without a heartbeat after which a slot is lost. The agent sends one every 5 s."""

_GONE = ("unknown_id", "expired", "settled")

H = TypeVar("H", bound="Hold")


class Hold:
    """The life cycle that reservations and slots share."""

    decision: Decision
    """The decision that admitted the caller."""
    waited: float
    """The seconds that admission took."""
    id: str | None
    """The id in the HTTP API. It is None after failing open."""

    def __init__(
        self, session: Session, path: str, body: dict[str, Any], retry: Retry, timeout: float | None
    ) -> None:
        self._session, self._timeout = session, timeout
        self._request = session.request(path, body, retry, timeout)
        self._pid = 0
        self._open = False
        self._lost: str | None = None
        self.id = None

    def __getstate__(self) -> dict[str, Any]:
        if self._open:
            raise TypeError("cannot pickle an open reservation or slot: pickle its budget instead")
        return self.__dict__

    async def acquire(self: H) -> H:
        """Wait for admission without a `with` block. It raises Denied after the timeout."""
        if self._pid:
            raise Invalid("a reservation or slot can be acquired only once")
        self._pid, started, unsent = os.getpid(), monotonic(), self._request
        request = self._session.request(unsent.path, unsent.body, unsent.retry, self._timeout)
        self._request, request.serves_others = request, unsent.serves_others
        request.tag, request.prepare = unsent.tag, unsent.prepare
        request.check_caller = unsent.check_caller
        try:
            self.decision, self.id = await self._session.admit(request)
            if not self.decision.allowed:
                raise denial(self.decision)
            self.waited, self._open = monotonic() - started, True
            if self.id is None:
                request.close()
            return self
        except BaseException as error:
            # The agent may have admitted the request, although the caller will not proceed.
            if "id" in request.body and request.endpoint and not isinstance(error, GeneratorExit):
                prefix = "local:" if "local" in request.body else ""
                await self._clean_up("/v1/release", {"id": prefix + request.body["id"]})
            else:
                request.close()
            raise

    def check(self) -> None:
        """Raise SlotLost if the caller no longer holds its slot. It does not block."""
        connection = self._request.connection
        if not self._open:
            raise SlotLost(self._lost or "the slot is not held")
        if self._pid != os.getpid():
            raise SlotLost("the slot belongs to the parent process")
        if connection and not self._lost:
            try:
                data = connection.read_available()
            except OSError as error:
                if not is_network_error(error):
                    raise
                self._lost = f"the slot was lost: {error}"
            else:
                if b"{" in data:  # heartbeats are empty lines
                    self._lost = "the agent has ended the slot"
                elif data:
                    connection.used_at = monotonic()
                elif monotonic() - connection.used_at > SILENCE_TIMEOUT:
                    self._lost = f"the agent has been silent for {SILENCE_TIMEOUT:g} seconds"
            if self._lost:
                self._session.emit("slot_lost", self._request.body, error=SlotLost(self._lost))
        if self._lost:
            raise SlotLost(self._lost)

    async def _end(self, path: str, body: dict[str, Any]) -> bool:
        """Settle or release, and report whether the agent has confirmed it."""
        self._open = False
        if self.id is None:
            self._session.fallback.release(self.decision)
            return False
        body["id"] = self.id
        try:
            await self._send(path, body, self._session.transport.timeout)
        except LeasedError as error:
            if not (isinstance(error, Unavailable) or error.code in _GONE):
                self._open = True
                raise
            self._request.close()
            log.warning("budget %r: %s failed: %s", self._session.name, path, error)
            self._session.emit("unavailable", self._request.body, error=error)
            return False
        except GeneratorExit:
            self._request.close()
            raise
        except BaseException:
            await self._clean_up(path, body)
            raise
        self._request.close()
        self._session.transport.wait_queue.poll_now(self._request.body)
        return True

    async def _exit(self, path: str) -> bool:
        """End what is still open after a `with` block. It raises no error of its own."""
        try:
            # A forked child must not end what its parent holds.
            if self._open and self._pid == os.getpid():
                with contextlib.suppress(LeasedError):
                    return await self._end(path, {})
            return False
        finally:
            self._open = False
            self._request.close()

    async def _send(
        self, path: str, body: dict[str, Any], timeout: float, urgent: bool = False
    ) -> None:
        durable = self._request.retry is Retry.ANYWHERE
        request = Request(path, body, Retry.ANYWHERE, monotonic() + timeout, urgent=urgent)
        if not durable:
            request.retry, request.endpoint = Retry.SAME_AGENT, self._request.endpoint
        await self._session.transport.call(request)

    async def _clean_up(self, path: str, body: dict[str, Any]) -> None:
        """Send a last request after an interruption, and then close the connection."""
        transport = self._session.transport
        # The cleanup owns the connection, since it may outlive a caller that is cancelled again.
        connection, self._request.connection = self._request.connection, None

        async def clean_up() -> None:
            try:
                with contextlib.suppress(LeasedError):
                    await self._send(path, body, min(CLEANUP_TIMEOUT, transport.timeout), True)
            finally:
                if connection:
                    connection.close()

        await transport.io.shield(clean_up())


class AsyncSlot(Hold):
    """Slots of a concurrency limit. They are held until their release or the process's end."""

    async def __aenter__(self) -> "AsyncSlot":
        return await self.acquire()

    async def __aexit__(self, *_: object) -> None:
        await self.release()

    async def release(self) -> None:
        """Free the slots. It does nothing if they are not held."""
        await self._exit("/v1/release")


class AsyncReservation(Hold):
    """An estimated cost. If it is neither settled nor cancelled, all of it counts as used."""

    _estimate: Cost | None = None

    async def __aenter__(self) -> "AsyncReservation":
        return await self.acquire()

    async def __aexit__(self, *_: object) -> None:
        if await self._exit("/v1/settle"):
            self._session.emit("settled", self._request.body)

    async def settle(self, used: object = None) -> bool:
        """Report the actual usage: credits, credits by metric, or an LLM provider's response.

        A metric that `used` omits counts as reserved. The result is False if the agent did not
        confirm, in which case the estimate may stay charged. After Invalid, the reservation stays
        open.
        """
        self._require_open()
        usage = None if used is None else self._usage(used)
        confirmed = await self._end("/v1/settle", {} if usage is None else {"used": usage})
        if confirmed:
            self._session.emit("settled", self._request.body, used=usage)
        return confirmed

    async def cancel(self) -> bool:
        """Refund the whole reservation. The result is that of `settle`."""
        self._require_open()
        confirmed = await self._end("/v1/release", {})
        if confirmed:
            self._session.emit("cancelled", self._request.body)
        return confirmed

    def _require_open(self) -> None:
        if not self._pid:
            raise Invalid("the reservation is not acquired: use `with` or acquire()")
        if not self._open:
            raise Invalid("the reservation has already ended", "settled")

    def _usage(self, used: object) -> Cost | None:
        reserved, session = self._request.body.get("cost"), self._session
        if hasattr(used, "__index__") or hasattr(used, "__float__"):
            n = parse_cost("used", used)
            assert isinstance(n, int)
            if not session.declaration:
                return n
            used = {session.declaration.main_metric(n): n}
        names = reserved.keys() if isinstance(reserved, dict) else {self.decision.metric}
        # The counts that are dropped if they were not reserved. The agent validates the others.
        optional = set(TOKENS if session.declaration or "tokens" in names else ["tokens"])
        if not is_response(used, names):
            counts = parse_cost("used", used)
            assert not isinstance(counts, int)
        else:
            counts = usage_of(used)
            optional.update(counts)
        if counts.keys() >= set(CACHE_TOKENS):  # the result of `usage_of`
            optional.update(TOKENS, CACHE_TOKENS)
        given, estimate = counts, self._estimate if isinstance(self._estimate, Mapping) else {}
        if "tokens" not in counts and any(name in counts for name in SPLIT_TOKENS):
            # The estimate supplies a missing half. Without one, the total stays as reserved.
            halves = {k: n for k, n in {**estimate, **counts}.items() if k in SPLIT_TOKENS}
            if len(halves) == 2 or (estimate and "tokens" not in estimate):
                counts = {**counts, "tokens": with_total(halves, session.output_weight)["tokens"]}
        if (r := session.registration) and r.schema:
            counts = r.schema.convert(r.declaration, given, counts, names, estimate)
            optional.update(r.schema.ignored)
        if session.declaration:  # the stored definition may lack a declared metric
            optional.update(filter(session.declaration.has, counts))
        return {k: n for k, n in counts.items() if k in names or k not in optional} or None
