// Tests the client's lease guarantees with real processes: a lock is renewed while its holder's event loop is blocked,
// and a partitioned holder has stopped or been killed before another client is granted its lock.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import t from 'tap'
import type { Test } from 'tap'
import { spawnForTest } from '../support/processes/end-with-test.ts'
import { compiled } from '../support/compiled.ts'
import { LockClient, lostExitCode } from '../../src/client/index.ts'
import { call, lockUrl, tokenIn } from '../support/processes/http-client.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { WatchedProxy } from '../support/proxies/watched-proxy.ts'

const cluster = await ProcessCluster.start(t, 3)
const program = compiled('test/support/processes/lock-holder.js')
const [node] = cluster.nodes
if (node === undefined) throw new Error('a node expected')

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
  readonly proxy: WatchedProxy
  token = 0
  readonly #lines: AsyncIterator<string>

  private constructor(proxy: WatchedProxy, { name, ttlMs, onLost, blockAtOnceMs = 0 }: HeldLock) {
    this.proxy = proxy
    const parts = [program, proxy.url, name, String(ttlMs), onLost, String(blockAtOnceMs)]
    this.process = spawnForTest(process.execPath, parts, { stdio: ['pipe', 'pipe', 'inherit'] })
    const { stdout } = this.process
    if (stdout === null) throw new Error('stdout is not a pipe')
    this.#lines = createInterface(stdout)[Symbol.asyncIterator]()
  }

  static async start(t: Test, held: HeldLock): Promise<Holder> {
    const holder = new Holder(await WatchedProxy.start(t, node?.place.httpPort ?? 0), held)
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

  /** Whether the process can still run. A zombie cannot. */
  get isAlive(): boolean {
    try {
      const stat = readFileSync(`/proc/${this.process.pid}/stat`, 'utf8')
      return !['Z', 'X'].includes(stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3))
    } catch {
      return false
    }
  }
}

/** Waits for the lock, and resolves with the token of the grant. */
async function next(lock: string): Promise<number> {
  return tokenIn(
    await call(lockUrl(node?.url ?? '', lock, 'acquire'), { body: { waitMs: 200_000 }, timeoutMs: 240_000 }),
  )
}

t.test('a lock is kept while the event loop of its holder is blocked for three TTLs', async (t) => {
  // If a busy machine suspends the thread for a third of the TTL, a longer TTL is tried.
  for (const ttlMs of [1000, 5000, 20_000]) {
    const name = `blocked ${ttlMs}`
    // The event loop blocks before the thread that renews has started.
    const holder = await Holder.start(t, { name, ttlMs, onLost: 'abort', blockAtOnceMs: 3 * ttlMs })
    const said = await holder.heard()
    const { body } = await call(`${node.url}/v1/locks/${encodeURIComponent(name)}`, { method: 'GET' })
    holder.process.kill('SIGKILL')
    if (said['isHeld'] !== true) continue
    t.match(said, { blocked: true, isHeld: true, isAborted: false })
    t.ok(Number(said['remainingMs']) > 0)
    t.match(body, { holders: [{ token: holder.token }] })
    t.ok(holder.proxy.renewals >= 6, `${holder.proxy.renewals} renewals meanwhile`)
    return
  }
  t.fail('never kept')
})

t.test('a process that is blocked and cut off is killed before the lock is granted to another', async (t) => {
  const holder = await Holder.start(t, { name: 'killed', ttlMs: 6000, onLost: 'kill' })
  const exited = once(holder.process, 'exit')
  holder.tell('block 600000')
  await until('it renews while it is blocked', async () => holder.proxy.renewals > 0)
  const granted = next('killed')
  holder.proxy.cut()
  const token = await granted
  t.equal(holder.isAlive, false, 'dead when the next holder is granted it')
  t.same(await exited, [null, 'SIGKILL'])
  t.ok(token > holder.token)
})

t.test('with onLost exit, a process that is cut off exits cleanly and runs its exit handlers', async (t) => {
  // With this TTL there is a second between the loss and the deadline, when the process would be killed.
  const holder = await Holder.start(t, { name: 'exits', ttlMs: 20_000, onLost: 'exit' })
  const exited = once(holder.process, 'exit')
  const granted = next('exits')
  holder.proxy.cut()
  t.same(await holder.heard(), { aborted: true })
  t.same(await holder.heard(), { exits: lostExitCode, isHeld: false, isAborted: true, remainingMs: 0 })
  t.same(await exited, [lostExitCode, null])
  await granted
})

t.test('with onLost exit, a process that is blocked is killed before the lock is granted to another', async (t) => {
  const holder = await Holder.start(t, { name: 'cannot exit', ttlMs: 6000, onLost: 'exit' })
  const exited = once(holder.process, 'exit')
  holder.tell('block 600000')
  const granted = next('cannot exit')
  holder.proxy.cut()
  await granted
  t.equal(holder.isAlive, false)
  t.same(await exited, [null, 'SIGKILL'])
})

t.test('a process that was paused past its deadline sees the lock as lost at its first check', async (t) => {
  const holder = await Holder.start(t, { name: 'stopped', ttlMs: 2000, onLost: 'abort' })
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
  const proxy = await WatchedProxy.start(t, node.place.httpPort)
  const ttlMs = 6000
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
