// The lease manager with its real thread: what the thread sends, and that close() ends it.
// test/system/cluster/lease-renewal.deadline.test.ts shows that the thread renews while the event loop is blocked.
import t from 'tap'
import { once } from 'node:events'
import { mkdtempSync, rmdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fromRoot } from '../../../../support/checkout.ts'
import { hangWorkerThread } from '../../../../support/processes/hang-thread.ts'
import { until } from '../../../../support/processes/process-cluster.ts'
import { copyClient } from '../../deployed.ts'
import { systemClock } from '../../../../../src/client/runtime/clock.ts'
import type { HoldfastError } from '../../../../../src/client/types/errors.ts'
import type * as RenewalThread from '../../../../../src/client/leases/renewal/renewal-thread.ts'
import type { LeaseManager, LeaseHandle, Lease } from '../../../../../src/client/leases/renewal/lease-manager.ts'

const program = pathToFileURL(fromRoot('src/client/leases/renewal/renewal-thread.ts')).href
const { workerLeaseManager }: typeof RenewalThread = await import(program)

interface Renewal {
  readonly path: string | undefined
  readonly body: unknown
}

/** A server that records renewals and sends the response that the test sets. */
class Renewals {
  readonly seen: Renewal[] = []
  status = 200
  headers = {}
  beforeResponse = () => {}
  answer: object = { token: 7, validForMs: 290_000 }
  readonly #server = createServer((request, answer) => {
    // Behave like a node that does not support multiplexed connections.
    if (request.url === '/v1/calls') return void answer.writeHead(404).end()
    let text = ''
    request.on('data', (chunk) => (text += chunk))
    request.on('end', () => {
      this.seen.push({ path: request.url, body: JSON.parse(text) })
      this.#server.emit('renewal')
      this.beforeResponse()
      answer
        .writeHead(this.status, { 'content-type': 'application/json', ...this.headers })
        .end(JSON.stringify(this.answer))
    })
  })

  async listen(): Promise<string> {
    this.#server.listen(0, '127.0.0.1')
    await once(this.#server, 'listening')
    t.teardown(() => this.#server.close().closeAllConnections())
    const address = this.#server.address()
    return `http://127.0.0.1:${isPort(address) ? address.port : 0}`
  }

  async next(): Promise<Renewal | undefined> {
    await once(this.#server, 'renewal')
    return this.seen.at(-1)
  }
}

function isPort(address: string | AddressInfo | null): address is AddressInfo {
  return typeof address === 'object' && address !== null
}

function hold(leases: LeaseManager, lease: Partial<Lease> = {}): LeaseHandle {
  return leases.hold({
    what: { kind: 'lock', lock: 'a/b', token: 7 },
    ttlMs: 300_000,
    sentAt: systemClock.now(),
    validForMs: 290_000,
    onLost: 'abort',
    lost: () => {},
    ...lease,
  })
}

/** A send time so far in the past that the renewal is already due. */
function longAgo(): Lease['sentAt'] {
  const { monotonicMs, sinceBootMs } = systemClock.now()
  return { monotonicMs: monotonicMs - 150_000, sinceBootMs: sinceBootMs === null ? null : sinceBootMs - 150_000 }
}

function untilRenewed(handle: LeaseHandle): Promise<true> {
  return until('the lease is renewed', async () => handle.remainingMs() > 250_000)
}

t.test('the renewal thread renews a lease that is due, and the main thread learns of it', async (t) => {
  const server = new Renewals()
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const renewal = server.next()
  const handle = hold(leases, { sentAt: longAgo() })
  t.ok(handle.remainingMs() < 140_000)
  t.same(await renewal, { path: '/v1/locks/a%2Fb/renew', body: { token: 7 } })
  await untilRenewed(handle)
  t.equal(server.seen.length, 1)
  await leases.close()
  t.equal(handle.remainingMs(), 0)
})

t.test('a new lock is renewed, and the short-lived locks before it are not', async (t) => {
  const server = new Renewals()
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const shortLived = { what: { kind: 'lock', lock: 'short', token: 8 }, ttlMs: 1000, validForMs: 1000 } as const
  for (let count = 0; count < 5000; count++) hold(leases, shortLived).forget()
  const renewal = server.next()
  hold(leases, { ttlMs: 12_000, validForMs: 12_000 })
  await renewal
  t.same(new Set(server.seen.map(({ path }) => path)), new Set(['/v1/locks/a%2Fb/renew']))
  await leases.close()
})

t.test('a running thread takes over a new lock although the event loop is blocked from then on', async (t) => {
  const server = new Renewals()
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const first = hold(leases, { sentAt: longAgo() })
  await untilRenewed(first)
  const reports: string[] = []
  const handle = hold(leases, { ttlMs: 12_000, validForMs: 12_000, late: ({ kind }) => reports.push(kind) })
  // This loop also blocks the server and the pings. Only the thread can report that its renewals get no response.
  while (handle.remainingMs() > 0 && reports.length === 0)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
  t.same(reports, ['renewal_late'])
  await leases.close()
})

t.test('a response from another cluster also ends a lock that was granted a moment ago', async (t) => {
  const server = new Renewals()
  server.headers = { 'holdfast-cluster': 'new' }
  const leases = workerLeaseManager({ endpoints: [await server.listen()], cluster: 'old', followLeader: true })
  const reason = await new Promise<HoldfastError>((lost) => {
    server.beforeResponse = () => {
      server.beforeResponse = () => {}
      hold(leases, { what: { kind: 'lock', lock: 'fresh', token: 8 }, ttlMs: 6000, validForMs: 6000, lost })
    }
    hold(leases, { sentAt: longAgo() })
  })
  t.match(reason, { message: /another cluster/ })
  t.equal(server.seen.length, 1)
  await leases.close()
})

t.test('when a node reports that a session has ended, the main thread is notified', async (t) => {
  const server = new Renewals()
  server.answer = { renewed: [], gone: ['s-1'] }
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const reason = await new Promise<HoldfastError>((resolve) => {
    hold(leases, { what: { kind: 'session', session: 's-1' }, sentAt: longAgo(), lost: resolve })
  })
  t.match(reason, { code: 'lock_lost', details: { session: 's-1' }, message: /session_ended/ })
  t.same(server.seen, [{ path: '/v1/sessions/renew', body: { sessions: ['s-1'] } }])
  await leases.close()
})

t.test('a lease manager that never held a lease has no thread to end, and close() may be repeated', async (t) => {
  const leases = workerLeaseManager({ endpoints: ['http://127.0.0.1:1'], followLeader: true })
  await leases.close()
  await leases.close()
  t.equal(hold(leases).remainingMs() > 0, true, 'a lease taken after that still runs until its deadline')
  await leases.close()
})

t.test('a renewal thread that ends is replaced, and the new one renews the leases', async (t) => {
  const server = new Renewals()
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const started = once(process, 'worker')
  const warned = once(process, 'warning')
  const handle = hold(leases)
  const [worker] = await started
  await worker.terminate()
  t.match(await warned, [{ message: /the thread that renews locks ended/ }])
  const renewal = server.next()
  hold(leases, { what: { kind: 'lock', lock: 'due', token: 7 }, sentAt: longAgo() })
  t.match(await renewal, { path: '/v1/locks/due/renew' })
  t.ok(handle.remainingMs() > 0)
  await leases.close()
})

t.test('a renewal thread that hangs is replaced, with a warning', async (t) => {
  const server = new Renewals()
  const leases = workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  const first = hold(leases, { sentAt: longAgo() })
  await untilRenewed(first)
  const warned = once(process, 'warning')
  await hangWorkerThread()
  t.match(await warned, [{ message: /the thread that renews locks has not responded for 5000 ms; starting another/ }])
  const renewal = server.next()
  hold(leases, { what: { kind: 'lock', lock: 'due', token: 7 }, sentAt: longAgo() })
  t.match(await renewal, { path: '/v1/locks/due/renew' })
  await leases.close()
})

for (const source of ['file', 'embedded code'])
  t.test(`the thread starts from its ${source} after a deployment has deleted the working directory`, async (t) => {
    const deployed = t.testdir({ 'package.json': '{"type":"module"}' })
    copyClient(deployed)
    if (source === 'file')
      writeFileSync(join(deployed, 'client/leases/renewal/worker-text.js'), 'export const workerText = null')
    else rmSync(join(deployed, 'client/leases/renewal/renewal-program.js'))
    const module: typeof RenewalThread = await import(join(deployed, 'client/leases/renewal/renewal-thread.js'))
    const warnings = t.capture(process, 'emitWarning')
    const leases = module.workerLeaseManager({ endpoints: [await new Renewals().listen()], followLeader: true })
    t.teardown(() => leases.close())
    const here = process.cwd()
    const gone = mkdtempSync(join(tmpdir(), 'holdfast-gone-'))
    process.chdir(gone)
    rmdirSync(gone)
    await untilRenewed(hold(leases, { sentAt: longAgo() })).finally(() => process.chdir(here))
    t.same(warnings.args(), [])
  })

t.test('if the file of the thread is missing, the main thread renews instead of trying again and again', async (t) => {
  // This happens where packages are read from archives, and when a program is redeployed while it runs.
  const deployed = t.testdir()
  copyClient(deployed)
  writeFileSync(join(deployed, 'package.json'), '{"type":"module"}')
  writeFileSync(join(deployed, 'client/leases/renewal/worker-text.js'), 'export const workerText = null')
  const module: { workerLeaseManager: typeof workerLeaseManager } = await import(
    join(deployed, 'client/leases/renewal/renewal-thread.js')
  )
  const server = new Renewals()
  const leases = module.workerLeaseManager({ endpoints: [await server.listen()], followLeader: true })
  rmSync(join(deployed, 'client/leases/renewal/renewal-program.js'))
  const warned = once(process, 'warning')
  const renewal = server.next()
  hold(leases, { sentAt: longAgo() })
  t.match(await warned, [{ message: /no thread could be started .*renewal-program/ }])
  t.match(await renewal, { path: '/v1/locks/a%2Fb/renew' })
  await leases.close()
})
