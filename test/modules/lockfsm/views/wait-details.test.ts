import t from 'tap'
import { asRequestId } from '../../../../src/base/ids.ts'
import { listLocks, viewLock, viewRequest } from '../../../../src/lockfsm/views/queries.ts'
import { viewSession } from '../../../support/lockfsm/view-session.ts'
import { lockNamed, sessionNamed, Table } from '../table.ts'

const waitMs = 100_000
const view = ({ state }: Table, lock = 'x') => viewLock(state, lockNamed(lock))

t.test('a holder is reported as alive until half its TTL has passed without a renewal', async (t) => {
  const table = new Table()
  const session = table.open(30_000)
  table.hold({ session, maxHoldMs: 60_000 })
  table.at(15_000)
  t.match(view(table).holders, [{ heldMs: 15_000, silentMs: 15_000, alive: true, endsInMs: 45_000 }])
  table.at(16_000)
  t.match(view(table).holders, [{ alive: false, expiresInMs: 14_000 }])
  table.renew(session)
  t.match(view(table).holders, [{ silentMs: 0, alive: true, expiresInMs: 30_000, endsInMs: 44_000 }])
})

t.test('a holder that needs no further renewal has no silentMs', async (t) => {
  const table = new Table()
  table.hold({ ttlMs: 30_000, maxHoldMs: 5_000, lockDelayMs: 9_000 })
  table.acquire({ waitMs })
  t.match(view(table).holders, [{ endsInMs: 5_000, alive: undefined }])
  table.at(5_000)
  t.match(view(table), { holders: [{ endsInMs: 9_000, alive: undefined }], queue: [{ waitsFor: 'rest' }] })
})

t.test('the cooldown of a permit withholds a semaphore only from requests that need that permit', async (t) => {
  const table = new Table()
  table.hold({ limit: 2, ttlMs: 1000, lockDelayMs: 9000 })
  table.at(1000)
  t.match(view(table), { holders: [{ mode: 'resting' }], withheldBy: undefined })
  table.acquire({ limit: 2, permits: 2, waitMs })
  table.acquire({ limit: 2, waitMs })
  t.match(view(table), {
    withheldBy: 'cooldown',
    queue: [
      { waitsFor: 'rest', withheldBy: 'cooldown' },
      { waitsFor: 'queue', withheldBy: undefined },
    ],
  })
})

t.test('each waiter has the reason why it waits', async (t) => {
  const table = new Table()
  const session = table.open()
  table.hold({ limit: 3, permits: 2 })
  table.acquire({ limit: 3, permits: 2, waitMs })
  table.acquire({ limit: 3, session, waitMs, pollMs: 0 })
  table.acquire({ waitMs })
  table.at(1_000)
  t.match(view(table).queue, [
    { waitsFor: 'permits', attended: true, waitEndsInMs: 99_000 },
    { waitsFor: 'queue', attended: false },
    { waitsFor: 'holder' },
  ])
})

t.test('a multi-lock waiter is listed at each of its locks, with the ones that are busy', async (t) => {
  const table = new Table()
  const session = sessionNamed(table.open())
  table.hold({ owner: 'holder' })
  table.acquire({ owner: 'earlier', waitMs })
  table.acquire({ lock: 'free', others: ['x'], session, requestId: 'both', waitMs })
  table.acquire({ owner: 'later', waitMs })
  const { state } = table
  t.match(view(table, 'free').waitingForSeveral, [{ locks: ['free', 'x'], busy: ['x'], waitsFor: 'other_lock' }])
  t.match(viewRequest(state, { lock: lockNamed('free'), session, requestId: asRequestId('both') }), {
    blockedBy: [{ lock: 'x', holders: [{ owner: 'holder' }], ahead: [{ owner: 'earlier' }], aheadCount: 1 }],
  })
  t.match(viewSession(state, session), { waits: [{ lock: 'free' }, { lock: 'x', position: 2 }] })
  t.match(listLocks(state, { prefix: '', after: null, limit: 9 }).locks, [
    { lock: 'free', severalCount: 1, queueLength: 0 },
    { lock: 'x', severalCount: 1, queueLength: 2 },
  ])
})
