import t from 'tap'
import { holderState, lockLines } from '../../../src/cli/output/lock-tables.ts'

const holder = {
  session: null,
  owner: 'report',
  mode: 'exclusive',
  token: 7,
  sequence: 7,
  heldMs: 50_000,
  expiresInMs: 10_000,
  metadata: null,
} as const

t.test('a holder is shown as alive, silent or time-limited, and has no state if the node reports none', async (t) => {
  t.equal(holderState({ ...holder, alive: true, silentMs: 2_000 }), 'alive, renewed 2.0s ago')
  t.equal(holderState({ ...holder, alive: true, silentMs: 2_000, endsInMs: 40_000 }), 'alive, ends within 40s')
  t.equal(holderState({ ...holder, alive: false, silentMs: 20_000 }), 'not renewed for 20s, expires in 10s')
  t.equal(holderState(holder), null)
})

t.test('show prints what each waiter waits for, and for how long', async (t) => {
  const waiter = { position: 1, sequence: 8, session: null, owner: 'deploy', waitedMs: 12_000, waitEndsInMs: 48_000 }
  const queue = [{ ...waiter, waitsFor: 'holder', attended: false } as const]
  const waitingForSeveral = [{ ...waiter, locks: ['x', 'y', 'z'], busy: ['x', 'z'] }]
  t.same(
    lockLines({ lock: 'x', holders: [holder], queueLength: 3, queue, severalCount: 1, waitingForSeveral }).slice(3),
    [
      'POSITION  WAITER  MODE        SEQUENCE  WAITED  TIMES OUT               BLOCKED BY',
      '1         deploy  exclusive   8         12s     in 48s (not connected)  holder',
      '-         deploy  multi-lock  8         12s     in 48s                  x, z',
      'and 2 more',
    ],
  )
})

t.test('a Redis key is labeled, and one without a TTL never expires', async (t) => {
  const show = (fields: object) =>
    lockLines({ lock: 'x', holders: [{ ...holder, ...fields }], queueLength: 0, queue: [] })
  t.equal(show({ redisKey: true })[1], 'x     report  7      50s   in 10s   0        Redis key')
  t.equal(
    show({ redisKey: true, neverExpires: true, expiresInMs: 3e12 })[1],
    'x     report  7      50s   never    0        Redis key, never expires',
  )
})
