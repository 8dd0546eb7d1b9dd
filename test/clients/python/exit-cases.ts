// What happens to the locks of a Python program that exits without closing its client, or is interrupted.
import { once } from 'node:events'
import type { Test } from 'tap'
import { free, operatorAt, startPython } from '../../support/toolchains/python.ts'
import type { ProgramOptions } from '../../support/toolchains/python.ts'

export interface ExitSubject extends Omit<ProgramOptions, 'env'> {
  /** One word, which is the prefix of its locks. */
  readonly name: string
  /** Describes the subject in the titles of its tests. */
  readonly title: string
  readonly url: string
}

const preamble = `
clock.stop()
client = holdfast.Client(ttl=600)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
def in_background(function, *args): threading.Thread(target=function, args=args, daemon=True).start()`

function toolsFor({ name, url, ...options }: ExitSubject) {
  const operator = operatorAt(url)
  return {
    operator,
    python: (t: Test, program: string) =>
      startPython(t, preamble + program, { ...options, env: { HOLDFAST_ENDPOINTS: url } }),
    isHeld: async (lock: string) => (await operator.inspect(`${name}/${lock}`)).holders.length > 0,
  }
}

export function testExit(t: Test, subject: ExitSubject): void {
  const { name, title } = subject
  const { operator, python, isHeld } = toolsFor(subject)

  void t.test(`SIGTERM hands over the locks of daemon threads whose work stops (${title})`, async (t) => {
    const program = python(
      t,
      `
ready = threading.Barrier(3)
def ignore_stop(lock):
    ready.wait()
    lock.lost.wait()
    # The grace period begins when only this lock and the manual one are left.
    while len(holdfast._leases.claim.open_claims()) > 2: time.sleep(0.01)
    clock.start()
    time.sleep(600)
in_background(client.lead, "${name}/leader", lambda lock: (ready.wait(), lock.lost.wait()))
in_background(client.lead, "${name}/stubborn", ignore_stop)
ready.wait()
client.acquire("${name}/left")
in_background(client.acquire, "${name}/left")
while True: time.sleep(0.1)`,
    )
    await operator.queued(`${name}/left`)
    program.child.kill('SIGTERM')
    t.same(await program.rest(), [])
    t.match(await operator.inspect(`${name}/leader`), free)
    t.match(await operator.inspect(`${name}/left`), { holders: { length: 1 }, queue: { length: 0 } })
    t.ok(await isHeld('stubborn'))
    t.match(program.log(), /^the process exits without releasing lock '\w+\/stubborn'.*\n$/)
  })

  void t.test(`Ctrl-C leaves a manual lock, under which other work may still run (${title})`, async (t) => {
    const program = python(
      t,
      `
client.acquire("${name}/manual")
print("held")
while True: time.sleep(0.1)`,
    )
    await program.line()
    program.child.kill('SIGINT')
    await once(program.child, 'exit')
    t.ok(await isHeld('manual'))
  })

  void t.test(`a signal during the last operation of a block releases the lock (${title})`, async (t) => {
    const source = `
signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
try:
    with client.lock("${name}/signaled"):
        numbers = itertools.chain(map(signal.setitimer, [signal.ITIMER_REAL], [0.001]), itertools.repeat(0, 10**7))
        found = 1 in numbers
    time.sleep(1)
except ZeroDivisionError: print(client.leader("${name}/signaled"))
with contextlib.ExitStack() as stack:
    block = client.lock("${name}/stacked")
    hasattr(block, "__exit__")
    lock = stack.enter_context(block)
    print(hasattr(block, "__exit__"), bool(block), bool(lock.lost))`
    t.same(await python(t, source).rest(), ['None', 'True True False'])
  })
}

export function testExitOfAsyncio(t: Test, subject: ExitSubject): void {
  const { title } = subject
  const { python } = toolsFor(subject)

  void t.test(`an observer on a stopped event loop does not keep the process alive (${title})`, async (t) => {
    const source = `
async def observe():
    async for leader in holdfast.AsyncClient().observe("observed"): loop.call_soon(signal.raise_signal, signal.SIGINT)
loop = asyncio.new_event_loop()
with report(): loop.run_until_complete(observe())
loop.close()`
    t.same(await python(t, source).rest(), ['KeyboardInterrupt'])
  })
}
