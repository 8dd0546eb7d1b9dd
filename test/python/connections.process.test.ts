// Tests how the Python client uses connections when one address leads to several nodes, or the cluster is slow. The
// conformance suite has the cases that every client must pass.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { freePort } from '../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../support/temporary-directory.ts'
import { inOrder, startPython } from './python.ts'

t.setTimeout(300_000)
t.jobs = 3

const succeed = (response: ServerResponse) => response.end(JSON.stringify({ lock: 'a', holders: [] }))
const succeedAndClose = (response: ServerResponse) => succeed(response.setHeader('connection', 'close'))
const reject = (response: ServerResponse, status: number, code: string) =>
  response.writeHead(status).end(JSON.stringify({ type: `urn:holdfast:error:${code}`, code }))

/** Starts a stand-in for a node. `respond` also gets the number of the connection, starting at 0. */
async function serve(t: Test, respond: (response: ServerResponse, connection: number) => unknown) {
  const sockets: Socket[] = []
  const server = createServer(
    { keepAliveTimeout: 0 },
    ({ socket }, response) => void respond(response, sockets.indexOf(socket)),
  )
  await once(server.on('connection', (socket) => sockets.push(socket)).listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  const { port } = server.address() as AddressInfo
  const url = `http://127.0.0.1:${port}`
  const run = (program: string) =>
    startPython(t, `clock.stop()\n${program}`, { env: { HOLDFAST_ENDPOINTS: url } }).rest()
  return { port, url, sockets, run }
}

const read = 'with report(): holdfast.Client(timeout=600).leader("a")'
/** Lets time pass only while the client's latest connection, with its `number` and `port`, meets the condition. */
const runClockIf = (condition: string) =>
  `on_connect(lambda number, port: clock.start() if ${condition} else clock.stop())\n`

t.test('one silent connection discards the whole pool', async (t) => {
  const waiting: ServerResponse[] = []
  let [pooled, unanswered] = [Infinity, 0]
  const node = await serve(t, (response, connection) => {
    if (connection >= pooled) succeed(response)
    else if (pooled < Infinity) unanswered++
    else if (waiting.push(response) === 6) {
      pooled = node.sockets.length
      waiting.forEach(succeed)
    }
  })
  const lines = await node.run(`
from concurrent.futures import ThreadPoolExecutor
client = holdfast.Client(timeout=600)
for _ in range(2):
    print(len(list(ThreadPoolExecutor(6).map(client.leader, "aaaaaa"))), clock.start() or client.leader("a"))`)
  t.same(lines, ['6 None', '6 None'])
  t.equal(unanswered, 1)
})

t.test('a late response is used, and a call has at most two connections', async (t) => {
  const responses: ServerResponse[] = []
  const node = await serve(t, (response, connection) => {
    responses.push(response)
    if (connection === 1) response.on('close', () => responses.slice(0, 1).forEach(succeed))
  })
  t.same(await node.run(runClockIf('number < 2') + read), ['ok'])
  t.equal(node.sockets.length, 3)
})

t.test('a connection to a node without a leader is replaced', async (t) => {
  const node = await serve(t, (response, connection) =>
    connection === 0 ? reject(response, 503, 'no_leader') : succeed(response),
  )
  t.same(await node.run(runClockIf('number == 0') + read), ['ok'])
})

t.test('an overloaded cluster gets at most one new connection per second from a call', async (t) => {
  const node = await serve(t, (response) => reject(response, 503, 'overloaded'))
  const source = 'clock.start()\nwith report(): holdfast.Client(timeout=10).leader("a")'
  t.same(await node.run(source), ['Unavailable overloaded'])
  t.ok(node.sockets.length <= 11, `${node.sockets.length} connections`)
})

t.test('after silence, the client uses the next address of a DNS name', async (t) => {
  const hung = await serve(t, () => {})
  const healthy = await serve(t, succeedAndClose)
  const lines = await hung.run(`
import socket
resolve = socket.getaddrinfo
socket.getaddrinfo = lambda host, _, *rest, **named: [resolve(host, port, *rest, **named)[0] for port in (${hung.port}, ${healthy.port})]
${runClockIf(`port == ${hung.port}`)}
client = holdfast.Client(timeout=600)
print(client.leader("a"), client.leader("a"))`)
  t.same(lines, ['None None'])
  t.equal(hung.sockets.length, 1)
})

t.test('the last addresses of a DNS name stay in use while lookups fail or hang, until one succeeds', async (t) => {
  const [first, second] = [await serve(t, succeedAndClose), await serve(t, succeedAndClose)]
  const lines = await first.run(`
import socket
resolve, may_return = socket.getaddrinfo, threading.Event()
def fail(*_, **__): raise socket.gaierror(socket.EAI_AGAIN, "no DNS")
def hang(host, _, **named): return may_return.wait() and resolve(host, ${second.port}, **named)
ports = []
on_connect(lambda _, port: ports.append(port))
client = holdfast.Client(timeout=1)
for socket.getaddrinfo in resolve, fail, hang, hang: client.leader("a")
print(*ports, threading.active_count())
may_return.set()
while ports[-1] != ${second.port}: client.leader("a")`)
  t.same(lines, [`${`${first.port} `.repeat(4)}2`])
})

t.test('a denied call is retried only if its key was rotated meanwhile', async (t) => {
  const file = join(temporaryDirectory(t), 'key')
  writeFileSync(file, 'hf_old')
  const keys: unknown[] = []
  const node = await serve(t, (response) => {
    keys.push(response.req.headers.authorization)
    writeFileSync(file, 'hf_new')
    reject(response, 401, 'unauthenticated')
  })
  t.same(await node.run(`with report(): holdfast.Client(key_file="${file}").leader("a")`), [
    'AccessDenied unauthenticated',
  ])
  t.same([...new Set(keys)], ['Bearer hf_old', 'Bearer hf_new'])
})

for (const [title, responses, expected] of [
  ['one node with an old access file does not fail a call', ['deny', 'accept', 'accept'], 'ok'],
  ['a key that most nodes deny is not tried at the others', ['deny', 'deny', 'accept'], 'AccessDenied unauthenticated'],
  ['a denial ends the call without a wait if the other node is down', ['deny', 'down'], 'AccessDenied unauthenticated'],
] as const)
  t.test(title, async (t) => {
    const urls = []
    for (const kind of responses) {
      const respond = kind === 'deny' ? (response: ServerResponse) => reject(response, 401, 'unauthenticated') : succeed
      urls.push(kind === 'down' ? `http://127.0.0.1:${await freePort()}` : (await serve(t, respond)).url)
    }
    const env = { HOLDFAST_ENDPOINTS: urls.join(), HOLDFAST_KEY: 'hf_secret' }
    t.same(
      await startPython(t, `clock.stop()\n${inOrder}with report(): holdfast.Client(timeout=3600).leader("a")`, {
        env,
      }).rest(),
      [expected],
    )
  })

for (const [title, { options = '', isDirect = true, cluster = 'ours' }, expected] of [
  ['is used when the configured node fails', {}, ['ok', true]],
  ['is not used with follow_members=False', { options: 'follow_members=False' }, ['Unavailable', false]],
  ['is not used behind a proxy', { isDirect: false }, ['Unavailable', false]],
  ['gets no key without TLS', { options: 'key="hf_secret"' }, ['Unavailable', false]],
  ['is not trusted if it belongs to another cluster', { cluster: 'theirs' }, ['Unavailable', true]],
] as [string, { options?: string; isDirect?: boolean; cluster?: string }, [string, boolean]][])
  t.test(`a learned member ${title}`, async (t) => {
    const learned = await serve(t, (response) => succeed(response.setHeader('holdfast-cluster', cluster)))
    let calls = 0
    const node = await serve(t, (response): void => {
      const members = [isDirect ? node.url : '', 'not a URL', learned.url].join()
      response.setHeader('holdfast-cluster', 'ours').setHeader('holdfast-members', members)
      if (calls++ === 0) succeed(response)
      else response.destroy()
    })
    const [result] = await node.run(`
on_connect(lambda *_: clock.advance(1))
client = holdfast.Client(timeout=4, ${options})
client.leader("a")
with report(): client.leader("a")`)
    t.match([result?.split(' ')[0], learned.sockets.length > 0], expected)
  })

t.test('after one silent learned member, the client returns to the node that it can reach', async (t) => {
  const silent = await Promise.all([1, 2, 3].map(() => serve(t, () => {})))
  let calls = 0
  const node = await serve(t, (response): void => {
    const members = [node, ...silent].map(({ url }) => url).join()
    response.setHeader('holdfast-cluster', 'ours').setHeader('holdfast-members', members)
    if (calls++ < 2) reject(response, 503, 'no_leader')
    else succeed(response)
  })
  t.same(await node.run(runClockIf(`port != ${node.port}`) + read), ['ok'])
  t.same(
    silent.map(({ sockets }) => sockets.length),
    [1, 1, 0],
  )
})

t.test('a campaign outlasts a denial only with retry_denied, even with a key file', async (t) => {
  const file = join(temporaryDirectory(t), 'key')
  writeFileSync(file, 'hf_key')
  const node = await serve(t, (response) => reject(response, 403, 'forbidden'))
  const lines = await node.run(`
client = holdfast.Client(key_file="${file}", timeout=600)
with report(): client.lead("a", print, on_error=sys.exit)
codes = []
def on_error(error):
    codes.append(error.code)
    if codes[1:]: client.close()
print(client.lead("a", print, on_error=on_error, retry_denied=True), *codes)`)
  t.same(lines, ['AccessDenied forbidden', 'None forbidden forbidden'])
})

t.test('Retry-After is read as seconds or as a date, within limits', async (t) => {
  const source = `
from email.utils import formatdate
time.time = lambda: 1000
print(*map(holdfast._transport._pause, ["3", formatdate(1007, usegmt=True), "86400", "0", "", "soon", "-1", "²"]))`
  t.same(await startPython(t, source, {}).rest(), ['3 7.0 30.0 0.25 0.25 0.25 0.25 0.25'])
})

t.test('a withdrawal gets one attempt during the pause that a gateway has asked for', async (t) => {
  const methods: unknown[] = []
  const node = await serve(t, (response) => {
    methods.push(response.req.method)
    response.writeHead(429, { 'retry-after': '30' }).end()
  })
  const lines = await node.run(`
pause, rejections = holdfast._transport._pause, threading.Semaphore(0)
holdfast._transport._pause = lambda value: (rejections.release(), pause(value))[1]
client, began = holdfast.Client(timeout=600), holdfast.now()
def acquire():
    with contextlib.suppress(holdfast.ClientClosed): client.acquire("a")
threading.Thread(target=acquire, daemon=True).start()
rejections.acquire()
while not any(pool.resume_at > began for pool in client._process.transport.router.pools.values()): time.sleep(0.01)
threading.Thread(target=client.close, daemon=True).start()
print(rejections.acquire(timeout=50), holdfast.now() == began)
os._exit(0)`)
  t.same(lines, ['True True'])
  t.same(methods, ['POST', 'DELETE'])
})

t.test('a lane admits 32 calls at once, 96 more after half of their time, and then none', async (t) => {
  const source = `
from holdfast._connections import Cancellation
from holdfast._lanes import Lane
clock.stop()
lane, cancellation = Lane(), Cancellation()
cancellation.check = lambda: clock.advance(400)
holdfast._lanes.check_interval = lambda threads: 0
with contextlib.ExitStack() as calls:
    waits = []
    with report():
        while len(waits) < 1000:
            began = holdfast.now()
            calls.enter_context(lane.entered(began + 700, cancellation))
            waits.append(round(holdfast.now() - began))
print(waits == [0] * 32 + [400] * 96)
with report(), lane.entered(0, cancellation): pass`
  t.same(await startPython(t, source, {}).rest(), ['Unavailable unreachable', 'True', 'ok'])
})
