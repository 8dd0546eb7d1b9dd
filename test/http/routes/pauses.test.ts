// Tests pauses over HTTP before and after cluster version 11, from which the lock table protects a longer pause.
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { asClusterVersion } from '../../../src/base/ids.ts'
import { get, isProblem, post, remove } from '../../support/http/calling.ts'
import { startOneMember } from '../../support/http/one-member.ts'

async function frozenAt(t: Test, version: number) {
  const member = await startOneMember({}, { maxVersion: asClusterVersion(version) })
  t.teardown(() => member[Symbol.asyncDispose]())
  await post(member.app, '/v1/pauses', { scope: 'deploy/', reason: 'freeze' })
  return member.app
}

const freeze = { scope: 'deploy/', reason: 'freeze', endsAt: null }
const brief = { scope: 'deploy/*', durationMs: 60_000 }

t.test('a response names the pause that the scope had, and an exact scope has a pause of its own', async (t) => {
  const app = await frozenAt(t, 11)
  t.match((await post(app, '/v1/pauses', brief)).body, { ...freeze, previous: freeze, kept: true })
  const exact = { scope: 'deploy/* (exact)', lock: 'deploy/*' }
  t.match((await post(app, '/v1/pauses', { ...brief, exact: true })).body, { ...exact, previous: undefined })
  t.match((await remove(app, '/v1/pauses?scope=deploy/*&exact=true')).body, { resumed: exact, remaining: [freeze] })
  t.match((await post(app, '/v1/pauses', { ...brief, shorten: true })).body, { endsInMs: 60_000, previous: freeze })
})

t.test('below version 11, a node rejects an exact pause, and a shorter one without `shorten`', async (t) => {
  const app = await frozenAt(t, 10)
  const tooOld = { field: 'exact', detail: /needs cluster version 11/ }
  isProblem(t, await post(app, '/v1/pauses', { ...brief, exact: true }), 'invalid_request', tooOld)
  isProblem(t, await remove(app, '/v1/pauses?scope=deploy/&exact=true'), 'invalid_request', tooOld)
  isProblem(t, await post(app, '/v1/pauses', brief), 'invalid_request', { field: 'shorten', detail: /"freeze"/ })
  t.match((await get(app, '/v1/pauses')).body, { pauses: [freeze] })

  t.match((await post(app, '/v1/pauses', { ...brief, shorten: true })).body, { endsInMs: 60_000 })
  t.match((await post(app, '/v1/pauses', { ...brief, durationMs: 120_000 })).body, { endsInMs: 120_000 })
  t.match((await post(app, '/v1/pauses', { scope: 'report', exact: true })).body, { scope: 'report' })
})

t.test('below version 11, the client keeps a longer pause as a newer cluster would', async (t) => {
  const app = await frozenAt(t, 10)
  const url = await app.listen({ host: '127.0.0.1', port: 0 })
  await using client = new LockClient({ endpoints: [url], followLeader: false })
  t.match(await client.pause('deploy/*', { durationMs: 1000 }), { ...freeze, previous: freeze, kept: true })
})
