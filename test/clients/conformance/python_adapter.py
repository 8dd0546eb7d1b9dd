"""The adapter for the Python clients. README.md describes the protocol.

Its argument is `blocking` or `asyncio` for an interface of clients/python, or `example` for examples/python.
"""

import asyncio
import contextlib
import ctypes
import json
import os
import queue
import sys
import threading
import time
from concurrent.futures import Future

import holdfast

PLAIN_OPTIONS = {"maxPartitions": "max_partitions", "timeZone": "time_zone", "maxAttempts": "max_attempts"}
DURATION_OPTIONS = {
    "retryMs": "retry_delay",
    "healthyAfterMs": "healthy_after",
    "lockDelayMs": "lock_delay",
    "catchUpMs": "catch_up",
    "drainMs": "drain",
    "jitterMs": "jitter",
    "startDeadlineMs": "start_deadline",
}
EVENT_KINDS = {
    "GrantEvent": "grant",
    "ReleaseEvent": "release",
    "LossEvent": "loss",
    "RenewalLateEvent": "renewal_late",
    "UnreachableEvent": "unreachable",
    "RecoveredEvent": "recovered",
}
STREAM_FEATURES = ("notices", "tryLock", "withLocks", "observe", "watch", "listener")
GROUP_FEATURES = ("runInSession", "setMetadata", "view")


class WorkFailure(Exception):
    code = "work_failed"

    def __str__(self):
        return "the work failed"


def write(**message):
    os.write(1, f"{json.dumps(message)}\n".encode())


def in_thread(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def client_options(start):
    if "environment" in start:
        return {"timeout": start["timeoutMs"] / 1000} if "timeoutMs" in start else {}
    return {"key_file": start["keyFile"]} if "keyFile" in start else {"key": start.get("key")}


def shift_clock(seconds):
    read = time.time
    time.time = lambda: read() + seconds


def hold_gil(seconds, *, each):
    """Makes C calls that keep the GIL. They sleep, so that they take no CPU time from other cases."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        ctypes.PyDLL(None).usleep(round(each * 1_000_000))


def holders_in(lock):
    return [{"token": each.token, "sequence": each.sequence, "metadata": each.metadata} for each in lock.holders]


def viewed(holder):
    return {"lock": holder.lock, "token": holder.token, "metadata": holder.metadata, "revoked": holder.revoked}


def selection_of(start):
    return {"prefix" if start.get("prefix") else "name": start["lock"]}


def code_of(error):
    return "invalid_option" if isinstance(error, ValueError) else getattr(error, "code", repr(error))


def interrupt(thread):
    """Does to a thread what Ctrl-C does to the main thread."""
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(KeyboardInterrupt))


class Cell:
    """What both interfaces share. A subclass has `connect`, `run`, `close`, and `spawn` to start the last two."""

    clients = {}
    # The future of each session, by its client and name.
    sessions = {}
    recipes = ("acquire", "withLock", "once", "lead")
    blocks = ("withLock", "tryLock", "withLocks")
    workers = ("schedule", "partitions")
    features: tuple[str, ...] = (*workers, "environment", "closeInside", "sessions", "sequence", "inspect")
    features += STREAM_FEATURES + GROUP_FEATURES
    without: tuple[str, ...] = ()

    def __init__(self, start):
        self.cell, self.recipe, self.name = start["cell"], start["recipe"], start["lock"]
        self.reports_messages = self.recipe in self.workers or "environment" in start
        endpoint = start.get("endpoint")
        options = client_options(start) | ({"listener": self.report_heard} if self.recipe == "listen" else {})
        try:
            self.client = self.clients[endpoint] = self.clients.get(endpoint) or self.connect(start, options)
        except ValueError as error:
            self.report_error(error, "settled")
            return
        if self.recipe in ("inspect", "list"):
            self.spawn(self.read)
            return
        if self.recipe == "listen":
            self.report("listening")
            return
        if self.recipe in ("observe", "watch"):
            self.subscribe(start)
            return
        if self.recipe == "view":
            self.view = None
            self.spawn(lambda: self.follow_view(selection_of(start)))
            return
        # The latest lock and the end of its work. Those of a worker are found by their token.
        self.locks, self.ends = {}, {}
        self.busy_seconds = start.get("busyMs", 0) / 1000
        if self.recipe == "runInSession":
            self.reopen(start)
            return
        self.names = start.get("locks")
        self.ttl = start["ttlMs"] / 1000
        self.options = {"max_hold": start.get("maxHoldMs", 0) / 1000 or None}
        self.session, self.opens_session = None, False
        if "session" in start:
            opening = Future()
            self.session = self.sessions.setdefault((self.client, start["session"]), opening)
            self.opens_session = self.session is opening
        else:
            self.options["ttl"] = self.ttl
        if "metadata" in start:
            self.options["metadata"] = start["metadata"]
        if start.get("reportQueue"):
            self.options["on_queued"] = lambda queued: self.report("queued", **vars(queued))
        self.mode = {"shared": {"shared": True}, "permits": {"limit": start.get("limit")}}.get(start["mode"], {})
        self.value = start.get("value")
        if "timeoutMs" in start:
            self.options["wait"] = 1
        if self.recipe == "lead" and "keyFile" in start:
            self.options["retry_denied"] = True
        if self.recipe in self.workers:
            self.arguments = self.name, start.get("cron") or start.get("count") or start["names"], self.work
            self.options |= {name: start[field] for field, name in PLAIN_OPTIONS.items() if field in start}
            self.options |= {name: start[field] / 1000 for field, name in DURATION_OPTIONS.items() if field in start}
            self.options["on_error"] = self.report_error
        self.spawn(self.run)

    def reopen(self, start):
        self.ttl = start["ttlMs"] / 1000
        self.session_key = self.client, start.get("session")
        self.options = {
            "ttl": self.ttl,
            "member": self.name if start.get("member") else None,
            "metadata": start.get("metadata"),
            "on_error": self.report_error,
            "retry_denied": "keyFile" in start,
        }
        self.spawn(self.run_in_session)

    def block(self, locker):
        if self.recipe == "withLocks":
            return locker.lock_all(self.names, **self.options)
        method = locker.try_lock if self.recipe == "tryLock" else locker.lock
        return method(self.name, **self.mode, **self.options)

    def subscribe(self, start):
        if self.recipe == "observe":
            items, report = self.client.observe(self.name), self.report_leader
        else:
            items, report = self.client.watch(**selection_of(start), after=start.get("after")), self.report_event
        self.spawn(lambda: self.follow(items, report))

    def obey(self, line):
        command, token = line["command"], line.get("token")
        if command == "check" and self.recipe == "listen":
            self.spawn(self.probe)
        elif command == "check" and self.recipe == "view":
            self.report("viewed", synced=self.view.is_synced, holders=[viewed(each) for each in self.view.holders()])
        elif command == "check":
            # The release of a canceled asyncio block waits for the end of every thread that has asked.
            in_thread(lambda: self.report("checked", self.locks[token], held=self.locks[token].remaining() > 0))
        elif command == "close":
            limit = {"timeout": line["timeoutMs"] / 1000} if "timeoutMs" in line else {}
            self.spawn(lambda: self.close(**limit))
        elif command == "closeSession":
            self.spawn(self.close_session)
        elif command == "setMetadata":
            self.spawn(lambda: self.update(self.locks[token].set_metadata, line["metadata"]))
        elif command == "proclaim":
            self.spawn(lambda: self.update(self.locks[token].proclaim, line["value"]))
        elif command == "stop":
            self.spawn(self.stop)
        else:
            self.ends[token](command)

    def report(self, report, lock=None, **fields):
        if lock is not None and self.recipe in self.workers:
            fields["token"] = lock.token
        write(cell=self.cell, report=report, **fields)

    def report_start(self, lock, end_work):
        key = lock.token if self.recipe in self.workers else None
        self.locks[key], self.ends[key] = lock, end_work
        if self.recipe == "runInSession":
            self.report_session(lock)
        elif self.recipe == "schedule":
            self.report("started", lock, run=lock.run, attempt=lock.attempt, plannedAt=lock.planned_at.timestamp() * 1000)
        elif self.recipe == "partitions":
            self.report("started", lock, partition=str(lock.partition))
        elif self.recipe == "withLocks":
            self.report("started", token=lock.token, tokens=[lock.tokens[name] for name in self.names])
        else:
            self.report("started", token=lock.token, sequence=getattr(lock, "sequence", None))
        hold_gil(self.busy_seconds, each=self.ttl / 20)

    def report_session(self, session):
        self.session = self.sessions[self.session_key] = Future()
        self.session.set_result(session)
        has_member = self.options["member"] is not None
        self.locks[None] = session.member if has_member else session
        self.report("started", token=session.member.token if has_member else 0, session=session.id)

    def report_change(self, change, _view):
        write(cell=self.cell, report="change", type=change.type, **(viewed(change.holder) if change.holder else {}))

    def report_lock(self, info):
        waiters = [waiter.sequence for waiter in info.waiters]
        self.report("listed", locks=[{"lock": self.name, "holders": holders_in(info), "waiters": waiters}])

    def report_listing(self, locks):
        self.report("listed", locks=[{"lock": lock.name, "holders": holders_in(lock)} for lock in locks])

    def report_leader(self, leader):
        self.report("leader", token=leader and leader.token, value=leader and leader.value)

    def report_event(self, event):
        fields = {"type": event.type, "id": event.id, "lock": event.lock, "endedBy": event.ended_by}
        write(cell=self.cell, report="event", token=event.holder and event.holder.token, **fields)

    def report_heard(self, event):
        known = vars(event)
        fields = {"lock": known.get("lock"), "token": known.get("token"), "endedBy": known.get("ended_by")}
        fields |= {f"{name}Ms": known[name] * 1000 for name in ("waited", "held") if name in known}
        present = {name: value for name, value in fields.items() if value is not None}
        write(cell=self.cell, report="heard", event=EVENT_KINDS[type(event).__name__], **present)

    def report_stop(self, lock):
        try:
            lock.check()
        except holdfast.HoldfastError as reason:
            self.report("stopped", lock, code=reason.code, endedBy=getattr(reason, "ended_by", None))

    def report_error(self, error, report="error"):
        facts = {"message": str(error), "runs": getattr(error, "runs", [])} if self.reports_messages else {}
        self.report(report, code=code_of(error), **facts)

    @contextlib.contextmanager
    def settling(self, report="settled"):
        try:
            yield
            self.report(report, code=None)
        except Exception as error:
            self.report_error(error, report)


class BlockingCell(Cell):
    spawn = staticmethod(in_thread)

    def __init__(self, start):
        self.running = Future()
        self.is_stopped = False
        # The session of the work that is running.
        self.working_in = None
        super().__init__(start)

    def connect(self, start, options):
        return holdfast.Client(start.get("endpoints"), **options)

    def probe(self):
        self.report("checked", reachable=self.client.is_reachable())

    def follow(self, items, report):
        """A loop can only be left by its own thread, so after `stop` it reports nothing, and ends at its next item."""
        try:
            for item in items:
                if self.is_stopped:
                    return
                report(item)
        except Exception as error:
            self.report_error(error, "settled")
        else:
            if not self.is_stopped:
                self.report("settled", code=None)

    def follow_view(self, selection):
        self.thread = threading.current_thread()
        with self.settling(), contextlib.suppress(KeyboardInterrupt):
            self.view = self.client.view(**selection, on_change=self.report_change)
            self.report("viewing")
            self.view.wait()

    def run_in_session(self):
        self.thread = threading.current_thread()
        with self.settling(), contextlib.suppress(KeyboardInterrupt):
            self.client.run_in_session(self.work_in_session, **self.options)

    def work_in_session(self, session):
        self.working_in = session
        try:
            self.work(session)
        finally:
            self.working_in = None
            # Closing a session that is already lost does not end the call.
            if self.is_stopped:
                raise KeyboardInterrupt

    def update(self, method, argument):
        with self.settling("updated"):
            method(argument)

    def read(self):
        with self.settling():
            if self.recipe == "inspect":
                self.report_lock(self.client.inspect(self.name))
            else:
                self.report_listing(self.client.list_locks(self.name))

    def locker(self):
        if self.opens_session:
            try:
                self.session.set_result(self.client.open_session(ttl=self.ttl))
            except Exception as error:
                self.session.set_exception(error)
        return self.session.result() if self.session else self.client

    def run(self):
        with self.settling():
            locker = self.locker()
            if self.recipe in self.workers:
                self.running.set_result(getattr(self.client, self.recipe)(*self.arguments, **self.options))
                self.running.result().wait()
            elif self.recipe == "acquire":
                lock = locker.acquire(self.name, **self.options)
                try:
                    self.work(lock)
                finally:
                    lock.release()
            elif self.recipe in self.blocks:
                with self.block(locker) as lock:
                    self.work(lock)
            elif self.recipe == "once":
                self.client.once(self.name, "only", self.work, **self.options)
            else:
                locker.lead(self.name, self.work, value=self.value, on_error=self.report_error, **self.options)

    def work(self, lock):
        inbox = queue.SimpleQueue()
        self.report_start(lock, inbox.put)
        in_thread(lambda: lock.lost.wait() and inbox.put("lost"))
        while (command := inbox.get()) in ("lost", "closeInside"):
            if command == "lost":
                self.report_stop(lock)
            else:
                self.close()
        if command == "throw":
            raise WorkFailure

    def stop(self):
        if self.recipe in self.workers:
            self.running.result().stop()
        elif self.recipe == "view" and self.view is not None:
            self.view.close()
        elif self.recipe == "runInSession" and (session := self.working_in) is not None:
            self.is_stopped = True
            session.close()
        elif self.recipe in ("view", "runInSession"):
            interrupt(self.thread)
        else:
            self.is_stopped = True
            self.report("settled", code=None)

    def close(self, **limit):
        self.client.close(**limit)
        self.report("closed")

    def close_session(self):
        self.session.result().close()
        self.report("closed")


class ExampleCell(BlockingCell):
    recipes = ("withLock",)
    workers = ()
    features = ()
    without = ("modes", "close", "limits")


class AsyncCell(Cell):
    loop = asyncio.new_event_loop()

    def connect(self, start, options):
        return holdfast.AsyncClient(start.get("endpoints"), **options)

    async def probe(self):
        self.report("checked", reachable=await self.client.is_reachable())

    async def follow(self, items, report):
        self.running = asyncio.current_task()
        with self.settling(), contextlib.suppress(asyncio.CancelledError):
            async for item in items:
                report(item)

    async def follow_view(self, selection):
        self.running = asyncio.current_task()
        with self.settling(), contextlib.suppress(asyncio.CancelledError):
            self.view = await self.client.view(**selection, on_change=self.report_change)
            self.report("viewing")
            await self.view.wait()

    async def run_in_session(self):
        self.running = asyncio.current_task()
        self.is_stopped = False
        with self.settling(), contextlib.suppress(asyncio.CancelledError):
            await self.client.run_in_session(self.work_in_session, **self.options)

    async def work_in_session(self, session):
        try:
            await self.work(session)
        finally:
            # The work has postponed the cancellation.
            if self.is_stopped:
                raise asyncio.CancelledError

    async def update(self, method, argument):
        with self.settling("updated"):
            await method(argument)

    def spawn(self, function):
        # The event loop keeps only weak references to its tasks.
        self.tasks = [*getattr(self, "tasks", []), asyncio.run_coroutine_threadsafe(function(), self.loop)]

    async def read(self):
        with self.settling():
            if self.recipe == "inspect":
                self.report_lock(await self.client.inspect(self.name))
            else:
                self.report_listing([lock async for lock in self.client.list_locks(self.name)])

    async def locker(self):
        if self.opens_session:
            try:
                self.session.set_result(await self.client.open_session(ttl=self.ttl))
            except Exception as error:
                self.session.set_exception(error)
        return await asyncio.wrap_future(self.session) if self.session else self.client

    async def run(self):
        with self.settling():
            locker = await self.locker()
            if self.recipe in self.workers:
                self.running = asyncio.current_task()
                with contextlib.suppress(asyncio.CancelledError):
                    await getattr(self.client, self.recipe)(*self.arguments, **self.options)
            elif self.recipe == "acquire":
                lock = await locker.acquire(self.name, **self.options)
                watcher = asyncio.create_task(self.watch(lock))
                try:
                    await self.work(lock)
                finally:
                    watcher.cancel()
                    await lock.release()
            elif self.recipe in self.blocks:
                async with self.block(locker) as lock:
                    await self.work(lock)
            elif self.recipe == "once":
                await self.client.once(self.name, "only", self.work, **self.options)
            else:
                options = {"value": self.value, "on_error": self.report_error, **self.options}
                await locker.lead(self.name, self.work, **options)

    async def watch(self, lock):
        await lock.lost.wait()
        self.report_stop(lock)

    async def work(self, lock):
        inbox = asyncio.Queue()
        self.report_start(lock, lambda command: self.loop.call_soon_threadsafe(inbox.put_nowait, command))
        try:
            command = await self.next_end(inbox)
        except asyncio.CancelledError:
            self.report_cancellation(lock)
            command = await self.last_end(inbox)
        if command == "throw":
            raise WorkFailure

    def report_cancellation(self, lock):
        if self.recipe == "runInSession" and not lock.lost.is_set():
            # The caller's own cancellation reaches the work directly.
            self.report("stopped", code="closed", endedBy=None)
        else:
            self.report_stop(lock)

    async def last_end(self, inbox):
        """A `stop` may follow a loss, and cancels the work of a session once more."""
        try:
            return await self.next_end(inbox)
        except asyncio.CancelledError:
            if self.recipe != "runInSession":
                raise
            return await self.next_end(inbox)

    async def next_end(self, inbox):
        while (command := await inbox.get()) == "closeInside":
            await self.close()
        return command

    async def stop(self):
        self.is_stopped = True
        if self.recipe == "view" and self.view is not None:
            await self.view.close()
        else:
            self.running.cancel()

    async def close(self, **limit):
        await self.client.close(**limit)
        self.report("closed")

    async def close_session(self):
        await self.session.result().close()
        self.report("closed")


kind = {"blocking": BlockingCell, "asyncio": AsyncCell, "example": ExampleCell}[sys.argv[1]]
in_thread(AsyncCell.loop.run_forever)
cells = {}
write(recipes=kind.recipes, features=["endpoints", "shiftClock", "keyFile", *kind.features], without=kind.without)
for line in map(json.loads, sys.stdin):
    if line["command"] == "start":
        cells[line["cell"]] = kind(line)
    elif line["command"] == "shiftClock":
        shift_clock(line["byMs"] / 1000)
    else:
        cells[line["cell"]].obey(line)
