// Tests multi-locks in both interfaces of the Python client.
import t from 'tap'
import { ProcessCluster } from '../support/processes/process-cluster.ts'
import { free, operatorAt, startPython } from './python.ts'

t.setTimeout(300_000)
t.jobs = 3

const { url } = (await ProcessCluster.start(t, 1)).node('n1')
const operator = operatorAt(url)
const options = { env: { HOLDFAST_ENDPOINTS: url } }
const client = 'clock.stop()\nclient = holdfast.Client(ttl=600, timeout=600)'

t.test('a multi-lock waits for all its locks, renews each, and releases them', async (t) => {
  const token = await operator.acquire('all/b')
  const source = `${client}
with report(): client.acquire_all(["all/a", "all/b"], wait=0)
with client.lock_all(name for name in ["all/a", "all/b"]) as lock:
    clock.advance(300)
    while lock.remaining() < 300: time.sleep(0.01)
    input(f"{lock.name} {lock.token == lock.tokens['all/a']} {lock.tokens['all/b']}\\n")`
  const program = startPython(t, source, options)
  t.equal(await program.line(), 'LockBusy lock_held')
  t.same((await operator.inspect('all/a')).holders, [])
  await operator.send('release', 'all/b', { token })
  const line = await program.line()
  t.equal(line, `all/a True ${(await operator.inspect('all/b')).holders[0]?.token}`)
  program.resume()
  await program.rest()
  for (const lock of ['all/a', 'all/b']) t.match(await operator.inspect(lock), free)
})

for (const [verb, cause] of [
  ['revoke', 'revoked'],
  ['break', 'broken'],
] as const)
  t.test(`a ${cause} lock cancels an asyncio block, and the other locks stay held until it has ended`, async (t) => {
    const names = [`${verb}/a`, `${verb}/b`] as const
    const source = `clock.stop()
async def main():
    async with holdfast.AsyncClient(ttl=600, timeout=600) as client, client.lock_all(${JSON.stringify(names)}):
        input("held\\n")
        clock.advance(300)
        try: await asyncio.Future()
        finally: input("stopped\\n")
with report(): asyncio.run(main())`
    const program = startPython(t, source, options)
    await program.line()
    await operator.send(verb, names[1], { token: (await operator.inspect(names[1])).holders[0]?.token })
    program.resume()
    t.equal(await program.line(), 'stopped')
    t.equal((await operator.inspect(names[0])).holders.length, 1)
    program.resume()
    t.same(await program.rest(), [`LockLost lock_lost ${cause}`])
    t.match(program.log(), `lock '${names[1]}' is lost`)
    for (const lock of names) t.match(await operator.inspect(lock), free)
  })

t.test('the release reports a lock that had already ended', async (t) => {
  const source = `${client}
lock = client.acquire_all(["stale/a", "stale/b"])
input(f"{lock.tokens['stale/b']}\\n")
with report(): lock.release()
for names in "ab", [], ["a", "a"], map(str, range(65)):
    with report(): client.lock_all(names)`
  const program = startPython(t, source, options)
  await operator.send('break', 'stale/b', { token: Number(await program.line()) })
  program.resume()
  t.same(await program.rest(), ['LockLost lock_lost broken', 'TypeError', 'ValueError', 'ValueError', 'ValueError'])
  t.match(program.log(), "lock 'stale/b' is lost: it had already ended")
  t.match(await operator.inspect('stale/a'), free)
})

t.test('a multi-lock is renewed when no thread can be started, as in Python 3.12 after the main thread', async (t) => {
  const source = `${client}
import threading
def refuse(_): raise RuntimeError("can't create new thread at interpreter shutdown")
with report(), client.lock_all(["threadless/a", "threadless/b"]) as lock:
    threading.Thread.start = refuse
    clock.advance(300)
    for _ in range(1000):
        if lock.remaining() < 300: time.sleep(0.01)
    print(lock.remaining() > 300)`
  t.equal(await startPython(t, source, options).line(), 'True')
})
