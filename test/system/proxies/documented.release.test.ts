// Tests the configurations in docs/operations/proxies.md with real nginx and HAProxy in front of three nodes.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { NodeStatus } from '../../../src/cli/output/node-status.ts'
import { environmentFor, holdfast, start } from '../../support/processes/command-line.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'
import { call, lockUrl } from '../../support/processes/http-client.ts'
import { stableLeader, until } from '../../support/processes/process-cluster.ts'
import { sendRequest, startProxy } from '../../support/proxies/proxy.ts'
import { startTlsCluster } from '../../support/tls/tls-cluster.ts'
import { checkNotices } from './notices.ts'
import { checkVerification } from './verification.ts'

const { cluster, upstream } = await startTlsCluster(t, 3)
const [node = cluster.node('n1')] = cluster.nodes

t.jobs = 2
for (const name of ['nginx', 'haproxy'] as const) {
  t.test(
    `with the documented ${name} configuration, everything works as it does without a proxy`,
    { buffered: true },
    async (t) => {
      const proxy = await startProxy(t, name, upstream)
      const lock = `${name}/a b/%2F`
      const environment = proxy.variables

      const upgrade = { connection: 'Upgrade', upgrade: 'holdfast-calls' }
      t.equal((await sendRequest(proxy, { path: '/v1/calls', headers: upgrade })).status, 101)

      const watch = start(t, ['watch', '--events', lock], environment)
      await watch.waitForOutput('synced')

      const notices = await checkNotices(t, proxy)

      const stop = join(temporaryDirectory(t), 'stop')
      const script = `echo first; while [ ! -e ${stop} ]; do sleep 0.5; done`
      const first = start(t, ['run', lock, '--', 'sh', '-c', script], environment)
      await first.waitForOutput('first')
      await watch.waitForOutput('granted')
      const path = `/v1/locks/${encodeURIComponent(lock)}`
      t.match(JSON.parse((await sendRequest(proxy, { path })).text), { lock, holders: { length: 1 } })
      const next = holdfast(t, ['run', '--wait', '5m', lock, '--', 'echo', 'second'], environment)
      await until('it waits', async () => {
        const { body } = await call(`${node.url}${path}`, { method: 'GET' })
        return body['queueLength'] === 1
      })
      // Wait for longer than the proxies' default timeout.
      const body = { waitMs: 62_000 }
      t.equal((await sendRequest(proxy, { path: `${path}/acquire`, body })).status, 423)
      await notices.heartbeat()
      t.notOk(notices.response.closed, 'the notice stream has lasted as long')
      writeFileSync(stop, '')
      t.match(await first.ended, { code: 0, err: '' })
      t.match(await next, { code: 0, out: 'second\n', err: '' })
      await watch.waitForOutput(/released[^]*released/)
      watch.signal('SIGINT')
      t.same((await watch.ended).out.match(/reset|synced/g), ['reset', 'synced'], 'one stream has brought all events')
      t.equal((await call(lockUrl(node.url, lock, 'acquire'), { body: {} })).status, 200)
    },
  )
}

t.test('HAProxy sends a key only to a node whose certificate it has verified', (t) => checkVerification(t, 'haproxy'))

t.test('the operator commands reach every node through the path prefix', { buffered: true }, async (t) => {
  const own = await startTlsCluster(t, 3, stableLeader)
  const proxy = await startProxy(t, 'nginx', own.upstream)
  const run = (...args: string[]) => holdfast(t, args, { ...environmentFor(proxy.url), ...proxy.variables })
  const survey = async (): Promise<readonly string[]> => {
    const { nodes }: { nodes: NodeStatus[] } = JSON.parse((await run('status', '--json')).out)
    return nodes.map((each) => (each.kind === 'answered' ? each.url : each.why))
  }
  t.same(await survey(), [proxy.url, proxy.url, proxy.url])
  for (const command of ['members', 'can-stop n2', 'acquire a/b --ttl 10m', 'show a/b', 'ls', 'whoami', 'jobs'])
    t.match(await run(...command.split(' ')), { code: 0 }, command)

  const [follower = own.cluster.node('n1')] = await own.cluster.followers()
  await follower.kill()
  await until('the node is reported as down', async () => (await survey()).includes('down'))
  t.same(await survey(), [proxy.url, proxy.url, 'down'])
  t.match(await run('members', 'remove', follower.id), { code: 0, out: /removed/ })
})
