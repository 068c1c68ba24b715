import pytest

import leased
from leased._local import redirect_clients
from leased.pytest_plugin import Agent


@pytest.fixture
def leased_budgets(monkeypatch, dead_url):
    # An agent that saw this variable would have no embedded node.
    monkeypatch.setenv("LEASED_ENDPOINTS", dead_url.removeprefix("http://"))
    return "budgets: [{name: api, limits: [{metric: requests, amount: 1, per: 1h}]}]"


def test_the_default_client_uses_the_agent_until_it_stops(leased_agent):
    with leased.Client(retries=0, timeout=60) as client:
        api = client.budget("api")
        assert api.decide()
        assert not api.decide()
        leased_agent.stop()
        with pytest.raises(leased.Unavailable):
            api.peek()


def test_a_failure_to_start_has_the_reason(tmp_path, monkeypatch):
    file = tmp_path / "budgets.yaml"
    file.write_text("budgets: 3")
    with pytest.raises(RuntimeError, match=r"budgets\.yaml:1:10"):
        Agent(file)
    monkeypatch.setenv("LEASED_BIN", str(tmp_path / "absent"))
    with pytest.raises(RuntimeError, match="set LEASED_BIN"):
        Agent()


def test_an_existing_client_forgets_the_previous_agent(leased_agent):
    with leased.Client.local(fail_open=True, retries=0, timeout=60) as client:
        api, other = client.budget("own", rpm=7, overwrite=True), client.budget("other", rpm=1)
        assert api.decide() and other.decide() and not other.decide()
        with Agent() as agent, redirect_clients(str(agent.state_dir)):
            client.budget("own", rpm=3).status()
            assert api.decide().limit == 7
            agent.stop()
            assert other.decide().failed_open
