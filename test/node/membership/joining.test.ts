// Tests how a new disk replaces a lost one in a bootstrapped cluster: what its node stores, and in which order.
import t from 'tap'
import { hashRecord, voidKeys } from '../../../src/codec/record.ts'
import { firstProgram } from '../../../src/codec/introduction.ts'
import type { Introduction } from '../../../src/codec/introduction.ts'
import { asClusterId, asDiskId, asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { defaultCompaction } from '../../../src/node/checkpoints/compaction.ts'
import { HoldfastNode } from '../../../src/node/node.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import type { FoundingRecord } from '../../../src/storage/founding-store.ts'
import { addressesOf, FakeWire } from '../../support/node/fake-wire.ts'
import type { FakeLink } from '../../support/node/fake-wire.ts'
import { Ended, ManualHost } from '../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { introduce } from './introduce.ts'

const [n1, self, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const members = [n1, self, n3]
const lostDisk = asDiskId('d'.repeat(32))
const strangerMs = 500

const record: FoundingRecord = {
  clusterId: asClusterId('c'.repeat(32)),
  members: members.map((id) => ({ id, diskId: id === self ? lostDisk : introduce(id).diskId })),
  limits: { sessionsMax: 7 },
  restored: null,
}

/** The handshake of a member of the bootstrapped cluster. */
function founded(node: NodeId, of = record): Introduction {
  const introduction = introduce(node)
  return { ...introduction, founding: { ...introduction.founding, record: of, limits: {} } }
}

/** Processes of n2 on the same disk, which completes writes when the test says so. */
class Bench {
  readonly disk: MemoryDisk
  host = new ManualHost()
  wire = new FakeWire()
  #pending: (() => void)[] = []

  constructor() {
    const rules = { hashRecord, voidKeys }
    this.disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0, rules })
  }

  start(): HoldfastNode {
    this.host = new ManualHost()
    this.wire = new FakeWire()
    const { host, wire, disk } = this
    const node = new HoldfastNode(
      {
        self,
        members,
        httpUrl: 'http://n2',
        addresses: addressesOf(['n1', 'n2', 'n3']),
        join: [],
        limits: defaultLimits,
        raft: defaultRaftOptions,
        compaction: defaultCompaction,
        diskLowBytes: 0,
        program: firstProgram,
        finalizeAfterMs: 0,
        restored: null,
      },
      {
        host,
        wire,
        store: disk.openLog(),
        state: disk.openState(),
        resetState: () => {
          throw new Error('the state must not be reset')
        },
        foundingStore: disk.openFounding(),
        volume: { freeBytes: () => {} },
      },
    )
    node.start()
    this.settle()
    return node
  }

  /** Completes the writes that have begun and those that follow from them, at most `steps` times. */
  settle(steps = Infinity): void {
    for (let step = 0; step < steps && this.#pending.length > 0; step++) {
      for (const run of this.#pending.splice(0)) run()
    }
    this.host.settle()
  }

  /** `node` accepts the link that we dialed to it. */
  welcome(node: NodeId, introduction = founded(node)): void {
    const link = this.wire.newest(node)
    link.open()
    link.frame({ kind: 'welcome', from: introduction })
  }

  /** `node` rejects the link that we dialed to it. */
  refuse(node: NodeId): void {
    const link = this.wire.newest(node)
    link.open()
    link.frame({ kind: 'rejected', reason: 'stranger', detail: 'who are you', absentAt: null })
  }

  crash(): void {
    this.disk.crash()
    this.#pending = []
  }
}

t.test('H28 a new disk stores that it is not a voter before it stores the bootstrap record', async (t) => {
  const bench = new Bench()
  bench.start()
  t.match(bench.disk.durable(), { meta: { voterSince: 0, founded: false }, founding: null })
  bench.welcome(n1)
  bench.settle(1)
  t.match(bench.disk.durable(), { meta: { voterSince: null, founded: false }, founding: null })
  bench.settle(1)
  t.match(bench.disk.durable(), { meta: { founded: false }, founding: record })
  bench.settle()
  t.match(bench.disk.durable(), { meta: { voterSince: null, founded: true }, founding: record })
})

t.test('H28 after a crash at any step, joining continues, and the disk is not a voter yet', async (t) => {
  for (let steps = 0; steps <= 4; steps++) {
    const bench = new Bench()
    bench.start()
    bench.welcome(n1)
    bench.settle(steps)
    bench.crash()
    const node = bench.start()
    if (node.founding === null) bench.welcome(n3)
    else if (node.replica === null) bench.welcome(n1)
    bench.settle()
    t.match(bench.disk.durable(), { meta: { voterSince: null, founded: true }, founding: record }, `${steps}`)
    t.equal(node.replica?.core.raft.voterSince, null, `${steps}`)
    t.equal(node.replica?.readiness().ready, false)
  }
})

t.test('the limits of the bootstrap apply, whatever the new process was configured with', async (t) => {
  const bench = new Bench()
  const node = bench.start()
  bench.welcome(n1)
  bench.settle()
  t.equal(node.replica?.lock.limits.sessionsMax, 7)
})

t.test('H27 a node whose disk no peer accepts exits with instructions for replacing the member', async (t) => {
  const bench = new Bench()
  bench.start()
  bench.refuse(n1)
  bench.host.pass(strangerMs - 1)
  t.same(bench.host.failures, [])
  t.throws(() => bench.host.pass(1), Ended)
  t.match(bench.host.failures, [{ code: 'stranger', advice: /members\/n2\/replace/ }])
  t.equal(bench.disk.durable().founding, null)
})

t.test('a new disk joins even if a member that lags behind rejects it', async (t) => {
  const bench = new Bench()
  bench.start()
  bench.refuse(n1)
  bench.welcome(n3)
  bench.settle()
  bench.host.pass(2 * strangerMs)
  t.same(bench.host.failures, [])
})

t.test('a node that was stopped does not fail later because its disk was rejected', async (t) => {
  const bench = new Bench()
  const node = bench.start()
  bench.refuse(n1)
  node.stop(() => {})
  bench.settle()
  bench.host.pass(2 * strangerMs)
  t.same(bench.host.failures, [])
})

t.test('H28 an initial member that lost its record exits, because it has lost its votes and entries too', async (t) => {
  const bench = new Bench()
  bench.start()
  const { diskId } = bench.disk.durable().meta ?? { diskId: lostDisk }
  const own = record.members.map(({ id, diskId: theirs }) => ({
    id,
    diskId: id === self ? diskId : theirs,
  }))
  t.throws(() => bench.welcome(n1, founded(n1, { ...record, members: own })), Ended)
  t.match(bench.host.failures, [{ code: 'damaged', message: /has lost the founding record/ }])
  bench.settle()
  t.equal(bench.disk.durable().founding, null, 'and nothing is stored')
})

t.test('a replaced disk that dials us does not take over the links of the current disk', async (t) => {
  const bench = new Bench()
  bench.start()
  bench.welcome(n1)
  bench.settle()
  const hello = (diskId: string): FakeLink => {
    const link = bench.wire.arrive()
    const from = { ...founded(n3), diskId: introduce(n3, { diskId }).diskId }
    link.frame({ kind: 'hello', to: self, from })
    return link
  }
  const counts = hello('i')
  t.same(counts.kinds, ['welcome'])
  t.match(hello('former').sent, [{ kind: 'rejected', reason: 'replaced' }])
  t.equal(counts.isClosed, false)
  // The node cannot be sure which disk is newer, so it accepts either if the other is not connected.
  counts.closed('closed')
  const alone = hello('former')
  t.same(alone.kinds, ['welcome'])
  t.same(hello('i').kinds, ['welcome'])
  t.equal(alone.isClosed, true)
})
