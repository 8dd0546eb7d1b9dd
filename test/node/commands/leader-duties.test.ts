import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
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
} from '../../../src/base/ids.ts'
import type { ClusterVersion, NodeId, WriteNumber } from '../../../src/base/ids.ts'
import { encodeCommand } from '../../../src/codec/command.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { RaftDriver } from '../../../src/node/core/raft-driver.ts'
import type { RaftDriverEvents } from '../../../src/node/core/raft-driver.ts'
import { DiskWriter } from '../../../src/node/core/disk-writer.ts'
import { Intake } from '../../../src/node/commands/intake.ts'
import { LeaderDuties } from '../../../src/node/commands/leader-duties.ts'
import { defaultCheckpointLimits, CheckpointSchedule } from '../../../src/node/checkpoints/checkpoint-schedule.ts'
import type { Submission } from '../../../src/node/commands/submission.ts'
import type { Message } from '../../../src/raft/message.ts'
import { createRaft } from '../../../src/raft/start.ts'
import { defaultRaftOptions } from '../../../src/raft/options.ts'
import { ManualHost } from '../../support/node/manual-host.ts'
import { MemoryDisk } from '../../../src/testing/memory-disk.ts'
import { firstDiskOf, foundedSetup } from '../../support/raft/founding.ts'
import { silentEvents } from '../core/silent-events.ts'
import { defaultTerms } from '../../../src/lockfsm/state/terms.ts'

const [self, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const lock = asLockName('x')

/** The leader n1, with simulated followers n2 and n3. Its own disk completes no write while `hangs` is set. */
class Bench {
  readonly lock = createState(defaultLimits)
  readonly leaderDuties: LeaderDuties
  /** The indices of the checkpoint requests that were applied. */
  readonly marked: number[] = []
  /** The version that the leader should upgrade to, and the indices of the upgrade entries that were applied. */
  dueVersion: ClusterVersion | null = null
  readonly raisedAt: number[] = []
  /** How many records a checkpoint would write now. */
  changed = 0
  readonly marks = new CheckpointSchedule(defaultCheckpointLimits, { changed: () => this.changed, isBusy: () => false })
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
  answersAfterMs = 0
  #answers: { readonly from: NodeId; readonly message: Message; readonly at: number }[] = []

  constructor() {
    const disk = new MemoryDisk({ schedule: (_, epoch) => this.#pending.push(epoch), random: () => 0 })
    const store = disk.openLog()
    const durable = (writeNumber: WriteNumber) => this.#core.durable(writeNumber)
    const writer = new DiskWriter(store, { durable, failed: () => {} }, () => this.now)
    const meta = { node: self, diskId: asDiskId('a'), epoch: asProcessEpoch(1), founded: true, voterSince: asIndex(0) }
    writer.store({ meta }, () => {})
    const raft = createRaft({
      self,
      options: defaultRaftOptions,
      random: () => 0.5,
      now: 0,
      stored: { ...store.stored, start: { index: asIndex(0), term: asTerm(0), time: asClusterTime(0) }, notes: [] },
      ...foundedSetup(self, [self, n2, n3]),
    })
    const events: RaftDriverEvents = {
      ...silentEvents,
      send: (to, _, message) => this.#answer(to, message),
      apply: (entries) => {
        for (const entry of entries) {
          this.marks.applied(entry)
          if (entry.note?.kind === 'checkpoint') this.marked.push(entry.index)
          if (entry.note?.kind === 'versionRaised') {
            this.raisedAt.push(entry.index)
            this.dueVersion = null
          }
          apply(this.lock, { time: entry.time, commands: [] })
        }
      },
    }
    this.#core = new RaftDriver({ raft, host: new ManualHost(), store, disk: writer, events })
    this.leaderDuties = new LeaderDuties({
      core: this.#core,
      intake: this.#intake,
      lock: this.lock,
      programs: { due: () => this.dueVersion },
      checkpointSchedule: this.marks,
      wake: () => this.wakes++,
      commands: {
        submit: (submission) => {
          this.submitted.push(submission)
          const drop = () => this.submitted.splice(this.submitted.indexOf(submission) >>> 0, 1)
          return { number: 1, takeBack: () => false, abandon: drop }
        },
      },
    })
    this.pass(3000)
    assert(this.#core.raft.role.kind === 'leader', 'n1 leads')
  }

  /** Responds as n2 or n3, which accept everything unless they are silent. */
  #answer(from: NodeId, message: Message): void {
    if (this.silent.has(from)) return
    const { term } = message
    const at = this.now + this.answersAfterMs
    if (message.kind === 'preVote') {
      this.#answers.push({
        from,
        at,
        message: { kind: 'preVoteResponse', term, preVoteRound: message.preVoteRound, granted: true },
      })
    } else if (message.kind === 'requestVote') {
      this.#answers.push({ from, at, message: { kind: 'requestVoteResponse', term, granted: true } })
    } else if (message.kind === 'appendEntries') {
      const matchIndex = asIndex(message.prevLogIndex + message.entries.length)
      this.#answers.push({ from, at, message: { kind: 'appendAccepted', term, round: message.round, matchIndex } })
    }
  }

  turn(): void {
    if (!this.hangs) for (const run of this.#pending.splice(0)) run()
    const arrived = this.#answers.filter(({ at }) => at <= this.now)
    this.#answers = this.#answers.filter(({ at }) => at > this.now)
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
    apply(this.lock, { time: this.lock.time, commands: [{ commandId, command }] })
  }

  /** Delivers a command from n2. */
  takeIn(): void {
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
  learnDone(): void {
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
    ...defaultTerms,
    lock,
    session: null,
    requestId,
    owner: null,
    metadata: null,
    ...times,
  }
}

t.test('the leader proposes only as much as it can apply in one turn, and the rest once that is applied', async (t) => {
  const bench = new Bench()
  bench.answersAfterMs = 100
  for (let count = 0; count < 12_000; count++) bench.takeIn()
  bench.pass(50)
  t.equal(bench.leaderDuties.commands, 5000)
  t.ok(bench.leaderDuties.wakeAt(bench.now) > bench.now, 'it waits for the commit, and does not spin')
  bench.pass(400)
  t.equal(bench.leaderDuties.commands, 12_000)
})

t.test('commands are gathered as long as each turn brings more, for at most 1 ms', async (t) => {
  const bench = new Bench()
  bench.takeIn()
  bench.turn()
  t.equal(bench.leaderDuties.commands, 0)
  t.equal(bench.wakes, 1)
  bench.takeIn()
  bench.turn()
  t.equal(bench.leaderDuties.commands, 0)
  bench.turn()
  t.same([bench.leaderDuties.entries, bench.leaderDuties.commands], [1, 2], 'a turn without commands ends it')
  bench.pass(20)
  for (let turns = 0; turns < 9; turns++) {
    bench.takeIn()
    bench.now += 0.25
    bench.turn()
  }
  t.same([bench.leaderDuties.entries, bench.leaderDuties.commands], [2, 7], 'and so does time')
})

t.test('a leader rarely waits for more commands if waiting never brings any', async (t) => {
  const bench = new Bench()
  /** A command arrives, and then nothing. Returns whether the leader waited for more. */
  const gathers = (): boolean => {
    const { entries } = bench.leaderDuties
    bench.takeIn()
    bench.turn()
    return bench.leaderDuties.entries === entries
  }
  const gathered = Array.from({ length: 40 }, () => {
    const isGathering = gathers()
    if (isGathering) bench.turn()
    return isGathering
  })
  t.same(new Set(gathered.slice(0, 8)), new Set([true]))
  t.equal(gathered.slice(8).filter(Boolean).length, 2, 'every 16th time')

  while (!gathers());
  bench.takeIn()
  bench.turn()
  bench.turn()
  t.ok(gathers(), 'it has brought more, so it is tried again')
})

t.test('commands wait for the write in flight, for at most 5 ms', async (t) => {
  const bench = new Bench()
  bench.takeIn()
  bench.turn()
  bench.hangs = true
  bench.turn()
  t.equal(bench.leaderDuties.entries, 1)
  bench.takeIn()
  for (let turns = 0; turns < 49; turns++) {
    bench.now += 0.1
    bench.turn()
  }
  t.equal(bench.leaderDuties.entries, 1)
  bench.now += 0.5
  bench.turn()
  t.equal(bench.leaderDuties.entries, 2)
})

t.test('H12 a node out of contact for 10 s is announced as lost, up to its last known command', async (t) => {
  const bench = new Bench()
  bench.applied(n2, 7, release)
  bench.silent.add(n2)
  bench.pass(9900)
  t.same(bench.lost, [])
  bench.pass(200)
  t.same(bench.lost, ['n2/1/7'])
  bench.learnDone()
  bench.pass(60_000)
  t.same(bench.lost, ['n2/1/7'], 'only once, as long as nothing is heard from it')
})

t.test('H12 a lost node is announced again if more of its commands were applied, but only every 10 s', async (t) => {
  const bench = new Bench()
  bench.applied(n2, 7, release)
  bench.silent.add(n2)
  bench.pass(10_100)
  bench.learnDone()
  for (let number = 8; number < 90; number++) {
    bench.pass(100)
    bench.applied(n2, number, release)
  }
  t.same(bench.lost, ['n2/1/7'])
  bench.pass(2000)
  t.same(bench.lost, ['n2/1/7', 'n2/1/89'])
  bench.learnDone()
  bench.pass(20_000)
  bench.applied(n2, 1, release, 2)
  bench.pass(10)
  t.same(bench.lost, ['n2/1/7', 'n2/1/89', 'n2/2/1'], 'a later epoch, too')
})

t.test('a node that returned and is lost again is announced again', async (t) => {
  const bench = new Bench()
  bench.applied(n2, 7, release)
  bench.silent.add(n2)
  bench.pass(10_100)
  bench.learnDone()
  bench.silent.clear()
  bench.pass(200)
  t.same(bench.lost, [], 'no announcement is under way')
  bench.silent.add(n2)
  bench.pass(10_100)
  t.same(bench.lost, ['n2/1/7'])
})

t.test('a failed nodeLost command is retried, unless a newer one has replaced it', async (t) => {
  const bench = new Bench()
  bench.applied(n2, 7, release)
  bench.silent.add(n2)
  bench.pass(10_100)
  const [first] = bench.submitted
  first?.settled({ kind: 'notDone', code: 'no_leader' })
  bench.pass(10)
  t.equal(bench.lost.length, 2)
  first?.settled({ kind: 'notDone', code: 'no_leader' })
  bench.pass(10)
  t.equal(bench.lost.length, 2)
})

t.test('B104 a node that no longer leads does not repeat its announcements of lost nodes', async (t) => {
  const bench = new Bench()
  bench.applied(n2, 7, release)
  bench.silent.add(n2)
  bench.pass(10_100)
  t.same(bench.lost, ['n2/1/7'])
  bench.leaderDuties.ended()
  t.same(bench.lost, [])
})

t.test('the leader wakes when a deadline is due, but not while an entry is still to be committed', async (t) => {
  const bench = new Bench()
  bench.catchUp()
  bench.applied(n3, 1, acquire(400))
  bench.pass(100)
  const wait = bench.leaderDuties.wakeAt(bench.now) - bench.now
  t.ok(wait > 200 && wait <= 400, `in ${wait} ms`)
  bench.hangs = true
  bench.silent.add(n2).add(n3)
  bench.pass(500)
  t.equal(bench.lock.held, 1, 'the end of the grant is written, but not committed')
  t.equal(bench.leaderDuties.wakeAt(bench.now), Infinity, 'the commit will wake the leader')
  bench.hangs = false
  bench.silent.clear()
  bench.pass(200)
  t.equal(bench.lock.held, 0)
})

t.test('checkpoints are requested when they are due, by entries without commands, one at a time', async (t) => {
  const bench = new Bench()
  bench.pass(100)
  t.same(bench.marked, [])
  bench.changed = defaultCheckpointLimits.records
  bench.turn()
  t.same(bench.marked, [], 'it is not committed yet')
  bench.changed = 0
  bench.pass(100)
  t.equal(bench.marked.length, 1)
  t.equal(bench.leaderDuties.commands, 0)
})

t.test('a checkpoint is not requested again before the last request has been applied', async (t) => {
  const bench = new Bench()
  bench.changed = defaultCheckpointLimits.records
  bench.silent.add(n2).add(n3)
  for (let turns = 0; turns < 20; turns++) bench.turn()
  bench.silent.clear()
  bench.changed = 0
  bench.pass(500)
  t.equal(bench.marked.length, 1)
})

t.test('the version is upgraded once, even if entries are always in flight', async (t) => {
  const bench = new Bench()
  bench.answersAfterMs = 40
  bench.takeIn()
  bench.pass(20)
  bench.dueVersion = asClusterVersion(2)
  for (let turns = 0; turns < 100; turns++) {
    bench.takeIn()
    bench.pass(10)
  }
  t.equal(bench.raisedAt.length, 1)
})
