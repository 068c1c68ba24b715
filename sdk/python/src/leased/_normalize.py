"""One form for the spellings that HTTP treats as equal, as in Go's internal/accountkey.

Text has the bytes of a request, decoded as UTF-8 with "surrogateescape".
"""

import base64
import ipaddress
import re
from collections.abc import Sequence
from urllib.parse import unquote_to_bytes

Address = ipaddress.IPv4Address | ipaddress.IPv6Address

WHITESPACE = " \t"
TOKEN = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")

_IRREGULAR_SCHEMES = {
    scheme.lower(): scheme
    for scheme in (
        *("ApiKey", "AWS", "AWS4-HMAC-SHA256", "DPoP", "GenieKey", "GNAP", "HMAC", "HMAC-SHA256"),
        *("HOBA", "JWT", "NTLM", "OAuth", "PrivateToken", "SCRAM-SHA-1", "SCRAM-SHA-256"),
        *("SharedAccessSignature", "SharedKey", "SSWS", "vapid"),
    )
}
_SCHEME = re.compile(r"([^ \t]*)[ \t]+(.*)", re.DOTALL)
_BASE64 = re.compile(r"[A-Za-z0-9+/]*")
_ADDRESS_WITH_PORT = re.compile(r"\[(.*)\]:[0-9]+|([^:]*):[0-9]+")
_HOST = re.compile(r"\[[^]]*\]|[^:]*")
_NETWORK = re.compile(r"[0-9A-Fa-f]*[.:][0-9A-Fa-f.:]*(/(0|[1-9][0-9]*))?")
_ADDRESS_HEADER = re.compile(
    r"(^|[-_])((client|real|remote)?(ip|ipv4|ipv6|addr|address)|forwarded[-_]for)($|[-_])", re.I
)
_BACKSLASH = re.compile(rb"\\([0-3][0-7][0-7]|.)", re.DOTALL)
_LAX_SEPARATOR = "[ \t,]"  # ends a cookie for some parsers, although RFC 6265 has only ";"


def to_bytes(text: str) -> bytes:
    """Return the original bytes of a header or path."""
    try:
        return text.encode(errors="surrogateescape")
    except UnicodeEncodeError:
        return text.encode(errors="surrogatepass")


def _percent_decode(data: bytes) -> str:
    return unquote_to_bytes(data).decode(errors="surrogateescape")


def cut_scheme(value: str) -> tuple[str, str]:
    """Split credentials. A value of one word has no scheme."""
    match = _SCHEME.fullmatch(value)
    return (match[1], match[2]) if match else ("", value)


def credentials(value: str) -> str:
    """Return the usual spelling of the scheme, one space and the rest (RFC 9110, section 11.4)."""
    scheme, rest = cut_scheme(value)
    if not scheme:
        return value
    if TOKEN.fullmatch(scheme):
        capitalized = "-".join(word.capitalize() for word in scheme.split("-"))
        scheme = _IRREGULAR_SCHEMES.get(scheme.lower(), capitalized)
    return f"{scheme} {_basic(rest) if scheme == 'Basic' else rest}"


def _basic(text: str) -> str:
    """Encode user:password again, because decoders ignore unused bits and accept any padding."""
    digits = text.rstrip("=")
    if not _BASE64.fullmatch(digits):
        return text
    try:
        decoded = base64.b64decode(digits + "==")
        return base64.b64encode(decoded).decode() if ":" in decoded.decode() else text
    except ValueError:
        return text


def parse_address(text: str) -> Address | None:
    """Parse an address that may have brackets, a zone and a port. IPv4-mapped becomes IPv4."""
    text = text.strip(WHITESPACE)
    with_port = _ADDRESS_WITH_PORT.fullmatch(text)
    try:
        address = ipaddress.ip_address(
            with_port[1] or with_port[2] or "" if with_port else text.strip("[]")
        )
    except ValueError:
        return None
    if isinstance(address, ipaddress.IPv4Address):
        return address
    return address.ipv4_mapped or ipaddress.IPv6Address(int(address))


def forwarded_for(headers: Sequence[str], hops: int) -> tuple[str, bool]:
    """Return the entry that is `hops` from the end, or else the first, and whether it exists."""
    entries = ",".join(headers).split(",")
    return entries[max(0, len(entries) - hops)].strip(WHITESPACE), len(entries) >= hops


def host(text: str) -> str:
    """Return a host's name, marked if it would name an address's account."""
    name = _host_name(text)
    return "host:" + name if _has_address(name) else name


def _host_name(text: str) -> str:
    """Return a host in lower case, without a trailing dot and without the port."""
    name = text.strip(WHITESPACE).lower()
    if "/" in name or not _is_network(name):  # an IPv6 address without brackets has no port
        name = _HOST.findall(name)[0].strip(WHITESPACE)
    if "/" in name:
        return name
    if not name.startswith("["):
        return _percent_decode(to_bytes(name)).lower().rstrip(".")
    if address := parse_address(name):
        return str(address) if address.version == 4 else f"[{address}]"
    return name


def _is_network(text: str) -> bool:
    try:
        return bool(_NETWORK.fullmatch(text) and ipaddress.ip_network(text, strict=False))
    except ValueError:
        return False


def _has_address(value: str) -> bool:
    return any(map(_is_network, value.split("|")))


def header_value(name: str, value: str) -> str:
    """Mark a value that would name an address's account, unless the header is for addresses."""
    if _has_address(value) and not _ADDRESS_HEADER.search(name):
        return "header:" + value
    return value


def cookies(header: str) -> str:
    """Return a Cookie header with its cookies sorted and without quotes."""
    pairs = set()
    for pair in header.split(";"):
        if "=" in pair:
            name, value = _cut_cookie(pair)
            pair = f"{name}={_unquote(value)}"
        pairs.add(pair.strip(WHITESPACE))
    return "; ".join(sorted(pairs - {""}, key=to_bytes))


def find_cookie(headers: Sequence[str], name: str) -> str:
    """Return the decoded value of a cookie, or "".

    It raises ValueError if parsers can disagree on the value, because the application might then
    use another one than the limiter.
    """
    hidden, found = re.compile(f"{_LAX_SEPARATOR}{re.escape(name)}[ \t]*="), set()
    for pair in ";".join(headers).split(";"):
        if hidden.search(pair.strip(WHITESPACE)):
            raise ValueError(f"cookie {name} is inside another cookie, must follow a semicolon")
        pair_name, value = _cut_cookie(pair)
        if pair_name != name:
            continue
        inner = _unquote(value)
        if '"' in inner or (inner == value and re.search(_LAX_SEPARATOR, value)):
            raise ValueError(f"cookie {name} has a space, comma or quote, must have none")
        data = to_bytes(inner)
        if inner != value:
            data = _BACKSLASH.sub(lambda m: bytes([int(m[1], 8)]) if m[1][1:] else m[1], data)
        found.add(_percent_decode(data))
    if len(found) > 1:
        raise ValueError(f"cookie {name} has several values, must have one")
    return found.pop() if found else ""


def _cut_cookie(pair: str) -> tuple[str, str]:
    name, _, value = pair.partition("=")
    return name.strip(WHITESPACE), value.strip(WHITESPACE)


def _unquote(value: str) -> str:
    return value[1:-1] if len(value) > 1 and value[0] == value[-1] == '"' else value
