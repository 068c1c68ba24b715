"""Rate limit keys of HTTP requests, for `leased.asgi` and `leased.wsgi`.

The keys equal those of the Go middleware, so services in both languages can share a budget.
"""

from __future__ import annotations

import hashlib
import ipaddress
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from . import _normalize
from ._exempt import Exempt as Exempt

_MAX_KEY_BYTES = 256
_CONTROL_OR_SURROGATE = re.compile("[\x00-\x1f\x7f-\x9f\ud800-\udfff]")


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
    sent_path: str | None = None
    """The decoded path as the application gets it, which is the one to base an exemption on."""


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
    return "%" + hashlib.sha256(_normalize.to_bytes(text)).hexdigest()[:32]


def _only_value(request: Request, name: str) -> str:
    values = request.headers.get(name.lower(), ())
    if len(values) > 1:  # the application might use another value than the limiter
        raise InvalidKey(f"header {name} occurs {len(values)} times, must occur once")
    return values[0].strip(_normalize.WHITESPACE) if values else ""


_NORMALIZERS: dict[str, Callable[[str], str]] = {
    "authorization": _normalize.credentials,
    "proxy-authorization": _normalize.credentials,
    "cookie": _normalize.cookies,
    "host": _normalize.host,
    "x-forwarded-host": _normalize.host,
}


def header(name: str) -> KeyFunc:
    """A header's value. Authorization and Cookie are hashed, because operators can see keys.

    Spellings of credentials, cookies and hosts that HTTP treats as equal have one key. An IP
    address gets the prefix `header:`, unless the header is named for one, like X-Real-IP.
    """
    normalize = _NORMALIZERS.get(name.lower(), partial(_normalize.header_value, name))

    def key(request: Request) -> str:
        if not (value := _only_value(request, name)):
            raise NoKey(f"the request has no rate limit key: header {name} is missing")
        return normalize(value)

    return hashed(key) if name.lower() in ("authorization", "cookie") else key


def bearer() -> KeyFunc:
    """A hash of the bearer token, which equals the key of its Authorization header."""

    def key(request: Request) -> str:
        scheme, token = _normalize.cut_scheme(_only_value(request, "Authorization"))
        if scheme.lower() != "bearer":
            raise NoKey(
                "the request has no rate limit key: header Authorization has no bearer token"
            )
        if " " in token or "\t" in token:  # an application might ignore the second word
            raise InvalidKey("the bearer token has several words, must have one")
        return f"Bearer {token}"

    return hashed(key)


def cookie(name: str) -> KeyFunc:
    """A hash of one cookie's value, without its quotes and percent-encoding."""
    if not _normalize.TOKEN.fullmatch(name):
        raise ValueError(f"the cookie name is {name!r:.64}, must be an HTTP token")

    def key(request: Request) -> str:
        try:
            value = _normalize.find_cookie(request.headers.get("cookie", ()), name)
        except ValueError as error:
            raise InvalidKey(str(error)) from None
        if not value:
            raise NoKey(f"the request has no rate limit key: cookie {name} is missing")
        return value

    return hashed(key)


def client_ip(trusted_hops: int = 0, ipv6_prefix: int = 64) -> KeyFunc:
    """The client's IPv4 address or IPv6 network. A subscriber gets a /64 at least.

    `trusted_hops` is the number of proxies that append to X-Forwarded-For. The entries before
    theirs come from the client, and are ignored. With 0, or if a request has no X-Forwarded-For,
    the key is the connection's address.
    """
    if trusted_hops < 0:
        raise ValueError(f"trusted_hops is {trusted_hops}, must be 0 or more")
    if not (isinstance(ipv6_prefix, int) and 1 <= ipv6_prefix <= 128):
        raise ValueError(f"ipv6_prefix is {ipv6_prefix!r}, must be in 1..128")

    def key(request: Request) -> str:
        text, source = request.remote_addr, "the peer's address"
        forwarded = request.headers.get("x-forwarded-for", ())
        if trusted_hops and (forwarded or not request.remote_addr):
            text, _ = _normalize.forwarded_for(forwarded, trusted_hops)
            source = "the client address in X-Forwarded-For"
        address = _normalize.parse_address(text)
        if address is None:
            raise InvalidKey(f"{source} is {text[:64]!r}, must be an IP address")
        if address.version == 4:
            return str(address)
        return str(ipaddress.IPv6Network((int(address), ipv6_prefix), strict=False))

    return key


def path() -> KeyFunc:
    """The request's path."""
    return lambda request: request.path


def method() -> KeyFunc:
    """The request's method."""
    return lambda request: request.method


def host() -> KeyFunc:
    """The Host header, in lower case, without a trailing dot and without the port.

    An IPv4 address gets the prefix `host:`.
    """
    return lambda request: _normalize.host(",".join(request.headers.get("host", ())))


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

    Each alternative has its own accounts, and the settings of a name apply in all of them.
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
