// Tests the Python client with real leases while nodes crash, freeze or are replaced. In CI, the conformance suite fails
// one of a client's two endpoints, and test_routing.py covers learned members.
import t from 'tap'
import { holdfast } from '../../support/processes/command-line.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { free, inOrder, operatorAt, startPython } from '../../support/toolchains/python.ts'

t.setTimeout(300_000)
t.jobs = 3

for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
  t.test(`holders, waiters and observers outlast a ${signal} of the leader that they use`, async (t) => {
    const cluster = await ProcessCluster.start(t, 3)
    const leader = await cluster.leader()
    const urls = [leader, ...cluster.nodes.filter((node) => node !== leader)].map(({ url }) => url)
    const operator = operatorAt(urls[1] ?? '')
    const python = (program: string) =>
      startPython(t, `${inOrder}client = holdfast.Client(ttl=20)\n${program}`, {
        env: { HOLDFAST_ENDPOINTS: urls.join(), LOCK: signal },
      })
    const hold = (owner: string) =>
      python(`with client.lock(os.environ["LOCK"], wait=None, owner="${owner}"): input("held\\n")`)
    const holder = hold('holder')
    await holder.line()
    const observer = python('for leader in client.observe(os.environ["LOCK"]): print(leader and leader.owner)')
    t.equal(await observer.line(), 'holder')
    const first = hold('first')
    await operator.queued(signal)
    const second = hold('second')
    await operator.queued(signal, 2)
    const before = (await operator.inspect(signal)).queue.map(({ owner, sequence }) => ({ owner, sequence }))

    leader.signal(signal)
    // By then the lease has needed a renewal, and the cluster has given up on the lost node's calls.
    await until(
      'the TTL has passed',
      async () => ((await operator.inspect(signal)).queue[1]?.waitedMs ?? 0) > 21_000,
      500,
    )
    t.match((await operator.inspect(signal)).queue, before, 'the waiters have kept their positions')
    holder.resume()
    t.same(await holder.rest(), [])
    t.equal(await first.line(), 'held')
    // A grant between two polls is unclaimed until the next one, and meanwhile the lock has no holder (H95).
    const observed = await observer.line()
    t.equal(observed === 'None' ? await observer.line() : observed, 'first')
    second.resume()
    first.resume()
    t.same(await second.rest(), ['held'])
  })

t.test('a holder with a long TTL outlives the only node that it was configured with', async (t) => {
  const pair = await ProcessCluster.prepare(t, 2)
  const old = pair.node('n1')
  const added = pair.node('n2')
  const [first = '', second = ''] = pair.members.split(',')
  old.start({ members: first })
  added.start({ members: second, join: first })
  await old.ready()
  const source = `
holdfast._calls.routing._REFRESH_INTERVAL = 1
client = holdfast.Client(ttl=3600, timeout=600)
lock = client.acquire("moving")
print("held")
while len(client._process.transport.router.pools) == 1: assert not lock.lost.wait(0.05)
input("learned\\n")
lock.release()`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: old.url } })
  await program.line()
  const env = { HOLDFAST_ENDPOINTS: `${old.url},${added.url}` }
  await until('the new node waits', async () => added.log.includes('waiting to be added'))
  t.match(await holdfast(t, ['members', 'add', ...second.split('=')], env), { code: 0 })
  await program.line()
  t.match(await holdfast(t, ['members', 'remove', 'n1'], env), { code: 0 })
  await old.kill()
  program.resume()
  t.same(await program.rest(), [])
  t.match(await operatorAt(added.url).inspect('moving'), free)
})
