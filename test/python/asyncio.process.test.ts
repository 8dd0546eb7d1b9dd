// Tests the asyncio interface of the Python client against a real node. Cancellation changed in Python 3.11, so its
// tests run on the oldest and the newest Python.
import t from 'tap'
import type { Test } from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { free, operatorAt, pythons, startPython } from './python.ts'
import { checkThreadCases, standardCases } from './thread-cases.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)

for (const [version, interpreter] of Object.entries(pythons)) {
  /** Runs the body of a coroutine that has a `client`, a lock `name`, and `resumed()` in place of `input()`. */
  const test = (title: string, body: string, check: (t: Test, program: Program, name: string) => Promise<void>) => {
    const name = `${version}-${title.replaceAll(/\W+/g, '-')}`
    const source = `
clock.stop()
async def main(name, resumed=lambda: asyncio.to_thread(input)):
    async with holdfast.AsyncClient(ttl=600, timeout=600) as client:${body.replaceAll('\n', '\n        ')}
asyncio.run(main("${name}"))`
    const options = { python: interpreter, env: { HOLDFAST_ENDPOINTS: url } }
    void t.test(`${title} (${version} Python)`, (t) => check(t, startPython(t, source, options), name))
  }

  const testOnce = version === 'newest' ? test : () => {}

  testOnce(
    'a lock is renewed while the event loop is blocked',
    `
async with client.lock(name) as lock:
    clock.advance(300)
    while 0 < lock.remaining() < 300: time.sleep(0.01)
    clock.advance(400)
    await asyncio.sleep(0.01)
    lock.check()`,
    async (t, program, name) => {
      t.same(await program.rest(), [])
      t.match(await operator.inspect(name), free)
    },
  )

  test(
    'a lost lock cancels the block, and leaves the task usable',
    `
with report():
    async with client.lock(name), client.lock(name + "/inner"):
        try:
            input("held\\n")
            clock.advance(300)
            await asyncio.Future()
        finally:
            await asyncio.sleep(0.01)
            print("cleaned up")
await asyncio.sleep(0.01)
print(getattr(asyncio.current_task(), "cancelling", int)())`,
    async (t, program, name) => {
      await program.line()
      await operator.send('revoke', name)
      program.resume()
      t.same(await program.rest(), ['cleaned up', 'LockLost lock_lost revoked', '0'])
      for (const lock of [name, `${name}/inner`]) t.match(await operator.inspect(lock), free)
    },
  )

  test(
    'work that swallows the cancellation still raises, and a cancellation by other code propagates',
    `
for cancels_too in False, True:
    with report():
        async with client.lock(f"{name}/{cancels_too}", max_hold=300):
            clock.advance(300)
            with contextlib.suppress(asyncio.CancelledError): await asyncio.Future()
            if cancels_too:
                asyncio.current_task().cancel()
                await asyncio.Future()`,
    async (t, program) => {
      const lost = 'LockLost lock_lost max_hold'
      t.same(await program.rest(), [lost, version === 'oldest' ? lost : 'CancelledError'])
    },
  )

  test(
    'canceling a task withdraws its request, and an early release cancels nothing',
    `
holdfast._request._WITHDRAWAL_GRACE = 600
async with client.lock(name) as lock:
    waiter = asyncio.create_task(client.acquire(name, wait=None))
    await resumed()
    waiter.cancel()
    with report(): await waiter
    await resumed()
    async with client.try_lock(name) as second: print(second, await lock.lost.wait(0.01))
    await lock.release()
    await asyncio.sleep(0.01)
print(await lock.lost.wait())`,
    async (t, program, name) => {
      await operator.queued(name)
      program.resume()
      t.equal(await program.line(), 'CancelledError')
      t.same((await operator.inspect(name)).queue, [])
      program.resume()
      t.same(await program.rest(), ['None False', 'True'])
    },
  )

  testOnce(
    'many tasks exclude each other, and one of them executes a run',
    `
tokens = []
async def work(lock):
    tokens.append(lock.token)
    await asyncio.sleep(0.001)
    tokens.append(lock.token)
async def hold():
    async with client.lock(name, wait=None) as lock: await work(lock)
await asyncio.gather(*(hold() for _ in range(40)))
outcomes = await asyncio.gather(*(client.once(name, "only", work) for _ in range(5)))
print(len(tokens), tokens == sorted(tokens), sum(outcome.ran for outcome in outcomes))`,
    async (t, program) => void t.same(await program.rest(), ['82 True 1']),
  )

  test(
    'closing the client cancels the leader and ends its observers',
    `
async def work(lock):
    await lock.proclaim("ready")
    proclaimed.set()
    try: await asyncio.Future()
    finally: print("stopped")
async def observe():
    async for leader in client.observe(name):
        if leader and leader.value == "ready": ready.set()
proclaimed, ready = asyncio.Event(), asyncio.Event()
tasks = asyncio.gather(client.lead(name, work), observe())
await proclaimed.wait()
await ready.wait()
print((await client.leader(name)).value)
await client.close()
print(await tasks)`,
    async (t, program, name) => {
      t.same(await program.rest(), ['ready', 'stopped', '[None, None]'])
      t.match(await operator.inspect(name), free)
    },
  )

  testOnce(
    'an async error handler is awaited, and its exception ends the campaign',
    `
async def on_error(error): raise KeyError
with report(): await asyncio.wait_for(client.lead(name, lambda lock: 1 / 0, on_error=on_error), 60)`,
    async (t, program, name) => {
      t.same(await program.rest(), ['KeyError'])
      t.match(await operator.inspect(name), free)
    },
  )

  for (const [cause, stop, work, expected] of [
    ['a revocation', '', 'await asyncio.to_thread(step)', 'LockLost lock_lost revoked'],
    [
      'closing',
      'closing = asyncio.create_task(client.close())',
      'await loop.run_in_executor(None, step)',
      'ClientClosed closed',
    ],
    [
      'closing, with a plain thread',
      'closing = asyncio.create_task(client.close())',
      'threading.Thread(target=step).start(); await asyncio.Future()',
      'ClientClosed closed',
    ],
    [
      'other code',
      'task.cancel()',
      'await asyncio.to_thread(lambda: (lock.check(), inner.check(), step()))',
      'CancelledError',
    ],
  ] as const)
    test(
      `a block that is canceled by ${cause} keeps its locks until its thread has ended`,
      `
loop, began = asyncio.get_running_loop(), asyncio.Event()
def step():
    loop.call_soon_threadsafe(began.set)
    input("working\\n")
    ${stop === '' ? 'clock.advance(300); input()' : ''}
async def hold():
    async with client.lock(name) as lock, client.lock(name + "/inner") as inner:
        ${work}
task = asyncio.create_task(hold())
await began.wait()
${stop}
with report(): await task`,
      async (t, program, name) => {
        const locks = [name, `${name}/inner`]
        await program.line()
        if (stop === '') await operator.send('revoke', name).then(() => program.resume())
        t.equal(await program.line(), expected)
        for (const lock of locks) t.equal((await operator.inspect(lock)).holders.length, 1)
        program.resume()
        t.same(await program.rest(), [])
        for (const lock of locks) t.match(await operator.inspect(lock), free)
      },
    )

  void t.test(`a stopped block waits for the threads that may work for it (${version} Python)`, (t) =>
    checkThreadCases(t, standardCases, { python: interpreter, url }),
  )

  testOnce(
    'a release that waits for a thread names the function and the option',
    `
def write(): clock.start(); input()
with report():
    async with client.lock(name):
        writing = asyncio.create_task(asyncio.to_thread(write))
        while clock.state[1] > time.monotonic(): await asyncio.sleep(0.001)
        closing = asyncio.create_task(client.close())
        await asyncio.Future()`,
    async (t, program, name) => {
      await program.logged(/waits for __main__\.write in thread 'asyncio_0'\. .*AsyncClient\(delegates_work=False\)/)
      t.equal((await operator.inspect(name)).holders.length, 1)
      program.resume()
      t.same(await program.rest(), ['ClientClosed closed'])
      t.match(await operator.inspect(name), free)
    },
  )

  testOnce(
    'a block does no work for each function that was queued before it',
    `
import concurrent.futures, tracemalloc
async with client.lock(name): pass
with concurrent.futures.ThreadPoolExecutor(1) as pool:
    gate = threading.Event()
    for _ in range(10_000): pool.submit(gate.wait)
    tracemalloc.start()
    async with client.lock(name): print(tracemalloc.get_traced_memory()[1])
    tracemalloc.stop()
    gate.set()`,
    async (t, program) => void t.ok(Number(await program.rest()) < 200_000, 'the peak of the allocated bytes'),
  )

  testOnce(
    'a process pool still works after a block with delegates_work=False',
    `
import concurrent.futures, multiprocessing
async with holdfast.AsyncClient(timeout=600, delegates_work=False) as other, other.lock(name):
    with concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        print(await asyncio.get_running_loop().run_in_executor(pool, abs, -1), await asyncio.to_thread(abs, -2))`,
    async (t, program) => void t.same(await program.rest(), ['1 2']),
  )

  test(
    'an idle pool delays no release, and unrelated work does not delay one after a timeout',
    `
async def hold(stop):
    async with client.lock(name, ttl=600, wait=0):
        await asyncio.to_thread(int)
        stopping = stop()
        await asyncio.Future()
unrelated = asyncio.create_task(resumed())
with report(): await asyncio.create_task(hold(lambda: asyncio.current_task().cancel()))
await unrelated
with report(): await hold(lambda: asyncio.create_task(client.close()))
input()`,
    async (t, program, name) => {
      for (const expected of ['CancelledError', 'ClientClosed closed']) {
        t.equal(await program.line(), expected)
        t.match(await operator.inspect(name), free)
        program.resume()
      }
    },
  )
}

type Program = ReturnType<typeof startPython>
