// Runs the manual's code for work that is told to stop during a child process, or during a call that must finish.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import type { Work } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { withSettings } from '../../search/drill/recipes.ts'
import { gate } from '../../support/client/client-world.ts'
import { root } from '../../support/checkout.ts'
import { printedCode } from '../../support/docs/printed.ts'
import { environmentFor, exitOf } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

/** After SIGTERM, this child keeps running until the file `may-exit` exists. It also ends with its directory. */
const slowRelay = `#!/bin/sh
trap 'echo stopping; is_stopping=yes' TERM
echo started
while [ -e relay ] && ! { [ "$is_stopping" ] && [ -e may-exit ]; }; do sleep 0.05; done
echo exited
`

async function startCluster(t: Test): Promise<TestCluster> {
  const cluster = await TestCluster.start({ nodes: 1 })
  t.teardown(() => cluster.stop())
  return cluster
}

/** Prepares replicas of the printed leader. They and their children append to one log, which is therefore in order. */
async function deployLeader(t: Test, relay: string | null) {
  const cluster = await startCluster(t)
  const cwd = temporaryDirectory(t)
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(root, join(cwd, 'node_modules/holdfast'))
  if (relay !== null) writeFileSync(join(cwd, 'relay'), relay, { mode: 0o755 })
  const place = { page: 'docs/guides/leader-election.md', heading: 'Run a child process', language: 'javascript' }
  const settings = { "'relay', runRelay": "'relay', (held) => runRelay(held).finally(() => console.log('returned'))" }
  writeFileSync(join(cwd, 'replica.mjs'), withSettings(printedCode(place), settings))
  const output = openSync(join(cwd, 'log'), 'a')
  t.teardown(() => closeSync(output))
  const env = environmentFor(cluster.endpoints.join())

  return {
    client: cluster.client(),
    log: () => readFileSync(join(cwd, 'log'), 'utf8').trim(),
    allowExit: () => writeFileSync(join(cwd, 'may-exit'), ''),
    startReplica() {
      const replica = spawnForTest(process.execPath, ['replica.mjs'], { cwd, env, stdio: ['ignore', output, output] })
      t.teardown(() => replica.kill('SIGKILL'))
      return replica
    },
  }
}

t.test("at a deployment, the next leader's child starts only after the previous child has exited", async (t) => {
  const { client, log, allowExit, startReplica } = await deployLeader(t, slowRelay)
  const leader = startReplica()
  await until('the first child runs', async () => log() === 'started')
  const successor = startReplica()
  await until('the successor stands by', async () => (await client.inspect('relay')).queueLength === 1)

  leader.kill('SIGTERM')
  await until('the first child is stopping', async () => log().includes('stopping'))
  allowExit()
  t.match(await exitOf(leader), { code: 0 })
  await until('the second child runs', async () => log().lastIndexOf('started') > 0)
  successor.kill('SIGINT')
  t.match(await exitOf(successor), { code: 0 })

  const term = ['started', 'stopping', 'exited', 'returned']
  t.same(log().split('\n'), [...term, ...term])
})

for (const { what, relay, report } of [
  { what: 'is missing', relay: null, report: 'spawn ./relay ENOENT' },
  { what: 'fails', relay: '#!/bin/sh\nexit 3\n', report: 'relay ended with 3' },
  { what: 'is killed', relay: '#!/bin/sh\nkill -KILL $$\n', report: 'relay ended with SIGKILL' },
])
  t.test(`a leader whose child ${what} reports that, and campaigns again`, async (t) => {
    const { log, startReplica } = await deployLeader(t, relay)
    startReplica()
    await until('the leader has tried twice', async () => log().split('returned').length > 2)
    t.match(log(), report)
  })

t.test('a token refresh that is in flight at a shutdown stores its result under the lock', async (t) => {
  const cluster = await startCluster(t)
  const mayRespond = gate()
  const server = createServer((_request, response) => void mayRespond.opened.then(() => response.end('"rotated"')))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  const saved: unknown[] = []
  const place = {
    page: 'docs/guides/lock-scope.md',
    heading: 'Cancel only what is safe to abandon',
    language: 'javascript',
  }
  const refresh: Work<void> = runInNewContext(`(${printedCode(place)})`, {
    fetch,
    AbortSignal,
    tokenUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    loadRefreshRequest: () => 'grant_type=refresh_token',
    async saveTokens(tokens: unknown) {
      const { holders } = await cluster.client().inspect('oauth')
      saved.push({ tokens, holderCount: holders.length })
    },
  })

  const client = cluster.client()
  const refreshed = client.withLock('oauth', refresh)
  await once(server, 'request')
  const closed = client.close()
  mayRespond.open()
  await Promise.all([refreshed, closed])
  t.same(saved, [{ tokens: 'rotated', holderCount: 1 }])
})
