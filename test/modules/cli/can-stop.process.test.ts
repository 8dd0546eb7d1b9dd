// Tests `holdfast can-stop` and its route against a cluster in this process. On virtual time, its leader changes only
// if a test causes that.
import t from 'tap'
import { TestCluster } from '../../../src/testing/index.ts'
import { call } from '../../support/processes/http-client.ts'
import { until } from '../../support/processes/process-cluster.ts'
import { holdfast, start } from '../../support/processes/command-line.ts'

const cluster = await TestCluster.start({ time: 'virtual', identities: { viewer: { read: ['any'] } } })
t.teardown(() => cluster.stop())
/** Lets every link connect or time out. A check then needs no timer, so it completes while time stands still. */
const settleLinks = () => cluster.advance(5000)
await settleLinks()
const urlOf = (id: string): string => cluster.endpoints[cluster.nodes.indexOf(id)] ?? ''
const leader = cluster.leader ?? ''
const [follower = '', lost = ''] = cluster.nodes.filter((id) => id !== leader)
const here = { HOLDFAST_ENDPOINTS: urlOf(leader), HOLDFAST_KEY: cluster.keyOf('viewer') }
const ask = (at: string, member: string) =>
  call(`${urlOf(at)}/v1/cluster/members/${member}/can-stop`, { method: 'GET' })

t.test('every node says that any member of a healthy cluster can be stopped, without a key', async (t) => {
  for (const at of cluster.nodes)
    for (const member of cluster.nodes) t.same((await ask(at, member)).body, { member, voters: 3, remaining: 2 })
})

t.test('a mistyped id is rejected without waiting', async (t) => {
  const result = await holdfast(t, ['can-stop', 'n9', '--wait', 'forever'], here)
  t.match(result, { code: 117, err: /n9 is not one of the members: n1, n2, n3/ })
})

t.test('while one voter is cut off, only that voter can be stopped, and --wait waits for its return', async (t) => {
  const partition = cluster.partition([lost])
  await settleLinks()
  const risk = `without ${follower}, only 1 of 3 voters would be available, which is not a quorum`
  const { status, body } = await ask(leader, follower)
  t.same([status, body['code'], body['detail']], [409, 'majority_at_risk', risk], 'anonymous callers get no names')
  t.equal((await ask(leader, lost)).status, 200)
  t.match(await holdfast(t, ['can-stop', follower], here), {
    code: 117,
    err: `${risk}: ${lost} is down or unreachable`,
  })
  t.equal((await ask(lost, lost)).body['code'], 'no_leader')

  const waiting = start(t, ['can-stop', follower, '--wait', 'forever', '--json'], here)
  await until('the command waits', async () => waiting.err.includes('waiting: '))
  await partition.heal()
  await settleLinks()
  const { code, out } = await waiting.ended
  t.same([code, JSON.parse(out)], [0, { member: follower, voters: 3, remaining: 2 }])
})
