// Replaces every member of a cluster with TLS and access control, under clients that know only the original one.
// The cluster has one member at a time, because each process costs seconds and its size does not matter to a client.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LockClient } from '../../../src/client/lock-client.ts'
import { holdfast, start } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'

t.setTimeout(600_000)

t.test('clients and the CLI keep their locks while all members are replaced one by one', async (t) => {
  const accessFile = join(t.testdir(), 'access.json')
  const caFile = join(t.testdirName, 'clients.pem')
  const { nodes } = await ProcessCluster.prepare(t, 3)
  const original = nodes.slice(0, 1)
  const replacements = nodes.slice(1)
  const urlOf = ({ url }: ClusterNode): string => url.replace('http', 'https')
  const addressOf = ({ place }: ClusterNode): string => `127.0.0.1:${place.peerPort}`
  const listOf = (some: readonly ClusterNode[]): string => some.map((node) => `${node.id}=${addressOf(node)}`).join()
  const ca = await authority()
  writeFileSync(caFile, (await authority('other')).certificate + ca.certificate)
  const key = (await holdfast(t, ['key', 'add', 'admin', '--administer', '--file', accessFile])).out.trim()
  for (const node of nodes) {
    const own = writeCredentials(t, node.id, await certificate(ca, [node.id, '127.0.0.1']))
    node.start({
      ...(original.includes(node)
        ? { members: listOf(original) }
        : { members: listOf([node]), join: listOf(original) }),
      ...{ 'http-cert': own.certificate, 'http-key': own.key, 'peer-cert': own.certificate, 'peer-key': own.key },
      ...{ 'peer-ca': caFile, 'access-file': accessFile },
    })
  }
  const environmentFor = (some: readonly ClusterNode[]) => ({
    HOLDFAST_ENDPOINTS: some.map(urlOf).join(),
    HOLDFAST_KEY: key,
    HOLDFAST_CA_FILE: caFile,
  })
  const options = { endpoints: original.map(urlOf), key, caFile, ttlMs: 9000, timeoutMs: 60_000, onTrouble: () => {} }

  // Of this client only the renewal thread is active, and of the next one only the main thread.
  await using holder = new LockClient(options)
  const lock = await holder.acquire('held')
  await using reader = new LockClient(options)
  const command = start(
    t,
    ['run', 'cli', '--ttl', '9s', '--', 'sh', '-c', 'echo running; exec sleep 600'],
    environmentFor(original),
  )
  await command.waitForOutput('running')
  const renewalOf = async (name: string, client: LockClient): Promise<void> => {
    const leftMs = async () => (await client.inspect(name)).holders[0]?.expiresInMs ?? 0
    let last = await leftMs()
    await until(`${name} is renewed`, async () => last < (last = await leftMs()), 200)
  }

  for (const [step, added] of replacements.entries()) {
    const operator = environmentFor(nodes.slice(step, step + 2))
    t.match(await holdfast(t, ['members', 'add', added.id, addressOf(added)], operator), { code: 0 })
    await Promise.all([renewalOf('held', reader), renewalOf('cli', reader)])
    const removed = nodes[step]
    t.match(await holdfast(t, ['members', 'remove', removed?.id ?? ''], operator), { code: 0 })
    await removed?.exited()
  }

  await Promise.all([renewalOf('held', reader), renewalOf('cli', reader)])
  t.doesNotThrow(() => lock.assertHeld())
  await t.resolves(lock.release())
  await reader.withLock('late', () => renewalOf('late', holder))
  command.signal('SIGTERM')
  await command.ended
  t.same((await reader.inspect('cli')).holders, [], 'the CLI released its lock at a new member')
})
