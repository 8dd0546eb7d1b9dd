// One identity leaks connections and waiters on every transport of a real node with TLS and little memory, while another
// keeps acquiring on all of them. modules/service/tenants.slow.test.ts covers the resources that do not depend on the transport.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { join } from 'node:path'
import { connect, createSecureContext } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import t from 'tap'
import type { Test } from 'tap'
import { createKey } from '../../../src/access/access-keys.ts'
import { frame } from '../../modules/redis/resp.ts'
import { ClusterNode, freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { authority, certificate, writeCredentials } from '../../support/tls/test-certificates.ts'

t.setTimeout(600_000)

const containerBytes = 256 * 2 ** 20
const keys = { hog: createKey(), other: createKey() }
type Name = keyof typeof keys
const identities = Object.fromEntries(
  Object.entries(keys).map(([name, { id, sha256 }]) => [name, { hold: [`${name}-*`], keys: [{ id, sha256 }] }]),
)
const directory = t.testdir({
  'access.json': JSON.stringify({ identities }),
  // A real limit needs a cgroup, and thus privileges. The node compares this one with its real resident size.
  'container.cjs': `process.constrainedMemory = () => ${containerBytes}`,
})
const ca = await authority()
const files = writeCredentials(t, 'n1', await certificate(ca, ['n1']), ca.certificate)
const secureContext = createSecureContext({ ca: readFileSync(join(t.testdirName, 'n1.ca')) })
const cluster = await ProcessCluster.prepare(t, 1)
// Node.js 26 chooses these sizes in a real container of this size, and a far larger young generation outside it.
const heapFlags = '--max-old-space-size=256 --max-semi-space-size=2'
const through = ['env', `NODE_OPTIONS=${heapFlags} --require "${join(directory, 'container.cjs')}"`]
const node = new ClusterNode(cluster.node('n1').place, cluster.members, cluster.directory, { through })
const ports = { http: node.place.httpPort, redis: await freePort(), sentinel: await freePort() }
node.start({
  'access-file': join(directory, 'access.json'),
  'http-cert': files.certificate,
  'http-key': files.key,
  redis: `127.0.0.1:${ports.redis}`,
  sentinel: `127.0.0.1:${ports.sentinel}`,
})

const sockets = new Set<TLSSocket>()
t.teardown(async () => {
  for (const socket of sockets) socket.destroy()
  await node.kill()
})

interface Connection {
  readonly socket: TLSSocket
  /** Resolves with the text that has arrived once it matches `end`, or once the connection is closed. */
  send(text: string, end: RegExp): Promise<string>
}

/** The hog runs on a host of its own. */
const addressOf = (name: Name) => (name === 'hog' ? '127.0.0.2' : '127.0.0.1')

function open(name: Name, port: number): Connection {
  const tcp = createConnection({ host: '127.0.0.1', port, localAddress: addressOf(name) })
  const socket = connect({ socket: tcp, servername: 'n1', secureContext })
  sockets.add(socket)
  socket.setEncoding('utf8').on('error', () => {})
  socket.once('close', () => sockets.delete(socket))
  const send = (text: string, end: RegExp) =>
    new Promise<string>((resolve) => {
      let received = ''
      const finish = (): void => {
        socket.off('data', read).off('close', finish)
        resolve(received)
      }
      const read = (chunk: string): void => {
        received += chunk
        if (end.test(received)) finish()
      }
      socket.on('data', read).on('close', finish).write(text)
      if (socket.destroyed) finish()
    })
  return { socket, send }
}

const headers = (name: Name) => `Host: n1\r\nHoldfast-Api: 5\r\nAuthorization: Bearer ${keys[name].key}\r\n`
const get = (name: Name, path: string) => `GET ${path} HTTP/1.1\r\n${headers(name)}\r\n`
const acquirePath = (lock: string) => `/v1/locks/${lock}/acquire`
function post(name: Name, path: string, body: object): string {
  const json = JSON.stringify(body)
  return `POST ${path} HTTP/1.1\r\n${headers(name)}Content-Type: application/json\r\nContent-Length: ${json.length}\r\n\r\n${json}`
}
const line = (id: number, path: string, body: object) => `${JSON.stringify({ id, method: 'POST', path, body })}\n`
const jsonEnd = /\}\s*$/

/** Sends one HTTP request on a new connection. */
async function request(text: string, end = jsonEnd): Promise<string> {
  const { socket, send } = open('other', ports.http)
  const response = await send(text, end)
  socket.destroy()
  return response
}

/** Each function opens a connection and logs in. */
const transports = {
  http: (name: Name) => logIn(name, ports.http, get(name, '/healthz'), jsonEnd),
  multiplexed: (name: Name) =>
    logIn(
      name,
      ports.http,
      `GET /v1/calls HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: holdfast-calls\r\n${headers(name)}\r\n`,
      jsonEnd,
    ),
  redis: (name: Name) => logIn(name, ports.redis, frame('AUTH', keys[name].key), /\n$/),
  sentinel: (name: Name) => logIn(name, ports.sentinel, frame('AUTH', keys[name].key), /\n$/),
}

async function logIn(name: Name, port: number, text: string, end: RegExp): Promise<Connection> {
  const connection = open(name, port)
  await connection.send(text, end)
  return connection
}

let acquired = 0

/** The other identity acquires a lock on a new connection of each transport, and a health check is served. */
async function checkOthers(t: Test): Promise<void> {
  const lock = () => `other-${++acquired}`
  const mux = await transports.multiplexed('other')
  const redis = await transports.redis('other')
  const sentinel = await transports.sentinel('other')
  t.match(await request(post('other', acquirePath(lock()), {})), /^HTTP\/1.1 200/, 'plain HTTP')
  t.match(await mux.send(line(1, acquirePath(lock()), {}), /"status".*\n/), '"status":200', 'multiplexed')
  // The node closes a Redis connection instead of executing a write that a stall of this machine has delayed.
  const reply = await redis.send(frame('SET', lock(), 'v', 'NX', 'PX', 60_000), /\n$/)
  t.match(reply, /^(\+OK|$)/, 'Redis')
  t.match(await sentinel.send(frame('PING'), /\n$/), '+PONG', 'Sentinel')
  t.match(
    await request('GET /readyz HTTP/1.1\r\nHost: n1\r\n\r\n'),
    /^HTTP\/1.1 200[^]*\{"ready":true\}/,
    'health check',
  )
  for (const { socket } of [mux, redis, sentinel]) socket.destroy()
}

await until('the node enforces quotas', async () =>
  /"version":([5-9]|\d\d)/.test(await request(get('other', '/v1/cluster'))),
)
const monitor = await transports.http('hog')

async function usageOfHog(resource: string): Promise<{ used: number; quota: number }> {
  const response = await monitor.send(get('hog', '/v1/access'), jsonEnd)
  const { usage } = JSON.parse(response.slice(response.indexOf('{')))
  return usage.find((each: { resource: string }) => each.resource === resource)
}

async function isHogAtQuota(resource: string): Promise<boolean> {
  const { used, quota } = await usageOfHog(resource)
  return used >= quota
}

t.test('waiters stop at the quota on a multiplexed connection, and do not grow over plain HTTP', async (t) => {
  const path = acquirePath('hog-stuck')
  await monitor.send(post('hog', path, { ttlMs: 3_600_000 }), jsonEnd)
  const session = /"session":"([^"]+)"/.exec(
    await monitor.send(post('hog', '/v1/sessions', { ttlMs: 3_600_000 }), jsonEnd),
  )?.[1]
  const wait = (count: number) => ({
    session,
    requestId: `request-number-${count}`,
    waitMs: 3_600_000,
    pollMs: 200_000,
  })
  const mux = await transports.multiplexed('hog')
  for (let sent = 0; sent < 5000 && !(await isHogAtQuota('memory')); sent += 200) {
    const lines = Array.from({ length: 200 }, (_, at) => line(sent + at + 1, path, wait(sent + at)))
    const last = 1_000_000 + sent
    await mux.send(lines.join('') + line(last, path, {}), new RegExp(`"id":${last}\\b`))
  }
  t.ok(await isHogAtQuota('memory'))
  const before = await usageOfHog('memory')
  const retries = await Promise.all(Array.from({ length: 50 }, (_, at) => request(post('hog', path, wait(at)))))
  t.same(new Set(retries.map((response) => response.slice(0, 12))), new Set(['HTTP/1.1 202']))
  t.equal((await usageOfHog('memory')).used, before.used)
  await checkOthers(t)
})

t.test('idle connections of all transports stop at the quota before the node is low on memory', async (t) => {
  const leak = () => Object.values(transports).flatMap((each) => Array.from({ length: 8 }, () => each('hog')))
  while (!(await isHogAtQuota('connections')) && sockets.size < 4000) await Promise.all(leak())
  t.ok(await isHogAtQuota('connections'))
  const metrics = await monitor.send(get('hog', '/metrics'), /process_resident_memory_bytes \d+\n/)
  const residentBytes = Number(/process_resident_memory_bytes (\d+)/.exec(metrics)?.[1])
  t.ok(residentBytes < containerBytes, `${Math.round(residentBytes / 2 ** 20)} MiB are resident`)
  await checkOthers(t)
  t.notMatch(node.log, 'memory is low')
})

t.test('connections beyond the quota are closed and counted, and displace no other client', async (t) => {
  const slow = open('other', ports.http)
  await once(slow.socket, 'secureConnect')
  for (const [name, transport] of Object.entries(transports)) {
    const { socket } = await transport('hog')
    await until(`the ${name} connection is closed`, async () => socket.destroyed)
  }
  const metrics = await request(get('other', '/metrics'), /\nholdfast_connections_refused_total \d+\n/)
  t.ok(Number(/\nholdfast_connections_refused_total (\d+)/.exec(metrics)?.[1]) >= 4)

  // A reconnect loop keeps many handshakes in progress. These never begin theirs, which costs the test no CPU time.
  const pending = Object.values(ports).flatMap((port) =>
    Array.from({ length: 100 }, () => createConnection({ host: '127.0.0.1', port, localAddress: addressOf('hog') })),
  )
  t.teardown(() => pending.forEach((socket) => socket.destroy()))
  for (const socket of pending) socket.on('error', () => {}).resume()
  await until('the node is full', async () => pending.filter(({ destroyed }) => destroyed).length >= 100)
  t.match(
    await slow.send(get('other', '/healthz'), jsonEnd),
    /^HTTP\/1.1 200/,
    'the oldest anonymous connection is kept',
  )
  await checkOthers(t)
  t.notMatch(node.log, 'memory is low')
})
