// Tests prefix scopes in lists and events, and what else a caller could learn or inject despite its permissions.
import t from 'tap'
import { mock } from 'node:test'
import { createKey } from '../../../../src/access/access-keys.ts'
import { auditedFields, AuditLog } from '../../../../src/service/auth/audit.ts'
import { isProblem } from '../../../support/http/calling.ts'
import { acquire, LineClient } from '../mux/line-client.ts'
import { startGuarded } from '../../../support/http/guarded.ts'

const locksIn = (text: string) => [...text.matchAll(/"(?:lock|job)":"(.*?)"/g)].map(([, name]) => name)

t.test('billing:* covers a prefix in calls, lists, jobs and events, and billing: covers one lock', async (t) => {
  const { app, as, keys } = await startGuarded(t, {
    all: { hold: ['billing:*'] },
    one: { hold: ['billing:'] },
    root: { administer: true },
  })
  const lines = await LineClient.to(t, app, keys.all)
  lines.send({ id: 1, method: 'GET', path: '/v1/events' })
  await lines.find((line) => JSON.stringify(line).includes('synced'))
  for (const name of ['billing', 'billing;', 'billing:', 'billing:a/1', 'billing:b'])
    await as('root').lock('acquire', name, { once: 'monday' })
  await lines.find((line) => JSON.stringify(line).includes('billing:b'))
  const covered = ['billing:', 'billing:a/1', 'billing:b']
  t.same(locksIn(JSON.stringify(lines.lines)), covered)
  for (const path of ['/v1/locks', '/v1/locks?prefix=bill', '/v1/locks?folders=true', '/v1/jobs']) {
    t.same(locksIn((await as('all').get(path)).text), covered, path)
    t.same(locksIn((await as('one').get(path)).text), ['billing:'], path)
  }
  t.same(locksIn((await as('all').get('/v1/locks?prefix=billing:a')).text), ['billing:a/1'])
  t.equal((await as('all').lock('acquire', 'billing:c')).status, 200)
  isProblem(t, await as('one').lock('acquire', 'billing:d'), 'forbidden')
  isProblem(t, await as('all').lock('acquire', 'billing2'), 'forbidden', { detail: /only "billing:\*"/ })
})

t.test('a listener with two scopes gets no notice for each change of a hidden lock', async (t) => {
  const { app, as, keys } = await startGuarded(t, { ann: { read: ['a/', 'b/'] }, root: { administer: true } })
  const lines = await LineClient.to(t, app, keys.ann)
  lines.send({ id: 1, method: 'GET', path: '/v1/events' })
  await lines.find((line) => JSON.stringify(line).includes('synced'))
  for (let n = 0; n < 10; n++) await as('root').lock('acquire', `secret/${n}`)
  await as('root').lock('acquire', 'a/last')
  await lines.find((line) => JSON.stringify(line).includes('a/last'))
  t.ok(JSON.stringify(lines.lines).split('progress').length <= 3)
})

t.test('the audit log escapes characters that control a terminal, and stays valid JSON', async (t) => {
  const lock = 'a\u009b\u2028\u202e'
  let line = ''
  const event = { identity: null, credential: null, address: null, act: 'acquire', object: { lock }, outcome: 'ok' }
  new AuditLog('n1', (written) => (line = written)).action(event)
  t.match(line, /^[ -~]+\n$/)
  t.equal(JSON.parse(line).object.lock, lock)
})

t.test('the audit log shortens an access key, but not a lock name that merely begins like one', async (t) => {
  const { key, id } = createKey()
  const params = { lock: 'hf_dataset_sync_lock' }
  t.same(auditedFields({ params, query: {}, body: { reason: `leaked ${key}` } }), {
    ...params,
    reason: `leaked hf_${id}_..`,
  })
})

t.test('the API documentation page may run only its own scripts', async (t) => {
  const { app } = await startGuarded(t, {})
  const { headers } = await app.inject('/docs')
  t.match(headers['content-security-policy'], "default-src 'none'; script-src 'self';")
})

t.test('a multiplexed connection is closed if a line stays incomplete', async (t) => {
  const { app, keys } = await startGuarded(t, { ann: { hold: ['*'] } })
  const lines = await LineClient.to(t, app, keys.ann)
  const timers = mock.method(globalThis, 'setTimeout')
  t.teardown(() => mock.reset())
  lines.socket.write(`${JSON.stringify(acquire(1, 'a'))}\n{"id":`)
  await lines.answer(1)
  const [timeout] = timers.mock.calls.filter((call) => call.arguments[1] === 60_000)
  timeout?.arguments[0]?.()
  t.match(await lines.find((line) => line.closed !== undefined), { closed: /a line was incomplete/ })
})
