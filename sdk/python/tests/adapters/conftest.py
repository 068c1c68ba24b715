import itertools
import socket

import pytest

_numbers = itertools.count()


@pytest.fixture(scope="session")
def url(start_leased_agent):
    """The endpoint of an agent that the adapters' tests share."""
    hourly = [{"metric": "requests", "amount": 2, "per": "1h"}]
    slots = [{"metric": "requests", "kind": "slots", "amount": 1, "per": "5m"}]
    budgets = [
        {"name": "two", "keyed": True, "limits": hourly},
        {"name": "teams", "key": "{org}/{team}", "limits": hourly},
        {"name": "slot", "keyed": True, "limits": slots},
    ]
    return start_leased_agent(budgets).url


@pytest.fixture
def unique():
    """A key or budget name that no other test uses."""
    return f"test-{next(_numbers)}"


@pytest.fixture
def dead_url():
    """An endpoint that refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"
