// Tests how a new disk replaces a lost one in a bootstrapped cluster: what its node stores, and in which order.
import t from 'tap'
import { hashRecord, expiredKeyRanges } from '../../../../src/codec/record.ts'
import type { Handshake } from '../../../../src/codec/handshake.ts'
import { asClusterId, asDiskId, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import { defaultCompaction } from '../../../../src/node/checkpoints/compaction.ts'
import { HoldfastNode } from '../../../../src/node/node.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { BootstrapRecord } from '../../../../src/codec/bootstrap-record.ts'
import { addressesOf, FakeWire } from '../../../support/node/fake-wire.ts'
import type { FakeLink } from '../../../support/node/fake-wire.ts'
import { Ended, ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { handshakeFrom } from './handshakes.ts'

const n1 = asNodeId('n1')
const self = asNodeId('n2')
const n3 = asNodeId('n3')
const members = [n1, self, n3]
const lostDisk = asDiskId('d'.repeat(32))
const unknownDiskGraceMs = 500

const record: BootstrapRecord = {
  clusterId: asClusterId('c'.repeat(32)),
  members: members.map((id) => ({ id, diskId: id === self ? lostDisk : handshakeFrom(id).diskId })),
  limits: { sessionsMax: 7 },
  restored: null,
}

/** The handshake of a member of the bootstrapped cluster. */
function bootstrapped(node: NodeId, of = record): Handshake {
  const handshake = handshakeFrom(node)
  return { ...handshake, bootstrap: { ...handshake.bootstrap, record: of, limits: {} } }
}

/** Processes of n2 on the same disk, which completes writes when the test says so. */
class Harness {
  readonly disk: MemoryDisk
  host = new ManualHost()
  wire = new FakeWire()
  #pending: (() => void)[] = []

  constructor() {
    const rules = { hashRecord, expiredKeyRanges }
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
        releaseInfo: { release: '2.0.0', maxVersion: oldestServedVersion },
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
        bootstrapStore: disk.openBootstrap(),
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
  welcome(node: NodeId, handshake = bootstrapped(node)): void {
    const link = this.wire.newest(node)
    link.open()
    link.frame({ kind: 'welcome', from: handshake })
  }

  /** `node` rejects the link that we dialed to it. */
  reject(node: NodeId): void {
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
  const harness = new Harness()
  harness.start()
  t.match(harness.disk.durable(), { meta: { voterSince: 0, bootstrapped: false }, bootstrap: null })
  harness.welcome(n1)
  harness.settle(1)
  t.match(harness.disk.durable(), { meta: { voterSince: null, bootstrapped: false }, bootstrap: null })
  harness.settle(1)
  t.match(harness.disk.durable(), { meta: { bootstrapped: false }, bootstrap: record })
  harness.settle()
  t.match(harness.disk.durable(), { meta: { voterSince: null, bootstrapped: true }, bootstrap: record })
})

t.test('H28 after a crash at any step, joining continues, and the disk is not a voter yet', async (t) => {
  for (let steps = 0; steps <= 4; steps++) {
    const harness = new Harness()
    harness.start()
    harness.welcome(n1)
    harness.settle(steps)
    harness.crash()
    const node = harness.start()
    if (node.bootstrapRecord === null) harness.welcome(n3)
    else if (node.replica === null) harness.welcome(n1)
    harness.settle()
    t.match(harness.disk.durable(), { meta: { voterSince: null, bootstrapped: true }, bootstrap: record }, `${steps}`)
    t.equal(node.replica?.core.raft.voterSince, null, `${steps}`)
    t.equal(node.replica?.fitness.canStartRequests, false)
  }
})

t.test('the limits of the bootstrap apply, whatever the new process was configured with', async (t) => {
  const harness = new Harness()
  const node = harness.start()
  harness.welcome(n1)
  harness.settle()
  t.equal(node.replica?.table.limits.sessionsMax, 7)
})

t.test('H27 a node whose disk no peer accepts exits with instructions for replacing the member', async (t) => {
  const harness = new Harness()
  harness.start()
  harness.reject(n1)
  harness.host.pass(unknownDiskGraceMs - 1)
  t.same(harness.host.failures, [])
  t.throws(() => harness.host.pass(1), Ended)
  t.match(harness.host.failures, [{ code: 'stranger', advice: /members\/n2\/replace/ }])
  t.equal(harness.disk.durable().bootstrap, null)
})

t.test('a new disk joins even if a member that lags behind rejects it', async (t) => {
  const harness = new Harness()
  harness.start()
  harness.reject(n1)
  harness.welcome(n3)
  harness.settle()
  harness.host.pass(2 * unknownDiskGraceMs)
  t.same(harness.host.failures, [])
})

t.test('a node that was stopped does not fail later because its disk was rejected', async (t) => {
  const harness = new Harness()
  const node = harness.start()
  harness.reject(n1)
  node.stop(() => {})
  harness.settle()
  harness.host.pass(2 * unknownDiskGraceMs)
  t.same(harness.host.failures, [])
})

t.test('H28 an initial member that lost its record exits, because it has lost its votes and entries too', async (t) => {
  const harness = new Harness()
  harness.start()
  const { diskId } = harness.disk.durable().meta ?? { diskId: lostDisk }
  const own = record.members.map(({ id, diskId: theirs }) => ({
    id,
    diskId: id === self ? diskId : theirs,
  }))
  t.throws(() => harness.welcome(n1, bootstrapped(n1, { ...record, members: own })), Ended)
  t.match(harness.host.failures, [{ code: 'damaged', message: /has lost the bootstrap record/ }])
  harness.settle()
  t.equal(harness.disk.durable().bootstrap, null, 'and nothing is stored')
})

t.test('a replaced disk that dials us does not take over the links of the current disk', async (t) => {
  const harness = new Harness()
  harness.start()
  harness.welcome(n1)
  harness.settle()
  const hello = (diskId: string): FakeLink => {
    const link = harness.wire.connectInbound()
    const from = { ...bootstrapped(n3), diskId: handshakeFrom(n3, { diskId }).diskId }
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
