"""The requests to which no limit applies. It follows Go's client/admission/exemption."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from ._errors import Invalid
from ._normalize import TOKEN, forwarded_for, parse_address

if TYPE_CHECKING:
    from .keys import Request

# Some servers take a backslash for a slash, cut a segment at a semicolon, decode twice, accept
# overlong UTF-8 or drop control characters, and then resolve the path to a parent directory.
_AMBIGUOUS = re.compile("[\\\\;%\x00-\x1f\x7f-\x9f\ud800-\udfff]|(^|/)[.][.]")
_MAPPED_BITS = 96


class Exempt:
    """The `exempt` option of a middleware. Any one entry makes a request exempt.

    A request whose path or address is open to interpretation is limited.
    """

    def __init__(
        self,
        *,
        networks: Iterable[str] = (),
        paths: Iterable[str] = (),
        methods: Iterable[str] = (),
        trusted_hops: int = 0,
    ) -> None:
        """`paths` are exact, like "/health", or subtrees, like "/static/*".

        `networks` are like "10.0.0.0/8" or "192.0.2.1". `trusted_hops` is that of `client_ip`. With
        0, no request with X-Forwarded-For is in a network: a proxy would exempt all its clients.
        """
        if not (isinstance(trusted_hops, int) and trusted_hops >= 0):
            raise Invalid(f"trusted_hops: is {trusted_hops!r}, must be 0 or more")
        self._hops = trusted_hops
        self._networks = [_network(text) for text in _strings("networks", networks)]
        self._methods, all_paths = _strings("methods", methods), _strings("paths", paths)
        for method in self._methods:
            if not TOKEN.fullmatch(method) or method != method.upper():
                raise Invalid(f"methods: has {method!r:.64}, must be in upper case, like 'OPTIONS'")
        for path in all_paths:
            base = path.removesuffix("/*")
            if not path.startswith("/") or re.search("[*?#]", base) or _AMBIGUOUS.search(base):
                raise Invalid(f"paths: has {path!r:.64}, must be like '/health' or '/static/*'")
        self._paths = {path for path in all_paths if not path.endswith("/*")}
        self._subtrees = [path[:-1] for path in all_paths if path.endswith("/*")]

    def __call__(self, request: Request) -> bool:
        """Report whether the method, the path or the client's address is exempt."""
        # The normalized path will not do: an application may route /api/../health to /api.
        path = request.path if request.sent_path is None else request.sent_path
        return (
            request.method in self._methods
            or path in self._paths
            or any(
                path.startswith(tree) and not _AMBIGUOUS.search(path[len(tree) :])
                for tree in self._subtrees
            )
            or (bool(self._networks) and self._has_client(request))
        )

    def _has_client(self, request: Request) -> bool:
        forwarded = request.headers.get("x-forwarded-for", ())
        text, trusted = request.remote_addr, not forwarded
        if self._hops:
            text, trusted = forwarded_for(forwarded, self._hops)
        address = parse_address(text) if trusted else None
        return address is not None and any(address in network for network in self._networks)


def _strings(field: str, values: Iterable[str]) -> list[str]:
    result = [None] if isinstance(values, str) else list[object](values)
    texts = [text for text in result if isinstance(text, str)]
    if len(texts) != len(result):
        raise Invalid(f"{field}: is {values!r:.64}, must be a list of strings")
    return texts


def _network(text: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
    try:
        network = ipaddress.ip_network(text, strict=False)
    except ValueError:
        message = f"networks: has {text!r:.64}, must be like '10.0.0.0/8' or '192.0.2.1'"
        raise Invalid(message) from None
    if isinstance(network, ipaddress.IPv6Network) and network.network_address.ipv4_mapped:
        bits = network.prefixlen - _MAPPED_BITS
        return ipaddress.IPv4Network((network.network_address.ipv4_mapped, bits))
    return network
