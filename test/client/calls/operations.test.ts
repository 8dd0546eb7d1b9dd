// Tests pauses against a cluster that is not at version 11 yet.
import t from 'tap'
import { problem } from '../../support/client/virtual-environment.ts'
import { start } from './scripted-endpoints.ts'

t.test('an exact pause is never sent to an older node as a prefix', async (t) => {
  const { world, operations } = start(() => problem(400, 'invalid_request', { field: 'exact' }))
  const scope = { name: 'cache/*', isPrefix: false }
  const explained = { code: 'invalid_request', message: /ends in \* or \/ needs cluster version 11/ }
  await t.rejects(world.run(operations.pause(scope, { durationMs: 1000 })), explained)
  await t.rejects(world.run(operations.resume(scope, {})), explained)
})

t.test('a pause is sent again without `shorten` only if the node rejects that field', async (t) => {
  const scope = { name: 'cache', isPrefix: false }
  for (const [field, requests] of Object.entries({ shorten: ['POST', 'GET', 'POST'], durationMs: ['POST'] })) {
    const { world, operations } = start(({ method }) =>
      method === 'GET' ? { status: 200, body: { pauses: [] } } : problem(400, 'invalid_request', { field }),
    )
    await t.rejects(world.run(operations.pause(scope, { durationMs: 1000 })), { code: 'invalid_request' })
    t.same(
      world.sent.map(({ method }) => method),
      requests,
    )
  }
})
