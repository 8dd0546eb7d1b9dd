// Tests that text which another caller wrote cannot add a line to the application's log, or control its terminal.
import t from 'tap'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

const text = 'see\nCRITICAL\u001b[2J\u009b2J\u0085\u2028\u202e'
const escaped = { message: /^[ -~]*CRITICAL[ -~]*$/ }
const operator = cluster.client({ owner: text })
const client = cluster.client({ ttlMs: 3000 })

t.test("the reason for a revocation is escaped in the holder's error, and unchanged in its details", async (t) => {
  const lock = await client.acquire('revoked')
  await operator.revoke('revoked', { reason: text })
  await cluster.advance(1500)
  t.match(lock.signal.reason, escaped)
  t.equal(lock.signal.reason.details.reason, text)
  await lock.release()
})

t.test("a reason is escaped in a node's description of a rejection", async (t) => {
  const { token } = await client.acquire('broken')
  await operator.break('broken', { reason: text })
  await t.rejects(client.adopt('broken', token), { code: 'token_stale', ...escaped })
})

t.test('the owner of a held lock is escaped', async (t) => {
  await operator.acquire('held')
  await t.rejects(client.acquire('held', { waitMs: 0 }), escaped)
})

t.test('the owner and the reason of a pause are escaped in errors and in onTrouble', async (t) => {
  const troubles: unknown[] = []
  const waiter = cluster.client({ onTrouble: (trouble) => troubles.push(trouble) })
  await operator.pause('paused', { reason: text })
  await t.rejects(cluster.until(waiter.acquire('paused', { waitMs: 55_000 })), escaped)
  t.match(troubles, [{ kind: 'paused', ...escaped }])
})
