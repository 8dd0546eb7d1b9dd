// Tests that the lock of work that still runs is never released, for each kind of work.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import type { LockClient } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { gate } from '../../../support/client/client-world.ts'

type Work = (held: { readonly signal: AbortSignal }) => Promise<void>

const lock = 'orders/partitions/0'
const onError = (): void => {}
const uses: Record<string, (client: LockClient, work: Work) => unknown> = {
  'a lock': (client, work) => client.withLock(lock, work).catch(onError),
  leadership: (client, work) => client.lead(lock, work, { onError }),
  'a run': (client, work) => client.schedule(lock, '59 23 * * *', work, { onError, drainMs: 0 }),
  'a partition': (client, work) => client.partitions('orders', 1, work, { onError }),
}

/** Starts work that ignores its signal, and lasts until `finish` is called. */
async function startWork(t: Test, use: (client: LockClient, work: Work) => unknown) {
  const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
  const finished = gate()
  t.teardown(async () => {
    finished.open()
    await cluster.stop()
  })
  const emitted = t.capture(process, 'emitWarning')
  const warnings = () => emitted().map(({ args }) => String(args[0]))
  cluster.setDate('2026-12-24T23:58:59Z')
  const client = cluster.client({ ttlMs: 6000, timeoutMs: 1000, onTrouble: onError })
  const started = new Promise<AbortSignal>((resolve) =>
    use(client, ({ signal }) => {
      resolve(signal)
      return finished.opened
    }),
  )
  const signal = await cluster.until(started)
  const observer = cluster.client()
  const tokens = async () => (await observer.inspect(lock)).holders.map(({ token }) => token)
  const [token = 0] = await tokens()
  const isHeld = async () => (await tokens()).includes(token)
  return { cluster, client, signal, warnings, isHeld, finish: () => finished.open() }
}

for (const [name, use] of Object.entries(uses)) {
  t.test(`a close that gives up leaves ${name} to expire, and says so`, async (t) => {
    const { cluster, client, warnings, isHeld } = await startWork(t, use)
    const { unconfirmed } = await cluster.until(client.close({ timeoutMs: 1000 }))
    await cluster.advance(1000)
    t.ok(await isHeld())
    t.equal(unconfirmed.length, 1)
    t.match(warnings(), [/lock orders\/partitions\/0 is left to expire, because its work .* timeoutMs/])
    await cluster.advance(6000)
    t.notOk(await isHeld())
  })

  t.test(`a close with a longer timeout renews ${name} until the work ends, and then releases it`, async (t) => {
    const { cluster, client, warnings, isHeld, finish } = await startWork(t, use)
    const closing = client.close({ timeoutMs: 60_000 })
    await cluster.advance(10_000)
    t.ok(await isHeld())
    finish()
    t.same(await cluster.until(closing), { unconfirmed: [] })
    t.notOk(await isHeld())
    t.notMatch(warnings().join(), /left to expire/)
  })

  t.test(`after its loss in an outage, ${name} is released only when the work has ended`, async (t) => {
    const { cluster, client, signal, isHeld, finish } = await startWork(t, use)
    const outage = cluster.partition([client])
    await cluster.until(once(signal, 'abort'))
    void outage.heal()
    await cluster.advance(50)
    t.ok(await isHeld())
    finish()
    await cluster.advance(50)
    t.notOk(await isHeld())
  })
}
