import t from 'tap'
import { asClusterTime, asToken } from '../../../src/base/ids.ts'
import { changeRequest, changeSession } from '../../../src/lockfsm/state/changes.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import type { LockState, Request, Session } from '../../../src/lockfsm/state/state.ts'
import { answeredAttemptsOf } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { Table, lockNamed } from './table.ts'
import { Fifo } from '../../../src/lockfsm/collections/fifo.ts'

const day = 86_400_000

/** A holder with two waiters, a session, and a tombstone. */
function busy(): LockState {
  // The table starts before release blocks and is upgraded, so that it has both forms of tombstones.
  const table = new Table({ version: 2 })
  const session = table.open(day)
  table.hold({ session })
  table.hold({ lock: 'y', ttlMs: day })
  table.acquire({ session, requestId: 'first', waitMs: day, pollMs: day })
  table.acquire({ requestId: 'second', waitMs: day })
  table.release(table.hold({ lock: 'z' }).token, { lock: 'z' })
  table.state.version = newestClusterVersion
  table.release(table.hold({ lock: 'z' }).token, { lock: 'z' })
  table.hold({ lock: 'z', ttlMs: 1_000 })
  table.at(1_000)
  return table.state
}

const lockOf = (state: LockState, name = 'x') => state.locks.get(lockNamed(name)) ?? missing()
const holder = (state: LockState, name = 'x'): Request => lockOf(state, name).holder ?? missing()
const waiter = (state: LockState): Request => lockOf(state).queue.at(1) ?? missing()
const session = (state: LockState): Session => state.sessions.values().next().value ?? missing()

function missing(): never {
  throw new Error('there is one')
}

const damages: Record<string, (state: LockState) => void> = {
  'a token above the counter': (state) => (state.nextToken = asToken(1)),
  'a token given twice': (state) => (changeRequest(state, holder(state, 'y')).token = holder(state).token),
  'a holder without a token': (state) => (changeRequest(state, holder(state)).token = null),
  'a waiter with a token': (state) => (changeRequest(state, waiter(state)).token = asToken(4)),
  'a queue out of order': (state) => lockOf(state).queue.sort((a, b) => b.sequence - a.sequence),
  'a waiter that is not in its queue': (state) => lockOf(state).queue.remove(1),
  'a holder that its lock forgot': (state) => (lockOf(state).holder = null),
  'a request that its session forgot': (state) => session(state).requests.delete(holder(state).id),
  'an idle lock': (state) => ((lockOf(state).holder = null), (lockOf(state).queue = new Fifo())),
  'a lock outside of the ordered index': (state) => state.locksByName.unsorted.clear(),
  'a session outside of the ordered index': (state) => state.sessionsBySequence.unsorted.clear(),
  'an opening that is lost': (state) => state.openings.delete(session(state).requestId),
  'a deadline that the heap does not know': (state) =>
    (changeSession(state, session(state)).deadline = asClusterTime(5_000)),
  'a poll that the heap does not know': (state) =>
    (changeRequest(state, waiter(state)).attempts = waiter(state).attempts.map((attempt) => ({
      ...attempt,
      pollUntil: asClusterTime(2_000),
    }))),
  'a heap out of order': (state) => state.deadlines.items.reverse(),
  'an unattended request that is kept for ever': (state) => (changeRequest(state, waiter(state)).attempts = []),
  'an attended request that is given back': (state) =>
    (changeRequest(state, holder(state)).reclaimAt = asClusterTime(9_000)),
  'an unattended session that is kept for ever': (state) => (
    (changeSession(state, session(state)).attempts = []),
    (changeSession(state, session(state)).claimed = false)
  ),
  'an attempt that joined twice': (state) =>
    (changeRequest(state, holder(state)).answeredAttempts = [
      ...answeredAttemptsOf(holder(state)),
      ...answeredAttemptsOf(holder(state)),
    ]),
  'a grant that is still awaited': (state) => (changeRequest(state, holder(state)).attempts = waiter(state).attempts),
  'an attempt of an epoch never seen': (state) => state.epochs.clear(),
  'too many attempts': (state) => Object.assign(state.limits, { attemptsMax: 0 }),
  'a wrong count of holders': (state) => (state.held += 1),
  'a wrong count of memories': (state) => (state.tombstones.count += 1),
  'a release in a block that is not remembered': (state) => state.tombstones.buckets[0]?.released.delete(asToken(4)),
  'a release that is in two blocks': (state) => state.tombstones.buckets[0]?.blocks[0]?.tokens.push(asToken(4)),
  'a bucket kept too long': (state) => (state.time = asClusterTime(70_000)),
  'an ended token that is lost': (state) => state.endedTokens.byToken.clear(),
  'an ordinal above the counter': (state) => (state.nextEnding = 1),
}

t.test('a state that apply leaves passes the check', async (t) => {
  t.doesNotThrow(() => checkState(busy()))
})

for (const [damage, inflict] of Object.entries(damages)) {
  t.test(`the check finds: ${damage}`, async (t) => {
    const state = busy()
    inflict(state)
    t.throws(() => checkState(state), { name: 'AssertionFailure' })
  })
}
