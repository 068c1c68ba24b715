"""TLS, tokens and Unix sockets, against real agents."""

import contextlib
import http.client
import json
import socket
import ssl
import tempfile
from pathlib import Path

import pytest
from client_support import (
    assert_remaining,
    cli,
    cluster_of,
    eventually,
    hourly,
    refusing_url,
    response,
)

import leased

ACCESS = """
clients:
  - {name: ops, operate: true}
  - {name: "*", lease: ["*"], change: ["*"]}
"""


@pytest.fixture(scope="module")
def certs(tmp_path_factory):
    directory = tmp_path_factory.mktemp("tls") / "certs"
    cli("cert", "localhost", "--out", directory)
    return directory


@pytest.fixture(scope="module")
def tls_url(agent, start_leased_agent, certs):
    flags = ["--tls-cert", f"{certs}/localhost/tls.crt", "--tls-key", f"{certs}/localhost/tls.key"]
    flags += ["--tls-ca", f"{certs}/ca/ca.crt", "--endpoints", cluster_of(agent)]
    return start_leased_agent(None, *flags).url.replace("127.0.0.1", "localhost")


def context(certs, with_certificate=True):
    context = ssl.create_default_context(cafile=certs / "ca/ca.crt")
    if with_certificate:
        context.load_cert_chain(certs / "client/tls.crt", certs / "client/tls.key")
    return context


def test_mutual_tls(connect, tls_url, certs, name):
    client = connect(tls_url, ssl=context(certs))
    llm = client.budget(name, limits=hourly(tokens=100), concurrency=1)
    for _ in range(2):
        with llm.reserve(40) as r:
            r.check()
            assert r.settle(10)
    assert_remaining(llm, {"tokens": 80, "concurrency": 1})


def test_tls_verifies_both_sides(connect, tls_url, certs, monkeypatch):
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *a, **k: resolve("127.0.0.1", *a, **k))
    for client, message in [
        (connect(tls_url, retries=0), "CERTIFICATE_VERIFY_FAILED"),
        (connect(tls_url.replace("localhost", "other.invalid"), ssl=context(certs)), "mismatch"),
    ]:
        with pytest.raises(leased.Unauthorized, match=message):
            client.budget("b", fail_open=True).decide()
    anonymous = connect(tls_url, ssl=context(certs, with_certificate=False), retries=0)
    for key in ("a", "a" * 2**24):  # the agent resets the connection while the long one is written
        with pytest.raises(leased.Unauthorized):
            anonymous.budget("b", fail_open=True).decide(labels={"key": key})
    with refusing_url() as url, pytest.raises(leased.Invalid, match="https://"):
        connect(url, ssl=context(certs))


@pytest.mark.parametrize("verify_code", [9, 10, 26])
def test_an_invalid_certificate_is_no_outage(connect, monkeypatch, verify_code):
    async def fail(*_):
        error = ssl.SSLCertVerificationError(1, "certificate verify failed")
        error.verify_code = verify_code  # not yet valid, expired, wrong purpose
        raise error

    monkeypatch.setattr("leased._http.Endpoint.connect", fail)
    with refusing_url() as url:
        api = connect(url, retries=0, fail_open=True).budget("b")
        with pytest.raises(leased.Unauthorized):
            api.decide()


def test_https_to_a_plaintext_agent_is_no_outage(connect, agent):
    client = connect(agent.url.replace("http:", "https:"), fail_open=True, retries=0)
    with pytest.raises(leased.Unauthorized):
        client.budget("b").decide()


def test_http_to_a_tls_agent_is_no_outage(connect, tls_url):
    client = connect(tls_url.replace("https:", "http:"), fail_open=True, retries=0)
    with pytest.raises(leased.Unauthorized, match="https://"):
        client.budget("b").decide()


@pytest.mark.parametrize("text", ["record layer failure", "packet length too long"])
@pytest.mark.parametrize(("method", "outage"), [("do_handshake", False), ("recv", True)])
def test_a_malformed_tls_record_is_an_outage_only_after_the_handshake(
    connect, tls_url, certs, monkeypatch, text, method, outage
):
    def fail(*_):
        raise ssl.SSLError(1, f"[SSL] {text}")

    monkeypatch.setattr(ssl.SSLSocket, method, fail)
    api = connect(tls_url, ssl=context(certs), fail_open=True, retries=0).budget("b")
    with contextlib.nullcontext() if outage else pytest.raises(leased.Unauthorized):
        assert api.decide().failed_open


def test_only_a_majority_of_untrusted_agents_hides_an_outage(connect, serve, tls_url):
    no_cluster = serve(response(503, code="unavailable")).url
    with refusing_url() as refusing:
        for other in (no_cluster, refusing):
            api = connect([tls_url, other], retries=0, fail_open=True).budget("b")
            assert all(api.decide().failed_open for _ in range(3))
            with pytest.raises(leased.Unauthorized):
                connect([tls_url, other, tls_url], retries=0, fail_open=True).budget("b").decide()


def test_each_address_of_a_host_is_tried(connect, agent, name, monkeypatch):
    def getaddrinfo(*_, **__):
        ports = [int(url.rpartition(":")[2]) for url in (refusing, agent.url)]
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", p)) for p in ports]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    with refusing_url() as refusing:
        assert connect("http://localhost", retries=0).budget(name, rpm=5).decide()


@pytest.fixture(scope="module")
def secured(start_leased_agent):
    """The URL of an agent on a Unix socket that requires a token, and the token."""
    with tempfile.TemporaryDirectory() as directory:  # pytest's paths are too long for a socket
        agent = start_leased_agent(None, "--http-listen", f"unix:{directory}/s", "--require-token")
        endpoints = "--endpoints", cluster_of(agent)
        file, token_file = Path(directory, "access.yaml"), Path(directory, "token")
        file.write_text(ACCESS)
        token = cli("access", "token", "ops", *endpoints).strip()
        token_file.write_text(token)
        cli("access", "apply", "-f", file, "--token-file", token_file, *endpoints)
        client = leased.Client(agent.url, token=token, timeout=60)

        def code():
            with pytest.raises(leased.LeasedError) as error:
                client.budget("missing").decide()
            return error.value.code

        eventually(code, "unknown_budget")
        client.close()
        yield agent.url, token


def test_tokens_over_a_unix_socket(connect, secured, name, monkeypatch, tmp_path):
    url, token = secured
    assert url.startswith("unix:///")
    with pytest.raises(leased.Unauthorized):
        connect(url, fail_open=True).budget(name).decide()

    monkeypatch.setenv("LEASED_TOKEN", token)
    jobs = connect(url).budget(name, concurrency=1)
    for _ in range(2):
        with jobs.slot(timeout=60) as slot:
            slot.check()

    file = tmp_path / "token"
    file.write_text("revoked\n")
    jobs = connect(url, token_file=file).budget(name)
    with pytest.raises(leased.Unauthorized):
        jobs.status()
    file.write_text(token + "\n")
    assert_remaining(jobs, {"concurrency": 1})


def test_an_estimate_needs_a_token(connect, secured, name):
    url, token = secured
    request = {"prompt": "abcd", "max_tokens": 5}
    with connect(url, token=token).budget(name, tpm=100).reserve(request=request) as reservation:
        assert reservation.decision.remaining == 94
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.connect(url.removeprefix("unix://"))
        connection.request("POST", f"/v1/estimate?api=chat&budget={name}", json.dumps(request))
        with connection.getresponse() as response:
            assert response.status == 401


def test_an_estimate_fits_the_override_of_a_new_key(observer, agent, name):
    budget = observer.budget(name, tpm=10**6, keyed=True)
    budget.status(key="a")
    cli("key", "set", name, "a", "--limit", "tokens=500", "--endpoints", cluster_of(agent))
    for _ in range(2):
        with budget.reserve(request={"prompt": "abcd"}, key="a") as reservation:
            assert reservation.decision.limit == 500
            reservation.cancel()
