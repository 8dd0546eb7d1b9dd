// Stops an asyncio block while a function runs in a thread, and checks whether the lock waits for that function.
import type { Test } from 'tap'
import { startPython } from './python.ts'

/**
 * The code of a case is Python, in a coroutine. It runs `step` in a thread, and can use `loop`, `client`, `name`, a `pool`
 * with one worker, and these helpers:
 *
 * - `spawn(awaitable)` starts a task.
 * - `blocker.run` keeps a thread busy until the block has ended.
 * - `held.lock` is the block's lock.
 */
export interface ThreadCase {
  readonly title: string
  /** `by default` means unless the client has `delegates_work=False`. */
  readonly waits: boolean | 'by default'
  /** Runs before the block. */
  readonly before?: string
  /** Runs in the block, which `enter` acquires. */
  readonly inside?: string
  readonly enter?: string
  /** Runs during the block, in the task that created the block's task. */
  readonly outside?: string
}

const harness = `
import concurrent.futures, contextvars, types
holdfast._request._WITHDRAWAL_GRACE = 0.2

class Step:
    def __init__(self): self.began, self.may_end = threading.Event(), threading.Event()
    def run(self): self.began.set(); self.may_end.wait()
    async def started(self):
        while not self.began.is_set(): await asyncio.sleep(0.001)

async def run_case(title, delegates_work, before, enter, inside, outside):
    global loop, client, name, pool, spawn, blocker, held, step, started
    clock.stop()
    loop, name = asyncio.get_running_loop(), f"{os.getpid()}/{title}"
    client = holdfast.AsyncClient(ttl=600, timeout=600, delegates_work=delegates_work)
    pool, held, entered = concurrent.futures.ThreadPoolExecutor(1), types.SimpleNamespace(), asyncio.Event()
    work, blocker, tasks = Step(), Step(), []
    step, started = work.run, work.started
    def spawn(awaitable):
        tasks.append(asyncio.ensure_future(awaitable))
        return tasks[-1]
    async def hold():
        async with contextlib.AsyncExitStack() as stack:
            held.lock = await enter(stack.enter_async_context(client.lock(name)))
            entered.set()
            await inside()
            await client_closes.wait()
    client_closes = asyncio.Event()
    await before()
    block = spawn(hold())
    await entered.wait()
    await outside()
    if not blocker.began.is_set(): await work.started()
    closing = spawn(client.close())
    if enter is not directly: client_closes.set()
    await asyncio.wait([block])
    blocker.may_end.set()
    await work.started()
    async with holdfast.AsyncClient(timeout=600) as observer:
        waits = bool((await observer.inspect(name)).holders)
        work.may_end.set()
        await closing
        print(f"{title}: {'waits' if waits else 'passes on'}", *(await observer.inspect(name)).holders)
    await asyncio.gather(*tasks, return_exceptions=True)
    pool.shutdown()

def directly(entering): return entering
`

export async function checkThreadCases(
  t: Test,
  cases: readonly ThreadCase[],
  { python, url, imports = '', run = 'asyncio.run' }: { python: string; url: string; imports?: string; run?: string },
): Promise<void> {
  const define = (name: string, code = 'pass') => `async def ${name}():\n    ${code.replaceAll('\n', '\n    ')}`
  const programs = cases.flatMap(({ title, before, enter = 'directly', inside, outside }) => [
    define('before', before),
    define('inside', inside),
    define('outside', outside),
    `for delegates in True, False: ${run}(run_case(${JSON.stringify(title)}, delegates, before, ${enter}, inside, outside))`,
  ])
  const program = startPython(t, [imports, harness, ...programs].join('\n'), {
    python,
    env: { HOLDFAST_ENDPOINTS: url },
  })
  for (const { title, waits } of cases) {
    t.equal(await program.line(), `${title}: ${waits === false ? 'passes on' : 'waits'}`, title)
    t.equal(await program.line(), `${title}: ${waits === true ? 'waits' : 'passes on'}`, `${title}, with the option`)
  }
  t.same(await program.rest(), [])
}

/** The cases for one way to run a function in a pool. `call` returns the code that runs the given function. */
export function poolCases(pool: string, call: (work: string) => string): ThreadCase[] {
  const step = call('step')
  return [
    { title: `${pool} in the block`, waits: true, inside: `await ${step}` },
    { title: `${pool} in a task of the block`, waits: true, inside: `async def task(): await ${step}\nspawn(task())` },
    { title: `${pool} in an unrelated task`, waits: 'by default', outside: `spawn(${step})` },
    {
      title: `${pool} in an unrelated task that uses the lock`,
      waits: true,
      outside: `spawn(${call('lambda: (held.lock.check(), step())')})`,
    },
    {
      title: `${pool} in an unrelated task, on a worker that used the lock earlier`,
      waits: 'by default',
      inside: `await ${call('held.lock.check')}\nheld.is_checked = True`,
      outside: `while not hasattr(held, "is_checked"): await asyncio.sleep(0.001)\nspawn(${step})`,
    },
  ]
}

const occupy = 'pool.submit(blocker.run)\nawait blocker.started()'

export const standardCases: readonly ThreadCase[] = [
  ...poolCases('to_thread', (work) => `asyncio.to_thread(${work})`),
  ...poolCases('the default executor', (work) => `loop.run_in_executor(None, ${work})`),
  ...poolCases('a custom executor', (work) => `loop.run_in_executor(pool, ${work})`),
  {
    title: 'to_thread in an unrelated task that was canceled',
    waits: 'by default',
    outside: 'task = spawn(asyncio.to_thread(step))\nawait started()\ntask.cancel()',
  },
  {
    title: 'work that the block has handed to an older task',
    waits: 'by default',
    before:
      'held.jobs = asyncio.Queue()\nasync def consume(): await asyncio.to_thread(await held.jobs.get())\nspawn(consume())',
    inside: 'held.jobs.put_nowait(step)',
  },
  {
    title: 'to_thread in an unrelated task, since before the block',
    waits: false,
    before: 'spawn(asyncio.to_thread(step))\nawait started()',
  },
  { title: 'a job of the block behind an earlier one', waits: true, before: occupy, inside: 'pool.submit(step)' },
  {
    title: 'a job of an unrelated task behind an earlier one',
    waits: 'by default',
    before: occupy,
    outside: 'spawn(loop.run_in_executor(pool, step))',
  },
  {
    title: 'work that the block has handed to a task of an earlier block',
    waits: 'by default',
    before: `held.jobs = asyncio.Queue()
async def consume(): await asyncio.to_thread(await held.jobs.get())
async with client.lock(name): spawn(consume())`,
    inside: 'held.jobs.put_nowait(step)',
  },
  {
    title: 'a job that is queued behind one of the block',
    waits: true,
    inside: 'pool.submit(blocker.run)\npool.submit(step)',
    outside: 'await blocker.started()',
  },
  { title: 'a job that is older than the block', waits: false, before: 'pool.submit(step)\nawait started()' },
  { title: 'a running job of unknown origin', waits: true, inside: 'pool.submit(step)' },
  {
    title: 'a job of the block that an unrelated task awaits too',
    waits: true,
    inside: 'held.job = pool.submit(step)\nawait asyncio.wrap_future(held.job)',
    outside: 'await started()\nspawn(asyncio.wrap_future(held.job))',
  },
  {
    title: 'a task of the block with an empty context',
    waits: true,
    inside: 'await contextvars.Context().run(spawn, asyncio.to_thread(step))',
  },
  {
    title: 'a block that another task has entered',
    waits: true,
    enter: 'asyncio.ensure_future',
    inside: 'spawn(asyncio.to_thread(step))',
  },
  {
    title: 'a nested block',
    waits: true,
    inside: 'async with client.lock(name + "/inner"): await asyncio.to_thread(step)',
  },
  {
    title: 'a nested block that has ended',
    waits: true,
    inside: 'async with client.lock(name + "/inner"): spawn(asyncio.to_thread(step))',
  },
  {
    title: 'a concurrent block',
    waits: 'by default',
    outside: `async def other():
    async with client.lock(name + "/other"): await asyncio.to_thread(step)
spawn(other())`,
  },
]
