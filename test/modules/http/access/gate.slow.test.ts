import t from 'tap'
import { createKey } from '../../../../src/access/access-keys.ts'
import { assert } from '../../../../src/base/assert.ts'
import { acquire, isProblem, openSession, tokenOf } from '../../../support/http/calling.ts'
import { acquire as acquireLine, LineClient } from '../mux/line-client.ts'
import { serve } from '../../../support/http/one-member.ts'
import { startGuarded } from '../../../support/http/guarded.ts'

const team = {
  ann: { hold: ['team/'] },
  bob: { hold: ['team/'] },
  lead: { operate: ['team/'] },
  root: { administer: true },
}
const locksIn = (text: string) => [...text.matchAll(/"lock":"(.*?)"/g)].map(([, name]) => name)
const requestId = 'a-request-of-ann-0123456789'

t.test('an invalid key gets a specific error, and its secret appears in no response or audit event', async (t) => {
  const { using, keys, acts } = await startGuarded(t, team)
  const cases: [string | null, RegExp][] = [
    [null, /needs a key/],
    [keys.ann.slice(0, -1), /truncated/],
    [createKey().key, /another cluster/],
    [keys.bob.slice(0, 16) + keys.ann.slice(16), /mistyped/],
    [keys.ann.slice(16), /neither an access key/],
  ]
  for (const [key, detail] of cases) {
    const answer = await using(key).lock('acquire', 'team/x', { requestId, metadata: { private: 1 } })
    isProblem(t, answer, 'unauthenticated', { detail })
    t.match(answer.headers['www-authenticate'], /^Bearer/)
    t.notMatch(answer.text + JSON.stringify(acts), new RegExp(`${keys.ann.slice(16, 40)}|${requestId}|private`))
  }
  t.equal(acts.length, cases.length)
})

t.test('a permission covers one lock or a prefix that ends in a slash, compared byte by byte', async (t) => {
  const ann = (await startGuarded(t, { ann: { hold: ['team', 'a/b/', 'caf\u00e9/'] } })).as('ann')
  for (const name of ['team', 'a/b/', 'a/b/c/d', 'caf\u00e9/x'])
    t.equal((await ann.lock('acquire', name)).status, 200, name)
  for (const name of ['team2', 'team/x', 'Team', 'a/b', 'a/bc', 'a%2Fb%2Fc', '*'])
    t.equal((await ann.lock('acquire', name)).status, 403, name)
  t.equal(
    (await ann.lock('acquire', 'team2')).body.detail,
    'nothing was done: ann may not hold "team2", only "a/b/", "caf\u00e9/", "team"',
  )
  t.match((await ann.lock('acquire', 'cafe\u0301/x')).body.detail, /Unicode form NFC/)
  t.equal((await ann.get('/v1/locks/%74eam')).status, 200, 'the decoded name counts')
})

t.test('a request id is shown only to its owner, and other identities cannot use it', async (t) => {
  const { as, untilWaiting } = await startGuarded(t, team)
  const token = tokenOf(await as('bob').lock('acquire', 'team/x'))
  const waiting = as('ann').lock('acquire', 'team/x', { requestId, waitMs: 60_000 })
  await untilWaiting(1)
  const session = await as('ann').openSession()
  await as('ann').lock('acquire', 'team/x', { session, requestId, waitMs: 60_000, pollMs: 0 })
  for (const path of ['/v1/locks/team%2Fx', `/v1/sessions/${session}`]) {
    t.match((await as('ann').get(path)).text, requestId)
    for (const other of ['bob', 'root'] as const) {
      const { text } = await as(other).get(path)
      t.match(text, '"identity":"ann"')
      t.notMatch(text, requestId)
    }
  }
  const sameId = await as('bob').lock('acquire', 'team/x', { requestId, waitMs: 60_000, pollMs: 0 })
  t.match(sameId, { status: 202, body: { requestId, position: 3 } }, 'the same id names a request of his own')
  await as('bob').lock('release', 'team/x', { token })
  t.equal((await waiting).status, 200)
})

t.test('only the owner and operators can end a lock or a session, and only operators are audited', async (t) => {
  const { as, acts } = await startGuarded(t, team)
  const session = await as('ann').openSession()
  await as('lead').lock('release', 'team/x', { token: tokenOf(await as('lead').lock('acquire', 'team/x')) })
  const token = tokenOf(await as('ann').lock('acquire', 'team/x'))
  isProblem(t, await as('bob').lock('release', 'team/x', { token }), 'not_owner')
  t.equal((await as('lead').lock('release', 'team/x', { token })).status, 200)
  isProblem(t, await as('lead').call('DELETE', `/v1/sessions/${session}`), 'not_owner')
  t.equal((await as('root').call('DELETE', `/v1/sessions/${session}`)).status, 204)
  t.match(acts, [
    { identity: 'bob', act: 'releaseLock', outcome: 'not_owner' },
    { identity: 'lead', act: 'releaseLock', object: { lock: 'team/x', token }, outcome: 'ok', owners: ['ann'] },
    { identity: 'lead', act: 'closeSession', outcome: 'not_owner' },
    { identity: 'root', act: 'closeSession', object: { session }, outcome: 'ok', owners: ['ann'] },
  ])
})

t.test('batched renewals are each authorized for their own caller', async (t) => {
  const { as } = await startGuarded(t, team)
  const sessions = [await as('ann').openSession(), await as('bob').openSession()]
  const answers = await Promise.all(
    (['ann', 'bob', 'ann', 'bob'] as const).map((name) => as(name).call('POST', '/v1/sessions/renew', { sessions })),
  )
  for (const [at, { body }] of answers.entries())
    t.match(body, { renewed: [{ session: sessions[at % 2] }], gone: { length: 0 }, notOwned: [sessions[(at + 1) % 2]] })
})

t.test('every page of a list contains only items that the caller may read', async (t) => {
  const { as } = await startGuarded(t, { ann: { read: ['d/', 'b', 'e'], hold: ['a/', 'a/1'] }, root: team.root })
  const session = await as('root').openSession()
  for (const name of ['a', 'a/1', 'a/2', 'b', 'b2', 'c/1', 'd/1', 'e2'])
    await as('root').lock('acquire', name, { session })
  const pages = []
  for (let cursor: unknown = ''; typeof cursor === 'string';) {
    const { text, body } = await as('ann').get(`/v1/locks?limit=1${cursor && `&cursor=${cursor}`}`)
    pages.push(locksIn(text))
    cursor = body.cursor
  }
  t.same(pages, [['a/1'], ['a/2'], ['b'], ['d/1']])
  t.same(locksIn((await as('ann').get(`/v1/sessions/${session}`)).text), pages.flat())
  isProblem(t, await as('ann').get('/v1/locks?prefix=c'), 'forbidden')
  isProblem(t, await as('ann').get(`/v1/sessions/${await as('root').openSession()}`), 'forbidden')
  const own = await as('ann').openSession()
  t.match((await as('ann').get('/v1/sessions')).body['sessions'], { length: 1, 0: { session: own } })
})

t.test('an anonymous caller can only renew and end locks and sessions that have no owner', async (t) => {
  const { as, using, node } = await startGuarded(t, team)
  const before = await serve(node)
  t.teardown(() => before.close())
  const token = tokenOf(await acquire(before, 'old'))
  const session = await openSession(before)
  const owned = tokenOf(await as('ann').lock('acquire', 'team/x'))
  const stranger = using(null)
  t.equal((await stranger.lock('renew', 'old', { token })).status, 200)
  t.equal((await stranger.call('POST', `/v1/sessions/${session}/renew`)).status, 200)
  isProblem(t, await stranger.lock('acquire', 'new', { session }), 'unauthenticated')
  const heartbeat = { session, count: 1, leaving: true }
  isProblem(t, await stranger.call('POST', '/v1/partitions/team/heartbeat', heartbeat), 'unauthenticated')
  isProblem(t, await stranger.lock('release', 'team/x', { token: owned }), 'unauthenticated')
  await stranger.call('DELETE', `/v1/locks/x/requests/${requestId}`)
  t.equal(node.replica?.table.tombstones.count, 0, 'strangers leave nothing behind')
  t.equal((await stranger.lock('release', 'old', { token })).status, 200)
  t.equal((await stranger.call('DELETE', `/v1/sessions/${session}`)).status, 204)
  isProblem(t, await stranger.lock('release', 'team/x', { token: owned }), 'unauthenticated')
})

t.test("a session's tokens are shown to every caller that may renew it, and hidden from other tenants", async (t) => {
  const { as, using, node } = await startGuarded(t, team)
  const before = await serve(node)
  t.teardown(() => before.close())
  const ownerless = await openSession(before)
  const oldToken = tokenOf(await acquire(before, 'old', { session: ownerless }))
  const session = await as('ann').openSession()
  const token = tokenOf(await as('ann').lock('acquire', 'team/x', { session }))
  for (const name of ['ann', 'root'] as const)
    t.same((await as(name).get(`/v1/sessions/${session}/tokens`)).body['tokens'], [token], name)
  isProblem(t, await as('bob').get(`/v1/sessions/${session}/tokens`), 'forbidden')
  for (const caller of [using(null), as('ann')])
    t.same((await caller.get(`/v1/sessions/${ownerless}/tokens`)).body['tokens'], [oldToken])
  for (const id of [session, 's-999'])
    isProblem(t, await using(null).get(`/v1/sessions/${id}/tokens`), 'unauthenticated')
})

t.test('an anonymous caller can cancel a request that has no owner', async (t) => {
  const { using, node } = await startGuarded(t, team)
  const before = await serve(node)
  t.teardown(() => before.close())
  tokenOf(await acquire(before, 'old', { requestId, ttlMs: 600_000 }))
  const { body } = await using(null).call('DELETE', `/v1/locks/old/requests/${requestId}`)
  t.has(body, { state: 'released' })
})

t.test('in report mode all callers are served, denials are audited, and locks already get owners', async (t) => {
  const { as, using, acts } = await startGuarded(t, { ...team, bob: { ...team.bob, limit: 0 } }, { mode: 'report' })
  tokenOf(await using(null).lock('acquire', 'a'))
  tokenOf(await as('ann').lock('acquire', 'b'))
  const token = tokenOf(await as('bob').lock('acquire', 'team/x'))
  t.equal((await as('ann').lock('release', 'team/x', { token })).status, 200)
  const reported = acts.filter(({ enforced }) => enforced === false).map(({ outcome }) => outcome)
  t.same(reported, ['unauthenticated', 'forbidden', 'quota_exceeded', 'not_owner'])
})

t.test('a revoked key cannot wait, renew or acquire, but keeps its locks and may release them', async (t) => {
  const { app, as, using, keys, revoke, addKey, untilWaiting } = await startGuarded(t, team)
  const ofBob = tokenOf(await as('bob').lock('acquire', 'team/y'))
  const lead = as('lead')
  const token = tokenOf(await lead.lock('acquire', 'team/x'))
  const session = await lead.openSession()
  await lead.lock('acquire', 'team/y', { session, waitMs: 600_000, pollMs: 0 })
  const waiting = lead.lock('acquire', 'team/y', { waitMs: 60_000 })
  const lines = await LineClient.to(t, app, keys.lead)
  lines.send(acquireLine(1, 'team/y', { session, waitMs: 60_000 }))
  await untilWaiting(3)
  const next = using(addKey('lead'))
  revoke('lead')
  isProblem(t, await waiting, 'unauthenticated', { detail: /was revoked/ })
  lines.send(acquireLine(2, 'team/z'))
  t.match([await lines.answer(1), await lines.answer(2)], [{ status: 401 }, { status: 401 }])
  await untilWaiting(0)
  isProblem(t, await lead.lock('renew', 'team/x', { token }), 'unauthenticated')
  isProblem(t, await lead.lock('release', 'team/y', { token: ofBob }), 'not_owner')
  t.equal((await next.lock('renew', 'team/x', { token })).status, 200, 'another key of the identity goes on')
  t.equal((await lead.lock('release', 'team/x', { token })).status, 200)
})

t.test('a quota error names the limit and the identity, and the caller can read its usage', async (t) => {
  const { as, using } = await startGuarded(t, { ann: { hold: ['a/'], read: ['*'], limit: 1 } })
  await as('ann').openSession()
  isProblem(t, await as('ann').lock('acquire', 'a/x'), 'quota_exceeded', { limit: 'identity', max: 1, identity: 'ann' })
  const rights = { read: ['*'], hold: ['a/'], operate: [], administer: [] }
  t.has((await as('ann').get('/v1/access')).body, { mode: 'require', identity: 'ann', rights, limit: 1, used: 1 })
  t.has((await using(null).get('/v1/access')).body, { mode: 'require', identity: null })
})

t.test("the release of another identity's lock is audited even if its outcome is unknown", async (t) => {
  const { as, acts, node } = await startGuarded(t, team)
  const token = tokenOf(await as('ann').lock('acquire', 'team/x'))
  assert(node.replica !== null, 'the node is ready')
  t.capture(node.replica, 'call', (request) => {
    request.respond({ kind: 'unknown' })
    return () => {}
  })
  for (const name of ['ann', 'bob', 'lead'] as const)
    isProblem(t, await as(name).lock('release', 'team/x', { token }), 'outcome_unknown')
  t.match(acts, [
    { identity: 'bob', outcome: 'not_owner', detail: 'it belongs to ann' },
    { identity: 'lead', outcome: 'outcome_unknown', owners: ['ann'] },
  ])
})

t.test("a limit of the whole cluster is not audited as a denial, unlike an identity's own", async (t) => {
  const identities = { ann: { hold: ['a/'] }, bob: { hold: ['b/'], limit: 0 } }
  const { as, acts } = await startGuarded(t, identities, { limits: { perSessionMax: 1 } })
  const session = await as('ann').openSession()
  tokenOf(await as('ann').lock('acquire', 'a/x', { session }))
  isProblem(t, await as('ann').lock('acquire', 'a/y', { session }), 'quota_exceeded', { limit: 'perSession' })
  isProblem(t, await as('bob').lock('acquire', 'b/x'), 'quota_exceeded', { limit: 'identity' })
  t.match(acts, [{ identity: 'bob', outcome: 'quota_exceeded', detail: 'its limit is 0' }])
})

t.test(
  'thousands of invalid keys flood neither the Raft log nor the audit log, and do not block other callers',
  async (t) => {
    const { app, as, acts, node, keys } = await startGuarded(t, team)
    const lines = await LineClient.to(t, app, keys.ann.slice(0, 16) + '0'.repeat(64))
    lines.send(...Array.from({ length: 3000 }, (_, id) => acquireLine(id, `team/${id}`)))
    tokenOf(await as('ann').lock('acquire', 'team/x'))
    await lines.answer(2999)
    t.equal(node.replica?.table.held, 1)
    t.equal(acts.length, 5)
    const { text } = await as('ann').get('/metrics')
    t.match(text, 'holdfast_access_refusals_total 3000')
    t.notMatch(text, /\bann\b/)
  },
)

t.test(
  'a listener receives events only for locks that it may read, and only while it has the permission',
  async (t) => {
    const readers = { one: { read: ['a/'] }, two: { read: ['a/', 'b'] }, root: team.root }
    const { app, as, keys, revoke, change, node } = await startGuarded(t, readers)
    for (const name of ['a/before', 'secret/before']) await as('root').lock('acquire', name)
    const both = [await LineClient.to(t, app, keys.one), await LineClient.to(t, app, keys.two)]
    const hear = (text: string) =>
      Promise.all(both.map((lines) => lines.find((line) => JSON.stringify(line).includes(text))))
    for (const lines of both) lines.send({ id: 1, method: 'GET', path: '/v1/events' })
    await hear('synced')
    for (const name of ['secret/after', 'b2', 'b', 'a/after']) await as('root').lock('acquire', name)
    await hear('a/after')
    revoke('one')
    change('two', { read: ['a/'] })
    await hear('"type":"dropped","reason":"access"')
    t.same(
      both.map(({ lines }) => locksIn(JSON.stringify(lines))),
      [
        ['a/before', 'a/after'],
        ['a/before', 'b', 'a/after'],
      ],
    )
    t.equal(node.replica?.events.listeners, 0)
  },
)

t.test('a multi-lock wait counts all its locks toward the quota, so its grant never exceeds it', async (t) => {
  const { as } = await startGuarded(t, { ...team, ann: { ...team.ann, limit: 4 } })
  await as('bob').lock('acquire', 'team/a')
  const wait = { session: await as('ann').openSession(), waitMs: 60_000, pollMs: 0 }
  t.equal(
    (await as('ann').call('POST', '/v1/locks/acquire', { locks: ['team/a', 'team/b', 'team/c'], ...wait })).status,
    202,
  )
  isProblem(t, await as('ann').lock('acquire', 'team/d'), 'quota_exceeded')
  isProblem(t, await as('bob').call('POST', '/v1/locks/acquire', { locks: ['team/e', 'other'] }), 'forbidden')
})

t.test('jobs are filtered like locks, and the request id of a run is shown only to its owner', async (t) => {
  const { as } = await startGuarded(t, team)
  await as('root').lock('acquire', 'secret', { once: 'monday' })
  await as('ann').lock('release', 'team/x', {
    token: tokenOf(await as('ann').lock('acquire', 'team/x', { once: 'monday', requestId })),
  })
  for (const name of ['ann', 'bob'] as const) {
    const answers = [
      as(name).get('/v1/jobs'),
      as(name).get('/v1/jobs/team%2Fx'),
      as(name).lock('acquire', 'team/x', { once: 'monday' }),
    ]
    for (const { text } of await Promise.all(answers))
      t.same(
        ['monday', 'secret', requestId].map((word) => text.includes(word)),
        [true, false, name === 'ann'],
      )
  }
})

t.test('an operator of only some locks cannot use up the quota of another identity through its session', async (t) => {
  const { as, acts } = await startGuarded(t, { ...team, other: { hold: ['other/'] } })
  const session = await as('other').openSession()
  isProblem(t, await as('lead').lock('acquire', 'team/x', { session }), 'not_owner')
  t.match(acts, [{ identity: 'lead', outcome: 'not_owner' }])
  t.equal((await as('root').lock('acquire', 'team/x', { session })).status, 200)
})

t.test('a newly bootstrapped cluster grants nothing until it has its version', async (t) => {
  const { as, node } = await startGuarded(t, team)
  Object.assign(node.replica?.table ?? {}, { version: 1 })
  node.peerVersions.due = () => null
  isProblem(t, await as('ann').call('POST', '/v1/sessions'), 'no_leader', { detail: /is setting its version/ })
})
