// Tests that the CLI never presents a name that a client chose as its identity.
import t from 'tap'
import { startGuarded } from '../../support/http/guarded.ts'
import { holdfast } from '../../support/processes/command-line.ts'

const { app, as, keys } = await startGuarded(t, {
  admin: { administer: true },
  billing: { hold: ['*'] },
  reports: { hold: ['*'] },
})
const env = { HOLDFAST_ENDPOINTS: await app.listen({ host: '127.0.0.1', port: 0 }), HOLDFAST_KEY: keys.admin }

t.test('a holder is named by its identity first', async (t) => {
  await as('reports').lock('acquire', 'db', { owner: 'billing', once: 'monday', ttlMs: 600_000 })
  t.match((await holdfast(t, ['acquire', 'db', '--wait', '0'], env)).err, 'held by reports (billing)')
  t.match((await holdfast(t, ['jobs'], env)).out, 'reports (billing)')
  t.match((await holdfast(t, ['break', 'db'], env)).out, 'from reports (billing)')
})

t.test('close-sessions does not take the name of a session for its identity', async (t) => {
  const name = 'billing'
  await as('reports').call('POST', '/v1/sessions', { name, ttlMs: 600_000 })
  await as('billing').call('POST', '/v1/sessions', { name: 'worker\u202e', ttlMs: 600_000 })
  const select = (...flags: string[]) => holdfast(t, ['close-sessions', '--dry-run', ...flags], env)
  t.match(await select('--owner', name), { out: /IDENTITY\n.* billing\n$/, err: /skipped 1 .* use --name/ })
  t.match((await select('--name', name)).out, /IDENTITY\n.* reports\n$/)
  const { out } = await select('--identity', name, '--json')
  t.match(JSON.parse(out).sessions, { length: 1, 0: { identity: 'billing' } })
  t.match(out, 'worker\\u202e', 'JSON output cannot reverse the direction of the text')
})
