"""The ports on the page about migrating, each run as a program."""

import contextlib
import re
import signal
import subprocess
import sys

import pytest

from support.processes import REPOSITORY, python_environment
from support.waiting import TIMEOUT, until


def port_under(heading, *, timeout):
    page = (REPOSITORY / "docs/reference/migrating.md").read_text()
    [section] = [each for each in page.split("\n## ") if each.startswith(f"{heading}\n")]
    [program] = re.findall(r"(?ms)^```python\n(.*?)^```$", section)
    # A stall of the machine must not end a lease, and Ctrl-C must work even if the tests run in the background.
    setup = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)\n"
    program = program.replace("Client(owner=", f"Client(timeout={timeout}, owner=")
    return setup + re.sub(r"ttl=\d+", "ttl=600", program)


@pytest.fixture
def start(url):
    """A function that starts the port under a heading."""
    with contextlib.ExitStack() as processes:

        def start(heading, *, timeout=15, **variables):
            environment = python_environment() | {"HOLDFAST_ENDPOINTS": url} | variables
            command = [sys.executable, "-u", "-c", port_under(heading, timeout=timeout)]
            process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
            processes.enter_context(process)
            processes.callback(process.kill)
            return process

        yield start


def test_kazoo_workers_see_the_live_members_and_join_again_after_a_loss(start, operator):
    def owners_in_queue():
        return [waiter["owner"] for waiter in operator.queue("invoices")]

    token = operator.acquire("invoices")
    workers = {}
    for name in "abc":
        workers[name] = start("From kazoo", WORKER_NAME=name)
        operator.wait_until_queued("invoices", len(workers))
    members = {name: operator.holders(f"workers/{name}")[0] for name in workers}

    workers["c"].kill()
    for name in "ca":
        operator.call("DELETE", f"/v1/sessions/{members[name]['session']}")
    until(lambda: owners_in_queue() == ["b", "a"])
    operator.send("revoke", "workers/b", token=members["b"]["token"])
    until(lambda: owners_in_queue() == ["a", "b"])
    operator.send("release", "invoices", token=token)

    outputs = {name: workers[name].communicate(timeout=TIMEOUT)[0] for name in "ab"}
    assert "among ['workers/a', 'workers/b']" in outputs["a"]
    for name, output in outputs.items():
        assert re.fullmatch(rf"(joined as workers/{name}\n){{2}}sharing the invoices .*\n", output)
        assert operator.is_free(f"workers/{name}")


def test_a_kazoo_worker_outlasts_an_outage(start, serve, url):
    gateway = serve(lambda request: request.reject(503, "no_leader"))
    worker = start("From kazoo", timeout=1, HOLDFAST_ENDPOINTS=gateway.url, WORKER_NAME="d")
    # The backoffs between this many attempts exceed the client's timeout.
    until(lambda: gateway.methods.count("POST") > 10)
    gateway.respond = lambda request: request.forward(url)
    assert "sharing the invoices" in worker.communicate(timeout=TIMEOUT)[0]
    assert worker.returncode == 0


def test_a_consul_leader_keeps_leading_on_every_tick_until_the_standby_takes_over(start, operator):
    leader = start("From Consul")
    first_tick = leader.stdout.readline()
    standby = start("From Consul")
    operator.wait_until_queued("service/billing/leader")
    assert [leader.stdout.readline(), leader.stdout.readline()] == [first_tick] * 2

    leader.send_signal(signal.SIGINT)
    assert int(standby.stdout.readline().split()[-1]) > int(first_tick.split()[-1])
