// Tests the commands with which an operator finds idle partitions, deadlocks and the locks of one owner. The cluster runs
// on virtual time, so its state stands still while a command runs.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import type { PartitionWork } from '../../../src/client/index.ts'
import { TestCluster } from '../../../src/testing/index.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { call } from '../../support/processes/http-client.ts'
import { addWorker, openSession, take } from '../console/sample-data.ts'

async function clusterFor(t: Test, nodes = 1) {
  const cluster = await TestCluster.start({ nodes, time: 'virtual' })
  t.teardown(() => cluster.stop())
  const run = (...words: string[]) => holdfast(t, words, environmentFor(...cluster.endpoints))
  return { cluster, run }
}

t.test('partitions shows each group, and first the partitions that are not running', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const client = cluster.client({ owner: 'web-1', ttlMs: 3000 })
  const work: PartitionWork = ({ partition, signal }) =>
    partition === 2 ? new Promise(() => {}) : once(signal, 'abort')
  await cluster.untilBalanced([client.partitions('orders', 12, work, { onError: () => {} })])
  await cluster.revokeLock('orders/partitions/2')
  await cluster.advance(5000)

  t.match((await run('partitions')).out, /^GROUP +WORKERS +PARTITIONS +NOT RUNNING\norders +1 +12 +1\n$/)
  const { out } = await run('partitions', 'orders')
  t.match(out, /^orders: 11 of 12 partitions are running\n[^]*^web-1 +s-1 +unhealthy +5.0s +11 +- +hung: 2$/m)
  t.same(
    out
      .match(/^\d+ +\w+/gm)
      ?.slice(0, 4)
      .map((row) => row.replace(/ +/, ' ')),
    ['2 hung', '0 running', '1 running', '3 running'],
  )
  t.match(await run('partitions', 'ordres'), { code: 117, err: /group ordres has no workers/ })
  t.match(await run('show', 'orders'), { code: 0, err: /name of a partition group.*holdfast partitions orders/ })
  t.match((await run('history', 'orders/partitions/2')).out, /revoked +web-1 +\d+[^]*granted +web-1/)
  cluster.crash(client)
})

t.test('partitions shows why a partition fails, and a group stays until it is retired', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const client = cluster.client({ owner: 'web-1' })
  const work: PartitionWork = ({ partition, signal }) =>
    partition === 7 ? Promise.reject(new Error('cannot parse\nmessage 41')) : once(signal, 'abort')
  const worker = client.partitions('orders', 11, work, { onError: () => {} })
  await cluster.advance(4000)
  t.match(
    (await run('partitions', 'orders')).out,
    /^web-1 +s-1 +active .* failing: 7$[^]*^FAILED +WORKER +CAUSE\n7 +web-1 +cannot parse message 41\n$/m,
  )
  for (const command of [['ls'], ['sessions', 's-1']])
    t.match((await run(...command)).out, /partitions.9 .*\norders.partitions.10 /)
  await client.pause('orders/partitions/7', { reason: 'bad message' })
  t.match(await run('partitions'), {
    out: /NOT RUNNING +PAUSED +RUNNING\norders +1 +11 +0 +1 +10\n$/,
    err: /orders: the work of 1 of its paused partitions has not stopped/,
  })
  t.match(
    (await run('partitions', 'orders')).out,
    /^orders: 10 of 11 partitions are running, 1 paused\n.*7 is paused by .*bad message"\n.*--revoke[^]*^7 +paused, failing +web-1/m,
  )
  await client.resume('orders/partitions/7')
  t.match(await run('retire-group', 'orders'), { code: 117, err: /still has workers/ })
  await cluster.until(worker.stop())
  t.match(await run('partitions'), { out: /^orders +0 +11 +11$/m, err: /lost all its workers/ })
  t.match(await run('partitions', 'orders'), { code: 117, err: /none of its 11 partitions.*retire-group orders/ })
  t.match(await run('retire-group', 'orders'), { code: 0 })
  t.match(await run('retire-group', 'orders'), { code: 117, err: /there is no group named orders/ })
})

t.test('deadlocks, show and top point out two owners that wait for each other', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const a = cluster.client({ owner: 'web-1' })
  const b = cluster.client({ owner: 'web-2' })
  await Promise.all([a.acquire('accounts/17'), b.acquire('accounts/42')])
  t.equal((await run('deadlocks')).out, 'no deadlock is suspected\n')
  a.acquire('accounts/42', { waitMs: 60_000 }).catch(() => {})
  b.acquire('accounts/17', { waitMs: Infinity }).catch(() => {})
  await cluster.advance(6000)

  const cycle = /SUSPECTED DEADLOCK: 2 owners.*\n.*\nweb-1 +accounts\/42 +web-2 .*\nweb-2 +accounts\/17 +web-1 /
  t.match((await run('deadlocks')).out, cycle)
  t.match((await run('top', '--once')).out, cycle)
  const { out } = await run('show', 'accounts/17')
  t.match(out, cycle)
  t.match(out, /^1 +web-2 .* not within a day /m, 'a wait without a limit shows no timeout')
  t.match((await run('ls', '--owner', 'web-2', '--limit', '1')).out, /^LOCK.*\naccounts\/42 +web-2 .*\n$/)
})

t.test('deadlocks and show tell two sessions with the same name apart', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const a = await cluster.client({ owner: 'worker' }).session()
  const b = await cluster.client({ owner: 'worker' }).session()
  await Promise.all([a.acquire('x'), b.acquire('y')])
  a.acquire('y', { waitMs: Infinity }).catch(() => {})
  b.acquire('x', { waitMs: Infinity }).catch(() => {})
  await cluster.advance(6000)
  const cycle = /^s-1 worker +y +s-2 worker .*\ns-2 worker +x +s-1 worker /m
  t.match((await run('deadlocks')).out, cycle)
  t.match((await run('show', 'y')).out, cycle)
})

t.test('deadlocks names the writer behind which a reader waits for its own lock', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const a = cluster.client({ owner: 'web-1', onTrouble() {} })
  const b = cluster.client({ owner: 'web-2' })
  await a.acquire('config', { mode: 'shared' })
  b.acquire('config', { waitMs: Infinity }).catch(() => {})
  await cluster.advance(1000)
  a.acquire('config', { mode: 'shared', waitMs: Infinity }).catch(() => {})
  await cluster.advance(6000)
  t.match((await run('deadlocks')).out, /^web-1 +config \(behind web-2\) +web-1 /m)
})

t.test('revoking a lock that is not held warns, and fails only on request', async (t) => {
  const { run } = await clusterFor(t)
  t.match(await run('revoke', 'deplyo'), { code: 0, out: 'deplyo was not held\n', err: /check the name/ })
  t.match(await run('break', 'deplyo', '--must-be-held'), { code: 117, err: /deplyo is not held/ })
})

t.test('ls, sessions and history show what an operator has revoked or ended', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const opened = await call(`${cluster.endpoints[0]}/v1/sessions`, { body: { name: 'web-1' } })
  const session = String(opened.body['session'])
  await call(`${cluster.endpoints[0]}/v1/locks/report/acquire`, { body: { session } })
  t.notMatch((await run('ls')).out, /revoked/)
  await cluster.revokeLock('report')
  t.match((await run('ls')).out, /^report +web-1 .* \(revoked\)/m)
  t.match((await run('sessions', session)).out, /^report +\d+ \(revoked\)$/m)
  await call(`${cluster.endpoints[0]}/v1/sessions/${session}?force=true`, { method: 'DELETE' })
  t.match(await run('history', 'report', '--limit', '1'), {
    out: /released +web-1 +\d+ +an operator ended the session\n$/,
    err: /showing only the latest 1/,
  })
})

t.test('runs says when failed attempts are missing, and gives a running attempt no cause', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const post = (action: string, body: object) => call(`${cluster.endpoints[0]}/v1/locks/flaky/${action}`, { body })
  const attempt = async () => (await post('acquire', { once: 'monday', maxAttempts: 30 })).body['token']
  const fail = async () => post('release', { token: await attempt(), outcome: 'failed', cause: 'no disk' })
  for (let failures = 0; failures < 20; failures++) await fail()
  t.equal((await run('runs', 'flaky', '--failures')).err, '')
  await fail()
  t.match((await run('runs', 'flaky', '--failures')).err, /run monday before attempt 2 are no longer recorded/)
  await attempt()
  t.match((await run('runs', 'flaky')).out, /^monday +running +22 of 30 .* -$/m)
})

t.test('history and ls follow pages that end early', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const client = cluster.client()
  const metadata = { text: 'm'.repeat(4000) }
  await Promise.all(Array.from({ length: 300 }, (_, index) => client.acquire(`big/${index}`, { metadata })))
  await Promise.all(Array.from({ length: 300 }, () => client.acquire('crowded', { metadata, mode: 'shared' })))
  t.equal((await run('ls', 'big/', '--limit', '1000')).out.match(/^big\//gm)?.length, 300)
  t.equal((await run('history', 'crowded', '--limit', '1000')).out.match(/ granted /g)?.length, 300)
})

t.test('pause stops new grants and says why, and resume tells what is still paused', async (t) => {
  const { cluster, run } = await clusterFor(t)
  await cluster.client({ owner: 'web-1' }).acquire('deploy/prod')
  t.equal((await run('pause')).out, 'nothing is paused\n')
  t.match(await run('pause', '--reason', 'the variable was unset'), { code: 112, err: /the scope is missing/ })
  t.match(await run('pause', 'deploy'), {
    code: 0,
    err: /deploy matches no job.* Did you mean deploy\/\? .*resume deploy`/,
  })
  const paused = await run('pause', 'deploy/', '--reason', 'release freeze', '--for', '2d', '--owner', 'dana')
  const why = /deploy\/ is paused by "dana" until 2\d.*Z: "release freeze"/
  t.match(paused, { code: 0, out: why, err: /^$/ })
  t.match(paused.out, /^it matches 1 lock \(deploy\/prod\)$/m)
  t.match((await run('top', '--once')).out, /^PAUSES 2\n[^]*release freeze$/m)
  t.match(JSON.parse((await run('status', '--json')).out).pauses, [{ scope: 'deploy' }, { scope: 'deploy/' }])
  t.match((await run('pause')).out, /^deploy\/ +dana +2\d.*Z +in 2d00h +release freeze$/m)
  t.match((await run('show', 'deploy/prod')).out, why)
  t.match((await run('acquire', 'deploy/prod', '--wait', '0')).err, /paused by "dana" until .*"release freeze"/)
  t.match(await run('pause', 'deploy/prod', '--wait-timeout', '1ms'), {
    err: /deploy\/prod is still held, and deploy\/prod stays paused/,
  })
  t.match(await run('pause', 'deploy/prod', '--revoke'), { code: 0, out: /^revoked 1 holder$/m })

  t.match(await run('resume', 'deploy/test'), { code: 117, err: /nothing was done. deploy\/ is still paused/ })
  t.match(await run('resume', 'deploy/'), { code: 0, out: 'resumed deploy/\n', err: /deploy\/prod is still paused/ })
  t.match(await run('resume', 'deploy/test'), { code: 0, out: /was not paused/ })
  t.match(await run('acquire', 'deploy/test', '--wait', '0'), { code: 0 })
})

t.test('pause and resume take one name with --exact, and pause names the pause that it met', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const client = cluster.client()
  for (const name of ['deploy/*', 'deploy/web']) await client.acquire(name)
  await run('pause', 'deploy/', '--reason', 'release freeze')
  t.match(await run('pause', 'deploy/*', '--for', '1s'), {
    code: 0,
    out: /^deploy\/ is paused by .* until it is resumed: "release freeze"/,
    err: /deploy\/ was already paused .* it was kept. Use --shorten[^]*deploy\/\* was read as a prefix.*--exact/,
  })
  t.match(await run('pause', 'deploy/', '--for', '1h', '--shorten'), {
    err: /"release freeze". That pause was replaced/,
  })
  await run('resume', 'deploy/')

  t.match(await run('pause', 'deploy/*', '--exact', '--revoke'), {
    out: /^deploy\/\* \(exact\) is paused .*\nit matches 1 lock \(deploy\/\*\)\nrevoked 1 holder\n$/,
  })
  t.match(await run('resume', 'deploy/*'), { code: 117, err: /\(exact\) is still paused .*Use --exact/ })
  t.match(await run('resume', 'deploy/*', '--exact'), { code: 0, out: /^resumed deploy\/\* \(exact\)\n$/ })
  t.match(await run('pause', '--exact'), { code: 112, err: /the scope is missing/ })
})

t.test('pause matches and suggests only names that the caller may read', async (t) => {
  const identities = { app: { hold: ['*'] }, ops: { operate: ['billing/invoice', 'orders/partitions/'] } }
  await using cluster = await TestCluster.start({ nodes: 1, time: 'virtual', identities })
  const app = cluster.client({ key: cluster.keyOf('app') })
  await app.acquire('billing/invoices', { once: '2026-12' })
  await cluster.untilBalanced([app.partitions('orders', 2, ({ signal }) => once(signal, 'abort'))])
  const run = (...words: string[]) =>
    holdfast(t, words, { ...environmentFor(...cluster.endpoints), HOLDFAST_KEY: cluster.keyOf('ops') })
  t.match(await run('pause', 'billing/invoice'), { code: 0, err: /no lock in use\. If the scope is wrong/ })
  t.same(JSON.parse((await run('pause', 'orders/partitions/', '--json')).out).matches, {
    locks: ['orders/partitions/0', 'orders/partitions/1'],
    jobs: [],
    groups: [],
    isCut: false,
  })
})

t.test('without a quorum, ls and show suggest --stale, which names the holders', async (t) => {
  const { cluster, run } = await clusterFor(t, 2)
  await cluster.client({ owner: 'web-1', ttlMs: 3_600_000 }).acquire('stranded')
  await cluster.advance(1000)
  cluster.partition(['n2'])
  await cluster.advance(5000)
  for (const read of [['ls'], ['show', 'stranded']]) {
    t.match(await run(...read, '--timeout', '500ms'), { code: 115, err: /use --stale/ })
    t.match(await run(...read, '--stale'), { code: 0, out: /web-1/ })
  }
})

t.test('show and runs name every pause of a lock, and history gives ages as minimums', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const client = cluster.client()
  await client.acquire('deploy/web')
  await client.pause('deploy/', { reason: 'release freeze' })
  await client.pause('deploy/web', { reason: 'bad image', durationMs: 3_600_000 })
  await client.pause('deploy/web-2', { reason: 'unrelated' })
  for (const command of ['show', 'runs']) {
    const { out, err } = await run(command, 'deploy/web')
    t.match(out + err, /release freeze[^]*deploy.web is also paused .*bad image/, command)
    t.notMatch(out + err, 'unrelated')
  }
  t.match((await run('history', 'deploy/web')).out, /^at least \S+ ago +granted/m)
})

t.test('partitions tells workers with the same name apart, and says when a revoked lock expires', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const [url = ''] = cluster.endpoints
  const first = await addWorker(url, 'mail', { owner: 'worker', held: [0] })
  const second = await addWorker(url, 'mail', { owner: 'worker', held: [1] })
  await cluster.client().pause('mail/partitions/', { revoke: true })
  const { out } = await run('partitions', 'mail')
  t.match(out, new RegExp(`^0 .* ${first} worker .*\\n1 .* ${second} worker `, 'm'))
  t.match(out, /The locks of 2 partitions are revoked, and expire in \S+ at the latest/)
  t.notMatch(out, '--revoke')
})

t.test('sessions marks the locks of a multi-lock request', async (t) => {
  const { cluster, run } = await clusterFor(t)
  const [url = ''] = cluster.endpoints
  const session = await openSession(url, 'greedy')
  await take(url, 'busy')
  await take(url, 'busy', { session })
  await call(`${url}/v1/locks/acquire`, { body: { session, locks: ['busy', 'free'], waitMs: 600_000, pollMs: 0 } })
  t.match((await run('sessions', session)).out, /^busy +1 .*\nbusy +multi-lock .*\nfree +multi-lock /m)
})
