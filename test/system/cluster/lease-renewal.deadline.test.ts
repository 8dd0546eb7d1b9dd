// Tests the client's lease guarantees with real processes: a lock is renewed while its holder's event loop is blocked,
// and a partitioned holder has stopped or been killed before another client is granted its lock.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import t from 'tap'
import type { Test } from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { fromRoot } from '../../support/checkout.ts'
import { LockClient, lostExitCode } from '../../../src/client/index.ts'
import { isAlive } from '../../support/processes/command-line.ts'
import { call, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { LossyProxy } from '../../support/proxies/lossy-proxy.ts'

const node = (await ProcessCluster.start(t, 1)).node('n1')
const program = fromRoot('test/support/processes/lock-holder.ts')
const ttlMs = 10_000
/** The shortest TTL with the widest margins: the lock is lost one second before its deadline, and the kill is 100 ms before. */
const widestMarginTtlMs = 20_000

// The tests wait most of the time, so they all run at once.
t.jobs = 8

interface HeldLock {
  readonly name: string
  readonly ttlMs: number
  readonly onLost: 'abort' | 'exit' | 'kill'
  /** Blocks its event loop for this time as soon as it has the lock. */
  readonly blockAtOnceMs?: number
}

/** A process that holds a lock through a proxy. */
class Holder {
  readonly process: ChildProcess
  readonly proxy: LossyProxy
  token = 0
  readonly #lines: AsyncIterator<string>

  private constructor(proxy: LossyProxy, held: HeldLock) {
    this.proxy = proxy
    const parts = [program, proxy.url, held.name, String(held.ttlMs), held.onLost, String(held.blockAtOnceMs ?? 0)]
    this.process = spawnForTest(process.execPath, parts, { stdio: ['pipe', 'pipe', 'inherit'] })
    const { stdout } = this.process
    if (stdout === null) throw new Error('stdout is not a pipe')
    this.#lines = createInterface(stdout)[Symbol.asyncIterator]()
  }

  static async start(t: Test, held: HeldLock): Promise<Holder> {
    const holder = new Holder(await LossyProxy.start(t, node.place.httpPort), held)
    t.teardown(() => holder.process.kill('SIGKILL'))
    const said = await holder.heard()
    holder.token = Number(said['held'])
    return holder
  }

  tell(line: string): void {
    this.process.stdin?.write(`${line}\n`)
  }

  /** The next line of its output; an empty object at the end. */
  async heard(): Promise<Readonly<Record<string, unknown>>> {
    const { value } = await this.#lines.next()
    return JSON.parse(value ?? '{}')
  }
}

/** Waits for the lock, and resolves with the token of the grant. */
async function next(lock: string): Promise<number> {
  return tokenIn(await call(lockUrl(node.url, lock, 'acquire'), { body: { waitMs: 200_000 }, timeoutMs: 240_000 }))
}

t.test('a lock is kept while the event loop of its holder is blocked for three TTLs', async (t) => {
  // The event loop blocks before the thread that renews has started.
  const holder = await Holder.start(t, { name: 'blocked', ttlMs: 6500, onLost: 'kill', blockAtOnceMs: 3 * 6500 })
  const said = await holder.heard()
  t.match(said, { blocked: true, isHeld: true, isAborted: false })
  t.ok(Number(said['remainingMs']) > 0)
  t.match((await call(`${node.url}/v1/locks/blocked`, { method: 'GET' })).body, { holders: [{ token: holder.token }] })
  t.ok(holder.proxy.renewals >= 6, `${holder.proxy.renewals} renewals meanwhile`)
})

t.test('a process that is blocked and cut off is killed before the lock is granted to another', async (t) => {
  const holder = await Holder.start(t, { name: 'killed', ttlMs: widestMarginTtlMs, onLost: 'kill' })
  const exited = once(holder.process, 'exit')
  holder.tell('block 600000')
  const granted = next('killed')
  holder.proxy.blackhole()
  const token = await granted
  t.equal(isAlive(holder.process.pid ?? 0), false, 'dead when the next holder is granted it')
  t.same(await exited, [null, 'SIGKILL'])
  t.ok(token > holder.token)
})

t.test('with onLost exit, a process that is cut off exits cleanly and runs its exit handlers', async (t) => {
  const holder = await Holder.start(t, { name: 'exits', ttlMs: widestMarginTtlMs, onLost: 'exit' })
  const exited = once(holder.process, 'exit')
  const granted = next('exits')
  holder.proxy.blackhole()
  t.same(await holder.heard(), { aborted: true })
  t.same(await holder.heard(), { exits: lostExitCode, isHeld: false, isAborted: true, remainingMs: 0 })
  t.same(await exited, [lostExitCode, null])
  await granted
})

t.test('with onLost exit, a process that is blocked and cut off is killed', async (t) => {
  const holder = await Holder.start(t, { name: 'cannot exit', ttlMs: widestMarginTtlMs, onLost: 'exit' })
  const exited = once(holder.process, 'exit')
  holder.tell('block 600000')
  const granted = next('cannot exit')
  holder.proxy.blackhole()
  await granted
  t.equal(isAlive(holder.process.pid ?? 0), false, 'dead when the next holder is granted it')
  t.same(await exited, [null, 'SIGKILL'])
})

t.test('a process that was paused past its deadline sees the lock as lost at its first check', async (t) => {
  const holder = await Holder.start(t, { name: 'stopped', ttlMs, onLost: 'abort' })
  holder.process.kill('SIGSTOP')
  const token = await next('stopped')
  // These lines wait in the pipe, and are the first thing that the process reads when it resumes.
  for (let line = 0; line < 5; line++) holder.tell('look')
  holder.process.kill('SIGCONT')
  const said = []
  while (said.length < 6) said.push(await holder.heard())
  t.equal(said.filter((line) => line['aborted'] === true).length, 1)
  t.same(
    said.filter((line) => line['aborted'] === undefined),
    Array.from({ length: 5 }, () => ({ isHeld: false, isAborted: true, remainingMs: 0 })),
  )
  t.ok(token > holder.token)
})

t.test('a released lock or closed session is no longer renewed', async (t) => {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const client = new LockClient({ endpoints: [proxy.url], followLeader: false, ttlMs })
  t.teardown(() => client.close())
  const lock = await client.acquire('given back')
  const session = await client.session()
  await session.acquire('with the session')
  await until('both are renewed', async () => new Set(proxy.paths.filter((path) => path.endsWith('/renew'))).size === 2)
  await lock.release()
  await session.close()
  const { length } = proxy.paths
  // Long enough for three renewals of each.
  await new Promise((resolve) => setTimeout(resolve, ttlMs + 500))
  t.same(proxy.paths.slice(length), [])
})

t.test('a lock, a session and a leadership are renewed for as long as they are held', async (t) => {
  await using client = new LockClient({ endpoints: [node.url], ttlMs })
  await using other = new LockClient({ endpoints: [node.url] })
  const lock = await client.acquire('kept')
  const session = await client.session()
  const inSession = await session.acquire('kept in a session')
  const office = await client.elect('kept office', { value: 7 }).elected()
  // Longer than the TTL of all of them.
  await t.rejects(other.acquire('kept', { waitMs: 1.5 * ttlMs }), { code: 'wait_timeout' })
  for (const held of [lock, session, inSession, office]) {
    held.assertHeld()
    t.equal(held.signal.aborted, false)
  }
  t.match(await other.leader('kept office'), { token: office.token, value: 7 })
  for (const held of [lock, inSession, office]) await held.release()
})

t.test('if the cluster is unreachable, work under a lock is stopped in time and no call hangs', async (t) => {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const client = new LockClient({
    endpoints: [proxy.url],
    followLeader: false,
    ttlMs,
    timeoutMs: 5000,
    onTrouble: () => {},
  })
  const working = client.withLock('cut off', async ({ lock, signal }) => {
    proxy.blackhole()
    await once(signal, 'abort')
    t.equal(lock.remainingMs(), 0)
    return 'too late'
  })
  await t.rejects(working, { code: 'lock_lost' })
  await t.rejects(client.tryAcquire('cut off'), { name: 'HoldfastError' })
  const { unconfirmed } = await client.close({ timeoutMs: 500 })
  for (const { what } of unconfirmed) t.equal(what, 'request')
  await t.resolves(next('cut off'))
})
