// Tests that every signal which the client gives to work reads the clock, and is still a native signal.
import t from 'tap'
import { setTimeout } from 'node:timers/promises'
import type { LockClient } from '../../../../src/client/index.ts'
import { createLiveController } from '../../../../src/client/leases/live-signal.ts'
import { TestCluster } from '../../../../src/testing/index.ts'

const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
t.teardown(() => cluster.stop())

type Work = (held: { readonly signal: AbortSignal }) => Promise<void>

const onError = (): void => {}
const forms: Record<string, (client: LockClient, name: string, work: Work) => unknown> = {
  acquire: (client, name, work) => client.acquire(name).then(work),
  withLock: (client, name, work) => client.withLock(name, work),
  withLocks: (client, name, work) => client.withLocks([name, `${name}/other`], work),
  session: async (client, name, work) => {
    const session = await client.session()
    await session.acquire(name)
    await work(session)
  },
  'session.withLock': async (client, name, work) => (await client.session()).withLock(name, work),
  once: (client, name, work) => client.once(name, 'only', work),
  schedule: (client, name, work) => client.schedule(name, '@yearly', work, { catchUpMs: 86_400_000, onError }),
  lead: (client, name, work) => client.lead(name, work, { onError }),
  elect: (client, name, work) => client.elect(name, { onElected: work }),
  partitions: (client, name, work) => client.partitions(name, 1, work, { onError }),
}

const reads: Record<string, (signal: AbortSignal) => boolean> = {
  aborted: (signal) => signal.aborted,
  reason: (signal) => signal.reason?.code === 'lock_lost',
  throwIfAborted(signal) {
    try {
      signal.throwIfAborted()
      return false
    } catch {
      return true
    }
  },
}

for (const [form, start] of Object.entries(forms))
  t.test(`the signal of ${form} is aborted after a pause, before any timer has fired`, async (t) => {
    for (const [member, isAborted] of Object.entries(reads)) {
      const name = `${form}-${member}`
      const client = cluster.client({ ttlMs: 1000 })
      const signal = await cluster.until(
        new Promise<AbortSignal>((resolve) => start(client, name, (held) => new Promise(() => resolve(held.signal)))),
      )
      await cluster.pauseHolder(form === 'partitions' ? `${name}/partitions/0` : name)
      t.equal(isAborted(signal), false)
      await cluster.advance(1000)
      t.equal(isAborted(signal), true, member)
      cluster.crash(client)
    }
  })

t.test('such a signal works wherever a native one does', async (t) => {
  const controller = createLiveController({ remainingMs: () => 1 })
  const { signal } = controller
  t.equal(Object.getPrototypeOf(signal).constructor.name, 'AbortSignal')
  const combined = AbortSignal.any([signal])
  const waits = [setTimeout(600_000, null, { signal }), fetch(`${cluster.endpoints[0]}/healthz`, { signal })]
  controller.abort()
  t.equal(combined.aborted, true)
  await Promise.all(waits.map((wait) => t.rejects(wait, { name: 'AbortError' })))
})
