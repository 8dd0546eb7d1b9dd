// A stopped cluster must leave no handle that keeps the process alive, and no call that hangs.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { built } from '../../support/checkout.ts'
import { TestCluster } from '../../../src/testing/index.ts'

const kit = built('src/testing/index.js')

for (const time of ['real', 'virtual'] as const) {
  t.test(`${time} time: a process ends by itself once its cluster is stopped`, async (t) => {
    const script = `
      import { TestCluster } from ${JSON.stringify(kit)}
      const cluster = await TestCluster.start({ time: '${time}' })
      const client = cluster.client()
      await client.acquire('held')
      await client.session()
      client.acquire('held').catch(({ code }) => console.log('waiting:', code))
      cluster.sleep(3_600_000)
      await fetch(cluster.endpoints[1] + '/healthz')
      cluster.partition([client])
      await cluster.pauseHolder('held')
      await cluster.stop()
      await cluster.stop()
      console.log('stopped')
    `
    const child = spawnSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' })
    t.equal(child.stderr, '')
    t.equal(child.status, 0)
    t.match(child.stdout, /waiting: closed/)
    t.match(child.stdout, /stopped/)
  })
}

t.test('after stop() the endpoints are closed', async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  const [endpoint = ''] = cluster.endpoints
  t.equal((await fetch(`${endpoint}/healthz`)).status, 200)
  await cluster.stop()
  await t.rejects(fetch(`${endpoint}/healthz`))
})

t.test('a stopped cluster rejects all calls at once', async (t) => {
  const cluster = await TestCluster.start({ nodes: 1 })
  const client = cluster.client()
  const lock = await client.acquire('held')
  await cluster.stop()
  const stopped = { message: 'this cluster was stopped' }
  t.throws(() => cluster.client(), stopped)
  t.throws(() => cluster.partition(['n1']), stopped)
  await t.rejects(cluster.failover(), stopped)
  await t.rejects(cluster.loseLock(lock), stopped)
  await t.rejects(async () => void (await cluster.pauseHolder('held')), stopped)
  await t.rejects(client.acquire('held'), { code: 'closed' })
})

t.test('a single-node cluster rejects a handover at once', async (t) => {
  await using cluster = await TestCluster.start({ nodes: 1 })
  await t.rejects(cluster.failover({ how: 'handover' }), {
    message: /cannot transfer leadership in a single-node cluster/,
  })
  await cluster.failover()
  await (await cluster.client().acquire('after a crash')).release()
})
