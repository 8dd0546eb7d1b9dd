// Tests what is particular to Python in `schedule` and `partitions`. The conformance suite has the duties of every client.
import t from 'tap'
import type { Test } from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { free, operatorAt, pythons, startPython } from './python.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
const env = { HOLDFAST_ENDPOINTS: url }

const shared = `
import queue
holdfast._transport._WARN_AFTER = holdfast._schedule._LAST_CALL_TIMEOUT = 600
settings, yearly = {"ttl": 600, "timeout": 600}, {"catch_up": 400 * 86400, "retry_delay": 0}
events = queue.SimpleQueue()`

const blocking = (t: Test, body: string, python = pythons.oldest) =>
  startPython(t, `${shared}\nclient = holdfast.Client(**settings)${body}`, { env, python })

const asynchronous = (t: Test, body: string, python = pythons.oldest) =>
  startPython(
    t,
    `${shared}
async def main():
    async with holdfast.AsyncClient(**settings) as client:${body.replaceAll('\n', '\n        ')}
asyncio.run(main())`,
    { env, python },
  )

void t.test('bad input raises from the call, and names its cause', async (t) => {
  const cases: readonly (readonly [call: string, error: RegExp])[] = [
    ['schedule("bad", "61 * * * *", print)', /^HoldfastError .*61/],
    ['schedule("bad", "@daily", print, time_zone="Mars/Base")', /^HoldfastError .*Mars\/Base/],
    ['schedule("bad", 5, print)', /^TypeError cron must be a string/],
    ['schedule("bad", "@daily", print, timezone="UTC")', /^TypeError unexpected option 'timezone'.*time_zone/],
    ['schedule("bad", "@daily", print, jitter=-1)', /^ValueError jitter must be/],
    ['schedule("bad", "@daily", print, time_zone=1)', /^TypeError time_zone must be a name .* or a ZoneInfo/],
    ['schedule("bad", "@daily", print, max_attempts=0)', /^ValueError max_attempts must be .* 1 to 1000, not 0/],
    ['schedule("bad", "@daily", print, max_attempts="3")', /^ValueError max_attempts must be .*, not '3'/],
    ['schedule("bad", "@daily", print, owner="x" * 257)', /^ValueError owner must be .* 256 characters/],
    ['schedule("bad", "@daily", print, metadata={"a": "x" * 4096})', /^ValueError metadata is limited to 4 KiB/],
    ['schedule("bad", "@daily", asyncio.sleep)', /^TypeError .*AsyncClient/],
    ['partitions("bad", "eu", print)', /^TypeError partitions must be a count or a list/],
    ['partitions("bad", [1, 2], print)', /^TypeError the name of a partition/],
    ['partitions("bad", [], print)', /^ValueError .*1 to 1000 partitions, not 0/],
    ['partitions("bad", 1001, print)', /^ValueError .*not 1001/],
    ['partitions("bad", ["eu", "eu"], print)', /^HoldfastError .*eu/],
    ['partitions("bad", [str(n).zfill(400) for n in range(1000)], print)', /^HoldfastError too_large/],
    ['partitions("bad", 2, print, max_partitions=0)', /^HoldfastError .*maxPartitions/],
    ['partitions("bad", 2, print, min_hold=1)', /^TypeError unexpected option 'min_hold'/],
    ['partitions("bad", 2, lambda lock: (yield))', /^TypeError .*generator/],
  ]
  const program = blocking(
    t,
    `
for call in ${JSON.stringify(cases.map(([call]) => call))}:
    try: print(eval("client." + call))
    except Exception as error: print(type(error).__name__, error)`,
  )
  t.match(
    await program.rest(),
    cases.map(([, error]) => error),
  )
  t.equal(program.log(), '')
})

void t.test('a handler that blocks or raises stops neither the heartbeats nor the restarts', async (t) => {
  const program = blocking(
    t,
    `
calls, restarted = itertools.count(), threading.Event()
def work(lock):
    call = next(calls)
    if call == 0: raise KeyError("first")
    if call == 1: sys.exit(3)
    clock.advance(300)
    while 0 < lock.remaining() < 300: time.sleep(0.01)
    print(repr(lock.partition), lock.name, lock.remaining() > 300)
    restarted.set()
    lock.lost.wait()
def on_error(error):
    restarted.wait()
    events.put(repr(error))
    raise ValueError("in the handler")
with client.partitions("handler", 1, work, on_error=on_error, retry_delay=0.01):
    print(events.get(), events.get())`,
  )
  t.same(await program.rest(), [
    '0 handler/partitions/0 True',
    "KeyError('first') RuntimeError('the work ended with SystemExit(3)')",
  ])
  t.match(program.log(), /the error handler of 'handler' failed/)
})

void t.test('without a handler, a failure is logged with its partition and its traceback', async (t) => {
  const program = blocking(t, `\nwith client.partitions("logged", ["eu"], lambda lock: lock.release()): input()`)
  await program.logged(/'logged\/partitions\/eu' failed.*Traceback.*RuntimeError: .*cannot release its lock/s)
  program.resume()
  t.same(await program.rest(), [])
})

void t.test("a node's warning is logged once", async (t) => {
  const program = blocking(
    t,
    `
def heartbeats(running, count):
    for _ in range(count):
        stop_at = running._worker._session.stop_at
        while running._worker._session.stop_at == stop_at: time.sleep(0.01)
with client.partitions("lists", 1, lambda lock: lock.lost.wait()) as first:
    with client.partitions("lists", 2, lambda lock: events.put(0) or lock.lost.wait()) as second:
        events.get()
        for running in first, second: heartbeats(running, 2)`,
  )
  t.same(await program.rest(), [])
  t.equal(program.log().match(/'lists' has a warning: .*different partitions/g)?.length, 2, 'by each worker')
})

void t.test('the work and the handler can stop the worker or close the client', async (t) => {
  const program = blocking(
    t,
    `
for name, work, on_error in [
    ("by-work", lambda lock: events.get().stop(), None),
    ("by-handler", lambda lock: 1 / 0, lambda error: events.get().stop()),
    ("by-closing", lambda lock: events.get() and client.close(), None),
]:
    events.put(running := client.partitions(name, 1, work, on_error=on_error, retry_delay=600))
    print(running.wait())`,
  )
  t.same(await program.rest(), ['True', 'True', 'True'])
  t.equal(program.log(), '')
  t.match(await operator.inspect('by-closing/partitions/0'), free)
})

void t.test('stop() lets a run finish, and an exception in the block interrupts it', async (t) => {
  const program = blocking(
    t,
    `
def work(lock):
    events.put(lock.planned_at)
    while not (lock.lost.wait(0.01) or running._worker.is_finished()): pass
started = threading.Event()
with client.schedule("finished", "@yearly", lambda lock: started.wait() and work(lock), **yearly) as running:
    started.set()
    planned = events.get()
    print(planned.month, planned.day, planned.utcoffset(), running.wait(0))
with report(), client.schedule("interrupted", "@yearly", lambda lock: events.put(0) or lock.lost.wait(), **yearly):
    events.get()
    raise KeyboardInterrupt`,
  )
  t.same(await program.rest(), ['1 1 0:00:00 False', 'KeyboardInterrupt'])
  t.match(await operator.runs('finished'), [{ state: 'done' }])
  t.match(await operator.runs('interrupted'), [{ failures: [{ counted: false }] }])
})

void t.test('the time zone can be a ZoneInfo', async (t) => {
  const program = blocking(
    t,
    `
import zoneinfo
zone = zoneinfo.ZoneInfo("Asia/Tokyo")
with client.schedule("zoned", "@yearly", lambda lock: events.put(lock.planned_at), time_zone=zone, **yearly):
    print(events.get().strftime("%m-%d %H:%M"))`,
  )
  t.same(await program.rest(), ['12-31 15:00'])
})

void t.test('work that exits or is canceled by itself uses up its attempts, and is not repeated forever', async (t) => {
  const program = asynchronous(
    t,
    `
async def attempts(schedule):
    errors = []
    schedule(errors.append)
    while len(errors) < 3: await asyncio.sleep(0.01)
    # The node's report that the run was given up can overtake the error of its last attempt.
    print(*sorted(type(error).__name__ for error in errors), errors[0])
async def canceled(lock):
    (subtask := asyncio.create_task(asyncio.sleep(600))).cancel()
    await subtask
options = yearly | {"max_attempts": 2}
with holdfast.Client(**settings) as other:
    await attempts(lambda report: other.schedule("exits", "@yearly", lambda lock: sys.exit(0), on_error=report, **options))
for name, work in ("cancels", canceled), ("closed-async", lambda lock: other.inspect("x")):
    await attempts(lambda report: events.put(asyncio.create_task(client.schedule(name, "@yearly", work, on_error=report, **options))))
with holdfast.Client(**settings) as third:
    await attempts(lambda report: third.schedule("closed", "@yearly", lambda lock: other.inspect("x"), on_error=report, **options))`,
  )
  t.match(await program.rest(), [
    /^RunMissed RuntimeError RuntimeError the work ended with SystemExit\(0\).*standalone_mode=False/,
    /^RunMissed RuntimeError RuntimeError the work ended with CancelledError/,
    /^RunMissed RuntimeError RuntimeError the work ended with ClientClosed/,
    /^RunMissed RuntimeError RuntimeError the work ended with ClientClosed/,
  ])
})

void t.test('the end of asyncio.run interrupts a run, and does not use up an attempt', async (t) => {
  const program = startPython(
    t,
    `${shared}
async def main():
    started = asyncio.Event()
    async def work(lock):
        started.set()
        await asyncio.Event().wait()
    main.task = asyncio.create_task(holdfast.AsyncClient(**settings).schedule("ended", "@yearly", work, **yearly))
    await started.wait()
asyncio.run(main())`,
    { env },
  )
  t.same([await program.rest(), program.log()], [[], ''])
  t.match(await operator.runs('ended'), [{ failures: [{ counted: false }] }])
})

for (const [version, python] of Object.entries(pythons)) {
  void t.test(`a process that exits hands over, and its child has no part in that (${version} Python)`, async (t) => {
    const program = blocking(
      t,
      `
import warnings; warnings.simplefilter("ignore", DeprecationWarning)
running = client.partitions("exit-${version}", 1, lambda lock: events.put(lock) or lock.lost.wait())
lock = events.get()
if os.fork() == 0:
    running.stop()
    print(running.wait(), lock.lost.is_set())
    os._exit(0)
os.wait()
holdfast._exit._GRACE = 600
print(client.inspect(lock.name).holders[0].token == lock.token, lock.lost.is_set())`,
      python,
    )
    t.same(await program.rest(), ['True True', 'True False'])
    t.match(await operator.inspect(`exit-${version}/partitions/0`), free)
  })

  void t.test(`the end of asyncio.run hands over without an error (${version} Python)`, async (t) => {
    const program = startPython(
      t,
      `${shared}
async def main():
    started = asyncio.Event()
    async def work(lock):
        started.set()
        await asyncio.Event().wait()
    main.task = asyncio.create_task(holdfast.AsyncClient(**settings).partitions("run-${version}", 1, work))
    await started.wait()
asyncio.run(main())`,
      { env, python },
    )
    t.same([await program.rest(), program.log()], [[], ''])
    t.match(await operator.inspect(`run-${version}/partitions/0`), free)
  })
}

void t.test('heartbeats continue while the event loop is blocked, and an async handler is awaited', async (t) => {
  const program = asynchronous(
    t,
    `
async def work(lock):
    clock.advance(300)
    while 0 < lock.remaining() < 300: time.sleep(0.01)
    lock.check()
    raise KeyError("kept")
async def on_error(error):
    print(repr(error))
    await client.close()
print(await client.partitions("blocked", 1, work, on_error=on_error, retry_delay=600))`,
  )
  t.same(await program.rest(), ["KeyError('kept')", 'None'])
  t.match(await operator.inspect('blocked/partitions/0'), free)
})

void t.test('work that has timed out is restarted only after its thread has ended', async (t) => {
  const program = asynchronous(
    t,
    `
holdfast._request._WITHDRAWAL_GRACE = 0
def write(lock):
    lock.check()
    events.put("began")
    input()
    events.put("ended")
async def work(lock):
    if not events.empty():
        print(events.qsize())
        return await client.close()
    writing = asyncio.create_task(asyncio.to_thread(write, lock))
    while events.empty(): await asyncio.sleep(0.01)
    await asyncio.wait_for(writing, 0.001)
await client.partitions("restart", 1, work, on_error=id, retry_delay=0.01)`,
  )
  await program.logged(/the release of lock 'restart\/partitions\/0' waits for/)
  program.resume()
  t.same(await program.rest(), ['2'])
})

void t.test('work whose thread outlasts the lease is restarted with a new token', async (t) => {
  const program = asynchronous(
    t,
    `
holdfast._request._WITHDRAWAL_GRACE = 0
ended = threading.Event()
def write(lock):
    lock.check()
    events.put(lock.token)
    ended.wait()
async def work(lock):
    if not events.empty():
        print(lock.token > events.get())
        ended.set()
        return await client.close()
    writing = asyncio.create_task(asyncio.to_thread(write, lock))
    while events.empty(): await asyncio.sleep(0.01)
    await asyncio.wait_for(writing, 0.001)
await client.partitions("stuck", 1, work, on_error=id, retry_delay=0.01, ttl=2)`,
  )
  t.same(await program.rest(), ['True'])
})

void t.test('a canceled worker keeps a partition until the thread of its work has ended', async (t) => {
  const program = asynchronous(
    t,
    `
task = asyncio.create_task(client.partitions("thread", 1, lambda lock: asyncio.to_thread(lambda: events.put(0) or input())))
while events.empty(): await asyncio.sleep(0.01)
holdfast._request._WITHDRAWAL_GRACE = 0
task.cancel()
with report(): await task`,
  )
  await program.logged(/the release of lock 'thread\/partitions\/0' waits for/)
  t.equal((await operator.inspect('thread/partitions/0')).holders.length, 1)
  program.resume()
  t.same(await program.rest(), ['CancelledError'])
  t.match(await operator.inspect('thread/partitions/0'), free)
})
