"""Pickling for the result of `budget.limit(function)`."""

import functools
import sys
from collections.abc import Callable
from types import MethodType
from typing import Any

Function = Callable[..., Any]


def picklable(wrapper: Function, function: Function, rebuild: Callable[[], Function]) -> Function:
    """Return a form of `wrapper` that can be pickled although its name refers to `function`."""
    if isinstance(function, functools.partial | MethodType | _Wrapper) or _is_importable(function):
        return functools.wraps(function)(_Wrapper(wrapper, rebuild))
    return wrapper  # with the @ syntax, pickle finds it by name


class _Wrapper:
    # functools.wraps copies __dict__, which must not replace these fields in a nested wrapper.
    __slots__ = ("__dict__", "__weakref__", "_call", "_rebuild")

    def __init__(self, call: Function, rebuild: Callable[[], Function]) -> None:
        self._call, self._rebuild = call, rebuild

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._call(*args, **kwargs)

    def __get__(self, instance: object, owner: type | None = None) -> Function:
        return self if instance is None else MethodType(self, instance)

    def __reduce__(self) -> str | tuple[Any, ...]:
        return self._call.__qualname__ if _is_importable(self) else (self._rebuild, ())


def _is_importable(function: Function) -> bool:
    found: object = sys.modules.get(getattr(function, "__module__", ""))
    for name in getattr(function, "__qualname__", "").split("."):
        found = getattr(found, name, None)
    return found is function
