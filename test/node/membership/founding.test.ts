import { fc } from '../../support/fast-check.ts'
import t from 'tap'
import type { RejectReason } from '../../../src/codec/frame.ts'
import { firstProgram } from '../../../src/codec/introduction.ts'
import type { Introduction } from '../../../src/codec/introduction.ts'
import {
  asClusterId,
  asDiskId,
  asIndex,
  asNodeId,
  asProcessEpoch,
  asSequence,
  asTerm,
  asToken,
} from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Founding } from '../../../src/node/membership/founding.ts'
import type { Restorable } from '../../../src/node/membership/restore.ts'
import type { FoundingRecord } from '../../../src/storage/founding-store.ts'

const members = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const [n1, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]

interface Disk {
  readonly diskId: string
  readonly record: FoundingRecord | null
  readonly founded: boolean
}

const empty: Disk = { diskId: 'first', record: null, founded: false }

function foundingOf(
  self: NodeId,
  disk: Partial<Disk> = {},
  limits: Record<string, number> = { locksMax: 1 },
  restored: Restorable | null = null,
): Founding {
  const { diskId, record, founded } = { ...empty, ...disk }
  const setup = { self, members, limits, restored, diskId: asDiskId(`${self}-${diskId}`) }
  return new Founding({ ...setup, record, founded })
}

function introductionOf(node: NodeId, founding: Founding, diskId = 'first'): Introduction {
  const rest = { version: 1, httpUrl: '', program: firstProgram, now: null, address: null, memberSince: asIndex(0) }
  return {
    ...rest,
    node,
    diskId: asDiskId(`${node}-${diskId}`),
    epoch: asProcessEpoch(1),
    disk: { term: asTerm(0), lastIndex: asIndex(0) },
    founding: founding.view(),
  }
}

/** The reason why `to` rejects a peer, assuming that no disk has been replaced since the bootstrap. */
function refusalBy(to: Founding, introduction: Introduction): RejectReason | null {
  const founder = to.record?.members.find(({ id }) => id === introduction.node)
  return to.refusalOf(introduction, founder?.diskId ?? null)
}

/** Takes all steps that are possible without another update. */
function pursue(founding: Founding): void {
  for (let step = founding.nextStep(); step !== null; step = founding.nextStep()) {
    if (step.kind === 'storeFounded') founding.foundedStored()
    else founding.recordStored(step.record)
  }
}

function tell(to: Founding, node: NodeId, from: Founding): void {
  if (refusalBy(to, introductionOf(node, from)) === null) to.introduced(introductionOf(node, from))
}

function raise(): never {
  throw new Error('there is no record')
}

/** A cluster that was bootstrapped without failures. */
function foundAll(restored: Restorable | null = null): readonly [Founding, Founding, Founding] {
  const [a, b, c] = members.map((id) => foundingOf(id, {}, { locksMax: 1 }, restored))
  if (a === undefined || b === undefined || c === undefined) throw new Error('there are not three members')
  const all = [a, b, c] as const
  for (let round = 0; round < 3; round++) {
    for (const [position, to] of all.entries()) {
      for (const [other, from] of all.entries()) if (other !== position) tell(to, members[other] ?? n1, from)
    }
    for (const founding of all) pursue(founding)
  }
  return all
}

t.test('a cluster is bootstrapped when every member has stored the same record', async (t) => {
  const all = foundAll()
  t.same(
    all.map((each) => each.founded),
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
  const [first] = foundAll()
  t.equal(first.record?.clusterId, '8be8a5bfc1ab979d7055901dfccce78c', 'as release 0.1.0 does')
})

t.test('H27 a majority is not enough to compose the record', async (t) => {
  const founding = foundingOf(n1)
  tell(founding, n2, foundingOf(n2))
  t.equal(founding.nextStep(), null)
  tell(founding, n3, foundingOf(n3))
  t.equal(founding.nextStep()?.kind, 'storeRecord')
})

t.test('H27 a majority that has stored the record is not enough to serve', async (t) => {
  const [a, b, c] = [foundingOf(n1), foundingOf(n2), foundingOf(n3)]
  for (const [to, others] of [
    [a, [b, c]],
    [b, [a, c]],
  ] as const) {
    for (const [position, other] of others.entries()) tell(to, position === 0 ? (to === a ? n2 : n1) : n3, other)
  }
  pursue(a)
  pursue(b)
  tell(a, n2, b)
  t.equal(a.nextStep(), null, 'n3 has stored nothing')
  a.advanced(n3, { clusterId: a.record?.clusterId ?? null, founded: false })
  t.equal(a.nextStep()?.kind, 'storeFounded')
})

t.test('it is enough to hear from one member that all have stored the record', async (t) => {
  const [a] = foundAll()
  const late = foundingOf(n3, { record: a.record })
  t.equal(late.nextStep(), null)
  tell(late, n1, a)
  t.equal(late.nextStep()?.kind, 'storeFounded')
})

t.test('a bootstrapped member of another cluster does not prove that this cluster is bootstrapped', async (t) => {
  const [a] = foundAll()
  const record = a.record
  if (record === null) throw new Error('the cluster is not founded')
  const late = foundingOf(n3, { record: { ...record, clusterId: asClusterId('another') } })
  late.introduced(introductionOf(n1, a))
  late.introduced(introductionOf(n2, a))
  t.equal(late.nextStep(), null)
})

t.test('H27 a bootstrapped cluster rejects a known node id with an empty disk', async (t) => {
  const [a] = foundAll()
  const wiped = foundingOf(n2, { diskId: 'second' })
  t.equal(refusalBy(a, introductionOf(n2, wiped, 'second')), 'stranger')
})

t.test('H27 an empty disk that was not accepted does not bootstrap with members of an existing cluster', async (t) => {
  const [a, , c] = foundAll()
  const wiped = foundingOf(n2, { diskId: 'second' })
  wiped.introduced(introductionOf(n1, a))
  wiped.introduced(introductionOf(n3, c))
  t.equal(wiped.nextStep(), null, 'it has heard all members, but composes no record of its own')
})

t.test('an empty disk that is the current one is accepted, and stores the record of the cluster', async (t) => {
  const [a, , c] = foundAll()
  const fresh = foundingOf(n2, { diskId: 'second' })
  const introduction = introductionOf(n2, fresh, 'second')
  t.equal(a.refusalOf(introduction, introduction.diskId), null)
  t.equal(fresh.nextStep(), null, 'before anybody welcomed it')
  fresh.introduced(introductionOf(n1, a))
  fresh.welcomedBy(introductionOf(n1, a))
  t.equal(fresh.isJoining, true)
  t.same(fresh.nextStep(), { kind: 'join', record: a.record })
  fresh.recordStored(a.record ?? raise())
  t.equal(fresh.isFounder, false, 'so that it is not a voter before the log says so')
  t.equal(fresh.nextStep()?.kind, 'storeFounded')
  fresh.foundedStored()
  t.equal(fresh.founded, true)
  t.equal(
    c.refusalOf(introductionOf(n2, fresh, 'second'), asDiskId('n2-first')),
    null,
    'a member that lags behind accepts it, too',
  )
})

t.test('a disk joins only if it has no record, and if a bootstrapped member welcomes it', async (t) => {
  const [a, b] = foundAll()
  const fresh = foundingOf(n2)
  fresh.welcomedBy(introductionOf(n1, foundingOf(n1, { record: a.record })))
  t.equal(fresh.isJoining, false)
  b.welcomedBy(introductionOf(n1, a))
  t.equal(b.isJoining, false)
})

t.test('H28 an initial member that lost its record has lost data, and is not treated as a new disk', async (t) => {
  const [a] = foundAll()
  const [same, other] = [foundingOf(n2), foundingOf(n2, { diskId: 'second' })]
  t.equal(same.hasForgotten(introductionOf(n1, a)), true)
  t.equal(other.hasForgotten(introductionOf(n1, a)), false)
  t.equal(foundingOf(n2, { record: a.record }).hasForgotten(introductionOf(n1, a)), false)
  const before = foundingOf(n1, { record: a.record })
  t.equal(same.hasForgotten(introductionOf(n1, before)), false, 'nobody is known to have stored it yet')
})

t.test('a node is an initial member only with the disk that took part in the bootstrap', async (t) => {
  const [a] = foundAll()
  t.equal(a.isFounder, true)
  t.equal(foundingOf(n1, { record: a.record, diskId: 'second' }).isFounder, false)
  t.equal(foundingOf(n1).isFounder, false)
})

t.test('H27 two empty disks of three never bootstrap a cluster if the third has the record', async (t) => {
  const [a] = foundAll()
  const [b, c] = [foundingOf(n2, { diskId: 'second' }), foundingOf(n3, { diskId: 'second' })]
  // That must hold even if the third has not learned yet that the cluster is bootstrapped.
  const survivor = foundingOf(n1, { record: a.record })
  for (const known of [a, survivor]) {
    for (const [self, other, founding] of [
      [n2, n3, b],
      [n3, n2, c],
    ] as const) {
      founding.introduced(introductionOf(n1, known))
      founding.introduced(introductionOf(other, other === n2 ? b : c, 'second'))
      pursue(founding)
      known.introduced(introductionOf(self, founding, 'second'))
    }
  }
  t.same([b.founded, c.founded], [false, false])
})

t.test('a peer is rejected if it has another cluster, other members, our own name or an unknown one', async (t) => {
  const [a] = foundAll()
  const other = foundingOf(n2)
  const view = introductionOf(n2, other)
  const foreign = { ...view, founding: { ...view.founding, clusterId: asClusterId('other') } }
  t.equal(refusalBy(a, foreign), 'foreign_cluster')
  t.equal(refusalBy(a, { ...view, founding: { ...view.founding, members: 'n1,n2' } }), 'other_members')
  t.equal(refusalBy(a, { ...view, node: n1 }), 'not_a_member')
  t.equal(refusalBy(a, { ...view, node: asNodeId('n9') }), 'not_a_member')
  t.equal(refusalBy(a, view), null)
})

t.test('the limits of the first member become those of the cluster', async (t) => {
  const all = [foundingOf(n1, {}, { a: 1 }), foundingOf(n2, {}, { a: 2 }), foundingOf(n3, {}, { a: 3 })] as const
  for (const [position, to] of all.entries()) {
    for (const [other, from] of all.entries()) if (other !== position) tell(to, members[other] ?? n1, from)
  }
  for (const founding of all) pursue(founding)
  t.same(
    all.map(({ record }) => record?.limits),
    [{ a: 1 }, { a: 1 }, { a: 1 }],
  )
  t.equal(all[0].record?.clusterId, all[2].record?.clusterId)
})

t.test('a step is returned only once until it is reported as done', async (t) => {
  const founding = foundingOf(n1)
  tell(founding, n2, foundingOf(n2))
  tell(founding, n3, foundingOf(n3))
  t.ok(founding.nextStep())
  t.equal(founding.nextStep(), null)
})

t.test('an older handshake or update that arrives late does not undo a newer one', async (t) => {
  const [a] = foundAll()
  const founding = foundingOf(n3, { record: a.record })
  founding.introduced(introductionOf(n1, a))
  founding.introduced(introductionOf(n1, foundingOf(n1)))
  founding.advanced(n1, { clusterId: null, founded: false })
  t.equal(founding.nextStep()?.kind, 'storeFounded')
})

t.test('an update from a replaced disk is not mistaken for one of the new disk', async (t) => {
  const founding = foundingOf(n1)
  tell(founding, n2, foundingOf(n2))
  tell(founding, n3, foundingOf(n3))
  pursue(founding)
  founding.advanced(n2, { clusterId: founding.record?.clusterId ?? null, founded: false })
  founding.introduced(introductionOf(n2, foundingOf(n2, { diskId: 'second' }), 'second'))
  founding.advanced(n3, { clusterId: founding.record?.clusterId ?? null, founded: false })
  t.equal(founding.nextStep(), null, 'the disk that had stored the record is gone')
})

t.test('an update from a peer that sent no handshake is ignored', async (t) => {
  const founding = foundingOf(n1)
  founding.advanced(n2, { clusterId: asClusterId('c'), founded: true })
  t.equal(founding.nextStep(), null)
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
  let foundedOften = 0
  fc.assert(
    fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
      const disks = members.map(() => ({ ...empty }))
      const foundings = members.map((self, position) => foundingOf(self, disks[position]))
      const everFounded = new Set<string>()
      for (const [number, { kind, to, from }] of steps.entries()) {
        const [self, founding, disk] = [members[to], foundings[to], disks[to]]
        if (self === undefined || founding === undefined || disk === undefined) continue
        const say = (listener: Founding, speaker: number) => {
          const speaking = foundings[speaker]
          if (speaking === undefined || speaking === listener) return
          const introduction = introductionOf(members[speaker] ?? n1, speaking, disks[speaker]?.diskId)
          if (refusalBy(listener, introduction) === null) listener.introduced(introduction)
        }
        if (kind === 'tell') say(founding, from)
        else if (kind === 'all tell')
          for (const listener of foundings) for (const speaker of [0, 1, 2]) say(listener, speaker)
        else if (kind === 'pursue') pursue(founding)
        else if (kind === 'restart' || kind === 'wipe') {
          // If all disks are wiped, no trace of the cluster is left, and the members may bootstrap another.
          if (kind === 'wipe' && disks.every(({ diskId }, other) => other === to || diskId !== 'first')) continue
          const { record, founded } = founding
          disks[to] = kind === 'wipe' ? { ...empty, diskId: `wiped-${number}` } : { ...disk, record, founded }
          foundings[to] = foundingOf(self, disks[to])
        }
        for (const { founded, record } of foundings) if (founded && record !== null) everFounded.add(record.clusterId)
        if (everFounded.size > 1) throw new Error(`two clusters: ${[...everFounded].join(' ')}`)
      }
      foundedOften += everFounded.size
    }),
    { numRuns: 2000 },
  )
  t.ok(foundedOften > 30, `clusters are founded at all: ${foundedOften}`)
})

const restored: Restorable = {
  ahead: null,
  from: asClusterId('of old'),
  sha256: 'a'.repeat(64),
  firstToken: asToken(1000),
  firstSequence: asSequence(2000),
}
const byBackup = (id: NodeId, from: Restorable | null, disk: Partial<Disk> = {}) => foundingOf(id, disk, {}, from)

t.test('a restored cluster names the backup in its record, and has an id of its own', async (t) => {
  const [first, ...others] = foundAll(restored)
  t.same({ ...first.record?.restored, ahead: null }, restored)
  for (const { record } of others) t.same(record, first.record)
  const [plain] = foundAll()
  t.equal(plain.record?.restored, null)
  t.not(first.record?.clusterId, plain.record?.clusterId)
  const [another] = foundAll({ ...restored, sha256: 'b'.repeat(64) })
  t.not(first.record?.clusterId, another.record?.clusterId)
})

t.test('members do not bootstrap together if their backups differ, or if only some have one', async (t) => {
  const [with1, with2] = [byBackup(n1, restored), byBackup(n2, { ...restored, sha256: 'b'.repeat(64) })]
  const without = byBackup(n3, null)
  t.equal(refusalBy(with1, introductionOf(n2, with2)), 'other_backup')
  t.equal(refusalBy(with1, introductionOf(n3, without)), 'other_backup')
  t.equal(refusalBy(without, introductionOf(n1, with1)), 'other_backup')
  t.equal(refusalBy(with1, introductionOf(n2, byBackup(n2, restored))), null)
})

t.test('a member that restarts without the backup during the bootstrap is rejected', async (t) => {
  const all = [byBackup(n1, restored), byBackup(n2, restored), byBackup(n3, restored)] as const
  const [a, b, c] = all
  tell(a, n2, b)
  tell(a, n3, c)
  pursue(a)
  t.ok(a.record !== null && !a.founded)
  t.equal(refusalBy(a, introductionOf(n2, byBackup(n2, null))), 'other_backup')
  t.equal(refusalBy(byBackup(n2, null), introductionOf(n1, a)), 'other_backup')
})

t.test('once the cluster is bootstrapped, restarts and new disks need no backup', async (t) => {
  const [a, b] = foundAll(restored)
  const again = byBackup(n1, null, { record: a.record, founded: true })
  t.equal(refusalBy(again, introductionOf(n2, b)), null)
  t.equal(refusalBy(b, introductionOf(n1, again)), null)
  const newcomer = byBackup(n3, null, { diskId: 'second' })
  t.not(refusalBy(a, introductionOf(n3, newcomer, 'second')), 'other_backup')
  t.equal(refusalBy(newcomer, introductionOf(n1, a)), null)
  const other = byBackup(n3, { ...restored, sha256: 'b'.repeat(64) }, { diskId: 'second' })
  t.equal(refusalBy(a, introductionOf(n3, other, 'second')), 'other_backup')
})
