// Tests cluster time and expiry (H1-H9). In each history a weaker design would take a lock from a live holder, or leave
// it with a dead one.
import t from 'tap'
import { assert } from '../../../../src/base/assert.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import { outcomeOf, grantOf, Script } from '../world/script.ts'
import type { TrackedCall } from '../world/script.ts'

/** Returns the session's entry in a renewal response. */
function renewed({ reply }: TrackedCall): { ttlMs: number; validForMs: number } {
  assert(reply?.kind === 'outcome' && reply.result.kind === 'sessionsRenewed', 'the renewal is answered')
  const [renewal] = reply.result.renewals
  assert(renewal !== undefined && !('rejection' in renewal), 'the session was renewed')
  return renewal
}

/** When the session ended, in virtual time; Infinity while it lives. */
function endOf(script: Script, session: Parameters<Script['renew']>[1]): number {
  return script.world.lockChecks.lifetimes.sessions.get(session)?.ended?.at ?? Infinity
}

t.test("H1 a renewal does not get the result of another node's renewal of the same session", async (t) => {
  const script = new Script().bootstrap()
  const { leader } = script
  const [b, c] = script.followers
  assert(b !== undefined && c !== undefined, 'two followers')
  const { session } = script.openSession(leader, 10_000)
  script.advance(400)
  // b's outgoing frames are held back, but it still receives everything.
  script.world.network.cut(b.id, leader.id)
  const throughB = script.renew(b, session, 12_000)
  const throughC = script.renew(c, session, 11_000)
  script.advance(200)
  t.equal(renewed(throughC).ttlMs, 11_000)
  t.equal(script.replicaOf(b).appliedIndex, script.replicaOf(c).appliedIndex, 'b has applied it, too')
  t.equal(outcomeOf(throughB), 'waiting')
  leader.crash(false)
  script.heal()
  script.until(() => throughB.reply !== null, 'b sends its own again')
  t.equal(renewed(throughB).ttlMs, 12_000, 'and is answered with its own outcome')
})

t.test('H2 a command that is read after a stall is not stamped with a time from before the stall', async (t) => {
  const script = new Script().bootstrap()
  const { leader, follower } = script
  const { session } = script.openSession(leader, 2000)
  script.advance(300)
  const { process } = leader
  assert(process !== null, 'it runs')
  // While its disk is busy, a leader gathers commands for at most 5 ms. Then the next turn appends all that have
  // arrived.
  leader.disk.stall()
  script.acquire(leader, { requestId: script.requestId(), lock: asLockName('written') })
  script.advance(20)
  const gatheredAt = script.now
  script.acquire(leader, { requestId: script.requestId(), lock: asLockName('gathered') })
  // The timer of that turn fires, and then the loop stalls before it reads its sockets.
  const setTimer = process.setTimer.bind(process)
  let stalls = 1
  process.setTimer = (delayMs, fire) =>
    setTimer(delayMs, () => {
      fire()
      if (script.now >= gatheredAt + 5 && stalls-- > 0) process.pauseUntil(script.now + 190)
    })
  script.until(() => process.isPaused, 'the loop stalls')
  script.advance(160)
  const renewal = script.renew(follower, session)
  const acquire = script.acquire(follower, { requestId: script.requestId(), ttlMs: 2000 })
  script.until(() => renewal.reply !== null && acquire.reply !== null, 'both are answered')
  const sessionUntil = renewal.sentAt + renewed(renewal).validForMs
  const { token, validForMs } = grantOf(acquire)
  const grantUntil = acquire.sentAt + validForMs
  leader.disk.resume()
  script.advance(4000)
  const endOfGrant = script.world.lockChecks.lifetimes.grants.get(token)?.ended?.at ?? Infinity
  t.ok(endOfGrant >= grantUntil, `the grant ended at ${endOfGrant}, promised until ${grantUntil}`)
  t.ok(
    endOf(script, session) >= sessionUntil,
    `the session ended at ${endOf(script, session)}, promised until ${sessionUntil}`,
  )
  t.ok(endOf(script, session) < sessionUntil + 1500, 'and it does end')
})

t.test('H4 only entries move cluster time: a new leader starts at the time of the last entry', async (t) => {
  const script = new Script().bootstrap()
  const last = script.clusterTime
  // No record has a deadline, so no entries are written, but heartbeats continue.
  script.advance(5000)
  t.same(
    script.world.machines.map((machine) => script.replicaOf(machine).clusterTime),
    [last, last, last],
  )
  const old = script.leader
  old.crash(false)
  script.until(() => script.world.leader !== null && script.world.leader !== old, 'another leads')
  script.until(() => script.isSettled, 'it has committed')
  const { currentTerm, log } = script.replicaOf(script.leader).core.raft
  t.equal(log.window.find(({ term }) => term === currentTerm)?.time, last, 'not 5 s later')
})

t.test('H5 no session expires because all nodes were frozen for 20 s', async (t) => {
  const script = new Script().bootstrap()
  const { session } = script.openSession(script.leader, 5000)
  const before = script.clusterTime
  const renewals: TrackedCall[] = []
  for (const { process } of script.world.machines) process?.pauseUntil(script.now + 20_000)
  for (const machine of script.world.machines) {
    script.advance(6000)
    renewals.push(script.renew(machine, session))
  }
  script.until(() => renewals.every(({ reply }) => reply !== null), 'what lay in the sockets is answered')
  for (const call of renewals) t.equal(renewed(call).ttlMs, 5000)
  t.ok(script.clusterTime - before < 3000, `cluster time moved by ${script.clusterTime - before} ms`)
})

t.test('H5 no session expires because all disks stalled for 20 s', async (t) => {
  const script = new Script().bootstrap()
  const { session } = script.openSession(script.leader, 5000)
  const before = script.clusterTime
  const renewals: TrackedCall[] = []
  for (const { disk } of script.world.machines) disk.stall()
  for (let count = 0; count < 10; count++) {
    renewals.push(script.renew(script.follower, session))
    script.advance(2000)
  }
  for (const { disk } of script.world.machines) disk.resume()
  script.advance(3000)
  t.equal(endOf(script, session), Infinity)
  t.equal(outcomeOf(script.renew(script.leader, session)), 'waiting')
  t.ok(script.clusterTime - before < 8000, `cluster time moved by ${script.clusterTime - before} ms`)
})

t.test('H7 when a leader dies silently, a dead session does not get a second full TTL', async (t) => {
  const script = new Script().bootstrap()
  const { session } = script.openSession(script.leader, 10_000)
  const openedAt = script.now
  script.advance(9000)
  script.leader.crash(false)
  script.until(() => endOf(script, session) < Infinity, 'the session ends')
  const late = endOf(script, session) - openedAt - 10_000
  // L1 allows one election plus 1 s. The longest election timeout is 1 s.
  t.ok(late < 2000, `it ended ${late} ms after its TTL`)
})

t.test("L1 a crashed holder's lock passes on in time, even if the leader dies with it", async (t) => {
  const script = new Script().bootstrap()
  const { session } = script.openSession(script.leader, 3000)
  const renewedAt = script.now
  script.hold(script.follower, { session, waitMs: 0 })
  const waiter = script.acquire(script.follower, { requestId: script.requestId(), ttlMs: 5000 })
  script.advance(1000)
  script.leader.crash(true)
  script.until(() => waiter.reply !== null, 'the waiter is answered')
  t.equal(outcomeOf(waiter), 'granted')
  const late = waiter.repliedAt - renewedAt - 3000
  t.ok(late >= 0 && late < 2000, `${late} ms after the TTL`)
})

t.test('H9 in an idle store, cluster time keeps up with real time', async (t) => {
  const script = new Script().bootstrap()
  script.openSession(script.leader, 60_000)
  const time = script.clusterTime
  const now = script.now
  script.advance(20_000)
  const share = (script.clusterTime - time) / (script.now - now)
  t.ok(share > 0.97 && share < 1.002, `at ${share} of real time`)
})

t.test('a change of leader neither expires a live session nor counts the time without a leader', async (t) => {
  const script = new Script({ members: 5 }).bootstrap()
  const { session } = script.openSession(script.leader, 4000)
  for (let count = 0; count < 3; count++) {
    const node = script.follower
    const call = script.renew(node, session)
    script.until(() => call.reply !== null, 'renewed')
    const until = call.sentAt + renewed(call).validForMs
    script.leader.crash(true)
    script.until(() => script.world.leader !== null && script.isSettled, 'another leads')
    t.ok(endOf(script, session) >= until)
    for (const machine of script.world.machines) machine.start()
    script.until(() => script.isSettled, 'all follow')
  }
  t.equal(endOf(script, session), Infinity)
})
