// Tests durability with real processes: every lock and token survives when all nodes are killed at once, and when a
// disk is lost. The node with the new disk is rejected, replaced as its last log line advises, and catches up from a
// snapshot.
import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

/** A checkpoint every few entries, with hardly any log kept behind it. */
const often = { 'checkpoint-entries': '20', 'log-tail-bytes': '2000', 'log-level': 'info' }
const lockCount = 60

const cluster = await ProcessCluster.prepare(t, 3)
for (const node of cluster.nodes) node.start(often)
await Promise.all(cluster.nodes.map((node) => node.ready()))
const [n1, n2, n3] = cluster.nodes
if (n1 === undefined || n2 === undefined || n3 === undefined) throw new Error('three nodes expected')

const opened = await callCluster(`${n1.url}/v1/sessions`, { body: { ttlMs: 3_600_000 } })
const session = opened.body['session']
const tokens = new Map<string, number>()
for (let number = 0; number < lockCount; number++) {
  const lock = `kept-${number}`
  tokens.set(lock, tokenIn(await callCluster(lockUrl(n1.url, lock, 'acquire'), { body: { session } })))
}

interface ClusterStatus {
  readonly log: { readonly firstIndex: number }
  readonly digest: { readonly index: number; readonly agreeing: readonly string[] } | null
}

async function clusterStatus(node: ClusterNode): Promise<ClusterStatus> {
  return (await callCluster(`${node.url}/v1/cluster`, { method: 'GET' })).body as unknown as ClusterStatus
}

async function holders(node: ClusterNode): Promise<ReadonlyMap<string, number>> {
  const { body } = await callCluster(`${node.url}/v1/locks?prefix=kept-&limit=${lockCount}`, { method: 'GET' })
  const locks = body['locks'] as readonly { readonly lock: string; readonly holders: readonly { token: number }[] }[]
  return new Map(locks.map(({ lock, holders: [holder] }) => [lock, holder?.token ?? 0]))
}

t.test('S7 all members make equal checkpoints, and trim the log behind them', async (t) => {
  for (const node of cluster.nodes) {
    await until('all agree on a checkpoint', async () => (await clusterStatus(node)).digest?.agreeing.length === 3)
    await until('the log was trimmed', async () => (await clusterStatus(node)).log.firstIndex > 1)
  }
  t.pass()
})

t.test('S3 every lock and token survives when all nodes are killed at once', async (t) => {
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  for (const node of cluster.nodes) node.start(often)
  await Promise.all(cluster.nodes.map((node) => node.ready()))
  for (const node of cluster.nodes) t.same(await holders(node), tokens)
})

t.test('H28 a lost disk is replaced as the error advises, and the new one catches up under load', async (t) => {
  await n2.kill()
  rmSync(n2.directory, { recursive: true })
  n2.start(often)
  t.equal(await n2.exited(), exitCodes.stranger.code)
  const advice = n2.log.trimEnd().split('\n').at(-1) ?? ''
  const said = /POST http:\S+(\/v1\/cluster\/members\/n2\/replace) .*'({"incarnation":"[0-9a-f]{32}"})'/.exec(advice)
  t.ok(said, advice)
  const [, path = '', body = '{}'] = said ?? []

  const load = keepBusy(n1)
  t.equal((await callCluster(`${n3.url}${path}`, { body: JSON.parse(body) })).status, 200)
  t.equal((await callCluster(`${n1.url}${path}`, { body: JSON.parse(body) })).status, 200)
  n2.start(often)
  await n2.ready()
  t.ok((await load.stop()) > 0)
  t.match(n2.log, /installed a snapshot/)
  t.same(await holders(n2), tokens)
})

t.test('H24 a node with a damaged state store recovers, also if its disk had been replaced', async (t) => {
  await n2.kill()
  const state = join(n2.directory, 'state')
  for (const file of readdirSync(state)) if (/\.(ldb|log)$/.test(file)) writeFileSync(join(state, file), 'rotten')
  n2.start(often)
  await n2.ready()
  t.match(n2.log, /"canServe":false/)
  t.same(await holders(n2), tokens)
  tokenIn(await callCluster(lockUrl(n2.url, 'through-it', 'acquire'), { body: { session } }))
})

t.test('H28 the new disk is a voter: together with one other node it forms a quorum', async (t) => {
  await n3.kill()
  const token = tokenIn(await callCluster(lockUrl(n1.url, 'with-it', 'acquire'), { body: { session } }))
  t.ok(token > Math.max(...tokens.values()))
})

/** Acquires and releases up to 20 times a second, until it is stopped. */
function keepBusy(node: ClusterNode): { stop(): Promise<number> } {
  let running = true
  let rounds = 0
  const run = async (): Promise<number> => {
    while (running) {
      const granted = await callCluster(lockUrl(node.url, `busy-${rounds++ % 7}`, 'acquire'), {
        body: { ttlMs: 600_000 },
      })
      await callCluster(lockUrl(node.url, String(granted.body['lock']), 'release'), {
        body: { token: tokenIn(granted) },
      })
      await sleep(50)
    }
    return rounds
  }
  const done = run()
  return {
    stop: () => {
      running = false
      return done
    },
  }
}
