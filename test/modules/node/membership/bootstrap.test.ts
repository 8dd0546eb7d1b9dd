import {
  asClusterId,
  asDiskId,
  asIndex,
  asNodeId,
  asProcessEpoch,
  asSequence,
  asTerm,
  asToken,
} from '../../../../src/base/ids.ts'
import { fc } from '../../../support/fast-check.ts'
import t from 'tap'
import { onlyCounters } from './restorable.ts'
import type { RejectReason } from '../../../../src/codec/frame.ts'
import { firstRelease } from '../../../../src/codec/handshake.ts'
import type { Handshake } from '../../../../src/codec/handshake.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { Bootstrap } from '../../../../src/node/membership/bootstrap.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import type { BootstrapRecord } from '../../../../src/codec/bootstrap-record.ts'
import { runCount } from '../../../support/run-count.ts'

const members = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const n1 = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')

interface Disk {
  readonly diskId: string
  readonly record: BootstrapRecord | null
  readonly bootstrapped: boolean
}

const empty: Disk = { diskId: 'first', record: null, bootstrapped: false }

function bootstrapOf(
  self: NodeId,
  disk: Partial<Disk> = {},
  limits: Record<string, number> = { locksMax: 1 },
  restored: Restorable | null = null,
): Bootstrap {
  const { diskId, record, bootstrapped } = { ...empty, ...disk }
  const setup = { self, members, limits, restored, diskId: asDiskId(`${self}-${diskId}`) }
  return new Bootstrap({ ...setup, record, bootstrapped })
}

function handshakeOf(node: NodeId, bootstrap: Bootstrap, diskId = 'first'): Handshake {
  const rest = { version: 1, httpUrl: '', releaseInfo: firstRelease, now: null, address: null, memberSince: asIndex(0) }
  return {
    ...rest,
    node,
    diskId: asDiskId(`${node}-${diskId}`),
    epoch: asProcessEpoch(1),
    disk: { term: asTerm(0), lastIndex: asIndex(0) },
    bootstrap: bootstrap.view(),
  }
}

/** The reason why `to` rejects a peer, assuming that no disk has been replaced since the bootstrap. */
function rejectionBy(to: Bootstrap, handshake: Handshake): RejectReason | null {
  const initialMember = to.record?.members.find(({ id }) => id === handshake.node)
  return to.validatePeer(handshake, initialMember?.diskId ?? null)
}

/** Takes all steps that are possible without another update. */
function advance(bootstrap: Bootstrap): void {
  for (let step = bootstrap.nextStep(); step !== null; step = bootstrap.nextStep()) {
    if (step.kind === 'storeFounded') bootstrap.bootstrappedStored()
    else bootstrap.recordStored(step.record)
  }
}

function sendHandshake(to: Bootstrap, node: NodeId, from: Bootstrap): void {
  if (rejectionBy(to, handshakeOf(node, from)) === null) to.peerAccepted(handshakeOf(node, from))
}

function failWithoutRecord(): never {
  throw new Error('there is no record')
}

/** A cluster that was bootstrapped without failures. */
function bootstrapAll(restored: Restorable | null = null): readonly [Bootstrap, Bootstrap, Bootstrap] {
  const [a, b, c] = members.map((id) => bootstrapOf(id, {}, { locksMax: 1 }, restored))
  if (a === undefined || b === undefined || c === undefined) throw new Error('there are not three members')
  const all = [a, b, c] as const
  for (let round = 0; round < 3; round++) {
    for (const [position, to] of all.entries()) {
      for (const [other, from] of all.entries()) if (other !== position) sendHandshake(to, members[other] ?? n1, from)
    }
    for (const bootstrap of all) advance(bootstrap)
  }
  return all
}

t.test('a cluster is bootstrapped when every member has stored the same record', async (t) => {
  const all = bootstrapAll()
  t.same(
    all.map((each) => each.bootstrapped),
    [true, true, true],
  )
  const [first] = all
  for (const { record } of all) t.same(record, first.record)
  t.same(
    first.record?.members.map(({ diskId }) => diskId),
    ['n1-first', 'n2-first', 'n3-first'],
  )
})

t.test('members with different releases compute the same cluster id', async (t) => {
  const [first] = bootstrapAll()
  t.equal(first.record?.clusterId, '8be8a5bfc1ab979d7055901dfccce78c', 'as release 0.1.0 does')
})

t.test('H27 a majority is not enough to compose the record', async (t) => {
  const bootstrap = bootstrapOf(n1)
  sendHandshake(bootstrap, n2, bootstrapOf(n2))
  t.equal(bootstrap.nextStep(), null)
  sendHandshake(bootstrap, n3, bootstrapOf(n3))
  t.equal(bootstrap.nextStep()?.kind, 'storeRecord')
})

t.test('H27 a majority that has stored the record is not enough to serve', async (t) => {
  const a = bootstrapOf(n1)
  const b = bootstrapOf(n2)
  const c = bootstrapOf(n3)
  for (const [to, others] of [
    [a, [b, c]],
    [b, [a, c]],
  ] as const) {
    for (const [position, other] of others.entries())
      sendHandshake(to, position === 0 ? (to === a ? n2 : n1) : n3, other)
  }
  advance(a)
  advance(b)
  sendHandshake(a, n2, b)
  t.equal(a.nextStep(), null, 'n3 has stored nothing')
  a.peerAdvanced(n3, { clusterId: a.record?.clusterId ?? null, bootstrapped: false })
  t.equal(a.nextStep()?.kind, 'storeFounded')
})

t.test('it is enough to hear from one member that all have stored the record', async (t) => {
  const [a] = bootstrapAll()
  const late = bootstrapOf(n3, { record: a.record })
  t.equal(late.nextStep(), null)
  sendHandshake(late, n1, a)
  t.equal(late.nextStep()?.kind, 'storeFounded')
})

t.test('a bootstrapped member of another cluster does not prove that this cluster is bootstrapped', async (t) => {
  const [a] = bootstrapAll()
  const record = a.record
  if (record === null) throw new Error('the cluster is not founded')
  const late = bootstrapOf(n3, { record: { ...record, clusterId: asClusterId('another') } })
  late.peerAccepted(handshakeOf(n1, a))
  late.peerAccepted(handshakeOf(n2, a))
  t.equal(late.nextStep(), null)
})

t.test('H27 a bootstrapped cluster rejects a known node id with an empty disk', async (t) => {
  const [a] = bootstrapAll()
  const wiped = bootstrapOf(n2, { diskId: 'second' })
  t.equal(rejectionBy(a, handshakeOf(n2, wiped, 'second')), 'stranger')
})

t.test('H27 an empty disk that was not accepted does not bootstrap with members of an existing cluster', async (t) => {
  const [a, , c] = bootstrapAll()
  const wiped = bootstrapOf(n2, { diskId: 'second' })
  wiped.peerAccepted(handshakeOf(n1, a))
  wiped.peerAccepted(handshakeOf(n3, c))
  t.equal(wiped.nextStep(), null, 'it has heard all members, but composes no record of its own')
})

t.test('an empty disk that is the current one is accepted, and stores the record of the cluster', async (t) => {
  const [a, , c] = bootstrapAll()
  const fresh = bootstrapOf(n2, { diskId: 'second' })
  const handshake = handshakeOf(n2, fresh, 'second')
  t.equal(a.validatePeer(handshake, handshake.diskId), null)
  t.equal(fresh.nextStep(), null, 'before anybody welcomed it')
  fresh.peerAccepted(handshakeOf(n1, a))
  fresh.welcomedBy(handshakeOf(n1, a))
  t.equal(fresh.isJoining, true)
  t.same(fresh.nextStep(), { kind: 'join', record: a.record })
  fresh.recordStored(a.record ?? failWithoutRecord())
  t.equal(fresh.isInitialMember, false, 'so that it is not a voter before the log says so')
  t.equal(fresh.nextStep()?.kind, 'storeFounded')
  fresh.bootstrappedStored()
  t.equal(fresh.bootstrapped, true)
  t.equal(
    c.validatePeer(handshakeOf(n2, fresh, 'second'), asDiskId('n2-first')),
    null,
    'a member that lags behind accepts it, too',
  )
})

t.test('a disk joins only if it has no record, and if a bootstrapped member welcomes it', async (t) => {
  const [a, b] = bootstrapAll()
  const fresh = bootstrapOf(n2)
  fresh.welcomedBy(handshakeOf(n1, bootstrapOf(n1, { record: a.record })))
  t.equal(fresh.isJoining, false)
  b.welcomedBy(handshakeOf(n1, a))
  t.equal(b.isJoining, false)
})

t.test('H28 an initial member that lost its record has lost data, and is not treated as a new disk', async (t) => {
  const [a] = bootstrapAll()
  const same = bootstrapOf(n2)
  const other = bootstrapOf(n2, { diskId: 'second' })
  t.equal(same.hasLostRecord(handshakeOf(n1, a)), true)
  t.equal(other.hasLostRecord(handshakeOf(n1, a)), false)
  t.equal(bootstrapOf(n2, { record: a.record }).hasLostRecord(handshakeOf(n1, a)), false)
  const before = bootstrapOf(n1, { record: a.record })
  t.equal(same.hasLostRecord(handshakeOf(n1, before)), false, 'nobody is known to have stored it yet')
})

t.test('a node is an initial member only with the disk that took part in the bootstrap', async (t) => {
  const [a] = bootstrapAll()
  t.equal(a.isInitialMember, true)
  t.equal(bootstrapOf(n1, { record: a.record, diskId: 'second' }).isInitialMember, false)
  t.equal(bootstrapOf(n1).isInitialMember, false)
})

t.test('H27 two empty disks of three never bootstrap a cluster if the third has the record', async (t) => {
  const [a] = bootstrapAll()
  const b = bootstrapOf(n2, { diskId: 'second' })
  const c = bootstrapOf(n3, { diskId: 'second' })
  // That must hold even if the third has not learned yet that the cluster is bootstrapped.
  const survivor = bootstrapOf(n1, { record: a.record })
  for (const known of [a, survivor]) {
    for (const [self, other, bootstrap] of [
      [n2, n3, b],
      [n3, n2, c],
    ] as const) {
      bootstrap.peerAccepted(handshakeOf(n1, known))
      bootstrap.peerAccepted(handshakeOf(other, other === n2 ? b : c, 'second'))
      advance(bootstrap)
      known.peerAccepted(handshakeOf(self, bootstrap, 'second'))
    }
  }
  t.same([b.bootstrapped, c.bootstrapped], [false, false])
})

t.test('a peer is rejected if it has another cluster, other members, our own name or an unknown one', async (t) => {
  const [a] = bootstrapAll()
  const other = bootstrapOf(n2)
  const view = handshakeOf(n2, other)
  const foreign = { ...view, bootstrap: { ...view.bootstrap, clusterId: asClusterId('other') } }
  t.equal(rejectionBy(a, foreign), 'foreign_cluster')
  t.equal(rejectionBy(a, { ...view, bootstrap: { ...view.bootstrap, members: 'n1,n2' } }), 'other_members')
  t.equal(rejectionBy(a, { ...view, node: n1 }), 'not_a_member')
  t.equal(rejectionBy(a, { ...view, node: asNodeId('n9') }), 'not_a_member')
  t.equal(rejectionBy(a, view), null)
})

t.test('the limits of the first member become those of the cluster', async (t) => {
  const all = [bootstrapOf(n1, {}, { a: 1 }), bootstrapOf(n2, {}, { a: 2 }), bootstrapOf(n3, {}, { a: 3 })] as const
  for (const [position, to] of all.entries()) {
    for (const [other, from] of all.entries()) if (other !== position) sendHandshake(to, members[other] ?? n1, from)
  }
  for (const bootstrap of all) advance(bootstrap)
  t.same(
    all.map(({ record }) => record?.limits),
    [{ a: 1 }, { a: 1 }, { a: 1 }],
  )
  t.equal(all[0].record?.clusterId, all[2].record?.clusterId)
})

t.test('a step is returned only once until it is reported as done', async (t) => {
  const bootstrap = bootstrapOf(n1)
  sendHandshake(bootstrap, n2, bootstrapOf(n2))
  sendHandshake(bootstrap, n3, bootstrapOf(n3))
  t.ok(bootstrap.nextStep())
  t.equal(bootstrap.nextStep(), null)
})

t.test('an older handshake or update that arrives late does not undo a newer one', async (t) => {
  const [a] = bootstrapAll()
  const bootstrap = bootstrapOf(n3, { record: a.record })
  bootstrap.peerAccepted(handshakeOf(n1, a))
  bootstrap.peerAccepted(handshakeOf(n1, bootstrapOf(n1)))
  bootstrap.peerAdvanced(n1, { clusterId: null, bootstrapped: false })
  t.equal(bootstrap.nextStep()?.kind, 'storeFounded')
})

t.test('an update from a replaced disk is not mistaken for one of the new disk', async (t) => {
  const bootstrap = bootstrapOf(n1)
  sendHandshake(bootstrap, n2, bootstrapOf(n2))
  sendHandshake(bootstrap, n3, bootstrapOf(n3))
  advance(bootstrap)
  bootstrap.peerAdvanced(n2, { clusterId: bootstrap.record?.clusterId ?? null, bootstrapped: false })
  bootstrap.peerAccepted(handshakeOf(n2, bootstrapOf(n2, { diskId: 'second' }), 'second'))
  bootstrap.peerAdvanced(n3, { clusterId: bootstrap.record?.clusterId ?? null, bootstrapped: false })
  t.equal(bootstrap.nextStep(), null, 'the disk that had stored the record is gone')
})

t.test('an update from a peer that sent no handshake is ignored', async (t) => {
  const bootstrap = bootstrapOf(n1)
  bootstrap.peerAdvanced(n2, { clusterId: asClusterId('c'), bootstrapped: true })
  t.equal(bootstrap.nextStep(), null)
})

t.test('H32 at most one cluster is bootstrapped, with messages in any order and restarts at any time', async (t) => {
  const step = fc.oneof(
    {
      weight: 3,
      arbitrary: fc.record({ kind: fc.constant('all tell' as const), to: fc.constant(0), from: fc.constant(0) }),
    },
    { weight: 6, arbitrary: fc.record({ kind: fc.constant('tell' as const), to: fc.nat(2), from: fc.nat(2) }) },
    {
      weight: 6,
      arbitrary: fc.record({ kind: fc.constant('pursue' as const), to: fc.nat(2), from: fc.constant(0) }),
    },
    {
      weight: 2,
      arbitrary: fc.record({ kind: fc.constant('restart' as const), to: fc.nat(2), from: fc.constant(0) }),
    },
    { weight: 1, arbitrary: fc.record({ kind: fc.constant('wipe' as const), to: fc.nat(2), from: fc.constant(0) }) },
  )
  let bootstrapCount = 0
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const disks = members.map(() => ({ ...empty }))
      const bootstraps = members.map((self, position) => bootstrapOf(self, disks[position]))
      const clusterIds = new Set<string>()
      for (const [number, { kind, to, from }] of steps.entries()) {
        const self = members[to]
        const bootstrap = bootstraps[to]
        const disk = disks[to]
        if (self === undefined || bootstrap === undefined || disk === undefined) continue
        const say = (listener: Bootstrap, speaker: number) => {
          const speaking = bootstraps[speaker]
          if (speaking === undefined || speaking === listener) return
          const handshake = handshakeOf(members[speaker] ?? n1, speaking, disks[speaker]?.diskId)
          if (rejectionBy(listener, handshake) === null) listener.peerAccepted(handshake)
        }
        if (kind === 'tell') say(bootstrap, from)
        else if (kind === 'all tell')
          for (const listener of bootstraps) for (const speaker of [0, 1, 2]) say(listener, speaker)
        else if (kind === 'pursue') advance(bootstrap)
        else if (kind === 'restart' || kind === 'wipe') {
          // If all disks are wiped, no trace of the cluster is left, and the members may bootstrap another.
          if (kind === 'wipe' && disks.every(({ diskId }, other) => other === to || diskId !== 'first')) continue
          const { record, bootstrapped } = bootstrap
          disks[to] = kind === 'wipe' ? { ...empty, diskId: `wiped-${number}` } : { ...disk, record, bootstrapped }
          bootstraps[to] = bootstrapOf(self, disks[to])
        }
        for (const { bootstrapped, record } of bootstraps)
          if (bootstrapped && record !== null) clusterIds.add(record.clusterId)
        if (clusterIds.size > 1) throw new Error(`two clusters: ${[...clusterIds].join(' ')}`)
      }
      bootstrapCount += clusterIds.size
    }),
    { numRuns: runCount(2000) },
  )
  t.ok(bootstrapCount > 30, `clusters are founded at all: ${bootstrapCount}`)
})

const restored: Restorable = {
  ...onlyCounters,
  from: asClusterId('of old'),
  sha256: 'a'.repeat(64),
  firstToken: asToken(1000),
  firstSequence: asSequence(2000),
}
const byBackup = (id: NodeId, from: Restorable | null, disk: Partial<Disk> = {}) => bootstrapOf(id, disk, {}, from)

t.test('a restored cluster names the backup in its record, and has an id of its own', async (t) => {
  const [first, ...others] = bootstrapAll(restored)
  t.same({ ...first.record?.restored, ...onlyCounters }, restored)
  for (const { record } of others) t.same(record, first.record)
  const [plain] = bootstrapAll()
  t.equal(plain.record?.restored, null)
  t.not(first.record?.clusterId, plain.record?.clusterId)
  const [another] = bootstrapAll({ ...restored, sha256: 'b'.repeat(64) })
  t.not(first.record?.clusterId, another.record?.clusterId)
})

t.test('members do not bootstrap together if their backups differ, or if only some have one', async (t) => {
  const with1 = byBackup(n1, restored)
  const with2 = byBackup(n2, { ...restored, sha256: 'b'.repeat(64) })
  const without = byBackup(n3, null)
  t.equal(rejectionBy(with1, handshakeOf(n2, with2)), 'other_backup')
  t.equal(rejectionBy(with1, handshakeOf(n3, without)), 'other_backup')
  t.equal(rejectionBy(without, handshakeOf(n1, with1)), 'other_backup')
  t.equal(rejectionBy(with1, handshakeOf(n2, byBackup(n2, restored))), null)
})

t.test('a member that restarts without the backup during the bootstrap is rejected', async (t) => {
  const all = [byBackup(n1, restored), byBackup(n2, restored), byBackup(n3, restored)] as const
  const [a, b, c] = all
  sendHandshake(a, n2, b)
  sendHandshake(a, n3, c)
  advance(a)
  t.ok(a.record !== null && !a.bootstrapped)
  t.equal(rejectionBy(a, handshakeOf(n2, byBackup(n2, null))), 'other_backup')
  t.equal(rejectionBy(byBackup(n2, null), handshakeOf(n1, a)), 'other_backup')
})

t.test('once the cluster is bootstrapped, restarts and new disks need no backup', async (t) => {
  const [a, b] = bootstrapAll(restored)
  const again = byBackup(n1, null, { record: a.record, bootstrapped: true })
  t.equal(rejectionBy(again, handshakeOf(n2, b)), null)
  t.equal(rejectionBy(b, handshakeOf(n1, again)), null)
  const newcomer = byBackup(n3, null, { diskId: 'second' })
  t.not(rejectionBy(a, handshakeOf(n3, newcomer, 'second')), 'other_backup')
  t.equal(rejectionBy(newcomer, handshakeOf(n1, a)), null)
  const other = byBackup(n3, { ...restored, sha256: 'b'.repeat(64) }, { diskId: 'second' })
  t.equal(rejectionBy(a, handshakeOf(n3, other, 'second')), 'other_backup')
})

t.test('H27 an empty disk that may never bootstrap a cluster stores no bootstrap record', async (t) => {
  const self = asNodeId('n1')
  const empty = {
    self,
    members: [self],
    diskId: asDiskId('new'),
    limits: {},
    restored: null,
    record: null,
    bootstrapped: false,
  }
  t.equal(new Bootstrap(empty).nextStep()?.kind, 'storeRecord')
  t.equal(new Bootstrap({ ...empty, noBootstrap: true }).nextStep(), null)
})
