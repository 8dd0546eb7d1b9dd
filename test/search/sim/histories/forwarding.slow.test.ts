// Tests forwarding commands to the leader: what a rejection proves, that releases succeed under overload, and what a
// node may send just after a restart or a pause.
import t from 'tap'
import { decodeCommand } from '../../../../src/codec/command.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf, grantOf, Script, someLock } from '../world/script.ts'
import type { TrackedCall } from '../world/script.ts'

t.test("the rejection of an earlier process's batch does not affect a batch of the current process", async (t) => {
  const script = new Script().bootstrap()
  const { follower: b, leader: a } = script
  script.world.network.cut(b.id, a.id)
  const call = script.acquire(b, { requestId: script.requestId() })
  script.advance(50)
  const numbers = [1, 2, 3, 4, 5]
  for (const batch of [1, 2, 3, 4, 5]) {
    script.replicaOf(b).receive(a.id, { kind: 'forwardRefused', batch, reason: 'overloaded', numbers })
  }
  script.advance(50)
  t.equal(outcomeOf(call), 'waiting', 'the command is still in its kernel, so nobody refused it')
  script.heal()
  script.until(() => call.reply !== null, 'it is answered')
  grantOf(call)
})

t.test(
  'H18 a command that an overloaded leader rejects, though it may be in a log, is resent after a pause',
  async (t) => {
    const script = new Script().bootstrap()
    const { follower: b, leader: a } = script
    script.world.network.cut(b.id, a.id)
    const call = script.acquire(b, { requestId: script.requestId() })
    script.until(() => script.replicaOf(b).pendingCommands === 1, 'its first batch is under way')
    const leader = script.replicaOf(a)
    const receive = leader.receive.bind(leader)
    let sent = 0
    leader.receive = (from, frame) => {
      if (frame.kind !== 'forward') return receive(from, frame)
      sent++
      const numbers = frame.commands.map((bytes) => decodeCommand(bytes).commandId.number)
      const refused = { kind: 'forwardRefused', batch: frame.batch, reason: 'overloaded', numbers } as const
      script.replicaOf(b).receive(a.id, refused)
    }
    script.world.network.reset(a.id, b.id)
    script.heal()
    script.advance(1000)
    t.ok(sent > 10 && sent <= 21, `${sent} sent in a second`)
    leader.receive = receive
    script.until(() => call.reply !== null, 'it is answered')
    t.equal(outcomeOf(call), 'granted')
  },
)

t.test('a release is not rejected because ten thousand acquires wait for a leader', async (t) => {
  const script = new Script().bootstrap()
  const { follower: b } = script
  const { token } = script.hold(b, { ttlMs: 600_000 })
  script.isolate(b)
  script.until(() => script.replicaOf(b).leader === null, 'it has no leader')
  const acquires = Array.from({ length: 10_000 }, () => script.acquire(b, { requestId: script.requestId(), waitMs: 0 }))
  script.advance(200)
  const last = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
  const release = script.send(b, { kind: 'release', lock: someLock, token, session: null })
  script.advance(50)
  t.equal(outcomeOf(last), 'overloaded')
  t.equal(acquires.filter(({ reply }) => reply === null).length, 10_000)
  script.heal()
  script.until(() => release.reply !== null, 'it is answered')
  t.equal(outcomeOf(release), 'released')
})

t.test('calls to a node that has just restarted succeed as soon as it has caught up', async (t) => {
  const script = new Script().bootstrap()
  const { follower: b } = script
  script.openSession(script.leader, 3_000_000)
  script.advance(60_000)
  b.crash(false)
  script.advance(30_000)
  b.start()
  const from = script.now
  const call: TrackedCall[] = []
  while (script.now < from + 1000) {
    if (b.node?.replica !== null) {
      const lock = asLockName(`lock ${call.length}`)
      call.push(script.acquire(b, { requestId: script.requestId(), lock, waitMs: 0 }))
    }
    script.advance(5)
  }
  script.until(() => call.every(({ reply }) => reply !== null), 'all are answered')
  const refused = call.filter((one) => outcomeOf(one) !== 'granted')
  t.equal(refused.length, 0, `${refused.length} of ${call.length}: ${refused.slice(0, 5).map(outcomeOf).join()}`)
})

t.test(
  'H15 a request that a paused process had not yet forwarded is not forwarded as new when the process resumes',
  async (t) => {
    const script = new Script().bootstrap()
    const { follower: b } = script
    script.openSession(script.leader, 3_000_000)
    script.isolate(b)
    script.until(() => script.replicaOf(b).leader === null, 'it has no leader')
    const call = script.acquire(b, { requestId: script.requestId() })
    script.until(() => script.replicaOf(b).calls.open === 1, 'it has taken it in')
    b.process?.pauseUntil(script.now + 120_000)
    script.advance(60_000)
    script.heal()
    script.until(() => call.reply !== null, 'it is answered', 90_000)
    t.equal(outcomeOf(call), 'no_leader')
    t.equal(script.committed('acquire').length, 0)
  },
)
