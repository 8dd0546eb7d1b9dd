"""The program of the table of endings for the blocking Python client."""

import contextlib
import contextvars
import os
import signal
import sys
import threading
import time
from collections.abc import Callable

from events import POLL_INTERVAL, ending, exists, failure, holder, kind_of_work, name, record

import holdfast

type Closable = holdfast.Client | holdfast.Session
type Held = holdfast.Lock | holdfast.Session

terminated = threading.Event()
stopped = threading.Event()


def wait_for(file: str, lock: Held | None = None) -> None:
    while not exists(file) and not (lock and lock.lost.is_set()):
        time.sleep(POLL_INTERVAL)


def start_thread(target: Callable[[], object]) -> None:
    """The thread inherits the context, as every thread does in a free-threaded build."""
    threading.Thread(target=target, daemon=True, context=contextvars.copy_context()).start()


def close_and_stop(closable: Closable) -> None:
    record("incomplete" if closable.close() else "closed")
    closable.wait_closed()
    record("closed")
    stopped.set()


def fail() -> None:
    raise failure


def work(innermost: Closable, lock: Held) -> None:
    def handle_termination() -> None:
        terminated.wait()
        close_and_stop(innermost)

    if ending == "installed-handler":
        start_thread(handle_termination)
    record("started")
    wait_for("end")
    if ending == "exit":
        record("returned")
        stopped.set()
        sys.exit(3)
    if ending == "triggered-handler":
        start_thread(fail)
    if ending == "close":
        innermost.close()
        stopped.set()
    if kind_of_work == "obeys":
        wait_for("unblock", lock)
        if lock.lost.is_set():
            record("stopping")
    wait_for("unblock")
    record("returned")


def start(client: holdfast.Client, innermost: Closable) -> None:
    def hold() -> None:
        with contextlib.suppress(holdfast.ClientClosed), innermost.lock(name) as lock:
            work(innermost, lock)

    match holder:
        case "leader":
            start_thread(lambda: client.lead(name, lambda lock: work(client, lock)))
        case "member":
            start_thread(lambda: client.run_in_session(lambda session: work(client, session), member=name))
        case "schedule":
            client.schedule(name, "@every 1h", lambda lock: work(client, lock), catch_up=3600)
        case "partitions":
            client.partitions(name, 1, lambda lock: work(client, lock))
        case _:
            start_thread(hold)


def serve(client: holdfast.Client, innermost: Closable) -> None:
    def handle_error(hook_arguments: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(hook_arguments)
        close_and_stop(innermost)

    if ending == "triggered-handler":
        threading.excepthook = handle_error
    start(client, innermost)
    wait_for("end")
    if ending == "return":
        return
    if ending in ("error", "unclosed-error"):
        raise failure
    if ending == "other-exit":
        with client.lock(f"other-{os.getpid()}"):
            sys.exit(3)
    stopped.wait()
    if ending == "triggered-handler":
        sys.exit(1)


def main() -> None:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: terminated.set() if ending == "installed-handler" else sys.exit(0))
    client = holdfast.Client(ttl=10)
    if ending == "unclosed-error":
        serve(client, client.open_session() if holder == "session" else client)
    with client, client.session() if holder == "session" else contextlib.nullcontext(client) as innermost:
        serve(client, innermost)
    record("closed")


main()
