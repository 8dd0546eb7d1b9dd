import t from 'tap'
import { features } from '../../../src/client/calls/older-clusters.ts'
import type { FeatureName } from '../../../src/client/calls/older-clusters.ts'
import type { Operations } from '../../../src/client/calls/operations.ts'
import { since } from '../../../src/lockfsm/state/version.ts'
import { problem } from '../../support/client/virtual-environment.ts'
import { heldGrant, released, start } from './scripted-endpoints.ts'

t.test('the client and the server agree on the cluster version of every feature', async (t) => {
  const versions = Object.entries(features).flatMap(([name, { needs }]) =>
    'version' in needs ? [[name, needs.version]] : [],
  )
  t.strictSame(Object.fromEntries(versions), {
    pollMs: since.pollWithoutSession,
    minHoldMs: since.minHold,
    confirm: since.runPolicy,
    retryMs: since.runPolicy,
    cause: since.runHistory,
    locks: since.multiLock,
    keep: since.runHistory,
    revoke: since.revoke,
    pause: since.pauses,
    exact: since.exactPauses,
    shorten: since.keptPauses,
    retireGroup: since.lostGroups,
    owners: since.owners,
    expression: since.scheduleExpressions,
  } satisfies Partial<Record<FeatureName, number>>)
})

t.test('the error of an older node says which cluster version the call needs', async (t) => {
  const cases: [(operations: Operations) => Promise<unknown>, ReturnType<typeof problem>, string, RegExp][] = [
    [(api) => api.revoke('x', {}), problem(404, 'not_found'), 'invalid_request', /revoke needs cluster version 5/],
    [(api) => api.pauses(), problem(404, 'not_found'), 'invalid_request', /pause needs cluster version 7/],
    [
      (api) => api.acquire({ lock: 'x', waitMs: 0, once: 'today', keep: true }),
      problem(400, 'invalid_request', { field: 'keep' }),
      'invalid_request',
      /keep needs cluster version 5/,
    ],
    [
      (api) => api.acquire({ lock: 'x', others: ['y'], waitMs: 0 }),
      problem(405, 'method_not_allowed'),
      'invalid_request',
      /multi-lock needs cluster version 4/,
    ],
    [(api) => api.retireGroup('x'), problem(404, 'not_found'), 'not_found', /needs cluster version 7/],
    [
      (api) => api.retireGroup('x'),
      problem(405, 'method_not_allowed'),
      'method_not_allowed',
      /needs cluster version 7/,
    ],
  ]
  for (const [call, response, code, message] of cases) {
    const { world, operations } = start(() => response)
    await t.rejects(world.run(call(operations)), { code, message })
  }
})

t.test('the rejection of another field is not blamed on the version', async (t) => {
  const { world, operations } = start(() => problem(400, 'invalid_request', { field: 'reason' }))
  await t.rejects(world.run(operations.revoke('x', {})), { code: 'invalid_request', details: { field: 'reason' } })
})

t.test('every interrupted attempt is first reported with its cause, and to an older cluster as failed', async (t) => {
  const { world, operations } = start(({ fields }) =>
    fields['outcome'] === 'failed' ? released : problem(400, 'invalid_request', { field: 'outcome' }),
  )
  const release = () => world.run(operations.release({ outcome: 'interrupted', cause: 'stopped', ...heldGrant }))
  await release()
  await release()
  const full = ['interrupted', 'stopped']
  const reduced = ['failed', undefined]
  t.strictSame(
    world.sent.map(({ fields }) => [fields['outcome'], fields['cause']]),
    [full, reduced, full, reduced],
  )
})

t.test('a forced close of a session is sent again without `force` if the node rejects that field', async (t) => {
  const { world, operations } = start(({ path }) =>
    path.includes('force') ? problem(400, 'invalid_request', { field: 'force' }) : { status: 204, body: null },
  )
  await world.run(operations.closeSession({ session: 's-1', force: true }))
  t.same(
    world.sent.map(({ path }) => path),
    ['/v1/sessions/s-1?force=true', '/v1/sessions/s-1'],
  )
})

t.test('an exact pause is never sent to an older node as a prefix', async (t) => {
  const { world, operations } = start(() => problem(400, 'invalid_request', { field: 'exact' }))
  const scope = { name: 'cache/*', isPrefix: false }
  const explained = { code: 'invalid_request', message: /ends in \* or \/ needs cluster version 11/ }
  await t.rejects(world.run(operations.pause(scope, { durationMs: 1000 })), explained)
  await t.rejects(world.run(operations.resume(scope, {})), explained)
})
