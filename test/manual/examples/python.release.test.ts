// Tests the Python client of examples/python against a real node. Programs for it must also work with the package in
// clients/python, so every test runs with both.
import t from 'tap'
import type { Test } from 'tap'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { json } from 'node:stream/consumers'
import { root } from '../../support/checkout.ts'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { temporaryDirectory } from '../../support/temporary-directory.ts'

t.setTimeout(300_000)

const neverStarted = (await ProcessCluster.prepare(t, 1)).node('n1')
const clients = await Promise.all(['examples/python', 'clients/python/src'].map(clientIn))

/** Gives the client in a directory a node of its own. */
async function clientIn(directory: string) {
  const node = (await ProcessCluster.start(t, 1)).node('n1')

  /** Starts a program that has a `client`. An error that ends it is printed as its class and code. */
  function python(program: string, endpoints: readonly string[] = [node.url]) {
    const source = `
import random, signal, sys, time
from holdfast import Client, HoldfastError, LockBusy, LockLost
random.choice = lambda endpoints: endpoints[0]
signal.signal(signal.SIGINT, signal.default_int_handler)
name_of = lambda kind: next(each for each in (LockBusy, LockLost, HoldfastError, kind) if issubclass(kind, each)).__name__
sys.excepthook = lambda kind, error, _: print(name_of(kind), getattr(error, "code", error))
client = Client(sys.argv[1:])
${program}`
    const child = spawnForTest('python3', ['-B', '-u', '-c', source, ...endpoints], {
      cwd: join(root, directory),
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const ended = once(child, 'exit')
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    const line = async (): Promise<string | undefined> => (await lines.next()).value?.trim()
    /** Lets the program continue after its `input()`. */
    const resume = () => child.stdin.write('\n')
    return { child, ended, line, resume }
  }

  const acquire = async (lock: string) =>
    tokenIn(await callCluster(lockUrl(node.url, lock, 'acquire'), { body: { ttlMs: 600_000 } }))

  async function inspect(lock: string) {
    const { body } = await callCluster(`${node.url}/v1/locks/${encodeURIComponent(lock)}`, { method: 'GET' })
    return body as { holders: { token: number; heldMs: number }[]; queue: { waitedMs: number; sequence: number }[] }
  }

  return { directory, node, python, acquire, inspect }
}

function test(title: string, body: (t: Test, client: (typeof clients)[number]) => Promise<void>): void {
  void t.test(title, async (t) => {
    t.jobs = clients.length
    for (const client of clients) void t.test(client.directory, (t) => body(t, client))
  })
}

/** Starts an HTTP server that stands in for a faulty endpoint, and returns its URL. */
async function serve(t: Test, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('a holder is named after its host and process', async (t, { python, inspect }) => {
  const { child, line, resume } = python('with client.lock("named"): input("held\\n")')
  await line()
  t.match((await inspect('named')).holders, [{ owner: `${hostname()}:${child.pid}` }])
  resume()
})

test('a busy lock raises LockBusy, and its holder is not disturbed', async (t, { python, acquire, inspect }) => {
  const token = await acquire('busy/é')
  for (const [wait, code] of [
    [0, 'lock_held'],
    [0.3, 'wait_timeout'],
  ])
    t.equal(await python(`with client.lock("busy/é", wait=${wait}): print("ran")`).line(), `LockBusy ${code}`)
  t.match(await inspect('busy/é'), { holders: [{ token }], queueLength: 0 })
})

test('a waiter keeps its position across polls, and renews in time after a wait longer than its TTL', async (t, {
  node,
  python,
  acquire,
  inspect,
}) => {
  const token = await acquire('queue')
  const { line, resume, ended } = python(`
with client.lock("queue", ttl=12) as lock:
    print(lock.remaining() < 12)
    input()`)
  const { sequence } = await until('it waits', async () => (await inspect('queue')).queue[0] ?? null)
  await until('it has polled again', async () => ((await inspect('queue')).queue[0]?.waitedMs ?? 0) > 13_000)
  await callCluster(lockUrl(node.url, 'queue', 'release'), { body: { token } })
  t.equal(await line(), 'True', 'the wait does not count as validity')
  await until('the lock outlives its TTL', async () => ((await inspect('queue')).holders[0]?.heldMs ?? 0) > 13_000)
  t.match(await inspect('queue'), { holders: [{ sequence }] })
  resume()
  t.same(await ended, [0, null])
  t.same((await inspect('queue')).holders, [])
})

test('Ctrl-C withdraws a waiting request, and an error in the work releases the lock', async (t, {
  python,
  acquire,
  inspect,
}) => {
  await acquire('interrupted')
  const { child, line } = python('with client.lock("interrupted"): print("ran")')
  await until('it waits', async () => (await inspect('interrupted')).queue.length === 1)
  child.kill('SIGINT')
  t.equal(await line(), 'KeyboardInterrupt')
  t.same((await inspect('interrupted')).queue, [])

  t.equal(await python('with client.lock("failing"): raise ValueError("bad")').line(), 'ValueError bad')
  t.same((await inspect('failing')).holders, [])
})

test('a revoked lock stops the work at the next renewal', async (t, { node, python }) => {
  const { line } = python(`
with client.lock("revoked", ttl=12) as lock:
    print("held")
    while lock.remaining() > 0: time.sleep(0.01)
    try: lock.check()
    except Exception as error: print(error)`)
  await line()
  await callCluster(lockUrl(node.url, 'revoked', 'revoke'), { body: {} })
  t.match(await line(), 'token_stale')
  t.equal(await line(), 'LockLost lock_lost')
})

test('a lock that is broken between renewals raises LockLost at the end of the block', async (t, {
  node,
  python,
  acquire,
  inspect,
}) => {
  const { line, resume } = python('with client.lock("broken", ttl=600): input("held\\n")')
  await line()
  await callCluster(lockUrl(node.url, 'broken', 'break'), { body: {} })
  const token = await acquire('broken')
  resume()
  t.equal(await line(), 'LockLost lock_lost')
  t.match(await inspect('broken'), { holders: [{ token }] })
})

test('a holder that was paused beyond its lease fails its next check, without a response from a node', async (t, {
  node,
  python,
  acquire,
}) => {
  const { child, line, resume } = python(`
with client.lock("paused", ttl=5) as lock:
    input("held\\n")
    print(lock.remaining())`)
  await line()
  child.kill('SIGSTOP')
  await until('another client has the lock', () => acquire('paused'), 200)
  node.signal('SIGSTOP')
  resume()
  child.kill('SIGCONT')
  const remaining = await line()
  node.signal('SIGCONT')
  t.equal(remaining, '0.0')
  t.equal(await line(), 'LockLost lock_lost')
})

test('the client fails over from a node that is down, and from a proxy that reports an error', async (t, {
  node,
  python,
}) => {
  const proxy = await serve(t, (_, response) => response.writeHead(502).end('<h1>Bad Gateway</h1>'))
  const { line, ended } = python('with client.lock("failover"): print("ran")', [neverStarted.url, proxy, node.url])
  t.equal(await line(), 'ran')
  t.same(await ended, [0, null])
})

test('the retry of an acquire whose response was lost gets the same grant', async (t, { node, python }) => {
  let token = 0
  const lossy = await serve(t, (request, response) => {
    void json(request).then(async (body) => {
      token = tokenIn(await callCluster(`${node.url}${request.url}`, { body }))
      response.destroy()
    })
  })
  const { line, ended } = python('with client.lock("lossy", wait=0) as lock: print(lock.token)', [lossy, node.url])
  t.equal(await line(), String(token))
  t.same(await ended, [0, null])
})

test('the endpoints and the key file come from the environment', async (t, { python }) => {
  const keys: (string | undefined)[] = []
  const denying = await serve(t, ({ headers }, response) => {
    keys.push(headers.authorization)
    const problem = { type: 'urn:holdfast:error:forbidden', code: 'forbidden', detail: 'denied' }
    response.writeHead(403, { 'content-type': 'application/problem+json' }).end(JSON.stringify(problem))
  })
  const file = join(temporaryDirectory(t), 'key')
  writeFileSync(file, 'hf_secret\n')
  const { line } = python(`
import os
os.environ.update(HOLDFAST_ENDPOINTS="${denying}", HOLDFAST_KEY_FILE="${file}")
with Client().lock("configured"): print("ran")`)
  t.equal(await line(), 'HoldfastError forbidden')
  t.equal(keys[0], 'Bearer hf_secret')
})

test('the work does not start if no node is reachable', async (t, { python }) => {
  const program = 'with Client(sys.argv[1:], timeout=0.2).lock("outage", wait=0): print("ran")'
  t.equal(await python(program, [neverStarted.url]).line(), 'HoldfastError unreachable')
})
