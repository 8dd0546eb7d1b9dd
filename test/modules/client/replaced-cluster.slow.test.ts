// A cluster is replaced by an empty one, which issues the same tokens and session IDs again. No call of a holder from
// before may affect the new holders. The clients use real connections, and TTLs so long that no renewal notices first.
import t from 'tap'
import type { Test } from 'tap'
import { processEnvironment } from '../../../src/client/environment.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import { sameThreadLeaseManager } from '../../../src/client/leases/renewal/same-thread-renewal.ts'
import { startReplacedCluster } from '../../support/client/replaced-cluster.ts'
import { eventually, get } from '../../support/http/calling.ts'

/** Each client would take longer to start a renewal thread than to run its test. */
function connect(t: Test, url: string): LockClient {
  const options = { endpoints: [url], followLeader: false, ttlMs: 600_000, timeoutMs: 60_000, onTrouble: () => {} }
  const environment = processEnvironment(options)
  const deps = { environment, exit: () => {}, kill: () => {} }
  const client = new LockClient(options, {
    ...environment,
    createLeaseManager: (renewal) => sameThreadLeaseManager(renewal, deps),
  })
  t.teardown(() => client.close({ timeoutMs: 100 }))
  return client
}

/** Takes one grant of each kind. */
async function holdAll(client: LockClient, prefix: string) {
  const session = await client.session()
  await session.acquire(`${prefix}/in-session`)
  return {
    session,
    plain: await client.acquire(`${prefix}/plain`),
    run: await client.acquire(`${prefix}/run`, { once: 'today' }),
    group: await client.acquireAll([`${prefix}/first`, `${prefix}/second`]),
  }
}

type Held = Awaited<ReturnType<typeof holdAll>>

const calls: Readonly<Record<string, [call: (held: Held, client: LockClient) => Promise<unknown>, ending: RegExp]>> = {
  release: [({ plain }) => plain.release(), /^lock release\/plain is no longer held: .* another cluster/],
  downgrade: [({ plain }) => plain.downgrade(), /another cluster/],
  'release of a multi-lock': [({ group }) => group.release(), /another cluster/],
  'close of a session': [({ session }) => session.close(), /^resolved$/],
  'acquire in a session': [({ session }) => session.acquire('more'), /has ended/],
  'revocation by token': [({ plain }, client) => client.revoke(plain.name, { token: plain.token }), /^wrong_cluster/],
}

t.test(
  'calls about old grants have no effect in the new cluster, where their clients still acquire locks',
  async (t) => {
    const { url, currentUrl, current, replace } = await startReplacedCluster(t)
    const rival = connect(t, currentUrl)
    const cases = []
    // Each call has its own client, and is the first one with which that client reaches the new cluster.
    for (const [name, [call, ending]] of Object.entries(calls)) {
      const client = connect(t, url)
      const [old, held] = await Promise.all([holdAll(client, name), holdAll(rival, name)])
      t.same([old.plain.token, old.session.id], [held.plain.token, held.session.id])
      cases.push({ name, call, ending, client, old })
    }
    const holders = async () =>
      JSON.stringify((await get(current, '/v1/locks')).body['locks'], ['lock', 'holders', 'token', 'mode', 'revoked'])
    const before = await holders()
    replace()
    for (const { name, call, ending, client, old } of cases) {
      const result = await call(old, client).then(
        () => 'resolved',
        (error: Error) => error.message,
      )
      t.match(result, ending, name)
      t.match(old.run.signal.reason, { code: 'lock_lost' })
      await t.rejects(old.run.release({ outcome: 'done' }), { code: 'lock_lost' }, 'a late completion')
      t.equal(await holders(), before, name)
      await client.withLock('new', () => {})
    }
  },
)

t.test('a request that waits while the cluster is replaced is granted by the new one', async (t) => {
  const { url, currentUrl, former, current, replace } = await startReplacedCluster(t)
  const client = connect(t, url)
  const rival = connect(t, currentUrl)
  await client.acquire('x')
  const held = await rival.acquire('x')
  // This session gets the ID of the one in which the longer request waits.
  const foreignSession = await rival.session()
  const waiting = [client.acquire('x', { waitMs: 200_000 }), client.acquire('x', { waitMs: Infinity })]
  const queued = (app: typeof former) =>
    eventually(async () => ((await get(app, '/v1/locks/x')).body['queueLength'] === 2 ? true : null))
  await queued(former)
  replace()
  await queued(current)
  t.match((await get(current, `/v1/sessions/${foreignSession.id}`)).body, { waits: { length: 0 } })
  await held.release()
  await Promise.all(waiting.map(async (lock) => (await lock).release()))
})
