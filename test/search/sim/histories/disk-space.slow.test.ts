// Tests nodes that run low on disk space or memory: which nodes reject which calls, and that clients can always release
// what they hold.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf } from '../world/script.ts'
import type { Script } from '../world/script.ts'
import type { Machine } from '../machines/machine.ts'
import { eagerCompaction, countLogLines, fixture, work } from './fixture.ts'

function tryAt(script: Script, node: Machine): string {
  const requestId = script.requestId()
  const call = script.acquire(node, { requestId, lock: asLockName(requestId), waitMs: 0 })
  script.until(() => call.reply !== null, 'it is answered')
  return outcomeOf(call)
}

const shortages = [
  { of: 'disk space', code: 'disk_low', strike: (machine: Machine) => (machine.freeBytes = 0) },
  {
    of: 'memory',
    code: 'overloaded',
    strike: (machine: Machine) => (machine.memory = { ...machine.memory, freeBytes: 0 }),
  },
]

for (const { of, code, strike } of shortages) {
  t.test(
    `a leader that is low on ${of} transfers leadership to a healthy member, whose clients see no errors`,
    async (t) => {
      const { script, a, b, c } = fixture()
      strike(b)
      script.advance(15_000)
      strike(a)
      const answers = new Set<string>()
      for (let calls = 0; calls < 1000 && script.replicaOf(c).leader !== c.id; calls++) answers.add(tryAt(script, c))
      t.same([...answers], ['granted'])
      script.advance(20_000)
      t.equal(script.leader.id, c.id)
      t.equal(countLogLines(script, /transferring leadership/), 1)
    },
  )

  t.test(
    `when all members are low on ${of}, the leader stays and releases succeed, and acquires resume once one has space`,
    async (t) => {
      const { script, a, b, c } = fixture()
      const grant = script.hold(b, { ttlMs: 600_000 })
      const grantAtLeader = script.hold(a, { lock: asLockName('other'), ttlMs: 600_000 })
      for (const machine of [c, b, a]) {
        strike(machine)
        script.advance(15_000)
      }
      t.equal(script.leader.id, a.id)
      t.equal(tryAt(script, b), code)
      t.equal(script.release(b, grant).kind, 'outcome')
      t.equal(script.release(a, grantAtLeader).kind, 'outcome')
      b.endShortage()
      script.advance(2000)
      t.equal(tryAt(script, b), 'granted')
    },
  )

  t.test(
    `a leader that is low on ${of} does not transfer leadership to a member whose disk hangs, and rejects all acquires`,
    async (t) => {
      const { script, a, b, c } = fixture()
      strike(b)
      script.advance(15_000)
      c.disk.slow(1e6)
      work(script, a, 1)
      strike(a)
      script.advance(3000)
      t.equal(tryAt(script, c), code)
      t.equal(countLogLines(script, /transferring leadership/), 0)
    },
  )
}

t.test('a transfer without a target passes over a member that is low on space', async (t) => {
  for (const isFirst of [true, false]) {
    const { script, a, b, c } = fixture()
    const [short, fit] = isFirst ? [b, c] : [c, b]
    short.freeBytes = 0
    script.advance(15_000)
    script.replicaOf(a).operators.transfer({ to: null, done: () => {} })
    script.advance(3000)
    t.same([script.leader.id, countLogLines(script, /transferring leadership/)], [fit.id, 0])
  }
})

t.test('a member that is low on space and repeatedly becomes leader rejects no forwarded calls', async (t) => {
  const { script, b, c } = fixture()
  b.freeBytes = 0
  script.advance(15_000)
  const answers = new Set<string>()
  for (let round = 0; round < 3; round++) {
    script.replicaOf(c).operators.transfer({ to: b.id, done: () => {} })
    for (let calls = 0; calls < 30; calls++) answers.add(tryAt(script, c))
  }
  t.same([...answers], ['granted'])
  t.equal(countLogLines(script, /transferring leadership/), 3)
})

t.test('the member with the least memory sets the limit, and a full table frees space while idle', async (t) => {
  const { script, a, c } = fixture()
  work(script, a, 40)
  c.memory = { ...c.memory, tableBytes: 20_000 }
  script.advance(15_000)
  t.equal(tryAt(script, a), 'quota_exceeded')
  script.advance(72_000)
  t.equal(tryAt(script, a), 'granted')
})

t.test('a follower that is low on disk space rejects its own clients, and keeps appending', async (t) => {
  const { script, a, b, c } = fixture()
  b.freeBytes = 0
  script.until(() => b.node?.space.disk.isLow === true, 'it notices')
  const refused = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
  script.until(() => refused.reply !== null, 'it is answered')
  t.equal(outcomeOf(refused), 'disk_low')
  script.isolate(c)
  const granted = script.acquire(a, { requestId: script.requestId(), waitMs: 0 })
  script.until(() => granted.reply !== null, 'it is answered')
  t.equal(outcomeOf(granted), 'granted', 'with the nearly full disk as one of two')
})

t.test('the log that a backup keeps is trimmed when the backup ends, or when its space is needed', async (t) => {
  for (const isLow of [false, true]) {
    const { script, a } = fixture({ compaction: eagerCompaction })
    const { core, backups } = script.replicaOf(a)
    const backup = backups.begin(core.raft.commitIndex)
    if (typeof backup === 'string') throw new Error(backup)
    const { log } = core.raft
    const start = log.start.index
    work(script, a, 40)
    t.equal(log.start.index, start, 'it is held')
    if (isLow) a.freeBytes = 0
    else backup.close()
    // No requests are sent, so no checkpoint triggers the trim.
    script.advance(2000)
    t.ok(log.start.index > start + 60, `the log starts after ${log.start.index}`)
    backup.close()
  }
})
