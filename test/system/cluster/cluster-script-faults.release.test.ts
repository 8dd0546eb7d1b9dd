// Tests `cluster.sh up --faults`, `split` and `heal`.
import t from 'tap'
import { LockClient } from '../../../src/client/lock-client.ts'
import { call, callCluster, lockUrl } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { splitOffLeader } from '../../support/processes/split-leader.ts'
import { prepareScript } from '../../support/processes/cluster-script.ts'

t.setTimeout(600_000)

const { url, run } = await prepareScript(t)
const acquire = (node: number, lock: string) => callCluster(lockUrl(url(node), lock, 'acquire'), { body: {} })
const losesQuorum = (node: number) =>
  until(`n${node} is not ready`, async () => (await call(`${url(node)}/readyz`, { method: 'GET' })).status === 503)

t.test('only a cluster that was started with --faults can be split', async (t) => {
  t.match(await run('up', '--faults', '--secure'), { code: 1, err: /without --secure/ })
  t.match(await run('up'), { code: 0 })
  t.match(await run('split', '1'), { code: 1, err: /started without --faults/ })
  t.match(await run('up', '--faults'), { code: 1, err: /Run \.\/cluster\.sh down first/ })
  await run('down')
  t.match(await run('up', '--faults'), { code: 0, out: './cluster.sh split 1' })
  for (const nodes of [[], ['4'], ['1', '2', '3']]) t.match(await run('split', ...nodes), { code: 1, err: /specify/ })
})

t.test('if the leader is split off, only the majority grants locks', (t) =>
  splitOffLeader(t, { url, run: async (...words) => (await run(...words)).out }),
)

t.test('a client that is confined to the minority loses its lock, and one that is not keeps it', async (t) => {
  await using confined = new LockClient({ endpoints: [url(1)], followLeader: false, ttlMs: 10_000 })
  await using roaming = new LockClient({ endpoints: [url(1)], ttlMs: 10_000 })
  const kept = await roaming.acquire('kept')
  const lost = await confined.acquire('lost')
  await run('split', '1')
  await until('the confined client has lost its lock', async () => lost.signal.aborted)
  await t.resolves(kept.release())
  await run('heal')
})

t.test('a split outlasts the restart of a node, and commands that need every node say so', async (t) => {
  await run('split', '1')
  await run('kill', '1')
  t.match(await run('start', '1'), { code: 0, out: 'n1 is not ready yet' })
  t.match(await run('up'), { code: 0, out: 'split into {n1} and {n2, n3}' })
  for (const words of [['restart'], ['add', '4'], ['replace', '1']])
    t.match(await run(...words), { code: 1, err: /heal first/ })
  await run('heal')
})

t.test('no link bypasses a split after a membership change has put the addresses into the log', async (t) => {
  t.match(await run('remove', '2'), { code: 0 })
  t.match(await run('add', '2'), { code: 0 })
  await run('split', '1', '3')
  await losesQuorum(2)
  t.match(await acquire(1, 'after the change'), { status: 200 })
})

t.test('down ends the split, and the next up has no faults', async (t) => {
  await run('down')
  t.match(await run('up'), { code: 0, out: '3 nodes are ready' })
  t.match(await run('split', '1'), { code: 1, err: /started without --faults/ })
})
