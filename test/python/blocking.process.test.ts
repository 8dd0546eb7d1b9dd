// Tests the blocking interface of the Python client against a real node. test/examples/python.release.test.ts adds the
// behavior that it shares with the example client, and test/conformance the behavior that it shares with Node.js.
import t from 'tap'
import type { Test } from 'tap'
import { hostname } from 'node:os'
import { LockClient } from '../../src/client/index.ts'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { free, operatorAt, startPython } from './python.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
const python = (t: Test, program: string) =>
  startPython(t, `clock.stop()\nclient = holdfast.Client(ttl=600)\n${program}`, { env: { HOLDFAST_ENDPOINTS: url } })

t.test('a holder has a name, and its options reach the cluster', async (t) => {
  const program = python(
    t,
    `
from datetime import timedelta
with client.lock("a/é %2F?#", ttl=timedelta(minutes=2), max_hold=600, min_hold=300, metadata={"port": 80}) as lock:
    print(lock.token, lock.mode, 60 < lock.remaining() < 120, bool(lock.lost))
    input()
print(lock.remaining(), lock.lost.wait())`,
  )
  const line = await program.line()
  const [holder] = (await operator.inspect('a/é %2F?#')).holders
  t.equal(line, `${holder?.token} exclusive True False`)
  t.match(holder, { owner: `${hostname()}:${program.child.pid}`, metadata: { port: 80 }, endsInMs: Number })
  program.resume()
  t.same(await program.rest(), ['0.0 True'])
  t.match((await operator.inspect('a/é %2F?#')).holders, [{ actualMode: 'resting' }])
})

t.test('readers share a lock, a semaphore has a limit, and a try-lock does not wait', async (t) => {
  const program = python(
    t,
    `
with client.lock("rw", shared=True) as one, client.lock("rw", shared=True) as two, client.try_lock("rw") as writer:
    print(one.token != two.token, one.reading_token == two.reading_token, writer)
with client.lock("pool", limit=3, permits=2), client.try_lock("pool", limit=3) as third:
    with client.try_lock("pool", limit=3) as fourth: print(third.mode, fourth)
    with report(): client.acquire("pool", limit=4)
with report(), client.try_lock("outer"), client.lock("outer", wait=0.1): pass`,
  )
  t.same(await program.rest(), [
    'True True None',
    'permits None',
    'HoldfastError limit_mismatch',
    'LockBusy wait_timeout',
  ])
  t.same(program.log().match(/waits for lock .*/g), ["waits for lock 'outer', which it already holds"])
})

t.test('invalid input is rejected with its cause, and exceptions can be pickled', async (t) => {
  const cases = [
    ['holdfast.Client("")', /^ValueError no endpoints.*HOLDFAST_ENDPOINTS/],
    ['holdfast.Client(["http://127.0.0.1:1/v1"])', /^ValueError invalid endpoint 'http:\/\/127.0.0.1:1\/v1'/],
    ['holdfast.Client("127.0.0.1:99999")', /^ValueError invalid endpoint/],
    ['holdfast.Client("http://ann:secret@127.0.0.1:1")', /^ValueError an endpoint cannot have a user name(?!.*secret)/],
    ['holdfast.Client(key="Bearer secret")', /^ValueError key .* must be one access key(?!.*secret)/],
    ['holdfast.Client(ca_file="missing.pem")', /^ValueError ca_file .* cannot read .*missing.pem/],
    ['client.acquire("x", ttl=0.5)', /^ValueError ttl must be from 1 to 86400 seconds, not 0.5/],
    ['client.acquire("x", wait="10s")', /^TypeError wait must be a number of seconds or a timedelta/],
    ['client.acquire("x", wait=float("nan"))', /^ValueError wait must be/],
    ['client.acquire("x", timeout=1)', /^TypeError unexpected option 'timeout'; the options are ttl, /],
    ['client.acquire("x", metadata={"at": object()})', /^TypeError .* not JSON serializable/],
    ['client.acquire("x", metadata={"a": "b" * 10**7})', /^ValueError .* limited to 4 KiB/],
    ['client.acquire("x", shared=True, limit=2)', /^ValueError shared and limit cannot be combined/],
    ['client.acquire("..")', /^ValueError a lock name must have/],
    ['client.acquire(17)', /^TypeError a lock name must be a string/],
    ['client.acquire("a\\nb")', /^HoldfastError invalid_request: .*control characters/],
    ['client.once("x", datetime.datetime.now(), print)', /^TypeError run must be a string or a date/],
    ['client.once("x", "async", asyncio.sleep)', /^TypeError .*needs holdfast.AsyncClient/],
    ['client.lead("x", print, ttl=0)', /^ValueError ttl must be/],
    ['client.try_lock("x")(print)', /^TypeError .*not callable/],
    ['if client.try_lock("x"): pass', /^TypeError this acquires no lock/],
    ['if holdfast.AsyncClient().try_lock("x"): pass', /^TypeError this acquires no lock/],
    [
      'import warnings; warnings.simplefilter("error"); bool(client.lock("x"))',
      /^RuntimeWarning this acquires no lock/,
    ],
    ['client.once("x", "lazy", lambda lock: (yield))', /^TypeError the work cannot be a generator/],
    [
      'asyncio.run(holdfast.AsyncClient().lead("x", lambda lock: (yield)))',
      /^TypeError the work cannot be a generator/,
    ],
    ['client.lock("x")(asyncio.sleep)', /^TypeError .*needs holdfast.AsyncClient/],
    ['holdfast.AsyncClient().lock("x")(print)', /^TypeError .*needs holdfast.Client/],
    ['client.lock("x")(report)', /^TypeError the work cannot be a generator/],
    ['with (block := client.lock("twice")), block: pass', /^RuntimeError .*only once/],
    ['raise holdfast.LockLost("gone", {"endedBy": "broken"})', /^LockLost lock_lost: gone$/],
    ['client.close(); client.acquire("x")', /^ClientClosed closed: /],
  ] as const
  const lines = await python(
    t,
    `
import datetime, pickle
for case in ${JSON.stringify(cases.map(([source]) => source))}:
    try: exec(case)
    except Exception as error:
        copy = pickle.loads(pickle.dumps(error))
        assert vars(copy) == vars(error) and str(type(error)(*error.args)) == str(error)
        print(type(copy).__name__, copy)`,
  ).rest()
  for (const [index, [source, expected]] of cases.entries()) t.match(lines[index], expected, source)
})

t.test('endpoints are read as the CLI reads them, and no text makes the parser fail in another way', async (t) => {
  const program = python(
    t,
    `
import random
from holdfast._settings import parse_endpoints
print(*parse_endpoints(" HTTPS://A:1/, b:2;[::1]:3\\nhttps://a:1 http://c,"))
draw = random.Random(1)
for _ in range(5000):
    text = "".join(draw.choices(["http://", "https://", "a", ".", ":", "80", "[", "]", "/", ",", "é", "٣", "-"], k=4))
    with contextlib.suppress(ValueError):
        endpoints = parse_endpoints(text)
        assert parse_endpoints(map(str, endpoints)) == endpoints, text`,
  )
  t.same(await program.rest(), ['https://a:1 https://b:2 https://[::1]:3 http://c:80'])
})

t.test('a revoked lock sets the event in every thread, and passes on when the block has ended', async (t) => {
  const program = python(
    t,
    `
with report(), client.lock("revoked") as lock:
    helper = threading.Thread(target=lambda: print(lock.lost.wait()))
    helper.start()
    input("held\\n")
    clock.advance(300)
    helper.join()
    input()`,
  )
  await program.line()
  await operator.send('revoke', 'revoked', { reason: 'wrong file' })
  program.resume()
  t.equal(await program.line(), 'True')
  t.match((await operator.inspect('revoked')).holders, [{ revoked: true }], 'the work is still running')
  program.resume()
  t.same(await program.rest(), ['LockLost lock_lost revoked'])
  t.match(program.log(), 'wrong file')
  t.match(await operator.inspect('revoked'), free)
})

t.test('a lock that another caller released with its token is reported as lost', async (t) => {
  const program = python(
    t,
    'lock = client.acquire("taken", ttl=600)\nprint(lock.token)\ninput()\nwith report(): lock.release()',
  )
  await operator.send('release', 'taken', { token: Number(await program.line()) })
  program.resume()
  t.same(await program.rest(), ['LockLost lock_lost released'])
})

t.test('a call that holds the GIL beyond the lease, or a suspension, fails the next check', async (t) => {
  const program = python(
    t,
    `
sys.setswitchinterval(600)  # This thread keeps the GIL until it blocks.
with report(), client.lock("gil") as lock:
    clock.advance(600)
    print(lock.lost.is_set())
with report(), client.lock("suspended", ttl=600) as lock:
    read = time.clock_gettime
    time.clock_gettime = lambda clock: read(clock) + (600 if clock == time.CLOCK_BOOTTIME else 0)
    print(lock.lost.is_set())`,
  )
  t.same(await program.rest(), ['True', 'LockLost lock_lost', 'True', 'LockLost lock_lost'])
})

t.test('a forked child uses the client, but neither releases nor renews the locks of its parent', async (t) => {
  const program = python(
    t,
    `
client.leader("warm connection")
with report(), client, client.lock("forked") as lock:
    if (child := os.fork()) == 0:
        with client.lock("child", owner=str(os.getpid())) as own: print(lock.remaining(), own.remaining() > 0)
    else:
        os.waitpid(child, 0)
        lock.check()
        print(lock.token)
        input()
        client.acquire("orphaned", ttl=2)
        clock.start()
        if os.fork() == 0: input()
        os._exit(0)`,
  )
  t.same([await program.line(), await program.line()], ['0.0 True', 'LockLost lock_lost'])
  const token = Number(await program.line())
  t.match((await operator.inspect('forked')).holders, [{ token }], 'the child has left the block and closed the client')
  const exited = new Promise((resolve) => program.child.once('exit', resolve))
  program.resume()
  await exited
  const next = await operator.send('acquire', 'orphaned', { waitMs: 60_000 })
  t.equal(next.status, 200, 'the lock expires although the second child is alive')
})

t.test('Ctrl-C leaves no request, wherever it interrupts an acquire', async (t) => {
  const program = python(
    t,
    `
def interrupt_at(step):
    steps = itertools.count()
    def trace(frame, event, _):
        if "holdfast" in frame.f_globals["__name__"] and not has_entered and next(steps) == step: raise KeyboardInterrupt
    sys.settrace(trace)
for step in itertools.count():
    has_entered = False
    interrupt_at(step)
    with contextlib.suppress(KeyboardInterrupt), client.lock("ctrl-c", ttl=600, wait=0): has_entered = True
    sys.settrace(None)
    for thread in set(threading.enumerate()) - {threading.current_thread()}: thread.join()
    assert client.leader("ctrl-c") is None, step
    if has_entered: break
print(step > 10)`,
  )
  t.same(await program.rest(), ['True'])
})

t.test('closing ends waits, releases manual locks, and waits for the work in other threads', async (t) => {
  await operator.acquire('closing/busy')
  const program = python(
    t,
    `
def wait():
    with report(): client.acquire("closing/busy", wait=None)
def work():
    with client.lock("closing/work") as lock:
        holding.set()
        lock.lost.wait()
        waiter.join()
        observer.join()
        print("stopping")
        input()
holding = threading.Event()
manual = client.acquire("closing/manual")
waiter, observer = threading.Thread(target=wait), threading.Thread(target=lambda: list(client.observe("closing/busy")))
for thread in waiter, observer, threading.Thread(target=work): thread.start()
holding.wait()
input("held\\n")
client.close()
with report(): manual.check()`,
  )
  await program.line()
  await operator.queued('closing/busy')
  program.resume()
  t.same([await program.line(), await program.line()], ['ClientClosed closed', 'stopping'])
  t.same((await operator.inspect('closing/busy')).queue, [])
  t.equal((await operator.inspect('closing/work')).holders.length, 1)
  program.resume()
  t.same(await program.rest(), ['ClientClosed closed'])
  for (const lock of ['closing/work', 'closing/manual']) t.match(await operator.inspect(lock), free)
})

t.test('work that ignores the closing of its client keeps the lock until it expires', async (t) => {
  const program = python(
    t,
    `
client = holdfast.Client(timeout=0.1, ttl=600)
with report(), client.lock("stubborn"):
    clock.start()
    closer = threading.Thread(target=client.close)
    closer.start()
    closer.join()`,
  )
  t.same(await program.rest(), ['LockLost lock_lost'])
  t.match(program.log(), 'the work did not stop')
  t.equal((await operator.inspect('stubborn')).holders.length, 1)
})

t.test('a standby takes over a failed run, and later callers learn who completed it', async (t) => {
  const job = (owner: string, work: string) =>
    python(
      t,
      `
import datetime
def work(lock):
    print(lock.run, lock.attempt)
    ${work}
with report(): print(client.once("nightly", datetime.date(2027, 1, 31), work, owner="${owner}", retry_delay=0))`,
    )
  const first = job('a', 'input(); raise OSError("disk\\n\\x00\\ud800 full" + "!" * 999)')
  t.equal(await first.line(), '2027-01-31 1')
  const second = job('b', 'return 42')
  await operator.queued('nightly')
  const third = job('c', 'return 0')
  await operator.queued('nightly', 2)
  first.resume()
  t.same(await first.rest(), ['OSError'])
  t.same(await second.rest(), ['2027-01-31 2', "OnceResult(ran=True, result=42, owner='b')", 'ok'])
  t.same(await third.rest(), ["OnceResult(ran=False, result=None, owner='b')", 'ok'])
  t.match(await operator.runs('nightly'), [{ state: 'done', failures: [{ cause: /^OSError: disk full!+$/ }] }])
})

t.test('a shutdown uses no attempt of a run, but a failure does', async (t) => {
  const program = python(
    t,
    `
def interrupt(lock): raise KeyboardInterrupt
for work in interrupt, lambda _: sys.exit(0), lambda _: sys.exit(3), lambda _: 1 / 0, print:
    with report(): client.once("failing", "only", work, max_attempts=2, retry_delay=0)
with report(): client.once("failing", "closed", lambda _: client.close())`,
  )
  t.same(await program.rest(), [
    ...['KeyboardInterrupt', 'SystemExit', 'SystemExit 3', 'ZeroDivisionError'],
    ...['AttemptsExhausted attempts_exhausted', 'ClientClosed closed'],
  ])
  const counted = (await operator.runs('failing')).map(({ failures }) => failures?.map(({ counted }) => counted))
  t.same(
    counted.toSorted((a = [], b = []) => a.length - b.length),
    [[false], [false, false, true, true]],
  )
})

t.test('Python and Node.js candidates share an election, and observe each other', async (t) => {
  await using node = new LockClient({ endpoints: [url], owner: 'node', ttlMs: 600_000, timeoutMs: 600_000 })
  const observer = python(
    t,
    'for leader in client.observe("primary 1"): print(leader and (leader.owner, leader.value))',
  )
  t.equal(await observer.line(), 'None')
  const election = node.elect('primary 1', { value: 1 })
  t.equal(await observer.line(), "('node', 1)")
  const candidate = python(
    t,
    `
signal.signal(signal.SIGTERM, lambda *_: client.close())
def work(lock):
    lock.proclaim({"port": int(input())})
    lock.lost.wait()
client.lead("primary 1", work, owner="python", value="starting")
print("closed")`,
  )
  await operator.queued('primary 1')
  await election.resign()
  t.equal(await observer.line(), "('python', 'starting')")
  candidate.resume('80')
  t.equal(await observer.line(), "('python', {'port': 80})")
  t.match(await node.leader('primary 1'), { owner: 'python', value: { port: 80 } })
  election.campaign()
  await operator.queued('primary 1')
  await node.pause('primary 1')
  candidate.child.kill('SIGTERM')
  t.same(await candidate.rest(), ['closed'])
  t.equal(await observer.line(), 'None', 'a paused election has no leader, although a candidate waits')
})

t.test('a leader whose work keeps failing logs each failure and backs off', async (t) => {
  const program = python(
    t,
    `
terms = []
def work(lock):
    terms.append(time.monotonic())
    if len(terms) < 3: raise KeyError("typo")
client.lead("flapping", work)
print(terms[2] - terms[1] >= 1)`,
  )
  t.same(await program.rest(), ['True'])
  t.equal(program.log().match(/KeyError: 'typo'/g)?.length, 2)
})

t.test('a leader campaigns again if its lock was broken before its work returned', async (t) => {
  const program = python(t, 'client.lead("finished", lambda lock: input("leading\\n"), ttl=600)')
  await program.line()
  await operator.send('break', 'finished')
  program.resume()
  t.equal(await program.line(), 'leading')
})

t.test('a decorated function holds the lock during each call, in any thread', async (t) => {
  const source = `
from concurrent.futures import ThreadPoolExecutor
@client.lock("decorated")
def work(number): return number, client.current_lock().token == client.leader("decorated").token
print(work.__name__, client.leader("decorated"), *ThreadPoolExecutor(3).map(work, range(2)), work(number=2))
with report(): client.current_lock()`
  t.same(await python(t, source).rest(), ['work None (0, True) (1, True) (2, True)', 'RuntimeError'])
  t.match(await operator.inspect('decorated'), free)
})

t.test('inspect reports holders, waiters and a cooldown', async (t) => {
  const program = python(
    t,
    `
with client.lock("inspected", shared=True, owner="a", metadata={"b": 1}), client.lock("inspected", shared=True):
    input("held\\n")
    info = client.inspect("inspected")
    print(info.holder_count, info.holders[0], info.waiter_count, *info.waiters, info.in_cooldown)
with client.lock("cooling", min_hold=600): pass
print(asyncio.run(holdfast.AsyncClient().inspect("cooling")))
with client.lock("permits", limit=3, min_hold=600): pass
with client.lock("permits", limit=3): print(client.inspect("permits").holder_count)`,
  )
  await program.line()
  const waiting = operator.send('acquire', 'inspected', { owner: 'c', waitMs: 50_000 })
  await operator.queued('inspected')
  program.resume()
  t.match(await program.rest(), [
    /^2 Holder\(token=\d+, owner='a', mode='shared', metadata={'b': 1}, held_for=[\d.]+, revoked=False\) 1 Waiter\(owner='c', mode='exclusive', waited_for=[\d.]+\) False$/,
    'LockInfo(holders=(), holder_count=0, waiters=(), waiter_count=0, in_cooldown=True)',
    /^1$/,
  ])
  await waiting
})
