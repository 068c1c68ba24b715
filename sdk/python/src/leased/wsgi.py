"""Rate limiting middleware for WSGI applications, such as Flask and Django."""

import select
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from ._client import Budget
from ._holds import AsyncSlot
from ._io import run
from ._middleware import Middleware, new_request
from ._middleware import Rule as Rule


class RateLimitMiddleware(Middleware[Callable[[Any, Any], Iterable[bytes]], Budget]):
    """Passes requests within a budget to `app`."""

    _client, _budget_type = "Client", Budget

    def __call__(
        self, environ: dict[str, Any], start_response: Callable[..., Any]
    ) -> Iterable[bytes]:
        """Serve one WSGI request."""
        fields = (
            (name.removeprefix("HTTP_").replace("_", "-"), _bytes(value))
            for name, value in environ.items()
            if name.startswith("HTTP_") or name in ("CONTENT_TYPE", "CONTENT_LENGTH")
        )
        path = _bytes(environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", ""))
        method, address = environ["REQUEST_METHOD"], environ.get("REMOTE_ADDR", "")
        request = new_request(
            method, path.decode(errors="surrogateescape"), fields, address, environ
        )
        admission = run(self._admit(request, lambda: _is_disconnected(environ)))
        admission.stack(environ)
        if status := admission.rejection:
            start_response(f"{status.value} {status.phrase}", list(admission.headers.items()))
            return [] if method == "HEAD" else [admission.body]

        def start_with_headers(status: str, headers: Any, *args: Any, **kwargs: Any) -> Any:
            return start_response(
                status, admission.merge(int(status[:3]), headers), *args, **kwargs
            )

        if admission.slot is None:
            return self.app(environ, start_with_headers)
        try:
            return _BodyWithSlot(self.app(environ, start_with_headers), admission.slot)
        except BaseException:
            run(admission.slot.release())
            raise


class _BodyWithSlot:
    """Holds a slot until the server closes the response, so that streaming counts as work."""

    def __init__(self, body: Iterable[bytes], slot: AsyncSlot) -> None:
        self._body, self._slot = body, slot

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._body)

    def close(self) -> None:
        try:
            if hasattr(self._body, "close"):
                self._body.close()
        finally:
            run(self._slot.release())


def _is_disconnected(environ: dict[str, Any]) -> bool:
    """Report whether the client has closed its connection. WSGI has no standard way to tell."""
    if check := environ.get("waitress.client_disconnected"):
        return bool(check())
    sock = environ.get("gunicorn.socket") or environ.get("werkzeug.socket")
    if sock is None or not hasattr(select, "poll"):
        return False
    poll = select.poll()
    # Unlike a read, Linux's POLLRDHUP also works behind an unread body or TLS.
    poll.register(sock, getattr(select, "POLLRDHUP", select.POLLHUP))
    return bool(poll.poll(0))


def _bytes(value: object) -> bytes:
    """Undo the Latin-1 decoding that WSGI prescribes. Test clients do not always apply it."""
    try:
        return str(value).encode("latin-1")
    except UnicodeEncodeError:
        return str(value).encode(errors="surrogatepass")
