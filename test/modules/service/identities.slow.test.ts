// Tests replicated identities on three nodes: the migration, the changes, and what a node does while it may be behind.
import t from 'tap'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { assert } from '../../../src/base/assert.ts'
import type { Statuses } from '../../../src/codec/status-frame.ts'
import { confirmedForMs } from '../../../src/service/auth/identity-sync.ts'
import { startIdentityCluster, withNewKey } from './identity-cluster.ts'

const day = 86_400_000

async function startReplicated(t: Test) {
  const cluster = await startIdentityCluster(t)
  t.has(await cluster.administer('replicateIdentities'), { code: 'ok', revision: 1 })
  return cluster
}

t.test('identities stay in the files until they are replicated, and the migration loses no lock', async (t) => {
  const { administer, follower, other, ann, time } = await startIdentityCluster(t)
  const { token } = await follower.acquire(ann.key, 'a/1')
  await time.advance(3000)
  t.match(await administer('addKey', { hold: ['b/'] }, 'bob'), { detail: /holdfast identity replicate/ })
  t.has(await administer('replicateIdentities'), { revision: 1, changed: { identities: ['admin', 'ann'] } })
  t.has(await administer('replicateIdentities'), { code: 'ok', revision: 1 }, 'a repetition changes nothing')
  t.has(await other.call(ann.key, 'renewLock', { params: { lock: 'a/1' }, body: { token } }), { code: 'ok' })
})

t.test('a node whose access file differs from that of another does not replicate it', async (t) => {
  const { administer, leader, follower } = await startIdentityCluster(t)
  const statuses = leader.member.node?.replica?.operators.statuses
  const collect = statuses?.collect.bind(statuses)
  let value = 'another'
  // These nodes have no real files, and report no settings of their own.
  Object(statuses).collect = (done: (statuses: Statuses) => void) =>
    collect?.((all) => {
      Object(all.get(follower.member.id)).sharedSettings = [{ setting: 'access_file', value }]
      done(all)
    })
  t.match(await administer('replicateIdentities'), { code: 'invalid_request', detail: /access file of n\d differs/ })
  value = leader.service().authorizer.access?.digest ?? ''
  t.has(await administer('replicateIdentities'), { code: 'ok' })
})

t.test('with the flag, the nodes replicate their file once', async (t) => {
  const { administer, time, audited } = await startIdentityCluster(t, { replicatesIdentities: true })
  await time.advance(3000)
  t.has(await administer('readIdentities'), { revision: 1 })
  t.match(
    audited.filter(({ act }) => act === 'changeIdentities'),
    { length: 1, 0: { identity: null } },
  )
})

t.test('a new key and a new permission work at every node as soon as the call returns', async (t) => {
  const { administer, follower, other } = await startReplicated(t)
  const key = String((await administer('addKey', { hold: ['b/'] }, 'bob'))['key'])
  t.has(await follower.acquire(key, 'b/1'), { code: 'ok' })
  await administer('setIdentity', { hold: ['c/'] }, 'bob')
  t.has(await follower.acquire(key, 'c/1'), { code: 'ok' })
  t.has(await other.acquire(key, 'b/2'), { code: 'forbidden' })
  t.has(await other.acquire(createKey().key, 'b/2'), { code: 'unauthenticated' })
})

t.test("L5 a change to the identities uses its administrator's share of the work window", async (t) => {
  const { administer, leader } = await startReplicated(t)
  const replica = leader.member.node?.replica
  assert(replica !== null && replica !== undefined, 'the leader runs')
  const calls = t.capture(replica, 'call', replica.call)
  await administer('addKey', { hold: ['b/'] }, 'bob')
  const change = calls().find(({ args: [{ command }] }) => command.kind === 'setIdentities')
  t.equal(change?.args[0].onBehalfOf, 'admin')
})

t.test('a node that may be behind never denies a new key or permission for good', async (t) => {
  const { administer, follower, ann, time, until } = await startIdentityCluster(t)
  await time.advance(1000)
  const heal = follower.isolate()
  await administer('replicateIdentities')
  const key = String((await administer('addKey', { hold: ['b/'] }, 'bob'))['key'])
  await administer('setIdentity', { hold: ['a/', 'c/'] }, 'ann')
  // At first the node believes that it has a leader, and later it knows that it has none.
  for (const _ of [1, 2]) {
    const responses = await until(
      Promise.all([
        follower.begin(key, 'readCluster'),
        follower.begin(ann.key, 'acquireLock', { params: { lock: 'c/1' }, body: {} }),
      ]),
    )
    t.match(responses, [
      { code: 'overloaded', field: 'authorization', detail: /may also be new/ },
      { code: 'no_leader' },
    ])
  }
  heal()
  await time.until(() => follower.member.isReady, 'the node is back')
  t.has(await follower.acquire(key, 'b/1'), { code: 'ok' })
})

t.test('a node that was cut off passes on no call of a revoked key, and still shows its own state', async (t) => {
  const { administer, follower, leader, ann, time, until } = await startReplicated(t)
  await time.advance(1000)
  const heal = follower.isolate()
  await administer('revokeCredentials', { target: ann.id })
  await time.advance(confirmedForMs)
  t.has(await follower.call(ann.key, 'readCluster'), { code: 'ok' })
  const params = { lock: 'a/1' }
  const calls = Promise.all([
    follower.begin(ann.key, 'acquireLock', { params, body: {} }),
    follower.begin(ann.key, 'readLock', { params }),
    follower.setRedisKey(ann.key, 'a/2'),
  ])
  heal()
  t.match(await until(calls), [{ code: 'unauthenticated' }, { code: 'unauthenticated' }, 'failed'])
  t.equal(leader.member.node?.replica?.table.held, 0)
})

t.test('without a quorum, calls still count under their own names, and operator actions are audited', async (t) => {
  const { follower, admin, ann, audited, time } = await startIdentityCluster(t)
  follower.isolate()
  await time.advance(confirmedForMs)
  const input = { params: { lock: 'a/1' }, body: { reason: 'stuck' } }
  t.has(await follower.acquire(ann.key, 'a/1'), { code: 'no_leader' })
  t.has(await follower.call(admin.key, 'breakLock', input), { code: 'no_leader' })
  t.has(await follower.call(ann.key, 'breakLock', input), { code: 'no_leader' }, 'ann may not break locks')
  for (const call of ['acquire', 'break'])
    t.same([...follower.service().metrics.meter(call).results], [['no_leader', 1]], call)
  t.match(audited, { length: 1, 0: { identity: 'admin', act: 'breakLock', outcome: 'no_leader' } })
})

t.test('an old access file revives no key, even at a node that was down during the migration', async (t) => {
  const { administer, follower, ann, file, time } = await startIdentityCluster(t)
  await follower.stop()
  await administer('replicateIdentities')
  await administer('removeCredentials', { target: ann.key })
  follower.start()
  await time.until(() => (follower.member.node?.replica ?? null) !== null, 'the node has loaded its state')
  t.has(await follower.acquire(ann.key, 'a/1'), { code: 'unauthenticated' })
  follower.service().authorizer.access?.update(file)
  t.has(await follower.acquire(ann.key, 'a/1'), { code: 'unauthenticated' })
})

t.test('a revocation ends the waits of the key within a second, and it can still release', async (t) => {
  const { administer, follower, leader, admin, ann, time } = await startReplicated(t)
  const { token } = await follower.acquire(ann.key, 'a/own')
  await leader.acquire(admin.key, 'a/1')
  let code = ''
  const body = { waitMs: 20_000 }
  void follower.begin(ann.key, 'acquireLock', { params: { lock: 'a/1' }, body }).then((ended) => (code = ended.code))
  await time.advance(500)
  await administer('revokeCredentials', { target: 'ann' })
  await time.advance(1000)
  t.equal(code, 'unauthenticated')
  t.has(await follower.call(ann.key, 'releaseLock', { params: { lock: 'a/own' }, body: { token } }), { code: 'ok' })
})

t.test('a node that learns of a revocation late does not end the waits that began since', async (t) => {
  const { administer, follower, leader, admin, ann, time } = await startReplicated(t)
  await follower.stop()
  const key = String((await administer('rotateKey', {}, 'ann'))['key'])
  await administer('revokeCredentials', { target: ann.id })
  await time.advance(2000)
  await leader.acquire(admin.key, 'a/1')
  const { session } = await leader.call(key, 'openSession', { body: {} })
  await leader.acquire(key, 'a/1', { session, waitMs: 20_000, pollMs: 0 })
  follower.start()
  await time.advance(4000)
  t.equal(leader.member.node?.replica?.table.waiting, 1)
})

t.test('concurrent changes at different nodes all take effect', async (t) => {
  const { administer, leader, follower, other, admin, until } = await startReplicated(t)
  const calls = [leader, follower, other, leader, follower, other].map((node, at) =>
    node.begin(admin.key, 'addKey', { params: { identity: `team${at}` }, body: { read: ['*'] } }),
  )
  const revisions = (await until(Promise.all(calls))).map(({ revision }) => revision)
  t.same(new Set(revisions), new Set([2, 3, 4, 5, 6, 7]))
  t.equal(Object.keys(Object((await administer('readIdentities'))['identities'])).length, 8)
})

for (const { count, surplusMax } of [
  { count: 1, surplusMax: 0 },
  { count: 3, surplusMax: 18 },
]) {
  t.test(`36 concurrent changes at ${count} of the nodes submit about one document each`, async (t) => {
    const { leader, follower, other, admin, until } = await startReplicated(t)
    const nodes = [follower, leader, other].slice(0, count)
    const captures = nodes.map(({ member }) =>
      t.capture(Object(member.node?.replica), 'call', member.node?.replica?.call),
    )
    const rotation = { params: { identity: 'ann' }, body: {} }
    const calls = Array.from({ length: 36 / count }, () =>
      nodes.map((node) => node.begin(admin.key, 'rotateKey', rotation)),
    )
    t.same(new Set((await until(Promise.all(calls.flat()))).map(({ code }) => code)), new Set(['ok']))
    const commands = captures.flatMap((captured) => captured().map(({ args }) => Object(args)[0].command.kind))
    const submitted = commands.filter((kind) => kind === 'setIdentities').length
    t.ok(submitted >= 36 && submitted <= 36 + surplusMax, `${submitted} documents`)
  })
}

t.test('without a quorum, queued changes fail together, and later ones succeed', async (t) => {
  const { follower, admin, time, until } = await startReplicated(t)
  await time.advance(1000)
  const heal = follower.isolate()
  const rotate = () => follower.begin(admin.key, 'rotateKey', { params: { identity: 'ann' }, body: {} })
  const from = time.now()
  t.match(await until(Promise.all([rotate(), rotate()])), [{ code: 'no_leader' }, { code: 'no_leader' }])
  t.ok(time.now() - from < 4000)
  heal()
  await time.until(() => follower.member.isReady, 'the node is back')
  t.has(await until(rotate()), { code: 'ok' })
})

t.test('of two administrators who revoke each other at once, one remains', async (t) => {
  const { administer, leader, follower, admin, time, until } = await startReplicated(t)
  const second = String((await administer('addKey', { administer: true }, 'second'))['key'])
  await time.advance(1000)
  const responses = await until(
    Promise.all([
      leader.begin(admin.key, 'revokeCredentials', { body: { target: 'second' } }),
      follower.begin(second, 'revokeCredentials', { body: { target: 'admin' } }),
    ]),
  )
  t.same(responses.map(({ code }) => code).sort(), ['ok', 'unauthenticated'])
})

t.test('no change locks out the caller or the last administrator', async (t) => {
  const { administer, leader, admin, now } = await startReplicated(t)
  const rejected = { code: 'invalid_request', detail: /no administrator would/ }
  t.match(await administer('revokeCredentials', { target: admin.id }), rejected)
  t.match(await administer('removeCredentials', { target: 'admin' }), rejected)
  t.match(await administer('setIdentity', { administer: false }, 'admin'), rejected)
  t.match(await administer('applyIdentities', { identities: {}, prune: true }), rejected)
  const expires = new Date(now() + day).toISOString()
  t.match(await administer('rotateKey', { expires, graceMs: 1000 }, 'admin'), { detail: /longer than a week/ })
  t.match(await administer('rotateKey', { graceMs: 60_000 }, 'admin'), { detail: /with another key/ })
  const next = String((await administer('rotateKey', {}, 'admin'))['key'])
  t.match(await administer('revokeCredentials', { target: admin.id }), { detail: /with another key/ })
  t.has(await leader.call(next, 'revokeCredentials', { body: { target: admin.id } }), { code: 'ok' })
})

t.test('an emergency key in the file administers until it expires, and is never replicated', async (t) => {
  const { leader, follower, file, admin, now, time } = await startIdentityCluster(t)
  const { key, ...hashed } = createKey()
  const emergencyKey = { ...hashed, expires: new Date(now() + 10_000).toISOString() }
  leader.service().authorizer.access?.update({ ...file, emergencyKey })
  t.has(await leader.call(key, 'replicateIdentities'), { code: 'ok' })
  t.has(await leader.call(key, 'rotateKey', { params: { identity: 'admin' }, body: {} }), { code: 'ok' })
  t.has(await leader.call(key, 'revokeCredentials', { body: { target: admin.id } }), { code: 'ok' })
  t.has(await follower.call(key, 'readIdentities'), { code: 'unauthenticated' })
  await time.advance(10_000)
  t.match(await leader.call(key, 'readIdentities'), { code: 'unauthenticated', detail: /expired/ })
  leader.service().authorizer.access?.update({ ...file, emergencyKey: { ...hashed, expires: '2031-01-01' } })
  t.match(await leader.call(key, 'readIdentities'), { code: 'unauthenticated', detail: /more than a day/ })
})

t.test('a node with --access report lets only a real administrator change the identities', async (t) => {
  const { leader, ann, administer } = await startIdentityCluster(t, { mode: 'report' })
  t.has(await leader.call(null, 'replicateIdentities'), { code: 'unauthenticated' })
  await administer('replicateIdentities')
  const input = { params: { identity: 'ann' }, body: { administer: true } }
  t.has(await leader.call(null, 'addKey', input), { code: 'unauthenticated' })
  t.has(await leader.call(ann.key, 'setIdentity', input), { code: 'forbidden' })
})

t.test('a rotated key has the lifetime of its predecessor, which ends after the grace period', async (t) => {
  const { administer, follower, now, time } = await startReplicated(t)
  const first = await administer('addKey', { hold: ['b/'], expires: new Date(now() + 90 * day).toISOString() }, 'bob')
  await time.advance(5000)
  const rotatedAt = now()
  const second = await administer('rotateKey', { graceMs: 2000 }, 'bob')
  t.equal(Date.parse(String(second['expires'])), rotatedAt + 90 * day)
  t.has(await follower.acquire(String(first['key']), 'b/1'), { code: 'ok' })
  await time.advance(2000)
  t.has(await follower.acquire(String(first['key']), 'b/2'), { code: 'unauthenticated' })
  t.match(await administer('addKey', {}, 'bob'), { expires: null, warnings: [/never expires/] })
  t.has(await administer('rotateKey', {}, 'constructor'), { code: 'not_found' })
  t.match(await administer('addKey', {}, 'bbo'), { detail: /needs a permission/ })
  t.match(await administer('setIdentity', { hold: ['b/'] }, 'bbo'), {
    consequences: { identities: [{ name: 'bbo', action: 'added' }] },
    warnings: [/new identity bbo has no key/],
  })
})

t.test('a policy keeps the keys, and cannot revive a key or delete an identity by accident', async (t) => {
  const { administer, follower, ann, file } = await startReplicated(t)
  const identities = { admin: { administer: true }, ann: { hold: ['c/'] } }
  t.has(await administer('applyIdentities', { identities, dryRun: true }), {
    revision: 1,
    changed: { identities: ['ann'] },
  })
  t.has(await follower.acquire(ann.key, 'c/1'), { code: 'forbidden' })
  t.has(await administer('applyIdentities', { identities }), { revision: 2 })
  t.has(await follower.acquire(ann.key, 'c/1'), { code: 'ok' })
  await administer('revokeCredentials', { target: ann.id })
  t.has(await administer('applyIdentities', { identities }), { code: 'ok', revision: 3 })
  t.match(await administer('applyIdentities', file), { detail: /could revive keys/ })
  t.has(await administer('applyIdentities', { ...file, revision: 1 }), { code: 'revision_stale', revision: 3 })
  t.match(await administer('applyIdentities', { identities: { admin: identities.admin } }), { detail: /lacks ann/ })
  t.match(await administer('applyIdentities', { identities: { ann: { hol: [] } } }), { detail: /ann.hol is unknown/ })
  for (const keys of ['/dev/zero', 'a/../../keys.json']) {
    const issuers = { k8s: { issuer: 'k8s', audience: 'holdfast', keys } }
    t.match(await administer('applyIdentities', { identities, issuers }), { detail: /relative path inside/ }, keys)
  }
})

t.test('the identities have a bounded size, and every key can be revoked when they are full', async (t) => {
  const { administer, file } = await startReplicated(t)
  const withKeys = (count: number) => {
    const keys = Array.from({ length: count }, () => withNewKey({}).entry.keys ?? []).flat()
    return { identities: { ...file.identities, many: { keys } }, revision: 1 }
  }
  t.match(await administer('applyIdentities', withKeys(2300)), { detail: /the limit is 250000/ })
  t.has(await administer('applyIdentities', withKeys(2200)), { code: 'ok' })
  t.has(await administer('revokeCredentials', { target: 'many' }), { code: 'ok' })
})

t.test('a change is audited with its caller and its effect, and no secret is logged or replicated', async (t) => {
  const { administer, leader, admin, audited } = await startReplicated(t)
  const { key, id } = await administer('addKey', { hold: ['b/'] }, 'bob')
  t.match(
    audited.findLast(({ act }) => act === 'changeIdentities'),
    {
      identity: 'admin',
      credential: admin.id,
      object: { revision: 2, identities: { bob: { hold: ['b/'], keys: [{ id }] } } },
    },
  )
  t.match(await administer('rotateKey', { note: `replaces ${String(key)}` }, 'bob'), { detail: /a whole access key/ })
  await administer('revokeCredentials', { target: key })
  await administer('revokeCredentials', { target: `eyJhbGci.eyJzdWIi.${String(key).slice(-64)}` })
  const written = JSON.stringify([audited, leader.member.node?.replica?.table.identities])
  t.notMatch(written, String(key).slice(-64))
})

t.test('the last use of a key is known at every node, for one log entry a minute', async (t) => {
  const { administer, follower, leader, ann, now, time } = await startIdentityCluster(t)
  const lastUse = async () => Date.parse(Object((await administer('readIdentities'))['lastUsed'])[ann.id])
  t.same(await lastUse(), NaN)
  const before = Number(leader.member.node?.replica?.appliedIndex)
  for (let second = 0; second < 100; second++) {
    await follower.call(ann.key, 'readCluster')
    await time.advance(1000)
  }
  const entries = Number(leader.member.node?.replica?.appliedIndex) - before
  t.ok(entries < 10, `${entries} entries`)
  await follower.stop()
  t.ok(now() - (await lastUse()) <= 70_000)
})

t.test('a flood of unknown keys shares its read rounds and writes nothing', async (t) => {
  const { follower, until } = await startReplicated(t)
  const core = follower.member.node?.replica?.core
  const step = t.capture(Object(core), 'step', core?.step)
  const calls = Array.from({ length: 500 }, () => follower.begin(createKey().key, 'readCluster'))
  t.same(new Set((await until(Promise.all(calls))).map(({ code }) => code)), new Set(['unauthenticated']))
  t.ok(step().filter(({ args }) => Object(args)[0].kind === 'read').length <= 2)
})
