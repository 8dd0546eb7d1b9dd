// Tests the Python client while nodes lose responses or belong to another cluster.
import t from 'tap'
import { startReplacedCluster } from '../../support/client/replaced-cluster.ts'
import { acquire, get } from '../../support/http/calling.ts'
import { ProcessCluster } from '../../support/processes/process-cluster.ts'
import { LossyProxy } from '../../support/proxies/lossy-proxy.ts'
import { free, inOrder, operatorAt, startPython } from '../../support/toolchains/python.ts'

t.setTimeout(300_000)
t.jobs = 2

const node = (await ProcessCluster.start(t, 1)).node('n1')
/** Makes each failed attempt take a second, because its retry opens a connection. No other time passes. */
const inSteps = 'clock.stop()\non_connect(lambda *_: clock.advance(1))\n'

t.test('a run whose responses are all lost once is granted, confirmed and completed once', async (t) => {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  let responses = 0
  proxy.fate = (direction) => (direction === 'answer' && responses++ % 2 === 0 ? 'cut' : 'pass')
  const program = 'clock.stop()\nprint(holdfast.Client().once("lossy", "only", lambda lock: lock.attempt, owner="me"))'
  const lines = await startPython(t, program, { env: { HOLDFAST_ENDPOINTS: proxy.url } }).rest()
  t.same(lines, ["OnceResult(ran=True, result=1, owner='me')"])
  t.ok(responses >= 6)
  t.match(await operatorAt(node.url).runs('lossy'), [{ state: 'done', attempt: 1 }])
})

t.test('a grant that never arrives is withdrawn, and an unconfirmed release is reported', async (t) => {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const source = `${inSteps}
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
  const own = await LossyProxy.start(t, node.place.httpPort)
  const other = await ProcessCluster.start(t, 1)
  const foreign = other.node('n1')
  const alias = await LossyProxy.start(t, foreign.place.httpPort)
  const source = `${inOrder}${inSteps}
client = holdfast.Client(ttl=600, timeout=6)
lock = client.acquire("kept" + os.environ["HOLDFAST_ENDPOINTS"])
input("held\\n")
with report(): client.acquire("foreign", wait=0, owner="python")
with report(): lock.check()`
  const python = (...urls: string[]) => startPython(t, source, { env: { HOLDFAST_ENDPOINTS: urls.join() } })
  const minority = python(own.url, foreign.url)
  const majority = python(own.url, foreign.url, alias.url)
  await Promise.all([minority.line(), majority.line()])
  own.fate = () => 'cut'
  majority.resume()
  t.same(await majority.rest(), ['ok', 'LockLost lock_lost'])
  minority.resume()
  t.same(await minority.rest(), ['Unavailable unreachable', 'ok'])
  t.match(minority.log(), 'it belongs to cluster')
})

t.test('a release has no effect in a cluster that has replaced its own, but a new acquire succeeds', async (t) => {
  const { url, current, replace } = await startReplacedCluster(t)
  const source = `clock.stop()
first, second = holdfast.Client(), holdfast.Client()
lock = first.acquire("x")
second.leader("x")
input(f"{lock.token}\\n")
with report(): lock.release()
for client in (first, second):
    with report(): client.acquire("y", wait=0).release()`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: url } })
  const { token } = (await acquire(current, 'x', { ttlMs: 600_000 })).body
  t.equal(await program.line(), String(token))
  replace()
  program.resume()
  t.same(await program.rest(), ['LockLost lock_lost', 'ok', 'ok'])
  t.match((await get(current, '/v1/locks/x')).body, { holders: [{ token }] })
})

t.test('a failed release is retried, with or without a second call', async (t) => {
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const source = `${inSteps}
client = holdfast.Client(ttl=3600, timeout=3)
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
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const source = `${inSteps}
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
  const proxy = await LossyProxy.start(t, node.place.httpPort)
  const source = `
clock.stop()
with report(), holdfast.Client(ttl=2, timeout=60).lock("finished"):
    input("held\\n")
    on_connect(lambda number, _: number == 0 and clock.advance(2))`
  const program = startPython(t, source, { env: { HOLDFAST_ENDPOINTS: proxy.url } })
  await program.line()
  proxy.fate = () => 'cut'
  program.resume()
  t.match(await operatorAt(node.url).send('acquire', 'finished', { waitMs: 50_000 }), { status: 200 })
  proxy.fate = () => 'pass'
  t.same(await program.rest(), ['ok'])
})
