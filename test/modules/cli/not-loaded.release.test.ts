// Tests what the commands of this release and the last one say about a real node that was restarted without a quorum.
import t from 'tap'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { current, latestRelease } from '../../support/releases/builds.ts'
import { MixedCluster } from '../../support/releases/mixed-cluster.ts'
import type { Build } from '../../support/releases/builds.ts'
import { until } from '../../support/processes/process-cluster.ts'

t.setTimeout(300_000)

t.test('no command reports an empty cluster, and none saves an empty backup', async (t) => {
  const cluster = await MixedCluster.start(t, current)
  const run = (build: Build, ...words: string[]) => cluster.startCli(build, [...words, '--timeout', '3s']).exit
  const survivor = cluster.member(0)
  await survivor.post('/v1/locks/report/acquire', { ttlMs: 600_000, owner: 'web-1' })
  await Promise.all(cluster.members.map(({ node }) => node.kill()))
  survivor.start(current)
  await until(
    'n1 has opened its log',
    async () => Object((await survivor.get('/v1/cluster')).body['log']).lastIndex > 0,
  )

  t.match(await run(current, 'whoami'), { code: 0, out: /^admin, whose usage is unknown/ })
  const file = join(cluster.directory, 'stale.backup')
  for (const build of [current, latestRelease]) {
    t.match(await run(build, 'status'), {
      code: 115,
      out: /^n1 .* not loaded$/m,
      err: /n1 has not loaded its data yet/,
    })
    t.match(await run(build, 'ls', '--stale'), { code: 115, out: /^$/, err: /n1 has not loaded its data yet/ })
    t.match(await run(build, 'backup', '--stale', file), { code: 115, err: /holdfast backup --data DIR/ })
  }
  t.notOk(existsSync(file))

  cluster.member(1).start(current)
  await Promise.all([survivor.ready(), cluster.member(1).ready()])
  t.match(await run(current, 'ls', '--stale'), { code: 0, out: /^report +admin \(web-1\)/m })
})
