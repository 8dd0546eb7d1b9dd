// Scripted histories of one real client program and a cluster.
import t from 'tap'
import type { Test } from 'tap'
import { asLockName } from '../../../src/base/ids.ts'
import { defaultIdlePolicy } from '../../../src/client/shared/idle-monitor.ts'
import type { OnLost } from '../../../src/client/shared/types.ts'
import { viewLock } from '../../../src/lockfsm/views/queries.ts'
import { createSeededRandom } from '../../../src/testing/random.ts'
import { VirtualTime } from '../../../src/testing/virtual-time.ts'
import { createRandom } from '../../support/random.ts'
import type { Random } from '../../support/random.ts'
import { Trace } from '../engine/trace.ts'
import { ClientProcess } from './client-process.ts'
import { ClientProgram } from './client-program.ts'
import { Cluster } from './cluster.ts'
import type { ProxyBehavior } from './connection.ts'
import { ClientNetwork } from './network.ts'
import { CallsEvents } from './rare-events.ts'
import { SharedServers } from './servers.ts'
import { VirtualProcess } from './simulated-process.ts'

const servers = new SharedServers()
t.teardown(() => servers.close())

/** Every chunk takes five times the mean delay, as the slowest of thirty random ones often does. */
const slowest: Random = { ...createRandom(1), exponential: (mean) => 5 * mean, fork: () => slowest }

async function start(
  t: Test,
  { delayMs = 0, proxy = 'transparent' as ProxyBehavior, onLost = 'abort' as OnLost, idlePolicy = defaultIdlePolicy },
) {
  const events = new CallsEvents()
  const time = new VirtualTime()
  const cluster = await Cluster.bootstrap({ nodes: 3, time, chance: createSeededRandom(1), servers })
  const violations: string[] = []
  const broken = (error: unknown): void => void violations.push(String(error))
  const network = new ClientNetwork({
    ...{ broken, random: slowest, events, time: new VirtualProcess('network', time) },
    style: { delayMs, pieceBytes: 20, windowBytes: 100_000 },
    hostAt: (endpoint) => cluster.at(endpoint),
    isCut: (client, host) => cluster.isCut(client, host),
  })
  const program: ClientProgram = new ClientProgram({
    ...{
      broken,
      network,
      proxy,
      onLost,
      events,
      idlePolicy,
      endpoints: cluster.endpoints,
      random: createRandom(1),
      isUnmultiplexed: false,
    },
    process: new ClientProcess('client', time, { rate: 1, hasBootClock: false }),
    trace: new Trace({ now: 0 }, () => {}),
    isCalm: () => true,
    exit: () => program.end(),
  })
  t.teardown(async () => {
    program.end()
    await cluster.remove()
    time.end()
  })
  const finish = async <Result>(work: Promise<Result>): Promise<Result> => {
    let isDone = false
    const end = (): boolean => (isDone = true)
    void work.then(end, end)
    await time.until(() => isDone, 'the call has ended')
    return work
  }
  const acquire = (timeoutMs: number) => {
    const [endpoint = ''] = cluster.endpoints
    return finish(program.exchange({ endpoint, timeoutMs, method: 'POST', path: '/v1/locks/a/acquire', body: {} }))
  }
  const isHeld = (): boolean =>
    cluster.hosts.every(({ member }) => {
      const table = member.node?.replica?.table
      return table !== undefined && viewLock(table, asLockName('a')).holders.length > 0
    })
  return { time, cluster, network, events, program, violations, finish, acquire, isHeld }
}

t.test('a call may time out on a slow network, if a declined upgrade has used up half of its time', async (t) => {
  const { acquire, violations } = await start(t, { delayMs: 30, proxy: 'drops' })
  await t.rejects(acquire(584), /no response within/)
  t.same(violations, [])
})

t.test('the shortest timeout that must not expire is enough for a slow network, behind any proxy', async (t) => {
  for (const proxy of ['drops', 'refuses', 'keepsBack'] as const) {
    const { acquire } = await start(t, { delayMs: 30, proxy })
    await t.resolves(acquire(1400), proxy)
  }
})

t.test('a call without a response is detected if the network does not explain it', async (t) => {
  for (const [delayMs, timeoutMs] of [
    [0, 500],
    [30, 1400],
  ] as const) {
    const { acquire, cluster, violations } = await start(t, { delayMs })
    for (const { party } of cluster.hosts) party.pause()
    await t.rejects(acquire(timeoutMs))
    t.match(violations.join(), /had no answer, although nothing fails/)
    for (const { party } of cluster.hosts) party.resume()
  }
})

/** A lock of a session is revoked, and then the renewal thread is blocked. */
async function revokeAndBlock(t: Test, onLost: OnLost) {
  const world = await start(t, { onLost })
  const { time, program, finish } = world
  const session = await finish(program.client.session({ ttlMs: 6000 }))
  const lock = await finish(session.acquire('a'))
  const { signal } = lock
  await time.advance(1000)
  await finish(program.client.revoke('a'))
  await time.until(() => signal.aborted, 'the holder is notified')
  // The session outlives the lock, because it is renewed once more.
  await time.advance(2500)
  program.process.renewal.pause()
  return { lock, main: program.process.main, ...world }
}

for (const onLost of ['exit', 'kill'] as const)
  t.test(`S5 onLost '${onLost}' ends a revoked holder in time, although its renewal thread is blocked`, async (t) => {
    const { time, main, isHeld } = await revokeAndBlock(t, onLost)
    await time.advance(1500)
    t.equal(main.hasExited, false, 'the holder has until its deadline to stop')
    await time.until(() => main.hasExited || !isHeld(), 'the process or the grant has ended')
    t.same({ hasExited: main.hasExited, isHeld: isHeld() }, { hasExited: true, isHeld: true })
  })

t.test('a revoked holder that releases its lock lives on after the deadline of that lock', async (t) => {
  const { time, main, lock, finish } = await revokeAndBlock(t, 'exit')
  await finish(lock.release())
  await time.advance(3800)
  t.equal(main.hasExited, false)
})

const idlePolicy = { intervalMs: 100, checks: 2 }

t.test(
  'S5 a holder that blocks right after an idle period keeps a short lock, however slowly its thread starts',
  async (t) => {
    const { time, network, events, program, violations, finish } = await start(t, { idlePolicy })
    const { client, process } = program
    await finish(client.withLock('a', () => {}))
    const rounds = 8
    for (let round = 0; round < rounds; round++) {
      await time.advance(300)
      t.same([process.hasRenewer, network.all.length], [false, 0])
      const holder = round % 2 === 0 ? client.acquire('a', { ttlMs: 1000 }) : client.session({ ttlMs: 1000 })
      const held = await finish(holder.then((granted) => (process.main.pause(), granted)))
      await time.advance(1200)
      process.main.resume()
      t.equal(held.signal.aborted, false)
      await finish(Promise.resolve(held[Symbol.asyncDispose]()))
    }
    t.equal(events.counts['renewal threads restarted'], rounds)
    t.same(violations, [])
  },
)

t.test('a lock, a session, a wait and a watch each keep the thread and the connections', async (t) => {
  const { time, events, program, finish, acquire } = await start(t, { idlePolicy })
  const { client } = program
  const staysActive = async (what: string): Promise<void> => {
    await time.advance(500)
    t.match(events.counts, { 'renewal threads stopped while idle': 0, 'connections closed while idle': 0 }, what)
  }
  const lock = await finish(client.acquire('b'))
  await staysActive('a lock')
  await finish(lock.release())
  const session = await finish(client.session())
  await staysActive('a session')
  await finish(session.close())
  await acquire(1000)
  const waiting = t.rejects(client.acquire('a', { waitMs: 600 }), { code: 'wait_timeout' })
  await staysActive('a wait')
  await finish(waiting)
  const watching = new AbortController()
  const watch = client.watch('c', { signal: watching.signal })
  const watched = (async () => {
    for await (const _ of watch);
  })()
  await staysActive('a watch')
  watching.abort()
  await finish(watched)
  await time.advance(300)
  t.equal(events.counts['renewal threads stopped while idle'], 1)
})

t.test('a client is not idle while its release waits for an upgrade that a proxy keeps back', async (t) => {
  const { program, finish, violations } = await start(t, {
    proxy: 'keepsBack',
    idlePolicy: { intervalMs: 20, checks: 2 },
  })
  const lock = await finish(program.client.acquire('a'))
  await t.resolves(finish(lock.release()))
  t.same(violations, [])
})
