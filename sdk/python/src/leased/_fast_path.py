"""The first attempt of a blocking `decide`, without the layers that only a failure needs.

The fast path applies if a connection is idle and the budget needs no declaration or translation. It
passes any outcome other than a decision to the general path, as the result of its first attempt.
"""

from json.encoder import encode_basestring_ascii
from time import monotonic
from typing import Any

from ._declare import COMPLETE_COST
from ._http import Connection, is_network_error
from ._io import run
from ._results import Decision, parse_decision
from ._session import Session, Template
from ._transport import DENIALS, FirstAttempt, Request, Retry, encode_json


def try_decide(session: Session, cost: int | None, key: str | None) -> Decision | None:
    """Return the decision, or None if the fast path does not apply and nothing was charged."""
    transport, r, template = session.transport, session.registration, session.template
    if not template or template.cost != cost or template.declaration is not session.declaration:
        template = session.template = _template(session, cost)
    if r and (template.metrics != r.matching_costs or r.claims.paused):
        return None
    endpoint = transport.endpoint
    if transport.outage.error or not (connection := endpoint.take_idle()):
        return None
    text = template.json
    text += "}" if key is None else f',"key":{encode_basestring_ascii(key)}}}'
    data = transport.format(endpoint, "/v1/check", COMPLETE_COST if r else "", text)
    connection.sent_at = sent_at = monotonic()
    deadline = sent_at + transport.timeout
    outcome: tuple[bytes, dict[str, Any]] | OSError
    try:
        if not _send(connection, data):
            return None
        body = session.charge(cost, key, None)  # while the agent decides
        connection.prefetch(transport.timeout)
        outcome = head, response = run(connection.receive(deadline))
    except BaseException as error:
        connection.close()
        if not (isinstance(error, OSError) and is_network_error(error)):
            raise
        outcome = error
    else:
        transport.outage.responded(connection.used_at)
        endpoint.put(connection)
        if response["allowed"] or response.get("code") in DENIALS:
            decision = parse_decision(response, head)
            session.fallback.record(body, response.get("on_outage"), decision, sent_at)
            session.failing_open = False
            if session.on_event:
                session.report(body, decision, sent_at)
            return decision
    request = Request("/v1/check", session.charge(cost, key, None), Retry.NOWHERE, deadline)
    request.first_attempt = FirstAttempt(endpoint, sent_at, outcome)
    return run(session.admit(request, sent_at))[0]


def _template(session: Session, cost: int | None) -> Template:
    body = session.charge(cost, None, None)
    metrics = frozenset(body["cost"] if session.declaration else ())
    return Template(cost, session.declaration, metrics, encode_json(body).removesuffix("}"))


def _send(connection: Connection, data: bytes) -> bool:
    """Write a whole request at once, or close the connection. An agent ignores a partial one."""
    try:
        if connection.sock.send(data) == len(data):
            return True
    except OSError as error:
        if not is_network_error(error):
            raise
    connection.close()
    return False
