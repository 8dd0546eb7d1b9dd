"""A fork while the client's own threads open a connection."""

import time

import pytest

from holdfast._base import forks
from support.processes import PROGRAMS, run_python


@pytest.mark.parametrize(
    "step",
    ["socket.getaddrinfo", "ssl.create_default_context", "ssl.SSLContext.wrap_socket", "ssl.SSLSocket.do_handshake"],
)
def test_a_child_inherits_no_mutex_from_a_connection_that_is_being_opened(secure_node, monkeypatch, step):
    for variable, value in secure_node.environment.items():
        monkeypatch.setenv(variable, value)
    result = run_python(PROGRAMS / "fork_while_connecting.py", step)
    assert result.returncode == 0, result.stderr


def test_a_step_that_hangs_delays_only_the_first_fork(monkeypatch):
    with forks.delaying_forks():
        monkeypatch.setattr(forks, "_DELAY_MAX", 0.01)
        forks._wait_for_sections()
        monkeypatch.setattr(time, "sleep", pytest.fail)
        forks._wait_for_sections()
