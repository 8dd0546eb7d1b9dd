import t from 'tap'
import { post, remove } from '../../../support/http/calling.ts'
import { startOneMember } from '../../../support/http/one-member.ts'

const freeze = { scope: 'deploy/', reason: 'freeze', endsAt: null }
const brief = { scope: 'deploy/*', durationMs: 60_000 }

t.test('a response names the pause that the scope had, and an exact scope has a pause of its own', async (t) => {
  await using member = await startOneMember()
  const { app } = member
  await post(app, '/v1/pauses', { scope: 'deploy/', reason: 'freeze' })
  t.match((await post(app, '/v1/pauses', brief)).body, { ...freeze, previous: freeze, kept: true })
  const exact = { scope: 'deploy/* (exact)', lock: 'deploy/*' }
  t.match((await post(app, '/v1/pauses', { ...brief, exact: true })).body, { ...exact, previous: undefined })
  t.match((await remove(app, '/v1/pauses?scope=deploy/*&exact=true')).body, { resumed: exact, remaining: [freeze] })
  t.match((await post(app, '/v1/pauses', { ...brief, shorten: true })).body, { endsInMs: 60_000, previous: freeze })
})
