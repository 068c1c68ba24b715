"""The decorator that charges a budget for each call of a function."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
import warnings
from collections.abc import AsyncGenerator, Callable, Generator, Mapping
from typing import TYPE_CHECKING, Any, TypedDict, TypeVar, overload

from ._errors import Invalid, LeasedError
from ._holds import AsyncReservation, AsyncSlot
from ._io import run
from ._picklable import picklable
from ._results import Cost
from ._session import DEFAULT_WAIT, log
from ._usage import UsageSum

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ._budget import AsyncBudget

F = TypeVar("F", bound=Callable[..., Any])
Function = Callable[..., Any]


class Options(TypedDict, total=False):
    """The keyword arguments of `limit`."""

    cost: Cost | Callable[..., Cost | None] | None
    key: str | Callable[..., str | None] | None
    labels: Mapping[str, str] | Callable[..., Mapping[str, str] | None] | None
    timeout: float | None
    request: bool | Callable[..., Mapping[str, Any]]
    settle: bool | Callable[[Any], object]


class LimitDecorator:
    """Adds the method `limit` to both forms of a budget."""

    def _async_budget(self) -> AsyncBudget:
        raise NotImplementedError

    @overload
    def limit(self, function: F, /, **options: Unpack[Options]) -> F: ...
    @overload
    def limit(self, /, **options: Unpack[Options]) -> Callable[[F], F]: ...
    def limit(self, function: Any = None, /, **options: Unpack[Options]) -> Any:
        """Decorate a function so that each call waits for credits, and holds the budget's slots.

        `cost`, `key` and `labels` are values, or functions of the call's arguments. With
        `request=True` the agent estimates from the arguments, and with `settle=True`, which is then
        the default, the result settles the cost. Either can be a function that returns the request
        or the usage. A call raises Denied after `timeout`.
        """
        for name in options.keys() - Options.__annotations__.keys():
            raise Invalid(f"option: is {name!r}, must be in {', '.join(Options.__annotations__)}")
        for name in ("request", "settle"):
            if not (isinstance(value := options.get(name, False), bool) or callable(value)):
                raise Invalid(f"{name}: is a {type(value).__name__}, must be a bool or a function")
        if function is None:
            return functools.partial(self.limit, **options)
        if isinstance(function, staticmethod | classmethod):
            return type(function)(self.limit(function.__func__, **options))
        if not callable(function):
            raise Invalid(f"function: is {function!r:.40}, must be callable; pass a cost as cost=")
        budget = self._async_budget()
        wrap = _wrapper_for(function, blocking=budget is not self)
        wrapper = functools.wraps(function)(wrap(function, _Limiter(budget, function, options)))
        if wrap is not _function:  # `inspect` must still recognize coroutines and generators
            return wrapper
        return picklable(wrapper, function, functools.partial(self.limit, function, **options))


class _Limiter:
    """Admits the calls of one function."""

    def __init__(self, budget: AsyncBudget, function: Function, options: Options) -> None:
        self._budget, self._options = budget, options
        self._request = options.get("request", False)
        if self._request is True:
            self._request = functools.partial(_by_name, inspect.signature(function))
        self._settle = options.get("settle", bool(self._request))
        declaration = budget._session.declaration
        self._has_slots = bool(declaration and declaration.slots)
        self._warned = False

    def warn_no_usage(self) -> None:
        """Log the first result from which `settle=True` cannot settle."""
        if self._settle is True and not self._warned:
            self._warned = True
            message = "budget %r: a result has no usage, so the estimate stays charged; see settle="
            log.warning(message, self._budget._session.name)

    async def admit(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> _Call:
        """Wait until a call may start."""
        options: dict[str, Any] = {"timeout": self._options.get("timeout", DEFAULT_WAIT)}
        for name in ("cost", "key", "labels"):
            value = self._options.get(name)
            options[name] = value(*args, **kwargs) if callable(value) else value
        if callable(self._request):
            options["request"] = self._request(*args, **kwargs)
        if self._request or self._settle:
            return _Call(self, await self._budget.reserve(**options).acquire(), self._settle)
        has_slots = self._has_slots or self._budget._session.has_slot_share()
        try:
            return await self._charge(has_slots, options)
        except Invalid as error:  # only the agent knows the stored budget and its parents
            if error.subcode != "slot_mismatch":
                raise
        self._has_slots = not has_slots
        return await self._charge(not has_slots, options)

    async def _charge(self, has_slots: bool, options: dict[str, Any]) -> _Call:
        if not has_slots:
            await self._budget._wait(**options, can_hold=True)
            return _Call(self, None, False)
        cost, declaration = options["cost"], self._budget._session.declaration
        if declaration and not (cost is None or isinstance(cost, Mapping)):
            # A number means what it does in `wait`, and not a number of slots.
            options = {**options, "cost": {declaration.main_metric(cost): cost}}
        return _Call(self, await self._budget.slot(**options).acquire(), False)


class _Call:
    """An admitted call. No failure to settle it costs the caller its result."""

    def __init__(
        self, limiter: _Limiter, hold: AsyncReservation | AsyncSlot | None, settle: bool | Function
    ) -> None:
        self._limiter, self._hold, self._settle = limiter, hold, settle
        self._used: Any = None
        self._sum = UsageSum()

    def observe(self, result: Any) -> Any:
        """Note the usage in a result or in an item of a generator, and return that result."""
        try:
            if callable(self._settle):
                used = self._settle(result)
                self._used = self._used if used is None else used
            elif self._settle:
                self._used = self._sum.add(result) or None
        except Exception:
            log.exception("the usage of a result could not be read")
        return result

    async def settle(self) -> None:
        """Report the usage of a call that has run to its end."""
        if self._used is None:
            self._limiter.warn_no_usage()
        elif isinstance(self._hold, AsyncReservation):
            try:
                await self._hold.settle(self._used)
            except LeasedError as error:
                log.warning("the estimate stays charged: %s", error)

    async def end(self) -> None:
        """Free the slots. A cost that is not settled counts as used."""
        if self._hold:
            await self._hold.__aexit__()


def _by_name(signature: inspect.Signature, /, *args: Any, **kwargs: Any) -> dict[str, Any]:
    bound = signature.bind_partial(*args, **kwargs)
    bound.apply_defaults()
    return {**bound.arguments, **kwargs}


def _wrapper_for(function: Function, blocking: bool) -> Callable[[Function, _Limiter], Function]:
    forms = function, type(function).__call__
    name = getattr(function, "__qualname__", type(function).__name__)
    is_coroutine = any(map(inspect.iscoroutinefunction, forms))
    is_async_generator = any(map(inspect.isasyncgenfunction, forms))
    if blocking:
        if is_coroutine or is_async_generator:
            raise Invalid(f"{name}: is async, so its budget must be of an AsyncClient")
        return _generator if any(map(inspect.isgeneratorfunction, forms)) else _function
    if is_async_generator:
        return _async_generator
    # The providers' SDKs wrap their async methods in plain functions.
    if is_coroutine or inspect.iscoroutinefunction(inspect.unwrap(function)):
        return _coroutine
    raise Invalid(f"{name}: is not async, so its budget must be of a Client")


def _warn_in_event_loop() -> None:
    """Warn instead of raising, because a notebook runs all code in an event loop."""
    with contextlib.suppress(RuntimeError):
        asyncio.get_running_loop()
        message = "waiting for a rate limit blocks the event loop: use AsyncClient, or a thread"
        warnings.warn(message, RuntimeWarning, stacklevel=3)


def _function(function: Function, limiter: _Limiter) -> Function:
    def limited(*args: Any, **kwargs: Any) -> Any:
        _warn_in_event_loop()
        call = run(limiter.admit(args, kwargs))
        try:
            result = call.observe(function(*args, **kwargs))
            run(call.settle())
            return result
        finally:
            run(call.end())

    return limited


def _coroutine(function: Function, limiter: _Limiter) -> Function:
    async def limited(*args: Any, **kwargs: Any) -> Any:
        call = await limiter.admit(args, kwargs)
        try:
            result = call.observe(await function(*args, **kwargs))
            await call.settle()
            return result
        finally:
            await call.end()

    return limited


def _generator(function: Function, limiter: _Limiter) -> Function:
    def limited(*args: Any, **kwargs: Any) -> Generator[Any, Any, Any]:
        _warn_in_event_loop()
        call = run(limiter.admit(args, kwargs))
        try:
            with contextlib.closing(function(*args, **kwargs)) as items:
                item = next(items)
                while True:
                    try:
                        sent = yield call.observe(item)
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        item = items.throw(error)
                    else:
                        item = items.send(sent)
        except StopIteration as stop:
            run(call.settle())
            return stop.value
        finally:
            run(call.end())

    return limited


def _async_generator(function: Function, limiter: _Limiter) -> Function:
    async def limited(*args: Any, **kwargs: Any) -> AsyncGenerator[Any, Any]:
        call = await limiter.admit(args, kwargs)
        try:
            async with contextlib.aclosing(function(*args, **kwargs)) as items:
                item = await anext(items)
                while True:
                    try:
                        sent = yield call.observe(item)
                    except GeneratorExit:
                        raise
                    except BaseException as error:
                        item = await items.athrow(error)
                    else:
                        item = await items.asend(sent)
        except StopAsyncIteration:
            await call.settle()
        finally:
            await call.end()

    return limited
