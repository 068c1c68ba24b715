"""The clients, and the blocking forms of the asyncio classes."""

import functools
import inspect
import os
from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from ssl import SSLContext
from typing import Any, Concatenate, Generic, Literal, ParamSpec, TypeVar

from ._batch import Batch
from ._budget import AsyncBudget
from ._check_all import MAX_CHECKS, Charges, check_all
from ._context import Context
from ._decorator import LimitDecorator
from ._errors import Invalid
from ._holds import AsyncReservation, AsyncSlot, Hold
from ._io import AsyncIO, BlockingIO, run
from ._limits import Declaration, Limit, expand, inline_fields, outage_fields
from ._local import LocalTransport
from ._results import Cost, Decision, Event
from ._session import Session
from ._transport import DEFAULT_URL, Transport

P = ParamSpec("P")
R = TypeVar("R")
W = TypeVar("W")
B = TypeVar("B")
C = TypeVar("C", bound="_Client[Any]")
H = TypeVar("H", bound="_BlockingHold")


def _wrap(
    method: Callable[Concatenate[Any, P], R], convert: Callable[[R], W]
) -> Callable[Concatenate[Any, P], W]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> W:
        return convert(method(self._inner, *args, **kwargs))

    return call


def _blocking(
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Any, P], R]:
    return _wrap(method, run)


class _BlockingHold:
    def __init__(self, inner: Hold) -> None:
        self._inner = inner

    def acquire(self: H) -> H:
        """Wait for admission without a `with` block. It raises Denied after the timeout."""
        run(self._inner.acquire())
        return self

    def __enter__(self: H) -> H:
        return self.acquire()

    def check(self) -> None:
        """Raise SlotLost if the caller no longer holds its slot. It does not block."""
        self._inner.check()

    @property
    def decision(self) -> Decision:
        """The decision that admitted the caller."""
        return self._inner.decision

    @property
    def waited(self) -> float:
        """The seconds that admission took."""
        return self._inner.waited

    @property
    def id(self) -> str | None:
        """The id in the HTTP API. It is None after failing open."""
        return self._inner.id


class Slot(_BlockingHold):
    """The blocking form of AsyncSlot."""

    __exit__ = _blocking(AsyncSlot.__aexit__)
    release = _blocking(AsyncSlot.release)


class Reservation(_BlockingHold):
    """The blocking form of AsyncReservation."""

    __exit__ = _blocking(AsyncReservation.__aexit__)
    settle = _blocking(AsyncReservation.settle)
    cancel = _blocking(AsyncReservation.cancel)


class Budget(LimitDecorator):
    """The blocking form of AsyncBudget."""

    def __init__(self, session: Session) -> None:
        self._inner = AsyncBudget(session)
        self.name = session.name

    def _async_budget(self) -> AsyncBudget:
        return self._inner

    decide = _blocking(AsyncBudget.decide)
    wait = _blocking(AsyncBudget.wait)
    reserve = _wrap(AsyncBudget.reserve, Reservation)
    slot = _wrap(AsyncBudget.slot, Slot)
    peek = _blocking(AsyncBudget.peek)
    status = _blocking(AsyncBudget.status)
    queue_position = _blocking(AsyncBudget.queue_position)
    reset = _blocking(AsyncBudget.reset)
    update = _blocking(AsyncBudget.update)


@dataclass(frozen=True)
class Check:
    """A check of `decide_all` or `decide_many`: a budget, and the arguments of its `decide`."""

    budget: Budget | AsyncBudget
    cost: Cost | None = None
    _: KW_ONLY
    key: str | None = None
    labels: Mapping[str, str] | None = None


def session_of(budget: Budget | AsyncBudget) -> Session:
    """Return the state behind either form of a budget."""
    return (budget._inner if isinstance(budget, Budget) else budget)._session


def charge_of(check: Check) -> tuple[Session, dict[str, Any]]:
    """Return the budget of a check, and the fields of its request."""
    session = session_of(check.budget)
    return session, session.charge(check.cost, check.key, check.labels)


class _Client(Generic[B]):
    _io: type[BlockingIO]
    _budget: Callable[[Session], B]

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        ssl: SSLContext | None = None,
        timeout: float = 5.0,
        retries: int = 2,
        fail_open: bool = False,
        outage_after: float = 10.0,
        on_event: Callable[[Event], object] | None = None,
    ) -> None:
        """Configure a client. It connects on first use.

        `endpoints` and `token` default to LEASED_URL and LEASED_TOKEN. A call ends `timeout`
        seconds after the time for which it may wait for credits, and tries each endpoint up to
        1 + `retries` times. With `fail_open`, it allows a request during an outage. Calls that wait
        treat `outage_after` seconds without any response as an outage.
        """
        if inspect.iscoroutinefunction(on_event):
            raise Invalid("on_event: is a coroutine function, must be a plain function")
        transport = Transport(
            self._io(), endpoints, token, token_file, ssl, timeout, retries, outage_after
        )
        self._context = Context(transport)
        self._fail_open, self._on_event = fail_open, on_event

    @property
    def _transport(self) -> Transport:
        return self._context.transport

    @classmethod
    def local(
        cls: type[C],
        *,
        timeout: float = 5.0,
        retries: int = 2,
        fail_open: bool = False,
        outage_after: float = 10.0,
        on_event: Callable[[Event], object] | None = None,
    ) -> C:
        """Start or join this user's agent on this host, and return a client of it.

        It blocks until the agent is ready, and raises LeasedError if that cannot start. The agent
        exits when it is idle, and a later call starts it again. LEASED_URL and LEASED_TOKEN are
        ignored. Hosts do not share these limits.
        """
        client = cls(DEFAULT_URL, token="", fail_open=fail_open, on_event=on_event)
        client._context = Context(LocalTransport(client._io(), timeout, retries, outage_after))
        return client

    def budget(
        self,
        name: str,
        *,
        rpm: int | None = None,
        tpm: int | None = None,
        itpm: int | None = None,
        otpm: int | None = None,
        concurrency: int | None = None,
        burst: int | None = None,
        limits: Iterable[Limit] = (),
        keyed: bool | str = False,
        parent: str | None = None,
        weights: Mapping[str, Mapping[str, int]] | None = None,
        unlimited: Sequence[str] = (),
        mode: Literal["leased", "strict", "shadow"] | None = None,
        degraded: Literal["closed", "open"] | Mapping[str, int] | None = None,
        overwrite: bool = False,
        output_weight: float = 1,
        inline: Limit | None = None,
        fail_open: bool | None = None,
    ) -> B:
        """Return a budget, without contacting the agent.

        With limits, the first call creates the budget, or applies the edits of the code. A budget
        that was created in another way needs `overwrite`. `rpm`, `tpm`, `itpm` and `otpm` are
        sliding windows of a minute; `burst` is the most requests of `rpm` that start at once.
        `keyed` is True or a key template. An output token counts as `output_weight` tokens.
        `inline` sends one limit with each request instead of declaring a budget. `mode` and
        `degraded` are those of a budget file, and also apply before any agent has responded.
        """
        if not (isinstance(output_weight, int | float) and 0 <= output_weight <= 1000):
            raise Invalid(f"output_weight: is {output_weight!r}, must be a number in 0..1000")
        all_limits = expand(limits, rpm=rpm, tpm=tpm, itpm=itpm, otpm=otpm, concurrency=concurrency)
        if burst is not None:
            if rpm is None:
                raise Invalid("burst: must be omitted without rpm")
            all_limits[0] = replace(all_limits[0], burst=burst)
        options = {
            "key" if isinstance(keyed, str) else "keyed": keyed,
            "parent": parent,
            "weights": {metric: dict(costs) for metric, costs in (weights or {}).items()},
            "unlimited": list(unlimited),
            **outage_fields(mode, degraded),
        }
        fields = {field: value for field, value in options.items() if value}
        declaration = None
        if all_limits or unlimited:
            if inline is not None:
                raise Invalid("inline: must be omitted if limits are declared")
            declaration = Declaration(all_limits, {"name": name, **fields})
        elif fields or overwrite:
            raise Invalid(f"{next(iter(fields), 'overwrite')}: must be omitted without limits")
        session = Session(
            self._context,
            name,
            declaration,
            overwrite,
            None if inline is None else inline_fields(inline),
            output_weight,
            self._fail_open if fail_open is None else fail_open,
            self._on_event,
        )
        return self._budget(session)

    def _charges(self, checks: Iterable[Check]) -> Charges:
        charges = []
        for i, check in enumerate(checks):
            if not (isinstance(check, Check) and isinstance(check.budget, Budget | AsyncBudget)):
                raise Invalid(f"checks[{i}]: is {check!r:.80}, must be Check(client.budget(...))")
            if session_of(check.budget).transport is not self._transport:
                raise Invalid(f"checks[{i}]: budget {check.budget.name!r} must be of this client")
            try:
                charges.append(charge_of(check))
            except Invalid as error:
                raise Invalid(f"checks[{i}].{error}") from None
        return charges

    async def _decide_all(self, checks: Iterable[Check]) -> Decision:
        charges = self._charges(checks)
        if not 1 <= len(charges) <= MAX_CHECKS:
            raise Invalid(f"checks: has {len(charges)} elements, must have 1..{MAX_CHECKS}")
        return await check_all(charges)


class Client(_Client[Budget]):
    """A blocking client. Threads can share it, and it can be created before a fork."""

    _io = BlockingIO
    _budget = Budget

    def decide_all(self, checks: Iterable[Check]) -> Decision:
        """The blocking form of AsyncClient.decide_all."""
        return run(self._decide_all(checks))

    def decide_many(self, checks: Iterable[Check]) -> list[Decision]:
        """The blocking form of AsyncClient.decide_many."""
        return run(Batch().decide(self._charges(checks)))

    def close(self) -> None:
        """Close the idle connections. A later call connects again."""
        self._context.close()

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncClient(_Client[AsyncBudget]):
    """An asyncio client. Event loops can share it, and it can be created before a fork."""

    _io = AsyncIO
    _budget = AsyncBudget

    async def decide_all(self, checks: Iterable[Check]) -> Decision:
        """Charge 1..16 checks if all are within their limits, and otherwise none.

        The result is the denial with the longest wait, or else the tightest limit. Its `results`
        has one decision for each check.
        """
        return await self._decide_all(checks)

    async def decide_many(self, checks: Iterable[Check]) -> list[Decision]:
        """Decide any number of checks independently, and return their decisions in order.

        A check that fails is not allowed, and has the error's `code` and `detail`. If all checks
        fail, the first error is raised.
        """
        return await Batch().decide(self._charges(checks))

    async def close(self) -> None:
        """Finish the refunds of cancelled calls, and close the idle connections."""
        await self._transport.io.join()
        self._context.close()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
