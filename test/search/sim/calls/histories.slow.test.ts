// Scripted histories of one real client program and a cluster.
import t from 'tap'
import type { Test } from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import type { OnLost } from '../../../../src/client/types/locks.ts'
import { viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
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

async function start(t: Test, { delayMs = 0, proxy = 'transparent' as ProxyBehavior, onLost = 'abort' as OnLost }) {
  const time = new VirtualTime()
  const cluster = await Cluster.bootstrap({ nodes: 3, time, chance: createSeededRandom(1), servers })
  const violations: string[] = []
  const broken = (error: unknown): void => void violations.push(String(error))
  const network = new ClientNetwork({
    ...{ broken, random: slowest, events: new CallsEvents(), time: new VirtualProcess('network', time) },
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
  return { time, cluster, program, violations, finish, acquire, isHeld }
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
