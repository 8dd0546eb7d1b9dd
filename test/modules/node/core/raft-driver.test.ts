import t from 'tap'
import { asClusterTime, asDiskId, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../../../src/base/ids.ts'
import type { WriteNumber } from '../../../../src/base/ids.ts'
import { RaftDriver } from '../../../../src/node/core/raft-driver.ts'
import type { RaftDriverEvents } from '../../../../src/node/core/raft-driver.ts'
import { DiskWriter } from '../../../../src/node/core/disk-writer.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { shrinkWindow } from '../../../../src/raft/log.ts'
import type { AppendEntries, Message } from '../../../../src/raft/message.ts'
import { createRaft } from '../../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import { Ended, ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { firstDiskOf, bootstrappedOptions } from '../../../support/raft/bootstrap.ts'
import { noopEvents } from './driver-harness.ts'

const self = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const meta = { node: self, diskId: asDiskId('a'), epoch: asProcessEpoch(1), bootstrapped: true, voterSince: asIndex(0) }
const none = { prevLogIndex: asIndex(0), prevLogTerm: asTerm(0), leaderCommit: asIndex(0), entries: [] }

const emptyStart = { start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) }, notes: [] }

/** A core on a disk whose writes and reads complete when the test says so. */
class Harness {
  readonly host = new ManualHost()
  readonly sent: string[] = []
  readonly applied: number[] = []
  wakes = 0
  isTableAwaited = true
  whenSent = (): void => {}
  whenApplied = (): void => {}
  readonly #pending: (() => void)[] = []
  readonly #disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0 })
  readonly core: RaftDriver

  constructor(options: Partial<typeof defaultRaftOptions> = {}) {
    const store = this.#disk.openLog()
    const { host } = this
    const durable = (writeNumber: WriteNumber) => this.core.durable(writeNumber)
    const disk = new DiskWriter(store, { durable, failed: () => {} }, () => host.now())
    disk.store({ meta }, () => {})
    const raft = createRaft({
      self,
      options: { ...defaultRaftOptions, ...options },
      random: () => 0.5,
      now: 0,
      stored: { ...store.stored, ...emptyStart },
      ...bootstrappedOptions(self, [self, n2, n3]),
    })
    const events: RaftDriverEvents = {
      ...noopEvents,
      send: (to, _, message) => {
        this.sent.push(`${message.kind} to ${to}`)
        this.whenSent()
      },
      apply: (entries) => {
        this.applied.push(...entries.map(({ index }) => index))
        this.whenApplied()
      },
      isTableAwaited: () => this.isTableAwaited,
      wake: () => this.wakes++,
    }
    this.core = new RaftDriver({ raft, host, store, disk, events })
    this.completeDisk()
  }

  get diskOperations(): number {
    return this.#pending.length
  }

  /** Completes the pending disk operations. */
  completeDisk(): void {
    for (const run of this.#pending.splice(0)) run()
  }

  heartbeat(round: number): void {
    this.append({ round })
  }

  append(append: Partial<AppendEntries> & { readonly round: number }): void {
    this.core.receive({
      kind: 'message',
      from: n2,
      voter: { disk: firstDiskOf(n2), since: asIndex(0) },
      message: { kind: 'appendEntries', term: asTerm(1), ...none, ...append },
    })
  }

  turn(now = this.host.time): void {
    this.core.drain(now)
    this.core.step({ kind: 'tick', now })
    this.core.disk.start()
  }
}

t.test('a message that depends on a write is sent when the write is durable, not before', async (t) => {
  const harness = new Harness()
  harness.heartbeat(1)
  harness.turn()
  t.same(harness.sent, [], 'the term is not on disk yet')
  harness.completeDisk()
  t.same(harness.sent, ['appendAccepted to n2'])
})

t.test('a message is sent at once if the write that it depends on is already durable', async (t) => {
  const harness = new Harness()
  harness.heartbeat(1)
  harness.turn()
  // It is in the inbox before the completion of the write.
  harness.heartbeat(2)
  harness.completeDisk()
  t.same(harness.sent, ['appendAccepted to n2'])
  harness.turn()
  t.same(harness.sent, ['appendAccepted to n2', 'appendAccepted to n2'], 'no further write will come to release it')
})

t.test('inputs that arrive during a turn are handled in the next one', async (t) => {
  const harness = new Harness()
  harness.whenSent = () => {
    harness.whenSent = () => {}
    harness.heartbeat(2)
  }
  harness.heartbeat(1)
  t.equal(harness.wakes, 1)
  harness.turn()
  harness.completeDisk()
  t.equal(harness.wakes, 3, 'the second heartbeat, and the write whose end was learned behind it')
  t.equal(harness.core.raft.lastHeartbeatRound, 1)
  harness.turn()
  t.equal(harness.core.raft.lastHeartbeatRound, 2)
})

const entry = { index: asIndex(1), term: asTerm(1), time: asClusterTime(0), payload: new Uint8Array(100) }

t.test('a follower acknowledges entries as soon as they are on its disk, without a turn', async (t) => {
  const harness = new Harness()
  harness.heartbeat(1)
  harness.turn()
  harness.completeDisk()
  harness.append({ round: 1, entries: [entry] })
  harness.turn()
  harness.sent.length = 0
  const { wakes } = harness
  harness.completeDisk()
  t.same(harness.sent, ['appendAccepted to n2'])
  t.equal(harness.wakes, wakes)
})

t.test('a follower begins to write new entries before it applies old ones', async (t) => {
  const harness = new Harness()
  harness.append({ round: 1, entries: [entry] })
  harness.turn()
  harness.completeDisk()
  harness.whenApplied = () => t.ok(harness.core.disk.busy, 'the next entry is being written')
  const next = { ...entry, index: asIndex(2) }
  harness.append({
    round: 1,
    prevLogIndex: asIndex(1),
    prevLogTerm: asTerm(1),
    leaderCommit: asIndex(1),
    entries: [next],
  })
  harness.core.drain(0)
  t.same(harness.applied, [1])
})

/** A follower with no callers waiting for its lock table. It has stored `first`. */
function unawaited(first: Entry = entry) {
  const harness = new Harness()
  harness.isTableAwaited = false
  harness.append({ round: 1, entries: [first] })
  harness.turn()
  harness.completeDisk()
  /** Delivers the next entry, whose append commits the previous one. */
  const next = (now: number): void => {
    const last = harness.core.raft.log.lastIndex
    const entries = [{ ...entry, index: asIndex(last + 1) }]
    harness.append({ round: 1, prevLogIndex: last, prevLogTerm: asTerm(1), leaderCommit: last, entries })
    harness.turn(now)
  }
  return { harness, next }
}

t.test('a follower without waiting callers acknowledges first, and applies 20 ms of entries together', async (t) => {
  const { harness, next } = unawaited()
  for (const now of [0, 19, 20]) {
    next(now)
    const { wakes } = harness
    harness.completeDisk()
    t.equal(harness.wakes - wakes, now < 20 ? 0 : 1)
  }
  t.same(harness.applied, [])
  harness.turn(20)
  t.same(harness.applied, [1, 2, 3])
})

t.test(
  'a follower applies deferred entries sooner for a client, a note or many bytes, or if its disk is slow',
  async (t) => {
    const asked = unawaited()
    asked.next(0)
    asked.harness.isTableAwaited = true
    asked.harness.turn()
    t.same(asked.harness.applied, [1])

    for (const first of [{ note: { kind: 'checkpoint' } }, { payload: new Uint8Array(64 * 1024) }] as const) {
      const { harness, next } = unawaited({ ...entry, ...first })
      next(0)
      t.same(harness.applied, [1])
    }

    const slow = unawaited()
    slow.next(0)
    slow.harness.turn(99)
    t.same(slow.harness.applied, [])
    slow.harness.turn(100)
    t.same(slow.harness.applied, [1])
  },
)

t.test('a follower applies deferred entries before it handles a new term', async (t) => {
  const { harness, next } = unawaited()
  next(0)
  harness.append({ round: 1, term: asTerm(2) })
  harness.turn()
  t.same(harness.applied, [1])
})

t.test('a proposal returns at once whether it was accepted', async (t) => {
  const harness = new Harness()
  t.equal(harness.core.propose(new Uint8Array(1), 0), 'no_leader')
})

t.test('entries that are only on disk are read back before they are applied', async (t) => {
  const harness = new Harness({ windowBytesMax: 1 })
  const entries = [1, 2, 3].map((index) => ({
    index: asIndex(index),
    term: asTerm(1),
    time: asClusterTime(0),
    payload: new Uint8Array(100),
  }))
  const append = { kind: 'appendEntries' as const, term: asTerm(1), ...none }
  harness.core.receive({
    kind: 'message',
    from: n2,
    voter: { disk: firstDiskOf(n2), since: asIndex(0) },
    message: { ...append, round: 1, entries },
  })
  harness.turn()
  harness.completeDisk()
  harness.turn()
  harness.core.receive({
    kind: 'message',
    from: n2,
    voter: { disk: firstDiskOf(n2), since: asIndex(0) },
    message: { ...append, round: 2, prevLogIndex: asIndex(3), prevLogTerm: asTerm(1), leaderCommit: asIndex(3) },
  })
  harness.turn()
  harness.completeDisk()
  harness.turn()
  t.same(harness.applied, [1, 2, 3])
})

t.test('a follower that replays its log reads the next entries while it applies the previous ones', async (t) => {
  const harness = new Harness({ appendBytesMax: 100 })
  const entries = [1, 2, 3, 4].map((index) => ({ ...entry, index: asIndex(index) }))
  const atEnd = { prevLogIndex: asIndex(4), prevLogTerm: asTerm(1) }
  harness.append({ round: 1, entries })
  harness.turn()
  harness.completeDisk()
  // As after a restart, the entries are only on disk.
  shrinkWindow(harness.core.raft.log, { bytesMax: 0, keepAbove: asIndex(4) })
  harness.append({ round: 2, ...atEnd, leaderCommit: asIndex(4) })
  harness.turn()
  harness.completeDisk()
  harness.whenApplied = () => t.equal(harness.diskOperations, 1, 'the second entry is being read')
  harness.turn()
  t.same(harness.applied, [1])
})

t.test('an entry that cannot be read back stops the process', async (t) => {
  const host = new ManualHost()
  const disk = new MemoryDisk({ schedule: (_, run) => run(), random: () => 0 })
  const store = disk.openLog()
  const writer = new DiskWriter(store, { durable: () => {}, failed: () => {} }, () => 0)
  const stored = {
    ...store.stored,
    ...emptyStart,
    lastIndex: asIndex(1),
    spans: [{ term: asTerm(1), firstIndex: asIndex(1) }],
  }
  const members = [self, n2, n3]
  const given = { members, options: defaultRaftOptions, random: () => 0.5, now: 0, stored }
  const setup = { self, ...given, ...bootstrappedOptions(self, members) }
  const damaged = {
    ...store,
    read: (_: object, done: (error: Error | null, entries: []) => void) => done(new Error('entry 1'), []),
  }
  const core = new RaftDriver({ raft: createRaft(setup), host, store: damaged, disk: writer, events: noopEvents })
  const heartbeat: Message = {
    kind: 'appendEntries',
    term: asTerm(1),
    round: 1,
    prevLogIndex: asIndex(1),
    prevLogTerm: asTerm(1),
    leaderCommit: asIndex(1),
    entries: [],
  }
  core.receive({ kind: 'message', from: n2, voter: { disk: firstDiskOf(n2), since: asIndex(0) }, message: heartbeat })
  t.throws(() => core.drain(0), Ended)
  t.equal(host.failures[0]?.code, 'damaged')
})
