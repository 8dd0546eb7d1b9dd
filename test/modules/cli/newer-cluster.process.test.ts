// Tests the CLI against a mock of a later server version, which sends unknown enum values. Scripts rely on the exit
// codes.
import t from 'tap'
import type { Test } from 'tap'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { problem, startMockNode } from '../../support/processes/mock-node.ts'
import type { MockResponses } from '../../support/processes/mock-node.ts'

/** Starts the mock and returns the environment that points the CLI at it. */
async function cluster(t: Test, responses: MockResponses) {
  return environmentFor(await startMockNode(t, responses))
}

const broken = problem(412, 'token_stale', { token: 5, endedBy: 'broken' })

t.test('a lock that an operator has broken is a lost lock: exit code 114', async (t) => {
  const there = await cluster(t, {
    renew: broken,
    release: broken,
    acquire: (request) => ({
      status: 200,
      body: {
        token: 5,
        session: null,
        mode: 'exclusive',
        sequence: 4,
        ttlMs: 20_000,
        validForMs: 20_000,
        lock: 'x',
        ...request,
      },
    }),
  })
  t.match(await holdfast(t, ['renew', 'x', '5'], there), { code: 114, err: /Stop the work that the lock protected/ })
  t.match(await holdfast(t, ['release', 'x', '5', '--json'], there), { code: 114, err: /"endedBy":"broken"/ })
  const run = await holdfast(t, ['run', '--ttl', '20s', 'x', '--', 'sleep', '600'], there)
  t.match(run, { code: 114, err: /x was lost/ })
})

t.test('a lock that is held in another mode is held: exit code 113', async (t) => {
  const holder = { session: null, owner: 'reader', token: 4, sequence: 3, heldMs: 1, expiresInMs: 9000, metadata: null }
  const holders = [{ ...holder, mode: 'shared' }]
  const there = await cluster(t, {
    acquire: problem(423, 'lock_held', { holders, queueLength: 0 }),
    'x?limit=1000': { status: 200, body: { lock: 'x', holders, queueLength: 0, queue: [] } },
  })
  t.match(await holdfast(t, ['acquire', 'x', '--wait', '0'], there), { code: 113, err: /held by reader/ })
  t.match(await holdfast(t, ['show', 'x'], there), { code: 0, out: /reader/ })
})

t.test('an unknown 4xx error code is a rejection: exit code 117', async (t) => {
  const there = await cluster(t, { acquire: problem(409, 'lock_closed') })
  t.match(await holdfast(t, ['acquire', 'x', '--json'], there), { code: 117, err: /"code":"lock_closed"/ })
})

t.test('an unknown 5xx error code is an outage with an unknown outcome: exit code 116', async (t) => {
  const there = await cluster(t, { release: problem(503, 'moving') })
  t.match(await holdfast(t, ['release', 'x', '5', '--timeout', '3s'], there), { code: 116, err: /moving/ })
})
