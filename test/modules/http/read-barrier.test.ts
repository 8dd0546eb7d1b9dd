// A node that is ready can still lag behind the log. It draws no conclusion from what its lock table lacks until a read
// barrier has passed.
import assert from 'node:assert'
import t from 'tap'
import type { Test } from 'tap'
import { Access } from '../../../src/access/access.ts'
import { createKey } from '../../../src/access/access-keys.ts'
import { accessSettings } from '../../../src/base/config-source.ts'
import { asIndex, firstClusterVersion } from '../../../src/base/ids.ts'
import type { IdentitiesRecord } from '../../../src/lockfsm/state/identities.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../src/lockfsm/state/state.ts'
import { oldestServedVersion } from '../../../src/lockfsm/state/version.ts'
import type { UnstampedCommand } from '../../../src/node/commands/submission.ts'
import { Pacer } from '../../../src/node/host/pacer.ts'
import type { StoredIdentities } from '../../../src/node/stored-identities.ts'
import { Table } from '../lockfsm/table.ts'
import { ask, isProblem, post } from '../../support/http/calling.ts'
import type { Asked } from '../../support/http/calling.ts'
import { serveReplica, startOneMember } from '../../support/http/one-member.ts'

const { key, ...hashed } = createKey()
const { key: rootKey, ...rootHashed } = createKey()
const identities = {
  ann: { hold: ['a'], read: ['a*'], keys: [hashed] },
  root: { administer: true, keys: [rootHashed] },
}

/**
 * A ready node at the oldest served version. `catchUp` is what a read barrier applies; null if there is no quorum.
 * `whileQueued` runs between the arrival of a list and its turn, and `status` is what the member reports.
 * With `hasUnapplied`, the node knows of committed entries that it has not applied.
 */
async function serveLagging(t: Test, { isGuarded = false, failsClosed = false, hasUnapplied = false } = {}) {
  const lock = { ...createState(defaultLimits), version: oldestServedVersion, requiresAccess: isGuarded }
  const commands: UnstampedCommand[] = []
  const cluster = {
    catchUp: {} as Partial<LockState> | null,
    barriers: 0,
    whileQueued: () => {},
    status: (): object => ({}),
  }
  const stored = {
    current: null as IdentitiesRecord | null,
    next: null as IdentitiesRecord | null,
    isProvisional: false,
  }
  const longReads = new Pacer(
    {
      now: () => 0,
      setTimer: () => assert.fail('this pacer never pauses'),
      defer: (resume) =>
        void setImmediate(() => {
          cluster.whileQueued()
          resume()
        }),
    },
    { share: 1, sliceMs: 0, stepsMax: 1 },
  )
  const access = new Access('require', { identities, issuers: {} }, { directory: '.', now: Date.now, report: () => {} })
  const app = await serveReplica(
    {
      table: lock,
      ...(hasUnapplied && { appliedIndex: asIndex(0) }),
      identities: stored as StoredIdentities,
      longReads,
      backups: { begin: () => 'busy' } as never,
      statuses: {
        collect: (done: (all: unknown) => void) =>
          setImmediate(() => done(new Map([['n1', { lags: [], ...cluster.status() }]]))),
      } as never,
      read: (request) => {
        cluster.barriers++
        Object.assign(lock, cluster.catchUp)
        setImmediate(() => (cluster.catchUp === null ? request.noLeader() : request.ready()))
      },
      call: (request) => {
        commands.push(request.command)
        request.respond({ kind: 'outcome', index: 1 as never, result: { kind: 'done' } })
        return () => {}
      },
    },
    undefined,
    isGuarded ? { access } : { failsClosed },
  )
  t.teardown(() => app.close())
  return { app, lock, commands, cluster, stored }
}

const commandCalls: readonly Asked[] = [
  { method: 'POST', url: '/v1/locks/a/acquire', body: {} },
  { method: 'POST', url: '/v1/locks/a/renew', body: { token: 1 } },
  { method: 'POST', url: '/v1/locks/a/release', body: { token: 1, outcome: 'failed' } },
  { method: 'POST', url: '/v1/sessions', body: {} },
  { method: 'DELETE', url: '/v1/sessions/s-1?force=true' },
]

t.test(
  'a command is rejected only if the cluster is below the oldest served version after a read barrier',
  async (t) => {
    const { app, lock, commands, cluster } = await serveLagging(t)
    for (const call of commandCalls) {
      lock.version = firstClusterVersion
      cluster.catchUp = null
      isProblem(t, await ask(app, call), 'no_leader')
      cluster.catchUp = {}
      isProblem(t, await ask(app, call), 'no_leader', { detail: /nothing was done.*is setting its version/ })
      t.same(commands, [])
      cluster.catchUp = { version: oldestServedVersion }
      await ask(app, call)
      t.equal(commands.splice(0).length, 1, call.url)
    }
    cluster.barriers = 0
    for (const call of commandCalls) await ask(app, call)
    t.equal(cluster.barriers, 0, 'a node that has the version needs no barrier')
  },
)

t.test('an anonymous holder can renew at a node that has not applied its grant yet', async (t) => {
  const { app, commands, cluster } = await serveLagging(t, { isGuarded: true })
  const leader = new Table()
  const { token } = leader.hold({ lock: 'a' })
  const renew = () => post(app, '/v1/locks/a/renew', { token })
  isProblem(t, await renew(), 'unauthenticated')
  cluster.catchUp = { held: 1, locks: leader.state.locks }
  await renew()
  t.match(commands, [{ kind: 'renewGrant' }])
})

t.test(
  'a lagging node without an access file serves no call before it knows whether its cluster is open',
  async (t) => {
    const { app, commands, cluster } = await serveLagging(t, { failsClosed: true })
    const release = () => post(app, '/v1/locks/a/release', { token: 1 })
    cluster.catchUp = null
    isProblem(t, await release(), 'no_leader')
    t.equal((await ask(app, { method: 'GET', url: '/v1/locks?consistency=stale' })).status, 200, 'this needs no quorum')
    cluster.catchUp = { requiresAccess: true }
    isProblem(t, await release(), 'no_leader', { detail: /has no access file/ })
    t.same(commands, [])
  },
)

const staleLists = ['locks', 'sessions', 'jobs', 'partitions', 'deadlocks'].map((list): Asked => ({
  method: 'GET',
  url: `/v1/${list}?consistency=stale`,
  headers: { authorization: `Bearer ${key}` },
}))

t.test('a stale list is not served if the node learns that it is closed while the list is queued', async (t) => {
  const { app, lock, cluster } = await serveLagging(t, { failsClosed: true })
  cluster.whileQueued = () => void (lock.requiresAccess = true)
  for (const list of staleLists) {
    lock.requiresAccess = false
    isProblem(t, await ask(app, list), 'no_leader', { detail: /has no access file/ })
  }
})

const revisionWith = (kept: object) =>
  ({ revision: 1, document: JSON.stringify({ identities: kept, issuers: {} }) }) as IdentitiesRecord
const staleLocks = { ...staleLists[0], url: '/v1/locks?consistency=stale&prefix=a' } as Asked

t.test('a stale list is not served if the node learns of a revocation while the list is queued', async (t) => {
  const { app, cluster, stored } = await serveLagging(t, { isGuarded: true })
  t.equal((await ask(app, staleLocks)).status, 200)
  cluster.whileQueued = () => void (stored.current = revisionWith({}))
  cluster.catchUp = null
  isProblem(t, await ask(app, staleLocks), 'unauthenticated')
})

t.test('a stale list waits for a read barrier if a change of its identity arrives while it is queued', async (t) => {
  const { app, cluster, stored } = await serveLagging(t, { isGuarded: true })
  cluster.whileQueued = () => void (stored.next ??= revisionWith({}))
  cluster.catchUp = null
  isProblem(t, await ask(app, staleLocks), 'no_leader')
})

t.test('a stale list is not served if its caller loses the permission while the list is queued', async (t) => {
  const { app, cluster, stored } = await serveLagging(t, { isGuarded: true })
  cluster.whileQueued = () => void (stored.current ??= revisionWith({ ann: { read: ['b'], keys: [hashed] } }))
  isProblem(t, await ask(app, staleLocks), 'forbidden')
})

t.test('a stale list keeps its queue position if another identity changes, and needs no quorum', async (t) => {
  const { app, cluster, stored } = await serveLagging(t, { isGuarded: true })
  let turns = 0
  cluster.whileQueued = () => {
    turns++
    stored.current ??= revisionWith({ ...identities, bob: { hold: ['b'] } })
  }
  cluster.catchUp = null
  t.match(await ask(app, staleLocks), { status: 200, body: { locks: [] } })
  t.equal(turns, 1)
})

t.test('a stale backup needs a read barrier while a committed entry may still deny its caller', async (t) => {
  for (const kind of [{ isGuarded: true }, { failsClosed: true }]) {
    const { app, cluster } = await serveLagging(t, { hasUnapplied: true, ...kind })
    const headers = { authorization: `Bearer ${rootKey}` }
    const backUp = () => ask(app, { method: 'GET', url: '/v1/backup?consistency=stale', headers })
    cluster.catchUp = null
    isProblem(t, await backUp(), 'no_leader')
    cluster.catchUp = {}
    isProblem(t, await backUp(), 'overloaded', { detail: /already sending a backup/ })
  }
})

t.test('a stale list needs no quorum, because it shows only the entries that are applied', async (t) => {
  const { app, cluster } = await serveLagging(t, { isGuarded: true, hasUnapplied: true })
  cluster.catchUp = null
  t.equal((await ask(app, staleLocks)).status, 200)
})

t.test('a lagging node without an access file hides the configuration errors of enforcing peers', async (t) => {
  const { app, lock, cluster } = await serveLagging(t, { failsClosed: true })
  const details = () => ask(app, { method: 'GET', url: '/v1/cluster?details=true' })
  const reportAs = (mode: string) => ({
    certificates: [],
    sharedSettings: accessSettings({ mode, digest: null }),
    configErrors: [{ source: 'access_file', detail: 'the identity bob has no keys' }],
  })
  cluster.status = () => reportAs('open')
  t.match(JSON.stringify((await details()).body), 'bob', 'an open cluster shows the cause')
  cluster.status = () => reportAs('require')
  t.match((await details()).body, { members: [{ configErrors: [{ detail: /log has the cause/ }] }] })
  cluster.status = () => {
    lock.requiresAccess = true
    return reportAs('require')
  }
  isProblem(t, await details(), 'no_leader', { detail: /has no access file/ })
})

t.test('in an open cluster only the first call waits for that barrier', async (t) => {
  const { app, commands, cluster } = await serveLagging(t, { failsClosed: true })
  for (const token of [1, 2]) await post(app, '/v1/locks/a/release', { token })
  t.same([commands.length, cluster.barriers], [2, 1])
})

t.test('a checkpoint keeps the record that the cluster enforces permissions', async (t) => {
  const table = new Table()
  table.send({ kind: 'requireAccess' })
  table.reload()
  t.ok(table.state.requiresAccess)
})

t.test('a membership change is retryable until a new cluster has its first version', async (t) => {
  await using member = await startOneMember()
  Object.assign(member.node.replica?.table ?? {}, { version: 1 })
  member.node.peerVersions.due = () => null
  isProblem(t, await post(member.app, '/v1/cluster/members/n2/remove', {}), 'no_leader')
})
