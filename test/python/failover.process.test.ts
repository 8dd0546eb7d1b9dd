// Tests the Python client while nodes crash, freeze, lose responses or belong to another cluster.
import t from 'tap'
import { holdfast } from '../support/processes/command-line.ts'
import { ProcessCluster, until } from '../support/processes/process-cluster.ts'
import { startLossyProxy } from '../support/proxies/lossy-proxy.ts'
import { free, operatorAt, startPython } from './python.ts'

t.setTimeout(300_000)

const cluster = await ProcessCluster.start(t, 3)
/** Makes the client start at the first endpoint instead of a random one. */
const inOrder = 'import random; random.choice = lambda endpoints: endpoints[0]\n'

for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
  t.test(`holders, waiters and observers outlast a ${signal} of the leader that they use`, async (t) => {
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
    t.equal(await observer.line(), 'first')
    second.resume()
    first.resume()
    t.same(await second.rest(), ['held'])

    await leader.kill()
    leader.start()
    await leader.ready()
  })

t.test('a run whose responses are all lost once is granted, confirmed and completed once', async (t) => {
  const node = await cluster.leader()
  const proxy = await startLossyProxy(t, node.place.httpPort)
  let responses = 0
  proxy.fate = (direction) => (direction === 'answer' && responses++ % 2 === 0 ? 'cut' : 'pass')
  const program = 'print(holdfast.Client().once("lossy", "only", lambda lock: lock.attempt, owner="me"))'
  const lines = await startPython(t, program, { env: { HOLDFAST_ENDPOINTS: proxy.url } }).rest()
  t.same(lines, ["OnceResult(ran=True, result=1, owner='me')"])
  t.ok(responses >= 6)
  t.match(await operatorAt(node.url).runs('lossy'), [{ state: 'done', attempt: 1 }])
})

t.test('a grant that never arrives is withdrawn, and an unconfirmed release is reported', async (t) => {
  const node = await cluster.leader()
  const proxy = await startLossyProxy(t, node.place.httpPort)
  const source = `
client = holdfast.Client(ttl=600, timeout=5)
with report(), client.lock("unconfirmed"):
    input("held\\n")
    with report(): client.acquire("unanswered", wait=0)`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: proxy.url } })
  await program.line()
  proxy.fate = (direction) => (direction === 'answer' ? 'cut' : 'pass')
  program.resume()
  t.same(await program.rest(), ['Unavailable unreachable', 'ok'])
  t.match(program.log(), /the cluster is unavailable.*lock 'unconfirmed' was not released/s)
  t.match(await operatorAt(node.url).inspect('unanswered'), free)
})

t.test('an endpoint of another cluster grants nothing, unless most endpoints have moved there', async (t) => {
  const own = await startLossyProxy(t, (await cluster.leader()).place.httpPort)
  const other = await ProcessCluster.start(t, 1)
  const foreign = other.node('n1')
  const alias = await startLossyProxy(t, foreign.place.httpPort)
  const source = `${inOrder}
client = holdfast.Client(ttl=600, timeout=3)
lock = client.acquire("kept" + os.environ["HOLDFAST_ENDPOINTS"])
input("held\\n")
with report(): client.acquire("foreign", wait=0, owner="python")
with report(): lock.check()`
  const python = (...urls: string[]) => startPython(t, source, { env: { HOLDFAST_ENDPOINTS: urls.join() } })
  const [minority, majority] = [python(own.url, foreign.url), python(own.url, foreign.url, alias.url)]
  await Promise.all([minority.line(), majority.line()])
  own.fate = () => 'cut'
  majority.resume()
  t.same(await majority.rest(), ['ok', 'LockLost lock_lost'])
  minority.resume()
  t.same(await minority.rest(), ['Unavailable unreachable', 'ok'])
  t.match(minority.log(), 'it belongs to cluster')
})

t.test('a holder with a long TTL outlives the only node that it was configured with', async (t) => {
  const pair = await ProcessCluster.prepare(t, 2)
  const [old, added] = [pair.node('n1'), pair.node('n2')]
  const [first = '', second = ''] = pair.members.split(',')
  old.start({ members: first })
  added.start({ members: second, join: first })
  await old.ready()
  const source = `
holdfast._routing._REFRESH_INTERVAL = 1
client = holdfast.Client(ttl=3600)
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

t.test('a failed release is retried, with or without a second call', async (t) => {
  const node = await cluster.leader()
  const proxy = await startLossyProxy(t, node.place.httpPort)
  const source = `
client = holdfast.Client(ttl=600, timeout=3)
with client.lock("retried/block"):
    lock = client.acquire("retried/manual")
    input("held\\n")
with report(): lock.release()
input()
with report(): lock.release()
input()`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: proxy.url } })
  await program.line()
  proxy.fate = () => 'cut'
  program.resume()
  t.equal(await program.line(), 'Unavailable unreachable')
  proxy.fate = () => 'pass'
  program.resume()
  t.equal(await program.line(), 'ok')
  for (const lock of ['retried/block', 'retried/manual'])
    t.match(await operatorAt(node.url).send('acquire', lock, { waitMs: 30_000 }), { status: 200 })
})

t.test('a release that has failed for good fails again, even while a slow logger still reports it', async (t) => {
  const proxy = await startLossyProxy(t, (await cluster.leader()).place.httpPort)
  const source = `
import logging
lock = holdfast.Client(ttl=3, timeout=3).acquire("abandoned")
logging.getLogger("holdfast").addFilter(lambda record: time.sleep(1))
input("held\\n")
with report(): lock.release()
with report(): lock.release()`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: proxy.url } })
  await program.line()
  proxy.fate = () => 'cut'
  program.resume()
  t.same(await program.rest(), ['Unavailable unreachable', 'Unavailable unreachable'])
})

t.test('a block succeeds if its lease expires only after the work, while the release is retried', async (t) => {
  const node = await cluster.leader()
  const proxy = await startLossyProxy(t, node.place.httpPort)
  const source = 'with report(), holdfast.Client(ttl=8, timeout=60).lock("finished"): input("held\\n")'
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: proxy.url } })
  await program.line()
  proxy.fate = () => 'cut'
  program.resume()
  t.match(await operatorAt(node.url).send('acquire', 'finished', { waitMs: 50_000 }), { status: 200 })
  proxy.fate = () => 'pass'
  t.same(await program.rest(), ['ok'])
})
