// Tests the offline backup and the quarantine of a restore with real processes. search/chaos/members/quorum-loss.ts follows the
// whole runbook of `holdfast recover`.
import { join } from 'node:path'
import t from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { authority, issuePeerTls } from '../../support/tls/test-certificates.ts'

const old = await ProcessCluster.start(t, 1)
const survivor = old.node('n1')
const restore = join(old.directory, 'rescue.backup')
const restored = (await ProcessCluster.prepare(t, 1)).node('n1')
const here = { HOLDFAST_ENDPOINTS: restored.url }
const acquire = (url: string, lock: string, body: object = {}) => callCluster(lockUrl(url, lock, 'acquire'), { body })
let oldToken = 0

t.test('a data directory is backed up only while its node is stopped', async (t) => {
  const run = tokenIn(await acquire(survivor.url, 'job', { once: 'a' }))
  await callCluster(lockUrl(survivor.url, 'job', 'release'), { body: { token: run, outcome: 'done' } })
  oldToken = tokenIn(await acquire(survivor.url, 'payments', { ttlMs: 3_600_000, lockDelayMs: 600_000 }))
  const backUp = () => holdfast(t, ['backup', '--data', survivor.directory, restore])
  t.match(await backUp(), { code: 118, err: /is in use/ })
  await survivor.kill()
  t.match(await backUp(), { code: 0 })
})

t.test('the quarantine and the runs of a restore survive a restart without the backup', async (t) => {
  restored.start({ restore })
  await restored.ready()
  await restored.kill()
  restored.start()
  await restored.ready()
  const { status, body } = await acquire(restored.url, 'payments')
  t.match({ status, body }, { status: 423, body: { code: 'lock_held', detail: /quarantine/ } })
  t.ok(Number(body['quarantineMs']) > 3_600_000 && Number(body['quarantineMs']) <= 4_200_000)
  t.match(await acquire(restored.url, 'job', { once: 'a' }), { status: 409, body: { code: 'already_done' } })
})

t.test('an operator sees the quarantine and ends it, and the waiters get their locks', async (t) => {
  t.match(await holdfast(t, ['status'], here), { code: 0, err: /in quarantine .* another 1h0\dm/ })
  t.match(await holdfast(t, ['acquire', 'payments', '--wait', '0'], here), { code: 113, err: /holdfast quarantine/ })
  t.match(
    await (await fetch(`${restored.url}/metrics`)).text(),
    /^holdfast_quarantine_remaining_seconds\S* [34]\d{3}\b/m,
  )
  const waiting = acquire(restored.url, 'payments', { waitMs: 120_000 })
  t.match(await holdfast(t, ['quarantine', '--shorten-to', '0'], here), { code: 0, out: /not in quarantine/ })
  t.ok(tokenIn(await waiting) > oldToken)
  t.has((await callCluster(`${restored.url}/v1/cluster`, { method: 'GET' })).body, { quarantine: null })
})

t.test("after `recover`, one team's long lease blocks only the locks that it may hold", async (t) => {
  const keys = { ann: createKey(), bob: createKey() }
  const identities = Object.fromEntries(
    Object.entries(keys).map(([name, { id, sha256 }]) => [name, { hold: [`${name}/`], keys: [{ id, sha256 }] }]),
  )
  const accessFile = join(t.testdir({ 'access.json': JSON.stringify({ identities }) }), 'access.json')
  const tls = await issuePeerTls(t, await authority(), ['n1', 'n2'])
  const flags = { ...tls, 'access-file': accessFile }
  const shared = await ProcessCluster.prepare(t, 2)
  const node = shared.node('n1')
  const acquireAs = (name: keyof typeof keys, lock: string, body: object) =>
    callCluster(lockUrl(node.url, lock, 'acquire'), { body, headers: { authorization: `Bearer ${keys[name].key}` } })
  for (const member of shared.nodes) member.start(flags)
  // With its first call after the upgrade, a node records in the log that the cluster enforces permissions.
  await until('the cluster has its version', async () => {
    const headers = { authorization: `Bearer ${keys.ann.key}` }
    return (
      (await callCluster(`${node.url}/v1/cluster`, { method: 'GET', headers })).body['version'] === newestClusterVersion
    )
  })
  tokenIn(await acquireAs('ann', 'ann/first', { ttlMs: 1000 }))
  tokenIn(await acquireAs('ann', 'ann/long', { ttlMs: 86_400_000 }))
  await Promise.all(shared.nodes.map((member) => member.kill()))

  const recover = (...words: string[]) => holdfast(t, ['recover', '--data', node.directory, ...words])
  t.match(await recover(), { out: /quarantine: +(1d|24h)/, err: /the leases of ann quarantine all locks/ })
  t.match(await recover('--access-file', `${accessFile}.missing`), { code: 118, err: /cannot be used/ })
  t.match(await recover('--access-file', accessFile, '--confirm-lost', 'n2'), {
    code: 0,
    out: /quarantine: +30s\n +\w+ for ann\/\n/,
  })
  node.start({ ...flags, members: shared.members.split(',')[0] ?? '' })
  await node.ready()
  const heldBackMs = async (name: keyof typeof keys) =>
    Number((await acquireAs(name, `${name}/other`, {})).body['quarantineMs'] ?? 0)
  t.ok((await heldBackMs('ann')) > 80_000_000)
  t.ok((await heldBackMs('bob')) <= 30_000)
  const list = (key: string) => holdfast(t, ['quarantine'], { HOLDFAST_ENDPOINTS: node.url, HOLDFAST_KEY: key })
  t.match((await list(keys.ann.key)).out, /\n {2}ann\/ for /)
  t.match((await list(keys.bob.key)).out, /\n {2}locks that you may not read/)
})
