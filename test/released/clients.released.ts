// Installed clients and scripts go on when the cluster is upgraded before them, and also when it is upgraded after them.
import t from 'tap'
import type { Test } from 'tap'
import type * as Client from '../../src/client/index.ts'
import { call, lockUrl, tokenIn } from '../support/processes/http-client.ts'
import type { Build } from './builds.ts'
import { present, released } from './builds.ts'
import { MixedCluster } from './mixed-cluster.ts'
import { useClient, useCommandLine } from './use-client.ts'

/** What a newer program shares, an older one finds held. */
async function meetReaders(t: Test, user: Build, [url = '']: readonly string[]): Promise<void> {
  const reads = { body: { mode: 'shared', ttlMs: 60_000 } }
  const tokens = [1, 2].map(async () => tokenIn(await call(lockUrl(url, 'read', 'acquire'), reads)))
  const { LockClient, isHoldfastError }: typeof Client = await import(user.client)
  await using client = new LockClient({ endpoints: [url] })
  t.equal(await client.tryAcquire('read'), null)
  const refused = await client.acquire('read', { waitMs: 100 }).catch((error: unknown) => error)
  t.ok(isHoldfastError(refused) && refused.code === 'wait_timeout', String(refused))
  const writer = client.acquire('read')
  for (const token of tokens) await call(lockUrl(url, 'read', 'release'), { body: { token: await token } })
  await (await writer).release()
}

/** What only a newer cluster can do is refused, and nothing is done. */
async function askForMore(t: Test, user: Build, endpoints: readonly string[]): Promise<void> {
  const { LockClient }: typeof Client = await import(user.client)
  await using client = new LockClient({ endpoints })
  await t.rejects(client.acquire('read', { mode: 'shared' }), { code: 'invalid_request', message: /mode/ })
  await t.rejects(client.acquire('read', { limit: 3 }), { code: 'invalid_request', message: /limit/ })
  await t.rejects(client.acquire('read', { maxHoldMs: 5_000 }), { code: 'invalid_request', message: /maxHoldMs/ })
  await t.rejects(client.acquire('read', { lockDelayMs: 5_000 }), { code: 'invalid_request', message: /lockDelayMs/ })
  await t.rejects(client.acquireAll(['read', 'more']), { code: 'invalid_request', message: /cluster version 4/ })
  await t.rejects(client.break('read'), { code: 'not_found' })
  await (await client.acquire('read', { waitMs: 0 })).release()
}

for (const [user, nodes] of [
  [released, present],
  [present, released],
] as const) {
  t.test(`client and command line of ${user.name} work with nodes of ${nodes.name}`, async (t) => {
    const { endpoints } = await MixedCluster.start(t, nodes)
    await useClient(t, user, endpoints)
    await useCommandLine(t, user, endpoints)
    await (nodes === present ? meetReaders : askForMore)(t, user, endpoints)
  })
}
