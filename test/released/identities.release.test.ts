// Migrates a cluster of 0.4.0 to replicated identities, with real processes and TLS, while Node.js, Python and Redis
// clients hold locks. No node ever gets a new access file.
import t from 'tap'
import type { Test } from 'tap'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Redis } from 'ioredis'
import { LockClient } from '../../src/client/lock-client.ts'
import { startPython } from '../python/python.ts'
import { until } from '../support/processes/process-cluster.ts'
import { current, releaseOf } from './builds.ts'
import { MixedCluster } from './mixed-cluster.ts'
import type { Member } from './mixed-cluster.ts'

t.setTimeout(900_000)

const ttlMs = 20_000
const extend =
  'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("pexpire", KEYS[1], ARGV[2]) end return 0'

/** One client of each kind holds a lock under `team/`. The Redis client connects to `member`. */
async function startTeam(t: Test, cluster: MixedCluster, member: Member, { team, key }: { team: string; key: string }) {
  const { endpoints, caFile = '' } = cluster.clientOptions
  const keyFile = join(cluster.directory, `${team}.key`)
  writeFileSync(keyFile, key)
  const client = new LockClient({ endpoints, caFile, keyFile, ttlMs, timeoutMs: 60_000, onTrouble: () => {} })
  const lock = await client.acquire(`${team}/node`)
  const python = startPython(
    t,
    `lock = holdfast.Client().acquire("${team}/python", ttl=${ttlMs / 1000})\nprint("holding")\ninput()\nprint(lock.lost.wait(0))`,
    {
      python: 'python3',
      env: { HOLDFAST_ENDPOINTS: endpoints.join(), HOLDFAST_CA_FILE: caFile, HOLDFAST_KEY_FILE: keyFile },
    },
  )
  await python.line()
  const tls = { ca: cluster.credentials?.ca }
  const redis = new Redis({ host: '127.0.0.1', port: member.redisPort, tls, password: key, maxRetriesPerRequest: null })
  redis.on('error', () => {})
  await redis.set(`${team}/redis`, 'mine', 'PX', 3 * ttlMs, 'NX')
  const renewRedis = () => redis.eval(extend, 1, `${team}/redis`, 'mine', 3 * ttlMs)
  const renewals = setInterval(() => void renewRedis().catch(() => {}), 1000)
  t.teardown(() => (clearInterval(renewals), redis.disconnect(), client.close({ timeoutMs: 1000 })))
  return {
    async useKey(next: string): Promise<void> {
      writeFileSync(`${keyFile}.new`, next)
      renameSync(`${keyFile}.new`, keyFile)
      await redis.auth((redis.options.password = next))
    },
    async checkHeld(): Promise<void> {
      t.doesNotThrow(() => lock.assertHeld(), `the Node.js client of ${team}`)
      python.resume()
      t.equal(await python.line(), 'False', `the Python client of ${team}`)
      t.equal(await renewRedis(), 1, `the Redis client of ${team}`)
    },
  }
}

t.test(
  'a cluster of 0.4.0 replicates its identities, onboards a team and rotates its key, and no lock is lost',
  async (t) => {
    const cluster = await MixedCluster.start(t, releaseOf('0.4.0'))
    const first = cluster.member(0)
    const absent = cluster.member(2)
    const holdfast = async (line: string): Promise<string> => {
      const { code, out, err } = await cluster.startCli(current, [...line.split(' '), '--timeout', '1m']).exit
      if (code !== 0) throw new Error(`${line} exited with ${code}: ${err}`)
      return out.trim()
    }
    const statusWith = async (member: Member, key: string): Promise<number> =>
      (await member.call('/v1/locks/search%2Fnode', { method: 'GET', headers: { authorization: `Bearer ${key}` } }))
        .status
    const tenant = await startTeam(t, cluster, first, { team: 'tenant', key: cluster.credentials?.tenantKey ?? '' })

    for (const member of cluster.members) await member.switchTo(current)
    await t.rejects(holdfast('identity replicate'), /finalize the upgrade/)
    await holdfast('finalize-upgrade')
    await absent.stop()
    await holdfast('identity replicate')
    const oldKey = await holdfast('identity add search --hold search/ --expires 90d')
    const search = await startTeam(t, cluster, first, { team: 'search', key: oldKey })

    absent.start(current)
    await until('the node that was down serves the new key', async () => {
      const status = await statusWith(absent, oldKey).catch(() => 503)
      if (status !== 200 && status !== 503) t.fail(`it responded with ${status} before`)
      return status === 200
    })

    const newKey = await holdfast('identity rotate search')
    t.same(await Promise.all(cluster.members.map((member) => statusWith(member, newKey))), [200, 200, 200])
    await search.useKey(newKey)
    const id = oldKey.split('_')[1]
    t.equal(await holdfast(`identity revoke ${oldKey}`), `revoked key ${id} of search`)
    // A lock that is not renewed from now on has expired when its successor is granted.
    await holdfast(`acquire clock --ttl ${ttlMs}ms`)
    await holdfast('acquire clock --wait 2m')
    t.same(await Promise.all(cluster.members.map((member) => statusWith(member, oldKey))), [401, 401, 401])
    await Promise.all([tenant.checkHeld(), search.checkHeld()])
    t.match(
      await holdfast('identity ls'),
      new RegExp(`\nsearch +${id} \\(revoked\\) +\\S+ +\\d{4}-\\S+Z +100000 +hold search/`),
    )
    await t.resolves(holdfast('status'), 'the access files are not reported as different')
  },
)
