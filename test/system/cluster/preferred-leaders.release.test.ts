// Tests `--preferred-leaders` with real processes and the CLI. Each test depends on the state that the previous one left.
import t from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { environmentFor, holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import { releaseOnAbort } from '../../support/client/release-on-abort.ts'

t.setTimeout(300_000)

const cluster = await ProcessCluster.start(t, 3, { ...stableLeader, 'preferred-leaders': 'n1,n9' })
const endpoints = cluster.nodes.map(({ url }) => url)
const environment = environmentFor(...endpoints)
const client = new LockClient({ endpoints, onTrouble: () => {} })
t.teardown(() => client.close())
const lock = releaseOnAbort(await client.acquire('held'))

const untilLeads = (id: string) => until(`${id} leads`, async () => (await cluster.leader()).id === id, 250)

t.test('transfer-leader says that the preferred node will take leadership back, and the logs say why', async (t) => {
  t.match(await holdfast(t, ['transfer-leader', 'n3'], environment), {
    code: 0,
    out: 'n3 is the leader\n',
    err: 'n1 is in --preferred-leaders, and will take leadership back once it has been fit for 10 s, unless n3 logs an obstacle',
  })
  await untilLeads('n1')
  t.match(cluster.node('n3').log, 'transferring leadership to n1, because it is a preferred leader')
  for (const { log } of cluster.nodes) t.match(log, '--preferred-leaders names n9, but the members are n1, n2, n3')
  t.match(await holdfast(t, ['transfer-leader', 'n1'], environment), { code: 0, err: /^$/ })
})

t.test('status shows the list in its result, and not on stderr', async (t) => {
  const table = await holdfast(t, ['status'], environment)
  t.match(table, { code: 0, out: / PREFERRED\n(?:.* n1,n9\n){3}$/ })
  const json = await holdfast(t, ['status', '--json'], environment)
  t.same(JSON.parse(json.out).nodes[0].view.preferredLeaders, ['n1', 'n9'])
  t.notMatch(table.err + json.err, /n1,n9/)
})

t.test('a rolling restart changes the list, and a holder keeps its lock', async (t) => {
  for (const node of cluster.nodes) {
    t.match(await holdfast(t, ['can-stop', node.id, '--wait', '1m'], environment), { code: 0 })
    t.equal(await node.stop(), 0)
    node.start({ 'preferred-leaders': 'n3' })
    await node.ready()
    t.match(
      await holdfast(t, ['status'], environment),
      { code: 0, out: new RegExp(`^${node.id} .* n3$`, 'm') },
      'different lists are no failure',
    )
  }
  await untilLeads('n3')
  t.notOk(lock.signal.aborted)
  t.match(await client.inspect('held'), { holders: [{ token: lock.token }] })
})
