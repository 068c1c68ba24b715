"""The state that a client shares with its budgets, and how it is pickled."""

from collections.abc import Callable, Hashable
from typing import Any

from ._claims import Claims
from ._declare import Registry
from ._fallback import Fallback
from ._io import ForkSafeLock
from ._local import LocalTransport
from ._transport import Transport

MAX_RESTORED = 32
"""The configurations whose unpickled copies share connections. A worker rarely has two."""


class Context:
    """Only the transport's options are pickled. Equal options give one context in a process."""

    def __init__(self, transport: Transport) -> None:
        self.transport, self.fallback = transport, Fallback()
        self.registry = Registry(Claims(transport.notify))
        if isinstance(transport, LocalTransport):
            transport.on_redirect += self.fallback.clear, self.registry.reset

    def close(self) -> None:
        """Stop the claims, and close the idle connections. A later call resumes both."""
        self.registry.claims.pause()
        self.transport.close()

    def __reduce__(self) -> tuple[Any, ...]:
        return _restore, (type(self.transport.io), *self.transport.constructor())

    def __deepcopy__(self, memo: object) -> "Context":
        return self


_lock = ForkSafeLock()
_restored: dict[Hashable, Context] = {}


def _restore(io: type, create: Callable[..., Transport], options: tuple[Hashable, ...]) -> Context:
    key = io, create, options
    context = _restored.get(key) or Context(create(io(), *options))
    with _lock.held:
        context = _restored[key] = _restored.pop(key, context)
        evicted = _restored.pop(next(iter(_restored))) if len(_restored) > MAX_RESTORED else None
    if evicted:
        evicted.close()
    return context
