"""Rate limit keys of HTTP requests, for `leased.asgi` and `leased.wsgi`.

The keys equal those of the Go middleware, so services in both languages can share a budget.
"""

from __future__ import annotations

import hashlib
import ipaddress
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

_MAX_KEY_BYTES = 256
_IPV6_PREFIX = 64  # the smallest network that a subscriber gets
_CONTROL_OR_SURROGATE = re.compile("[\x00-\x1f\x7f-\x9f\ud800-\udfff]")
_WITH_PORT = re.compile(r"\[(.*)\]:\d+|([^:]*):\d+")


class NoKey(Exception):
    """The request lacks what its key is made of. The response is 401."""


class InvalidKey(ValueError):
    """The request's key is malformed. The response is 400."""


@dataclass(frozen=True)
class Request:
    """An HTTP request, as key and cost functions see it."""

    method: str
    path: str
    """The decoded path, without `.`, `..`, and repeated or trailing slashes."""
    headers: Mapping[str, Sequence[str]]
    """The values of each header, by its name in lower case."""
    remote_addr: str
    raw: Mapping[str, Any]
    """The ASGI scope or WSGI environ, with what earlier middleware has added."""


KeyFunc = Callable[[Request], str | None]
"""Derives a key from a request. It returns None or raises NoKey if the request has none."""


@dataclass(frozen=True)
class _ValidKey:
    """A KeyFunc whose results are valid keys already, and must not be escaped again."""

    derive: Callable[[Request], str]

    def __call__(self, request: Request) -> str:
        return self.derive(request)


def derive(key: KeyFunc, request: Request) -> str:
    """Return the valid key that `key` gives a request."""
    text = key(request)
    if text is None:
        raise NoKey("the request has no rate limit key")
    if not isinstance(text, str):
        raise TypeError(f"the key function returned {type(text).__name__}, must return str or None")
    return text if isinstance(key, _ValidKey) else escape(text)


def escape(text: str) -> str:
    """Return `text` if it is a valid key that cannot be taken for a hash, or else its hash."""
    if text[:1] in ("", "%") or _CONTROL_OR_SURROGATE.search(text):
        return _hash(text)
    return text if len(text.encode()) <= _MAX_KEY_BYTES else _hash(text)


def _hash(text: str) -> str:
    try:
        data = text.encode(errors="surrogateescape")  # the original bytes of a header or path
    except UnicodeEncodeError:
        data = text.encode(errors="surrogatepass")
    return "%" + hashlib.sha256(data).hexdigest()[:32]


def header(name: str) -> KeyFunc:
    """A header's value. Authorization and Cookie are hashed, because operators can see keys."""
    lower = name.lower()

    def key(request: Request) -> str:
        values = request.headers.get(lower, ())
        if len(values) > 1:  # the application might use another value than the limiter
            raise InvalidKey(f"header {name} occurs {len(values)} times, must occur once")
        if not values or not values[0]:
            raise NoKey(f"the request has no rate limit key: header {name} is missing")
        return values[0]

    return hashed(key) if lower in ("authorization", "cookie") else key


def client_ip(trusted_hops: int = 0) -> KeyFunc:
    """The client's IPv4 address or IPv6 /64 network.

    `trusted_hops` is the number of proxies that append to X-Forwarded-For. The entries before
    theirs come from the client, and are ignored. With 0, the key is the connection's address.
    """
    if trusted_hops < 0:
        raise ValueError(f"trusted_hops is {trusted_hops}, must be 0 or more")

    def key(request: Request) -> str:
        text, source = request.remote_addr, "the peer's address"
        if trusted_hops:
            hops = ",".join(request.headers.get("x-forwarded-for", ())).split(",")
            text = hops[max(0, len(hops) - trusted_hops)].strip()
            source = "the client address in X-Forwarded-For"
        with_port = _WITH_PORT.fullmatch(text)
        try:
            address = ipaddress.ip_address(
                with_port[1] or with_port[2] or "" if with_port else text.strip("[]")
            )
        except ValueError:
            raise InvalidKey(f"{source} is {text[:64]!r}, must be an IP address") from None
        if isinstance(address, ipaddress.IPv4Address):
            return str(address)
        network = ipaddress.IPv6Network((int(address), _IPV6_PREFIX), strict=False)
        return str(address.ipv4_mapped or network)

    return key


def path() -> KeyFunc:
    """The request's path."""
    return lambda request: request.path


def method() -> KeyFunc:
    """The request's method."""
    return lambda request: request.method


def host() -> KeyFunc:
    """The Host header, in lower case."""
    return lambda request: ",".join(request.headers.get("host", ())).lower()


def constant(text: str) -> KeyFunc:
    """The same key for all requests."""
    return lambda _: text


def hashed(key: KeyFunc) -> KeyFunc:
    """A hash of a key that is a secret."""
    return _ValidKey(lambda request: _hash(derive(key, request)))


def join(*keys: KeyFunc) -> KeyFunc:
    """Several keys, separated by `|`."""
    return lambda request: "|".join(
        derive(key, request).replace("\\", "\\\\").replace("|", "\\|") for key in keys
    )


def first_of(*keys: KeyFunc) -> KeyFunc:
    """The first key that a request has.

    The second starts with `%2:`, and so on, so that no header can name an address's account.
    """

    def first(request: Request) -> str:
        missing = NoKey("the request has no rate limit key")
        for number, key in enumerate(keys, 1):
            try:
                text = derive(key, request)
            except NoKey as error:
                missing = error
                continue
            prefix = f"%{number}:" if number > 1 else ""
            fits = len((prefix + text).encode()) <= _MAX_KEY_BYTES
            return prefix + (text if fits else _hash(text))
        raise missing

    return _ValidKey(first)
