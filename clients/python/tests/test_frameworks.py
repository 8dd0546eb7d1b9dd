"""The client inside the current releases of real frameworks."""

import contextlib
import queue
import re
import signal
import sys
import time
from typing import Annotated

import click
import fastapi
import pytest
import uvicorn

import holdfast
from support.nodes import Operator
from support.processes import PROGRAMS, ServerProcess, free_port, python_environment, run_python
from support.waiting import TIMEOUT, in_thread, until

pytestmark = pytest.mark.release


@pytest.fixture
def app():
    return fastapi.FastAPI()


@pytest.fixture
def post(app):
    """Serves `app` with Uvicorn. The result posts to a path, and returns the status and the body."""
    port = free_port()
    server = uvicorn.Server(uvicorn.Config(app, host="127.0.0.1", port=port, log_config=None))
    serving = in_thread(server.run)
    until(lambda: server.started)
    yield lambda path: Operator(f"http://127.0.0.1:{port}").call("POST", path)
    server.should_exit = True
    serving.result(TIMEOUT)


def test_the_revoked_lock_of_a_fastapi_dependency_passes_on_when_its_def_endpoint_has_ended(
    app, post, url, operator, clock, name, gate, caplog
):
    client = holdfast.AsyncClient(url, ttl=600, timeout=600)
    tokens = queue.SimpleQueue()

    async def locked():
        async with client.lock(name) as lock:
            yield lock

    @app.post("/")
    def endpoint(lock: Annotated[holdfast.AsyncLock, fastapi.Depends(locked)]):
        tokens.put(lock.token)
        gate.wait()

    response = in_thread(post, "/")
    token = tokens.get()
    operator.send("revoke", name)
    clock.advance(300)
    until(lambda: f"lock '{name}' is lost" in caplog.text)
    # AnyIO 4.17 delays the cancellation, and so the response, until the thread has ended. Earlier releases do not.
    _, rejection = operator.call("POST", f"/v1/locks/{name}/acquire", {"waitMs": 1000})
    assert rejection["code"] == "wait_timeout"
    assert [holder["token"] for holder in operator.holders(name)] == [token]

    gate.set()
    assert response.result() == (500, "Internal Server Error")
    operator.acquire(name, waitMs=50_000)
    _, check = operator.call("POST", f"/v1/locks/{name}/check", {"token": token})
    assert check["endedBy"] == "released"


def test_decorated_fastapi_endpoints_keep_their_parameters(app, post, client, url, name):
    async_client = holdfast.AsyncClient(url)

    @app.post("/def")
    @client.lock(f"{name}/def")
    def blocking(count: int):
        return [count, client.current_lock().name]

    @app.post("/async")
    @async_client.lock(f"{name}/async")
    async def asynchronous(count: int):
        return [count, async_client.current_lock().name]

    for kind in "def", "async", "async":
        assert post(f"/{kind}?count=3") == (200, [3, f"{name}/{kind}"])


def test_a_program_that_exits_after_a_cancel_scope_of_anyio_still_releases_its_lock(serve, url, operator, name):
    def forward_slowly(request):
        time.sleep(0.5)
        request.forward(url)

    result = run_python(PROGRAMS / "cancel_scope.py", serve(forward_slowly).url, name)
    assert operator.is_free(name)
    assert result.returncode == 0, result.stderr
    assert "Exception" not in result.stderr


def test_a_click_command_completes_a_run_or_the_client_says_why_it_has_not(client, name, caplog, capsys):
    @click.command()
    def send():
        print("sent")

    with pytest.raises(SystemExit, match="0"):
        client.once(name, "only", lambda _lock: send([]))
    assert client.once(name, "only", lambda _lock: send([], standalone_mode=False)).ran
    assert not client.once(name, "only", lambda _lock: send([], standalone_mode=False)).ran
    assert capsys.readouterr().out == "sent\nsent\n"
    assert len(re.findall(f"run 'only' of job '{name}' is not done.*standalone_mode=False", caplog.text)) == 1


@pytest.mark.parametrize("worker", ["sync", "gevent"])
def test_a_gunicorn_worker_uses_a_client_that_took_a_lock_while_preloading(secure_node, tmp_path, worker):
    """The node requires TLS, because gevent also replaces the `ssl` module."""
    address = f"127.0.0.1:{free_port()}"
    flags = ["--preload", f"--worker-class={worker}", f"--bind={address}"]
    gunicorn = ServerProcess(
        [sys.executable, "-m", "gunicorn", *flags, "preloaded_app:app"],
        log=tmp_path / "gunicorn.log",
        stop_signal=signal.SIGTERM,
        cwd=PROGRAMS,
        env=python_environment() | secure_node.environment | {"HOME": str(tmp_path)},
    )
    with contextlib.closing(gunicorn):
        gunicorn.wait_until(lambda: "Booting worker" in gunicorn.log)
        assert Operator(f"http://{address}").call("POST", "/") == (200, "billing/request")
    assert "Shutting down" in gunicorn.log
