// A whole node with a clock and a disk that the test controls.
import t from 'tap'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { onlyCounters } from './membership/restorable.ts'
import { hashRecord, expiredKeyRanges } from '../../../src/codec/record.ts'
import { asClusterId, asLockName, asNodeId, asRequestId, asSequence, asToken } from '../../../src/base/ids.ts'
import type { NodeId, Token } from '../../../src/base/ids.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { defaultCompaction } from '../../../src/node/checkpoints/compaction.ts'
import type { Volume } from '../../../src/node/host/free-space.ts'
import { newestClusterVersion, oldestServedVersion, since } from '../../../src/lockfsm/state/version.ts'
import { newDiskId } from '../../../src/node/host/process-host.ts'
import { HoldfastNode } from '../../../src/node/node.ts'
import type { NodeDeps, NodeOptions } from '../../../src/node/node.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { addressesOf, FakeWire } from '../../support/node/fake-wire.ts'
import { Ended, ManualHost } from '../../support/node/manual-host.ts'
import { defaultLockOptions } from '../../../src/lockfsm/state/lock-options.ts'

const self = asNodeId('n1')
const n2 = asNodeId('n2')

class Harness {
  readonly host = new ManualHost()
  readonly wire = new FakeWire()
  readonly disk: MemoryDisk
  resetState: NodeDeps['resetState'] = () => {
    throw new Error('the state must not be reset')
  }
  #pending: (() => void)[] = []

  constructor() {
    this.disk = new MemoryDisk({
      schedule: (_, epoch) => this.#pending.push(epoch),
      random: () => 0,
      rules: { hashRecord, expiredKeyRanges },
    })
  }

  start(change: Partial<NodeOptions> = {}): HoldfastNode {
    const { host, wire, disk } = this
    const setup: NodeOptions = {
      self,
      members: [self],
      httpUrl: 'http://n1',
      addresses: addressesOf(['n1', 'n2', 'n3']),
      join: [],
      limits: defaultLimits,
      raft: defaultRaftOptions,
      compaction: defaultCompaction,
      diskLowBytes: 0,
      releaseInfo: { release: '2.0.0', maxVersion: oldestServedVersion },
      finalizeAfterMs: 0,
      restored: null,
      ...change,
    }
    const store = disk.openLog()
    const state = disk.openState()
    const bootstrapStore = disk.openBootstrap()
    const { resetState } = this
    const volume: Volume = { freeBytes: (done) => void this.#pending.push(() => done(null, 1e12)) }
    const node = new HoldfastNode(setup, { host, wire, store, state, resetState, bootstrapStore, volume })
    node.start()
    return node
  }

  /** Advances time and completes all disk operations. */
  pass(ms: number): void {
    for (const until = this.host.time + ms; this.host.time < until;) {
      this.host.pass(1)
      this.settle()
    }
  }

  /** Completes one disk operation or, if there is none, lets time pass. */
  step(): void {
    const complete = this.#pending.shift()
    if (complete === undefined) this.host.pass(50)
    else complete()
    this.host.settle()
  }

  settle(): void {
    do {
      for (const run of this.#pending.splice(0)) run()
      this.host.settle()
    } while (this.#pending.length > 0)
  }
}

/** Acquires a lock through `node` and returns its token. */
function acquire(harness: Harness, node: HoldfastNode, name: string): Token | null {
  let token: Token | null = null
  const lock = asLockName(name)
  const requestId = asRequestId(`${name}-0000000000000000`)
  const { replica } = node
  replica?.call({
    command: {
      kind: 'acquire',
      isMultiplexed: false,
      ...defaultLockOptions,
      lock,
      session: null,
      requestId,
      ttlMs: 30_000,
      waitMs: 0,
      pollMs: 0,
      owner: '',
      metadata: null,
    },
    waitMs: 0,
    respond: (answer) => {
      if (answer.kind === 'outcome' && answer.result.kind === 'granted') token = answer.result.token
      return true
    },
  })
  harness.pass(100)
  return token
}

/** Stops the node, and then lets a minute pass. Returns how often it reported its stop, and the timers that it left. */
async function stop(harness: Harness, node: HoldfastNode): Promise<{ stopCount: number; timers: number }> {
  let stopCount = 0
  node.stop(() => stopCount++)
  // A node without a leader waits a second for its commands, and the stores close through promises.
  for (let waitedMs = 0; waitedMs < 2000; waitedMs += 10) {
    if (stopCount > 0) break
    harness.pass(10)
    await nextTurn()
  }
  const { timers } = harness.host
  harness.host.pass(60_000)
  harness.settle()
  return { stopCount, timers }
}

t.test('H24 a node neither listens nor dials before its process epoch is stored', async (t) => {
  const harness = new Harness()
  const dialed: NodeId[] = []
  const dial = harness.wire.dial.bind(harness.wire)
  let listens = 0
  harness.wire.listen = () => void listens++
  harness.wire.dial = (peer, handlers) => {
    if (peer.node !== null) dialed.push(peer.node)
    return dial(peer, handlers)
  }
  harness.start({ members: [self, n2] })
  harness.host.pass(10_000)
  t.same([listens, dialed], [0, []], 'however long the disk takes')
  harness.settle()
  harness.host.pass(1000)
  t.equal(listens, 1)
  t.ok(dialed.includes(n2))
})

t.test('a node that stops at any step of its start or its work leaves nothing running, and starts again', async (t) => {
  const harness = new Harness()
  const compaction = { ...defaultCompaction, entries: 1, tailBytes: 0 }
  const settings = { compaction, diskLowBytes: 1 }
  const tokens: (Token | null)[] = []
  for (let stepCount = 0; stepCount < 40; stepCount++) {
    const interrupted = harness.start(settings)
    for (let step = 0; step < stepCount; step++) harness.step()
    t.same(await stop(harness, interrupted), { stopCount: 1, timers: 0 }, `after ${stepCount} steps`)
    const next = harness.start(settings)
    harness.pass(2000)
    tokens.push(acquire(harness, next, `lock-${stepCount}`))
    await stop(harness, next)
  }
  t.same(
    tokens,
    Array.from({ length: 40 }, (_, index) => index + 1),
  )
  t.same(harness.host.failures, [])
})

t.test('a node that stops while it waits for its peers no longer dials them', async (t) => {
  const harness = new Harness()
  const node = harness.start({ members: [self, n2] })
  harness.pass(100)
  const dials = t.capture(harness.wire, 'dial', harness.wire.dial.bind(harness.wire))
  t.match(await stop(harness, node), { stopCount: 1 })
  t.equal(dials().length, 0)
})

/** Starts a node whose checkpoint is damaged. Returns the callback with which it awaits an empty state store. */
async function startWithDamagedState() {
  const harness = new Harness()
  const first = harness.start({ compaction: { ...defaultCompaction, entries: 1 } })
  harness.pass(2000)
  acquire(harness, first, 'a')
  await stop(harness, first)
  harness.disk.flipBit({ kind: 'record', place: 0 })
  const resets: Parameters<NodeDeps['resetState']>[0][] = []
  harness.resetState = (done) => void resets.push(done)
  const node = harness.start()
  harness.pass(100)
  const [finishReset] = resets
  if (finishReset === undefined) throw new Error('the node has not reset its state')
  return { harness, node, finishReset }
}

t.test('a node that cannot replace its damaged state exits, and names the cause', async (t) => {
  const { harness, finishReset } = await startWithDamagedState()
  t.throws(() => finishReset(new Error('no space left'), null), Ended)
  t.match(harness.host.failures, [{ code: 'write_failed', message: /no space left/ }])
})

t.test('a node that stops while it replaces its damaged state closes the new store', async (t) => {
  const { harness, node, finishReset } = await startWithDamagedState()
  await stop(harness, node)
  harness.disk.wipeState()
  const state = harness.disk.openState()
  const closes = t.capture(state, 'close', state.close.bind(state))
  finishReset(null, state)
  t.equal(closes().length, 1)
  t.equal(node.replica, null)
})

t.test('DESIGN 4 cluster time keeps up with real time, however rare heartbeats are', async (t) => {
  const harness = new Harness()
  const raft = { ...defaultRaftOptions, heartbeatMs: 2000, electionTimeoutMinMs: 6000, electionTimeoutMaxMs: 8000 }
  const node = harness.start({ raft })
  harness.pass(10_000)
  const { replica } = node
  if (replica === null) throw new Error('the cluster is not founded')
  t.ok(acquire(harness, node, 'a'))
  const time = replica.clusterTime
  const now = harness.host.time
  harness.pass(20_000)
  const share = (replica.clusterTime - time) / (harness.host.time - now)
  t.ok(share > 0.97 && share <= 1, `at ${share} of real time`)
})

t.test(
  'S2 a restored cluster issues tokens from the number in its bootstrap record, also after a restart',
  async (t) => {
    const harness = new Harness()
    const restored = {
      from: asClusterId('e'.repeat(32)),
      sha256: 'a'.repeat(64),
      firstToken: asToken(7e12),
      firstSequence: asSequence(8e12),
      ...onlyCounters,
    }
    const first = harness.start({ restored })
    harness.pass(2000)
    const token = acquire(harness, first, 'a')
    t.equal(token, 7e12)
    await stopped(harness, first)
    // The backup is no longer needed, because the bootstrap record stores its counters.
    const second = harness.start()
    harness.pass(2000)
    t.equal(acquire(harness, second, 'b'), 7e12 + 1)
  },
)

t.test(
  'S2 a disk of a restored cluster gets its timestamped id when another member first becomes reachable',
  async (t) => {
    const harness = new Harness()
    const restored = {
      from: asClusterId('e'.repeat(32)),
      sha256: 'a'.repeat(64),
      firstToken: asToken(1),
      firstSequence: asSequence(1),
      ...onlyCounters,
    }
    const start = () => harness.start({ members: [self, n2], restored })
    await stopped(harness, start())
    const store = harness.disk.openLog()
    t.equal(store.stored.meta, null, 'a start that reached nobody leaves no id')
    await store.close()
    const drawn = harness.host.newDiskId()
    const node = start()
    harness.pass(1000)
    harness.wire.newest(n2).open()
    t.same(harness.wire.newest(n2).sent, [], 'nobody hears of an id that is not on disk')
    harness.settle()
    const [hello] = harness.wire.newest(n2).sent
    t.match(hello, { kind: 'hello' })
    const sentDiskId = hello?.kind === 'hello' ? hello.from.diskId : ''
    t.ok(sentDiskId > drawn)
    await stopped(harness, node)
    const again = start()
    harness.pass(1000)
    harness.wire.newest(n2).open()
    t.match(harness.wire.newest(n2).sent, [{ from: { diskId: sentDiskId } }], 'from then on the id stays')
    await stopped(harness, again)
  },
)

t.test('S7 a cluster that counts from the clock is at its cluster version from the first entry on', async (t) => {
  const harness = new Harness()
  harness.host.newDiskId = () => newDiskId(Date.UTC(2027, 0))
  const options = { countsFromClock: true, releaseInfo: { release: '9.0.0', maxVersion: newestClusterVersion } }
  const node = harness.start(options)
  harness.pass(2000)
  t.equal(acquire(harness, node, 'a'), 1000 * Date.UTC(2027, 0))
  await stopped(harness, node)
  const log = harness.disk.openLog()
  t.match(log.stored.notes, { 0: { index: 1, note: { kind: 'versionRaised', version: since.clockCounters } } })
  await log.close()
})

function stopped(harness: Harness, node: HoldfastNode): Promise<void> {
  return new Promise((resolve) => {
    node.stop(resolve)
    harness.pass(5000)
  })
}

t.test('an idle node does not count as stalled, before or after its bootstrap', async (t) => {
  for (const members of [[self, asNodeId('n2'), asNodeId('n3')], [self]]) {
    const harness = new Harness()
    const node = harness.start({ members })
    harness.pass(3000)
    t.equal(node.replica !== null, members.length === 1)
    t.equal(node.stalls.msSinceResuming(300), Infinity)
    harness.host.time += 300
    t.equal(node.stalls.msSinceResuming(300), 0)
  }
})
