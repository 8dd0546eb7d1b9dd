// Tests the procedure "Secure a running cluster" in docs/operations/security.md, with real processes, real certificates and
// clients that keep working throughout.
import t from 'tap'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { processEnvironment } from '../../../src/client/environment.ts'
import { LockClient } from '../../../src/client/lock-client.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'

t.setTimeout(600_000)

/**
 * Holds a lock and a session throughout, and contends with other clients for a third until `endTurns` is called.
 */
async function work(client: LockClient, name: string, tokens: number[]) {
  const held = [await client.acquire(`jobs/${name}`), await (await client.session()).acquire(`jobs/${name}-session`)]
  const end = new AbortController()
  const turns = (async () => {
    while (!end.signal.aborted) await client.withLock('jobs/turns', async ({ token }) => pause(100, tokens.push(token)))
  })()
  return {
    held,
    endTurns: () => {
      end.abort()
      return turns
    },
  }
}

t.test(
  'a plaintext cluster under load migrates to TLS and access control node by node, and no lock is lost',
  async (t) => {
    const accessFile = join(t.testdir(), 'access.json')
    const auditFile = join(t.testdirName, 'audit')
    const caFile = join(t.testdirName, 'n1.ca')
    const cluster = await ProcessCluster.start(t, 3)
    const secure = (url: string): string => url.replace('http', 'https')
    const endpoints = cluster.nodes.map(({ url }) => secure(url))
    const ca = await authority()
    const key = (await holdfast(t, ['key', 'add', 'jobs', '--hold', 'jobs/', '--file', accessFile])).out.trim()
    const restartAll = async (flags: Readonly<Record<string, string>>): Promise<void> => {
      for (const node of cluster.nodes) {
        const own = writeCredentials(t, node.id, await certificate(ca, [node.id, '127.0.0.1']), ca.certificate)
        t.equal(await node.stop(), 0)
        node.start({
          ...{ 'http-cert': own.certificate, 'http-key': own.key, 'peer-cert': own.certificate, 'peer-key': own.key },
          ...{ 'peer-ca': caFile, 'access-file': accessFile, 'audit-file': auditFile, ...flags },
        })
        const probe = processEnvironment({ endpoints, caFile })
        const readiness = { endpoint: secure(node.url), method: 'GET', path: '/readyz', timeoutMs: 2000 } as const
        await until(`${node.id} is ready`, async () => (await probe.exchange(readiness)).status === 200)
        probe.close()
      }
    }
    const tokens: number[] = []
    const patient = { ttlMs: 15_000, timeoutMs: 60_000, onTrouble: () => {} }
    await using plain = new LockClient({ endpoints: cluster.nodes.map(({ url }) => url), ...patient })
    const old = await work(plain, 'old', tokens)

    await restartAll({ 'http-tls': 'accept', 'peer-tls': 'accept', access: 'report' })
    await until('the client without a key is reported', async () =>
      readFileSync(auditFile, 'utf8').includes('"enforced":false'),
    )
    await using keyed = new LockClient({ endpoints, key, caFile, ...patient })
    await using keyless = new LockClient({ endpoints, caFile, ...patient })
    const forgotten = await keyless.acquire('forgotten')
    const renewed = await work(keyed, 'new', tokens)
    await old.endTurns()
    for (const lock of old.held) t.doesNotThrow(() => lock.assertHeld(), lock.name)
    for (const lock of old.held) await lock.release()
    await plain.close()

    await restartAll({})
    for (const lock of [forgotten, ...renewed.held]) t.doesNotThrow(() => lock.assertHeld(), lock.name)
    await renewed.endTurns()
    t.ok(tokens.length > 1 && tokens.every((token, at) => token > (tokens[at - 1] ?? 0)), 'they took turns throughout')
    await t.rejects(keyless.acquire('more'), { code: 'unauthenticated' })
    await t.resolves(forgotten.release())

    const environment = { HOLDFAST_ENDPOINTS: endpoints.join(), HOLDFAST_KEY: key, HOLDFAST_CA_FILE: caFile }
    const { out } = await holdfast(t, ['run', 'jobs/env', '--', 'env'], environment)
    t.match(out, 'HOLDFAST_LOCK=jobs/env')
    t.match(await holdfast(t, ['members', 'ls'], { ...environment, HOLDFAST_KEY: '' }), {
      code: 117,
      err: /require an access key/,
    })
    const refused = t.rejects((await keyed.session()).acquire('jobs/new', { waitMs: 200_000 }), /was revoked/)
    await holdfast(t, ['key', 'revoke', 'jobs', '--file', accessFile])
    await refused
    for (const lock of renewed.held) await t.resolves(lock.release(), 'a revoked key still releases')
    const written = [out, readFileSync(auditFile, 'utf8'), ...cluster.nodes.map(({ log }) => log)]
    t.notOk(written.join().includes(key.slice(16)), 'the secret is in no log, and not in the environment of a command')
  },
)
