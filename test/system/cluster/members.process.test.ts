// Tests `holdfast members` and `--join` with real processes, including common operator mistakes.
import { rmSync } from 'node:fs'
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { holdfast } from '../../support/processes/command-line.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { freePort, ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.prepare(t, 3)
const n1 = cluster.node('n1')
const n2 = cluster.node('n2')
const n3 = cluster.node('n3')
const addressOf = ({ place }: ClusterNode): string => `127.0.0.1:${place.peerPort}`
const alone = (node: ClusterNode) => ({ members: `${node.id}=${addressOf(node)}` })
const joining = (node: ClusterNode, at: ClusterNode) => ({ ...alone(node), ...stableLeader, join: addressOf(at) })
const logs = (node: ClusterNode, line: RegExp) => until(`${node.id} logs ${line}`, async () => line.test(node.log))
const members = (...words: string[]) => holdfast(t, ['members', ...words], { HOLDFAST_ENDPOINTS: n1.url })
const add = (id: string, address: string) => callCluster(`${n1.url}/v1/cluster/members`, { body: { id, address } })

// The maximum election timeout keeps n1 the leader through a stall. A long minimum would delay each promotion.
n1.start({ ...alone(n1), ...stableLeader, 'election-timeout-min-ms': '500' })
n2.start(alone(n2))
n3.start(joining(n3, n2))
await Promise.all([n1.ready(), n2.ready(), logs(n3, /waiting to be added.*holdfast members add n3 127/)])
const token = tokenIn(await callCluster(lockUrl(n1.url, 'kept', 'acquire'), { body: { ttlMs: 600_000 } }))

t.test('status does not mistake a node that waits to be added for one that is being upgraded', async (t) => {
  t.match(await holdfast(t, ['status', '--endpoints', `${n1.url},${n3.url}`]), { code: 0, err: /^$/ })
})

t.test('a node that waits to be added says so when it is asked for the members', async (t) => {
  t.match(await members('--endpoints', n3.url), { code: 115, err: /n3 has not joined a cluster yet/ })
})

t.test('B90 status fails for nodes of two clusters, though each has a leader', async (t) => {
  t.match(await holdfast(t, ['status', '--endpoints', `${n1.url},${n2.url}`]), {
    code: 117,
    out: /n1 +leader.*\nn2 +leader/,
    err: /belong to 2 clusters/,
  })
})

t.test('operator commands do nothing if the endpoints belong to two clusters', async (t) => {
  const commands = [
    ['transfer-leader'],
    ['replace-disk', 'n1', 'a'.repeat(32)],
    ['backup', t.testdir()],
    ['close-sessions', 's-1'],
    ['finalize-upgrade'],
  ]
  for (const command of commands) {
    const ended = await holdfast(t, [...command, '--endpoints', `${n1.url},${n2.url}`])
    t.match(ended, { code: 117, out: /^$/, err: /belong to 2 clusters/ }, command.join())
  }
})

t.test('B90 nodes that were bootstrapped as two clusters are detected, and not merged', async (t) => {
  const [listed, initialMember, joiner] = await Promise.all([
    members('--endpoints', `${n1.url},${n2.url}`),
    add('n2', addressOf(n2)),
    add('n3', addressOf(n3)),
  ])
  t.match(listed.err, /belong to 2 clusters, which grant the same locks independently: n1 in \w+; n2 in \w+/)
  t.match(initialMember, { status: 409, body: { detail: /belongs to another cluster.*cannot be merged/ } })
  t.match(joiner, { status: 409, body: { detail: /is waiting to join another cluster/ } })
  await Promise.all([n2.kill(), n3.kill()])
  n2.start(joining(n2, n1))
  await logs(n2, /this node stays in cluster \w+, whose data it has/)
})

t.test('an invalid address, or one where no node responds, is rejected with the reason', async (t) => {
  for (const address of ['', 'n4', 'http://n4:7200', '0.0.0.0:7200', 'n4:70000', 'n4\u0000:1'])
    t.match(await add('n4', address), { status: 400, body: { field: 'address' } }, JSON.stringify(address))
  const [nobody, http] = await Promise.all([add('n3', addressOf(n3)), add('n2', `127.0.0.1:${n2.place.httpPort}`)])
  t.match(nobody.body, { code: 'member_change_refused', detail: /nothing listens there/ })
  t.match(http.body, { code: 'member_change_refused', detail: /may be the client port/ })
  t.match((await callCluster(`${n1.url}/v1/cluster/members/n1/remove`, { body: {} })).body, {
    detail: /is the last voter/,
  })
})

t.test('one member becomes three; a wrong --join has left no trace', async (t) => {
  await n2.kill()
  rmSync(n2.directory, { recursive: true })
  n2.start(joining(n2, n1))
  n3.start({ ...joining(n3, n1), 'memory-bytes': String(64 * 2 ** 20) })
  await Promise.all([n2, n3].map((node) => until(`${node.id} runs`, () => node.view())))
  t.match(await Promise.all([n2, n3].map((node) => members('add', node.id, addressOf(node)))), [
    { code: 0, out: /^n2 is now a voter/ },
    {
      code: 0,
      out: /^n3 is now a voter/,
      err: /n3 has only 64.0 MiB for locks and sessions, which is now the memory limit of the cluster/,
    },
  ])
  t.same((await add('n3', addressOf(n3))).body, { member: 'n3', changed: false, voters: ['n1', 'n2', 'n3'] })
  t.match(n1.log, /start it with --join/)
})

t.test('a member moves with its data', async (t) => {
  const address = `127.0.0.1:${await freePort()}`
  await n3.stop()
  await until('the leader misses n3', async () => {
    const { out, err } = await members()
    return /^n3 +voter +no /m.test(out) && !err.includes('no leader responded')
  })
  t.match(
    (await members('add', 'n2', addressOf(n2))).out,
    /n1, n2, n3; n3 is unreachable, and the cluster tolerates no more failures/,
  )
  n3.start({ ...joining(n3, n1), 'peer-address': address })
  await until('n3 runs', () => n3.view())
  t.match(await members('move', 'n3', address), { code: 0, out: '; the cluster tolerates 1 failure' })
  await n3.ready()
  t.match((await members()).out, new RegExp(`^n3 +(voter|leader) +yes +\\d+ +${address} `, 'm'))
})

t.test('a removed initial member exits, also after a restart, and the lock that it granted stays held', async (t) => {
  t.match(await members('remove', 'n1'), {
    code: 0,
    out: 'removed n1. Voters: n2, n3; the cluster tolerates no failures',
  })
  t.equal(await n1.exited(), exitCodes.removed.code)
  n1.start(alone(n1))
  t.equal(await n1.exited(), exitCodes.removed.code)
  t.match((await callCluster(lockUrl(n3.url, 'kept', 'check'), { body: { token } })).body, { valid: true })
})
