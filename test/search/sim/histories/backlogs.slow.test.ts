// Tests lock table backlogs on full nodes: each entry removes only one record, and members fail meanwhile.
import t from 'tap'
import { asLockName } from '../../../../src/base/ids.ts'
import { hasBacklog } from '../../../../src/lockfsm/rules/work-budget.ts'
import { outcomeOf, grantOf, someLock } from '../world/script.ts'
import { eagerCompaction, fixture } from './fixture.ts'

const ttlMs = 600_000
const names = (prefix: string, count: number) => Array.from({ length: count }, (_, n) => asLockName(`${prefix}${n}`))

t.test('H74 the cleanup of a closed session survives a snapshot and the loss of the leader', async (t) => {
  const { script, a, b, c } = fixture({ phaseWorkMax: 1, compaction: eagerCompaction })
  const { state } = script.world.lockChecks
  const { session } = script.openSession(a, ttlMs)
  for (const prefix of ['p', 'q', 'r', 's'])
    script.hold(a, { session, lock: asLockName(prefix), others: names(prefix, 63) })
  const last = asLockName('s62')
  const waiter = script.acquire(b, { requestId: script.requestId(), lock: last, ttlMs })
  c.stop()
  script.until(() => !c.isUp, 'C has stopped')
  script.ask(a, { kind: 'closeSession', session })
  t.equal(script.read(b, asLockName('s61')), null)
  t.equal(script.read(b, last), grantOf(waiter).token, 'the lock that has a waiter is handed over first (L1)')

  const closedAt = script.world.lockChecks.index
  script.until(() => script.replicaOf(a).core.raft.log.start.index > closedAt, 'the log that C needs is trimmed')
  c.start()
  script.until(() => script.world.rareEvents.counts['snapshots installed'] > 0, 'C has installed a snapshot')
  t.equal(script.replicaOf(c).table.cleanups.size, 1)
  a.crash(false)
  t.ok(hasBacklog(state))
  script.until(() => !hasBacklog(state), 'the next leader has finished the cleanup')
  t.equal(script.read(c, last), grantOf(waiter).token)
  t.same([state.sessions.size, state.held], [0, 1])
})

t.test('H74 an acquire that is blocked by holders of a broken lock is resubmitted until it is granted', async (t) => {
  const { script, a, b } = fixture({ phaseWorkMax: 1, compaction: eagerCompaction })
  for (let count = 0; count < 10; count++) script.hold(a, { mode: 'shared', ttlMs })
  script.ask(a, { kind: 'breakLock', lock: someLock, token: null, reason: null })
  const call = script.acquire(b, { requestId: script.requestId(), waitMs: 0 })
  script.until(() => call.reply !== null, 'an answer')
  t.equal(outcomeOf(call), 'granted')
  t.ok(script.committed('acquire').length > 11, 'it was deferred')
  t.ok(script.world.rareEvents.counts['unfinished breaks'] > 1)
})

t.test('multi-lock requests that become free together are granted one entry after the other', async (t) => {
  const { script, a, b } = fixture({ phaseWorkMax: 1, compaction: eagerCompaction })
  const firsts = names('first', 8)
  const { token, lock, others = [] } = script.hold(a, { others: firsts })
  const waiters = firsts.map((first) =>
    script.acquire(b, { requestId: script.requestId(), lock: first, others: [asLockName(`${first}+`)] }),
  )
  script.until(() => script.world.lockChecks.state.waiting === 8, 'all wait')
  const grants = [{ lock, token }, ...others.map((each) => ({ lock: each.lock, token: each.token }))]
  script.ask(a, { kind: 'releaseAll', grants, session: null })
  script.until(() => waiters.every(({ reply }) => reply !== null), 'all have their answers')
  t.same(new Set(waiters.map(outcomeOf)), new Set(['granted']))
  t.ok(script.world.rareEvents.counts['unserved multi-locks'] > 1)
})
