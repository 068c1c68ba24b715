import hashlib
import json
from pathlib import Path
from urllib.parse import unquote

import pytest

from leased import Invalid, keys
from leased._middleware import new_request

VECTORS = json.loads((Path(__file__).parents[3] / "keys.json").read_text(encoding="utf-8"))


def derive(key, *headers, address="192.0.2.1", path="/"):
    return keys.derive(key, new_request("GET", path, headers, address, {}))


def digest(data):
    return "%" + hashlib.sha256(data).hexdigest()[:32]


@pytest.mark.parametrize(
    ("hops", "address", "forwarded", "want"),
    [
        (0, "192.0.2.1", [b"198.51.100.1"], "192.0.2.1"),
        (0, "2001:DB8:1:2:3:4:5:6", [], "2001:db8:1:2::/64"),
        (0, "::ffff:192.0.2.7", [], "192.0.2.7"),
        (0, "fe80::1%eth0", [], "fe80::/64"),
        (1, "", [b"forged, 198.51.100.1"], "198.51.100.1"),
        (2, "", [b"forged, 198.51.100.1", b"192.0.2.9"], "198.51.100.1"),
        (3, "", [b"198.51.100.1"], "198.51.100.1"),
        (1, "", [b"198.51.100.1:4711"], "198.51.100.1"),
        (1, "", [b"[2001:db8::1]:4711"], "2001:db8::/64"),
        (1, "", [b"[2001:db8::1]"], "2001:db8::/64"),
    ],
)
def test_client_ip(hops, address, forwarded, want):
    headers = [("X-Forwarded-For", value) for value in forwarded]
    assert derive(keys.client_ip(hops), *headers, address=address) == want


@pytest.mark.parametrize("value", [b"", b"unknown", b"1.2.3", b"01.2.3.4", b"[]:1", b"\xff"])
def test_client_ip_rejects_other_text(value):
    with pytest.raises(keys.InvalidKey, match="must be an IP address"):
        derive(keys.client_ip(1), ("x-forwarded-for", value))


@pytest.mark.parametrize("value", [b"%abc", b"a" * 257, "é".encode() * 129, b"a\tb", b"\xff"])
def test_text_that_is_no_valid_key_is_hashed(value):
    assert derive(keys.header("K"), ("k", value)) == digest(value)


def test_header():
    assert derive(keys.header("K"), ("k", "zoë".encode())) == "zoë"
    assert derive(keys.header("authorization"), ("Authorization", b"s")) == digest(b"s")
    with pytest.raises(keys.InvalidKey, match="occurs 2 times"):
        derive(keys.header("K"), ("k", b"a"), ("K", b"b"))
    with pytest.raises(keys.NoKey):
        derive(keys.header("K"), ("k", b""))


@pytest.mark.parametrize("path", ["/a/b", "//a//b/", "/../a/./c/../b"])
def test_a_path_has_one_form(path):
    assert derive(keys.path(), path=path) == "/a/b"


def test_join_is_unambiguous():
    key = keys.join(keys.constant("a|b\\"), keys.method(), keys.host())
    assert derive(key, ("host", b"Example.COM")) == "a\\|b\\\\|GET|example.com"


def test_a_header_cannot_name_the_account_of_an_address():
    key = keys.first_of(keys.header("K"), keys.client_ip())
    assert derive(key) == "%2:192.0.2.1"
    assert derive(key, ("k", b"192.0.2.1")) == "header:192.0.2.1"
    assert derive(key, ("k", b"%2:192.0.2.1")) == digest(b"%2:192.0.2.1")
    long = keys.first_of(lambda _: None, keys.constant("a" * 255))
    assert derive(long) == "%2:" + digest(b"a" * 255)


def test_a_key_function_must_return_text():
    with pytest.raises(TypeError, match="returned int"):
        derive(lambda _: 7)


def request_of(vector):
    headers = [(name, value.encode()) for name, value in vector.get("headers", ())]
    headers += [("Host", vector["host"].encode())] if "host" in vector else []
    path = unquote(vector.get("path", "/"), errors="surrogateescape")
    address = vector.get("remote_addr", "")
    return new_request(vector.get("method", "GET"), path, headers, address, {})


def key_of(source, *arguments):
    arguments = [key_of(*a) if isinstance(a, list) else a for a in arguments]
    return getattr(keys, "client_ip" if source == "ip" else source)(*arguments)


@pytest.mark.parametrize("case", VECTORS["keys"], ids=lambda case: case["name"])
def test_keys_equal_those_of_go(case):
    for vector in case["requests"]:
        try:
            got = keys.derive(key_of(*case["key"]), request_of(vector))
        except keys.NoKey:
            got = "no_key"
        except keys.InvalidKey:
            got = "invalid"
        assert got == case.get("account", case.get("error")), vector


@pytest.mark.parametrize("case", VECTORS["exemptions"], ids=lambda case: case["name"])
def test_exemptions_equal_those_of_go(case):
    exempt = keys.Exempt(**case["rule"])
    for vector in case["exempt"] + case["limited"]:
        assert exempt(request_of(vector)) == (vector in case["exempt"]), vector


@pytest.mark.parametrize(
    "options",
    [
        {"networks": ["10.0.0.0/33"]},
        {"paths": "/health"},
        {"paths": ["health"]},
        {"paths": ["/a*"]},
        {"paths": ["/a/../b"]},
        {"methods": ["options"]},
        {"trusted_hops": -1},
    ],
)
def test_invalid_exemptions(options):
    with pytest.raises(Invalid, match=next(iter(options))):
        keys.Exempt(**options)
