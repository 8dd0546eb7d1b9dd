// Tests members whose disk is lost and replaced by an empty one (H24, H28). Catching up restores lost entries but not
// lost votes, so a new disk does not count toward a quorum until the cluster has accepted it. W is the node whose disk
// is lost.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asDiskId, asLockName } from '../../../../src/base/ids.ts'
import type { CommandId } from '../../../../src/lockfsm/state/command.ts'
import { outcomeOf } from '../world/script.ts'
import {
  requestDiskReplacement,
  isServingVoter,
  eagerCompaction,
  isLeader,
  remount,
  countLogLines,
  fixture,
  acceptDisk,
  wipe,
  work,
} from './fixture.ts'

t.test(
  'H28 (a) an empty disk does not help to elect a member that lacks what the lost disk had acknowledged',
  async (t) => {
    const { script, a, b, c: w } = fixture()
    script.isolate(b)
    const grant = script.hold(a, { ttlMs: 600_000 })
    t.ok(b.disk.durable().lastIndex < w.disk.durable().lastIndex, 'it is on a and W')
    wipe(script, w)
    t.equal(requestDiskReplacement(script, w, a), 'unknown', 'a alone is no majority without W')
    a.process?.pauseUntil(script.now + 20_000)
    script.heal()
    w.start()
    script.advance(19_000)
    t.notOk(isLeader(b) || isLeader(w), 'b and W do not elect each other')
    script.until(() => script.isSettled && isLeader(a) !== isLeader(b), 'a is back')
    t.equal(script.read(b), grant.token)
    acceptDisk(script, w, a)
    t.equal(script.holder(), grant.token)
  },
)

t.test('H28 (b) an empty disk does not vote a second time in a term in which the lost disk voted', async (t) => {
  const { script, a, b, c: w } = fixture()
  // With b partitioned, the next election needs W's vote.
  script.isolate(b)
  a.crash(false)
  a.start()
  script.until(() => script.world.leader !== null && a.isUp && (isLeader(a) || isLeader(w)), 'one of two leads')
  if (isLeader(w)) {
    script.replicaOf(w).operators.transfer({ to: a.id, done: () => {} })
    script.until(() => isLeader(a) && !isLeader(w), 'a leads')
  }
  const { currentTerm, votedFor } = w.disk.durable().hardState
  t.equal(votedFor, a.id)
  t.ok(b.disk.durable().hardState.currentTerm < currentTerm, 'b has not heard of it')
  wipe(script, w)
  script.isolate(a)
  script.world.network.heal(b.id, w.id)
  script.world.network.heal(w.id, b.id)
  w.start()
  script.advance(20_000)
  t.notOk(isLeader(b) || isLeader(w), 'nobody is elected beside a')
  t.ok(w.disk.durable().hardState.votedFor === null, 'W has not voted')
  script.heal()
  script.until(() => isLeader(a) || isLeader(b), 'a majority can talk')
  script.until(() => b.node?.replica?.leader === script.leader.id && script.isSettled, 'and agrees')
  script.world.failures.delete(w.id)
  acceptDisk(script, w, isLeader(a) ? a : b)
  t.ok(isServingVoter(w))
})

t.test('H28 (c) of five members, two lose their disks, the second while the first is being replaced', async (t) => {
  const { script, a, b: w, c: v } = fixture({ members: 5 })
  const others = script.followers.filter((machine) => machine !== w && machine !== v)
  const grant = script.hold(a, { ttlMs: 600_000 })
  wipe(script, w)
  const [first, second] = others
  assert(first !== undefined && second !== undefined, 'two others')
  // Without W, three of the other four are needed: a, one more, and V.
  script.isolate(first)
  wipe(script, v)
  t.equal(requestDiskReplacement(script, w, second), 'unknown', 'two of five are no majority')
  t.not(requestDiskReplacement(script, v, second), 'done', 'nor are they for the other')
  for (const machine of [w, v]) machine.start()
  script.advance(10_000)
  t.notOk(isServingVoter(w) || isServingVoter(v), 'with too few other members, they stay out')
  for (const machine of [w, v]) script.world.failures.delete(machine.id)
  script.heal()
  script.until(() => [a, first, second].some(isLeader), 'three of five can talk')
  script.until(() => script.isSettled, 'and agree')
  acceptDisk(script, w, second)
  acceptDisk(script, v, second)
  first.crash(true)
  second.crash(true)
  script.until(() => script.world.leader?.isUp === true && script.isSettled, 'the new disks are a majority with a')
  t.equal(script.read(w), grant.token)
})

t.test(
  'tokens still increase when two members lose their disks one after the other and the third then crashes',
  async (t) => {
    const { script, a, b, c } = fixture({ compaction: eagerCompaction })
    let last = script.hold(a).token
    for (const w of [b, c, b]) {
      const member = w === c ? b : a
      work(script, a)
      wipe(script, w)
      acceptDisk(script, w, member)
      script.until(() => script.isSettled, 'it has caught up')
      const grant = script.hold(w, { lock: asLockName('tokens') })
      script.release(w, grant)
      t.ok(grant.token > last)
      last = grant.token
    }
    a.crash(true)
    script.until(() => (isLeader(b) || isLeader(c)) && script.isSettled, 'the new disks lead')
    t.ok(script.hold(b, { lock: asLockName('other') }).token > last)
    t.ok(countLogLines(script, /receiving a snapshot/) >= 3, 'snapshots brought them back')
  },
)

t.test("an empty disk in place of the leader's is accepted by its successor", async (t) => {
  const { script, a: w, b } = fixture()
  const grant = script.hold(b, { ttlMs: 600_000 })
  w.crash(false)
  script.until(() => script.world.leader?.isUp === true, 'another leads')
  wipe(script, w)
  acceptDisk(script, w, b)
  script.until(() => script.isSettled, 'it has caught up')
  t.equal(script.read(w), grant.token)
})

t.test("H24 a new disk's process epochs start above those of the lost disk, so no attempt ID is reused", async (t) => {
  const { script, a, b: w, c } = fixture()
  for (let starts = 0; starts < 3; starts++) {
    w.crash(true)
    w.start()
    script.until(() => script.isSettled, 'it is back')
  }
  const held = script.hold(a, { ttlMs: 600_000 })
  // An attempt submitted through the lost disk is waiting, and its client has a retry at c.
  const requestId = script.requestId()
  script.acquire(w, { requestId })
  script.advance(50)
  const retry = script.acquire(c, { requestId })
  script.advance(50)
  const epochOfW = (): number => script.world.lockChecks.state.epochs.get(w.id)?.epoch ?? 0
  const before = epochOfW()
  const isLater = ({ node, epoch }: CommandId): boolean => node === w.id && epoch > before
  wipe(script, w)
  acceptDisk(script, w, a)
  script.until(
    () => script.committed('nodeStarted').some(({ commandId }) => isLater(commandId)),
    'its new process is announced',
  )
  t.ok(epochOfW() > before, `epoch ${epochOfW()} after ${before}`)
  // Submits as many commands as the lost disk had numbered, and withdraws them.
  const waiting = Array.from({ length: 4 }, () => script.acquire(w, { requestId: script.requestId() }))
  script.advance(50)
  for (const call of waiting) call.hangUp()
  script.until(() => script.committed('withdraw').length >= 4, 'they are withdrawn')
  script.release(a, held)
  script.until(() => retry.reply !== null, 'it is the turn of the retry')
  t.equal(outcomeOf(retry), 'granted')
})

t.test('a replaced disk that comes back is rejected, and its node logs why', async (t) => {
  const { script, a, b: w } = fixture()
  const old = w.disk
  wipe(script, w)
  acceptDisk(script, w, a)
  w.crash(false)
  w.disk = old
  w.start()
  script.until(() => script.world.failures.has(w.id), 'it ends')
  t.equal(script.world.failures.get(w.id)?.code, 'stranger')
  t.match(script.world.failures.get(w.id)?.message, /another disk/)
})

t.test('a disk that was replaced before it ever became a voter is rejected, too', async (t) => {
  const { script, a, b, c: w } = fixture()
  wipe(script, w)
  t.equal(requestDiskReplacement(script, w, a), 'done')
  w.start()
  const named = w.disk
  script.until(() => named.durable().meta?.bootstrapped === true, 'it is let in')
  w.crash(true)
  t.equal(named.durable().meta?.voterSince, null, 'and does not know yet that it counts')
  wipe(script, w)
  acceptDisk(script, w, b)
  remount(w, named)
  w.start()
  script.until(() => script.world.failures.has(w.id), 'it ends')
  t.match(script.world.failures.get(w.id), { code: 'stranger', message: /another disk/ })
})

t.test(
  'H28 a former disk that is accepted again does not vote until a quorum without it has committed the change',
  async (t) => {
    const { script, a, b, c: w } = fixture()
    const former = w.disk
    wipe(script, w)
    acceptDisk(script, w, a)
    const grant = script.hold(a, { ttlMs: 600_000 })
    script.until(() => script.isSettled, 'all know')
    script.isolate(b)
    remount(w, former)
    t.equal(requestDiskReplacement(script, w, a), 'unknown', 'a alone is no majority without W')
    w.start()
    script.advance(8000)
    t.notOk(isLeader(a) || isLeader(w), 'nor with the disk that the entry names')
    script.world.failures.delete(w.id)
    script.heal()
    script.until(() => isLeader(a) || isLeader(b), 'two of three can talk')
    script.advance(1000)
    acceptDisk(script, w, isLeader(a) ? a : b)
    t.equal(script.holder(), grant.token)
  },
)

t.test(
  'H24 a former disk that is accepted again serves, with process epochs above those of the disk in between',
  async (t) => {
    const { script, a, b: w } = fixture()
    const former = w.disk
    wipe(script, w)
    acceptDisk(script, w, a)
    work(script, w, 3)
    remount(w, former)
    t.equal(requestDiskReplacement(script, w, a), 'done')
    w.start()
    script.until(() => isServingVoter(w) && script.isSettled, 'it counts')
    work(script, w, 3)
    w.crash(false)
    w.start()
    script.until(() => script.isSettled, 'it is back')
    work(script, w, 3)
    t.ok(script.replicaOf(w).fitness.canStartRequests)
  },
)

t.test("a snapshot from before a former disk was accepted again does not stop that disk's node", async (t) => {
  const { script, a, b: w } = fixture({ compaction: eagerCompaction })
  const former = w.disk
  wipe(script, w)
  acceptDisk(script, w, a)
  work(script, a)
  // Work until the last checkpoint is so recent that the next one is several entries away.
  const isYoung = (): boolean => (a.disk.durable().state.checkpoint?.index ?? 0) >= script.replicaOf(a).appliedIndex - 1
  for (let tries = 0; tries < 20 && !isYoung(); tries++) {
    work(script, a, 1)
    script.advance(300)
  }
  t.ok(isYoung())
  remount(w, former)
  t.equal(requestDiskReplacement(script, w, a), 'done')
  w.start()
  script.until(() => isServingVoter(w) && script.isSettled, 'it counts')
  t.ok(countLogLines(script, new RegExp(`${w.id} receiving a snapshot`)) > 0)
  t.ok(script.replicaOf(w).fitness.canStartRequests)
})

t.test(
  'H24 a process whose disk is accepted again while it runs continues, with a process epoch from the accepting entry',
  async (t) => {
    const { script, a, b: w, c } = fixture()
    const former = w.disk
    wipe(script, w)
    acceptDisk(script, w, a)
    remount(w, former)
    // W receives neither replacement entry until both exist. Its log predates them, so it believes that it may serve.
    script.world.network.cut(a.id, w.id)
    script.world.network.cut(c.id, w.id)
    w.start()
    script.advance(300)
    const call = script.acquire(w, { requestId: script.requestId() })
    t.equal(requestDiskReplacement(script, w, a), 'done')
    script.heal()
    script.until(() => call.reply !== null, 'its client is told')
    script.until(() => isServingVoter(w) && script.isSettled, 'it counts')
    work(script, w, 3)
    t.ok(script.replicaOf(w).fitness.canStartRequests)
  },
)

t.test('a repeated request to replace a disk has one effect', async (t) => {
  const { script, a, b: w, c } = fixture()
  wipe(script, w)
  acceptDisk(script, w, c)
  t.equal(requestDiskReplacement(script, w, a), 'done')
  t.equal(countLogLines(script, new RegExp(`${a.id} the disk of member ${w.id} was replaced`)), 1)
})

t.test('a member that runs with its own disk is not replaced, because the cluster could lose its quorum', async (t) => {
  const { script, a, b, c } = fixture()
  c.crash(true)
  for (const asked of [a, b]) {
    let answer: string | null = null
    // The operator meant to replace c, but names b.
    const call = { member: b.id, diskId: asDiskId('f'.repeat(32)) }
    script.replicaOf(asked).operators.replace({ ...call, done: (result) => void (answer = result) })
    script.until(() => answer !== null, 'an answer')
    t.equal(answer, 'unknownMember')
  }
  t.ok(script.hold(b).token > 0, 'two go on')
  c.start()
  b.crash(true)
  script.until(() => script.isSettled, 'c is there')
  acceptDisk(script, b, a)
})
