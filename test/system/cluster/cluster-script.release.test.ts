// Tests the commands of `cluster.sh` that need several nodes.
import { readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { LockClient } from '../../../src/client/lock-client.ts'
import { holdfast, RunningProcess } from '../../support/processes/command-line.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { withRedis } from '../../support/processes/redis-command.ts'
import { prepareScript, script } from '../../support/processes/cluster-script.ts'

const { elsewhere, folder, environment, peerBase, redisBase, sentinelBase, url, run, pids, status } =
  await prepareScript(t)

/** Sends one command to a Redis or Sentinel port. */
function askRedis(port: number, command: string, ...words: string[]): Promise<unknown> {
  return withRedis({ port, enableReadyCheck: false }, (redis) => redis.call(command, ...words))
}

t.test('up starts three nodes by default', async (t) => {
  const { code, out, err } = await run('up')
  t.equal(code, 0, err)
  for (const n of [1, 2, 3]) t.ok(out.includes(`n${n}  ${url(n)}`))
})

t.test('up --redis adds the Redis and Sentinel ports once the nodes are down', async (t) => {
  t.match(await run('up', '--redis'), { code: 1, err: /Run \.\/cluster\.sh down first/ })
  t.match(await run('start', '1', '--redis'), { code: 1, err: /only with up or restore/ })
  await run('down')
  t.match(await run('up', '--redis'), { code: 0, out: `redis-cli -p ${redisBase + 1} SET ` })
  t.equal(await askRedis(redisBase + 2, 'SET', 'key', 'value', 'NX'), 'OK')
  t.equal((await run('up', '--redis')).code, 0)
})

t.test('status shows every node, also those that are down; kill, stop and start are idempotent', async (t) => {
  const table = await until('all agree', async () => {
    const table = await status()
    const leaders = [...new Set([...table.values()].map(({ leader = '' }) => leader))]
    // On a busy machine all nodes may time out, which must not count as agreement.
    return leaders.length === 1 && /^n\d$/.test(leaders[0] ?? '') ? table : null
  })
  t.same([...table.keys()], ['n1', 'n2', 'n3'])
  const roles = [...table.values()].map(({ role }) => role)
  t.same([roles.filter((role) => role === 'leader').length, roles.filter((role) => role === 'follower').length], [1, 2])
  t.match(table.get('n1'), { term: /^\d+$/, commit: /^\d+$/, applied: /^\d+$/, leader: /^n[123]$/, address: url(1) })

  const ended = await Promise.all([run('kill', '1'), run('stop', 'n2')])
  t.same(
    ended.map(({ code }) => code),
    [0, 0],
  )
  t.equal((await run('kill', '1')).code, 0)
  t.same([...(await status()).values()].map(({ role }) => role).slice(0, 2), ['down', 'down'])
  // `start` does not wait for a quorum, which the first node does not have.
  t.equal((await run('start', '1')).code, 0)
  t.same(
    (await Promise.all([run('start', '2'), run('start', '2'), run('start', '1')])).map(({ code }) => code),
    [0, 0, 0],
  )
  await until('they serve', async () => (await call(`${url(1)}/readyz`, { method: 'GET' })).status === 200)
  t.match((await run('logs', '1')).out, /"msg":"started"/)
})

t.test('restart restarts every node, and no lock is lost meanwhile', async (t) => {
  await run('stop', '2')
  const before = pids()
  // The long TTL keeps the lock from expiring on a loaded machine while the nodes restart.
  await using client = new LockClient({ endpoints: [1, 2, 3].map(url), ttlMs: 30_000 })
  const locks = await Promise.all(Array.from({ length: 50 }, (_, index) => client.acquire(`held/${index}`)))
  let isOver = false
  const load = Array.from({ length: 4 }, async (_, index) => {
    for (; !isOver;) await client.withLock(`busy/${index}`, async () => {})
  })
  const { code, out, err } = await run('restart')
  isOver = true
  await Promise.all(load)
  t.equal(code, 0, err)
  t.match(out, /^n2 was down; starting it first\n(n[13] is ready again\n){2}$/)
  for (const [index, pid] of pids().entries()) t.not(pid, before[index])
  for (const n of [1, 2, 3]) t.notMatch(readFileSync(join(folder, `n${n}.log`), 'utf8'), /\bMTU\b/)
  // This rejects if the lock was lost.
  for (const lock of locks) await lock.release()
})

t.test('restart does not stop a node that is needed for quorum', async (t) => {
  await run('stop', '3')
  const before = pids()
  const occupant = createServer((socket) => socket.destroy()).listen(peerBase + 3, '127.0.0.1')
  await new Promise((resolve) => occupant.once('listening', resolve))
  const { code, out, err } = await run('restart')
  await new Promise((resolve) => occupant.close(resolve))
  t.equal(code, 1)
  t.match(out, /n3 failed to start/)
  t.match(err, /n[12] was not restarted: without n[12], only 1 of 3 voters .*: n3 is down/)
  t.same(pids().slice(0, 2), before.slice(0, 2))
  t.equal((await run('start', '3')).code, 0)
})

t.test('start reports that peers reject a node whose data directory is gone, and replace brings it back', async (t) => {
  t.equal((await run('kill', '3')).code, 0)
  rmSync(join(folder, 'n3'), { recursive: true })
  const refused = await run('start', '3')
  t.equal(refused.code, 1, 'it answered for a moment only')
  t.match(refused.err, /holdfast: stranger: .*cluster\.sh replace 3/)
  const replaced = await run('replace', '3')
  t.equal(replaced.code, 0, replaced.err)
  t.equal((await call(`${url(3)}/readyz`, { method: 'GET' })).status, 200)
})

t.test('remove and add change the membership, and both are idempotent', async (t) => {
  t.match(await run('remove', '1'), { code: 0, out: 'removed n1' })
  t.match(await run('remove', '1'), { code: 0, out: 'n1 is not a member' })
  t.same([...(await status()).keys()], ['n2', 'n3'])
  t.match(await run('add', '1'), { code: 0, out: 'n1 is now a voter. Voters: n1, n2, n3' })
  t.match(await run('add', '1'), { code: 0, out: 'n1 is already a member' })
})

t.test('nodes keep their Redis and Sentinel ports after restart, start and add', async (t) => {
  for (const n of [1, 2, 3]) {
    t.equal(await askRedis(redisBase + n, 'GET', 'key'), 'value')
    const master = await askRedis(sentinelBase + n, 'SENTINEL', 'get-master-addr-by-name', 'holdfast')
    t.match(String(master), new RegExp(`^127.0.0.1,(${[1, 2, 3].map((each) => redisBase + each).join('|')})$`))
  }
})

t.test('add does not report a node as a member if it was removed by other means', async (t) => {
  t.equal((await holdfast(t, ['members', 'remove', 'n3', '--endpoints', url(2)])).code, 0)
  t.match(await run('add', '3'), { code: 1, err: /n3 was removed from the cluster.*cluster\.sh remove 3/ })
  t.match(await run('remove', '3'), { code: 0, out: 'deleted the data of n3' })
})

t.test('add records its node before waiting for it, so an interruption leaves no untracked member', async (t) => {
  const adding = new RunningProcess(spawnForTest('bash', [script, 'add', '3'], { cwd: elsewhere, env: environment }))
  await until('n3 is a learner', async () => adding.err.includes('is a learner'))
  t.equal(readFileSync(join(folder, 'members'), 'utf8'), '1\n2\n3\n')
  t.match(await adding.ended, { code: 0, out: 'n3 is now a voter' })
})
