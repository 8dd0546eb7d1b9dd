// End-to-end tests for bugs that other systems shipped (test/FAILURE-MODES.md) and no other history covers: a vote that
// could not be stored, a grant response lost with the leader, and a leader whose whole state came from a snapshot.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf, grantOf } from '../world/script.ts'
import type { TrackedRead } from '../world/script.ts'
import { eagerCompaction, isLeader, countLogLines, fixture, work } from './fixture.ts'
import type { Fixture } from './fixture.ts'

/** Keeps `b` down until it needs a snapshot, and lets it install one. */
function restoreBySnapshot({ script, a, b }: Fixture): void {
  b.crash(true)
  work(script, a, 20)
  b.start()
  script.until(() => countLogLines(script, /installed a snapshot/) === 1, 'it has got a snapshot')
  script.until(() => script.replicaOf(b).appliedIndex === script.world.lockChecks.index, 'it has caught up')
}

t.test(
  "B02 a vote that could not be stored is never sent: the voter's process exits, and no leader is elected",
  async (t) => {
    // Try both followers: one campaigns first and votes for itself, and the other is asked for its vote.
    const ends = [1, 2].map((follower) => {
      const { script, a, b, c } = fixture()
      const term = script.replicaOf(a).core.raft.currentTerm
      const voter = follower === 1 ? b : c
      a.crash(true)
      voter.disk.failNextWrite(new Error('EIO: i/o error'))
      script.until(() => script.world.failures.has(voter.id), 'the first write of an election fails')
      script.advance(3000)
      assert(script.world.leader === null, 'nobody was elected with a vote that is not on disk')
      const { code } = script.world.failures.get(voter.id) ?? {}
      voter.start()
      script.until(() => script.world.leader !== null && script.isSettled, 'they elect a leader')
      assert(script.replicaOf(script.leader).core.raft.currentTerm > term, 'of a later term')
      return code
    })
    t.same(ends, ['write_failed', 'write_failed'])
  },
)

t.test(
  'B97 B111 if the leader dies before it responds with a grant, a retry at any node gets that same grant',
  async (t) => {
    const { script, a, b, c } = fixture()
    const { session } = script.openSession(b, 20_000)
    const requestId = script.requestId()
    // The followers' acknowledgments are lost: the entry is on their disks, but no member knows that it is committed.
    for (const from of [b, c]) script.world.network.cut(from.id, a.id)
    const first = script.acquire(a, { requestId, session })
    script.advance(100)
    t.equal(script.holder(), null)
    a.crash(true)
    script.heal()
    const retries = [b, c].map((node) => script.acquire(node, { requestId, session }))
    script.until(() => retries.every(({ reply }) => reply !== null), 'the retries are answered')
    const token = script.holder()
    t.same([outcomeOf(first), ...retries.map((retry) => grantOf(retry).token)], ['broken', token, token])
    a.start()
    script.until(() => script.isSettled, 'it is back')
    t.equal(script.world.lockChecks.lifetimes.grants.size, 1, 'one grant')
    t.equal(script.committed('acquire').length, 3, 'three attempts, all of them in the log')
  },
)

t.test(
  'B87 B105 a leader whose state came from a snapshot has every grant, and expires sessions on time',
  async (t) => {
    const s = fixture({ compaction: eagerCompaction })
    const { script, a, b, c } = s
    const kept = asLockName('kept')
    const dead = asLockName('dead')
    const grant = script.hold(c, { lock: kept, ttlMs: 600_000 })
    const { session } = script.openSession(c, 20_000)
    const crashed = script.hold(c, { lock: dead, session, ttlMs: null })
    const waiting = script.acquire(c, { requestId: script.requestId(), lock: dead })
    restoreBySnapshot(s)
    const renewal = script.send(b, { kind: 'renewSessions', renewals: [{ session, ttlMs: null }] })
    script.until(() => renewal.reply !== null, 'the last word of the holder')
    script.replicaOf(a).operators.transfer({ to: b.id, done: () => {} })
    script.until(() => isLeader(b), 'it leads')
    t.equal(script.read(b, kept), grant.token)
    t.equal(script.read(b, dead), crashed.token, 'the session has not ended with the leader')
    script.until(() => waiting.reply !== null, 'the dead holder gives way', 25_000)
    const livedMs = script.now - renewal.sentAt
    t.ok(livedMs >= 20_000 && livedMs < 22_000, `${livedMs} ms after its last renewal`)
    t.ok(grantOf(waiting).token > crashed.token)
    t.equal(script.read(b, kept), grant.token)
  },
)

t.test('B112 after a session has ended, no node shows it as a holder, however far behind the node is', async (t) => {
  const { script, a, b, c } = fixture({ appendBytesMax: 300, compaction: { ...eagerCompaction, entries: 10_000 } })
  const { session } = script.openSession(a, 20_000)
  const held = script.hold(a, { session, ttlMs: null })
  t.equal(script.read(b), held.token)
  // b is partitioned while the session is closed and the log grows. It then catches up in many appends.
  for (const from of [a, c]) script.world.network.cut(from.id, b.id)
  work(script, a, 40)
  t.equal(outcomeOf({ reply: script.ask(a, { kind: 'closeSession', session }) }), 'done')
  const closedAt = script.world.lockChecks.index
  for (const from of [a, c]) script.world.network.reset(from.id, b.id)
  script.heal()
  const behind = new Set<number>()
  const reads = new Set<TrackedRead>()
  while (script.replicaOf(b).appliedIndex < closedAt) {
    behind.add(script.replicaOf(b).appliedIndex)
    reads.add(script.beginRead(b))
    script.advance(1)
  }
  t.ok(behind.size > 3, `it catches up in ${behind.size} steps, and is asked after each`)
  script.until(() => [...reads].every(({ token }) => token !== 'waiting'), 'all are answered')
  t.ok(
    [...reads].every(({ token }) => token === null || token === 'failed'),
    'it shows no holder to anybody',
  )
  t.ok([...reads].some(({ token }) => token === null))
})
