import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import {
  asClusterTime,
  asClusterVersion,
  asDiskId,
  asIndex,
  asLockName,
  asNodeId,
  asRequestId,
  asProcessEpoch,
  asTerm,
  asToken,
} from '../../../../src/base/ids.ts'
import type { ClusterVersion, NodeId, WriteNumber } from '../../../../src/base/ids.ts'
import { encodeCommand } from '../../../../src/codec/command.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import { createState, defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { RaftDriver } from '../../../../src/node/core/raft-driver.ts'
import type { RaftDriverEvents } from '../../../../src/node/core/raft-driver.ts'
import { DiskWriter } from '../../../../src/node/core/disk-writer.ts'
import { Intake } from '../../../../src/node/commands/intake.ts'
import { LeaderDuties } from '../../../../src/node/commands/leader-duties.ts'
import { defaultCheckpointLimits, CheckpointSchedule } from '../../../../src/node/checkpoints/checkpoint-schedule.ts'
import type { Submission } from '../../../../src/node/commands/submission.ts'
import type { Message } from '../../../../src/raft/message.ts'
import { createRaft } from '../../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import { ManualHost } from '../../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../../src/testing/memory-disk.ts'
import { firstDiskOf, bootstrappedOptions } from '../../../support/raft/bootstrap.ts'
import { noopEvents } from '../core/driver-harness.ts'
import { defaultLockOptions } from '../../../../src/lockfsm/state/lock-options.ts'

const self = asNodeId('n1')
const n2 = asNodeId('n2')
const n3 = asNodeId('n3')
const lock = asLockName('x')

/** The leader n1, with simulated followers n2 and n3. Its own disk completes no write while `hangs` is set. */
class Harness {
  readonly table = createState(defaultLimits)
  readonly leaderDuties: LeaderDuties
  /** The indices of the checkpoint requests that were applied. */
  readonly checkpointIndexes: number[] = []
  /** The version that the leader should upgrade to, and the indices of the upgrade entries that were applied. */
  dueVersion: ClusterVersion | null = null
  readonly upgradeIndexes: number[] = []
  /** How many records a checkpoint would write now. */
  changed = 0
  readonly schedule = new CheckpointSchedule(defaultCheckpointLimits, {
    changed: () => this.changed,
    isBusy: () => false,
  })
  /** The submitted commands that were not abandoned. */
  readonly submitted: Submission[] = []
  readonly silent = new Set<NodeId>()
  hangs = false
  wakes = 0
  readonly #intake = new Intake(() => {})
  #lastNumber = 100
  now = 0
  readonly #core: RaftDriver
  #pending: (() => void)[] = []
  /** The delay of responses from n2 and n3. */
  responseDelayMs = 0
  #responses: { readonly from: NodeId; readonly message: Message; readonly at: number }[] = []

  constructor() {
    const disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0 })
    const store = disk.openLog()
    const durable = (writeNumber: WriteNumber) => this.#core.durable(writeNumber)
    const writer = new DiskWriter(store, { durable, failed: () => {} }, () => this.now)
    const meta = {
      node: self,
      diskId: asDiskId('a'),
      epoch: asProcessEpoch(1),
      bootstrapped: true,
      voterSince: asIndex(0),
    }
    writer.store({ meta }, () => {})
    const raft = createRaft({
      self,
      options: defaultRaftOptions,
      random: () => 0.5,
      now: 0,
      stored: { ...store.stored, start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) }, notes: [] },
      ...bootstrappedOptions(self, [self, n2, n3]),
    })
    const events: RaftDriverEvents = {
      ...noopEvents,
      send: (to, _, message) => this.#respond(to, message),
      apply: (entries) => {
        for (const entry of entries) {
          this.schedule.applied(entry)
          if (entry.note?.kind === 'checkpoint') this.checkpointIndexes.push(entry.index)
          if (entry.note?.kind === 'versionRaised') {
            this.upgradeIndexes.push(entry.index)
            this.dueVersion = null
          }
          apply(this.table, { time: entry.time, commands: [] })
        }
      },
    }
    this.#core = new RaftDriver({ raft, host: new ManualHost(), store, disk: writer, events })
    this.leaderDuties = new LeaderDuties({
      core: this.#core,
      intake: this.#intake,
      table: this.table,
      peerVersions: { due: () => this.dueVersion },
      checkpointSchedule: this.schedule,
      wake: () => this.wakes++,
      commands: {
        submit: (submission) => {
          this.submitted.push(submission)
          const drop = () => this.submitted.splice(this.submitted.indexOf(submission) >>> 0, 1)
          return { number: 1, tryCancel: () => false, abandon: drop }
        },
      },
    })
    this.pass(3000)
    assert(this.#core.raft.role.kind === 'leader', 'n1 leads')
  }

  /** Responds as n2 or n3, which accept everything unless they are silent. */
  #respond(from: NodeId, message: Message): void {
    if (this.silent.has(from)) return
    const { term } = message
    const at = this.now + this.responseDelayMs
    if (message.kind === 'preVote') {
      this.#responses.push({
        from,
        at,
        message: { kind: 'preVoteResponse', term, preVoteRound: message.preVoteRound, granted: true },
      })
    } else if (message.kind === 'requestVote') {
      this.#responses.push({ from, at, message: { kind: 'requestVoteResponse', term, granted: true } })
    } else if (message.kind === 'appendEntries') {
      const matchIndex = asIndex(message.prevLogIndex + message.entries.length)
      this.#responses.push({ from, at, message: { kind: 'appendAccepted', term, round: message.round, matchIndex } })
    }
  }

  turn(): void {
    if (!this.hangs) for (const run of this.#pending.splice(0)) run()
    const arrived = this.#responses.filter(({ at }) => at <= this.now)
    this.#responses = this.#responses.filter(({ at }) => at > this.now)
    for (const { from, message } of arrived)
      this.#core.receive({ kind: 'message', from, voter: { disk: firstDiskOf(from), since: asIndex(0) }, message })
    this.#core.drain(this.now)
    this.leaderDuties.turn(this.now)
    this.#core.step({ kind: 'tick', now: this.now })
    this.#core.disk.start()
  }

  pass(ms: number): void {
    for (let turns = 0; turns < ms / 10; turns++) {
      this.now += 10
      this.turn()
    }
  }

  /** Appends an entry, which brings the time of the lock table up to date. */
  catchUp(): void {
    this.#core.propose(new Uint8Array(0), this.now)
    this.pass(30)
  }

  /** Applies a command of `node` to the lock table. */
  applied(node: NodeId, number: number, command: Command, epoch = 1): void {
    const commandId = { node, epoch: asProcessEpoch(epoch), number }
    apply(this.table, { time: this.table.time, commands: [{ commandId, command }] })
  }

  /** Delivers a command from n2. */
  receiveCommand(): void {
    const bytes = encodeCommand({
      commandId: { node: n2, epoch: asProcessEpoch(1), number: ++this.#lastNumber },
      command: release,
    })
    this.#intake.take(n2, { batch: 1, commands: [bytes] }, { ordinary: 1e9, exempt: 1e9, isDiskLow: false })
  }

  /** The nodes that were announced as lost, as node/epoch/number. */
  get lost(): readonly string[] {
    return this.submitted.map(({ command }) =>
      command.kind === 'nodeLost' ? `${command.node}/${command.epoch}/${command.number}` : command.kind,
    )
  }

  /** Reports the latest `nodeLost` command as applied. */
  settleNodeLost(): void {
    this.submitted.at(-1)?.settled({ kind: 'outcome', index: asIndex(9), result: { kind: 'done' } })
  }
}

const release: Command = { kind: 'release', lock, token: asToken(1), session: null }

/** A grant that ends `ttlMs` after it was applied. */
function acquire(ttlMs: number): Command {
  const requestId = asRequestId('request-of-somebody')
  const times = { ttlMs, waitMs: 0, pollMs: 0, submittedAt: asClusterTime(2 ** 50) }
  return {
    kind: 'acquire',
    isMultiplexed: false,
    ...defaultLockOptions,
    lock,
    session: null,
    requestId,
    owner: null,
    metadata: null,
    ...times,
  }
}

t.test('the leader proposes only as much as it can apply in one turn, and the rest once that is applied', async (t) => {
  const harness = new Harness()
  harness.responseDelayMs = 100
  for (let count = 0; count < 12_000; count++) harness.receiveCommand()
  harness.pass(50)
  t.equal(harness.leaderDuties.commands, 5000)
  t.ok(harness.leaderDuties.wakeAt(harness.now) > harness.now, 'it waits for the commit, and does not spin')
  harness.pass(400)
  t.equal(harness.leaderDuties.commands, 12_000)
})

t.test('commands are gathered as long as each turn brings more, for at most 1 ms', async (t) => {
  const harness = new Harness()
  harness.receiveCommand()
  harness.turn()
  t.equal(harness.leaderDuties.commands, 0)
  t.equal(harness.wakes, 1)
  harness.receiveCommand()
  harness.turn()
  t.equal(harness.leaderDuties.commands, 0)
  harness.turn()
  t.same([harness.leaderDuties.entries, harness.leaderDuties.commands], [1, 2], 'a turn without commands ends it')
  harness.pass(20)
  for (let turns = 0; turns < 9; turns++) {
    harness.receiveCommand()
    harness.now += 0.25
    harness.turn()
  }
  t.same([harness.leaderDuties.entries, harness.leaderDuties.commands], [2, 7], 'and so does time')
})

t.test('a leader rarely waits for more commands if waiting never brings any', async (t) => {
  const harness = new Harness()
  /** A command arrives, and then nothing. Returns whether the leader waited for more. */
  const gathers = (): boolean => {
    const { entries } = harness.leaderDuties
    harness.receiveCommand()
    harness.turn()
    return harness.leaderDuties.entries === entries
  }
  const gathered = Array.from({ length: 40 }, () => {
    const isGathering = gathers()
    if (isGathering) harness.turn()
    return isGathering
  })
  t.same(new Set(gathered.slice(0, 8)), new Set([true]))
  t.equal(gathered.slice(8).filter(Boolean).length, 2, 'every 16th time')

  while (!gathers());
  harness.receiveCommand()
  harness.turn()
  harness.turn()
  t.ok(gathers(), 'it has brought more, so it is tried again')
})

t.test('commands wait for the write in flight, for at most 5 ms', async (t) => {
  const harness = new Harness()
  harness.receiveCommand()
  harness.turn()
  harness.hangs = true
  harness.turn()
  t.equal(harness.leaderDuties.entries, 1)
  harness.receiveCommand()
  for (let turns = 0; turns < 49; turns++) {
    harness.now += 0.1
    harness.turn()
  }
  t.equal(harness.leaderDuties.entries, 1)
  harness.now += 0.5
  harness.turn()
  t.equal(harness.leaderDuties.entries, 2)
})

t.test('H12 a node out of contact for 10 s is announced as lost, up to its last known command', async (t) => {
  const harness = new Harness()
  harness.applied(n2, 7, release)
  harness.silent.add(n2)
  harness.pass(9900)
  t.same(harness.lost, [])
  harness.pass(200)
  t.same(harness.lost, ['n2/1/7'])
  harness.settleNodeLost()
  harness.pass(60_000)
  t.same(harness.lost, ['n2/1/7'], 'only once, as long as nothing is heard from it')
})

t.test('H12 a lost node is announced again if more of its commands were applied, but only every 10 s', async (t) => {
  const harness = new Harness()
  harness.applied(n2, 7, release)
  harness.silent.add(n2)
  harness.pass(10_100)
  harness.settleNodeLost()
  for (let number = 8; number < 90; number++) {
    harness.pass(100)
    harness.applied(n2, number, release)
  }
  t.same(harness.lost, ['n2/1/7'])
  harness.pass(2000)
  t.same(harness.lost, ['n2/1/7', 'n2/1/89'])
  harness.settleNodeLost()
  harness.pass(20_000)
  harness.applied(n2, 1, release, 2)
  harness.pass(10)
  t.same(harness.lost, ['n2/1/7', 'n2/1/89', 'n2/2/1'], 'a later epoch, too')
})

t.test('a node that returned and is lost again is announced again', async (t) => {
  const harness = new Harness()
  harness.applied(n2, 7, release)
  harness.silent.add(n2)
  harness.pass(10_100)
  harness.settleNodeLost()
  harness.silent.clear()
  harness.pass(200)
  t.same(harness.lost, [], 'no announcement is under way')
  harness.silent.add(n2)
  harness.pass(10_100)
  t.same(harness.lost, ['n2/1/7'])
})

t.test('a failed nodeLost command is retried, unless a newer one has replaced it', async (t) => {
  const harness = new Harness()
  harness.applied(n2, 7, release)
  harness.silent.add(n2)
  harness.pass(10_100)
  const [first] = harness.submitted
  first?.settled({ kind: 'notDone', code: 'no_leader' })
  harness.pass(10)
  t.equal(harness.lost.length, 2)
  first?.settled({ kind: 'notDone', code: 'no_leader' })
  harness.pass(10)
  t.equal(harness.lost.length, 2)
})

t.test('B104 a node that no longer leads does not repeat its announcements of lost nodes', async (t) => {
  const harness = new Harness()
  harness.applied(n2, 7, release)
  harness.silent.add(n2)
  harness.pass(10_100)
  t.same(harness.lost, ['n2/1/7'])
  harness.leaderDuties.steppedDown()
  t.same(harness.lost, [])
})

t.test('the leader wakes when a deadline is due, but not while an entry is still to be committed', async (t) => {
  const harness = new Harness()
  harness.catchUp()
  harness.applied(n3, 1, acquire(400))
  harness.pass(100)
  const wait = harness.leaderDuties.wakeAt(harness.now) - harness.now
  t.ok(wait > 200 && wait <= 400, `in ${wait} ms`)
  harness.hangs = true
  harness.silent.add(n2).add(n3)
  harness.pass(500)
  t.equal(harness.table.held, 1, 'the end of the grant is written, but not committed')
  t.equal(harness.leaderDuties.wakeAt(harness.now), Infinity, 'the commit will wake the leader')
  harness.hangs = false
  harness.silent.clear()
  harness.pass(200)
  t.equal(harness.table.held, 0)
})

t.test('checkpoints are requested when they are due, by entries without commands, one at a time', async (t) => {
  const harness = new Harness()
  harness.pass(100)
  t.same(harness.checkpointIndexes, [])
  harness.changed = defaultCheckpointLimits.records
  harness.turn()
  t.same(harness.checkpointIndexes, [], 'it is not committed yet')
  harness.changed = 0
  harness.pass(100)
  t.equal(harness.checkpointIndexes.length, 1)
  t.equal(harness.leaderDuties.commands, 0)
})

t.test('a checkpoint is not requested again before the last request has been applied', async (t) => {
  const harness = new Harness()
  harness.changed = defaultCheckpointLimits.records
  harness.silent.add(n2).add(n3)
  for (let turns = 0; turns < 20; turns++) harness.turn()
  harness.silent.clear()
  harness.changed = 0
  harness.pass(500)
  t.equal(harness.checkpointIndexes.length, 1)
})

t.test('the version is upgraded once, even if entries are always in flight', async (t) => {
  const harness = new Harness()
  harness.responseDelayMs = 40
  harness.receiveCommand()
  harness.pass(20)
  harness.dueVersion = asClusterVersion(2)
  for (let turns = 0; turns < 100; turns++) {
    harness.receiveCommand()
    harness.pass(10)
  }
  t.equal(harness.upgradeIndexes.length, 1)
})
