// A library gives up on a lock in a session that it keeps renewing, and a gateway loses its cancellation. The session must
// not keep that lock (S8), whichever release the library is from.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import type { Test } from 'tap'
import { call } from '../../support/processes/http-client.ts'
import { ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import { current, importClient, latestRelease } from '../../support/releases/builds.ts'
import type { Build } from '../../support/releases/builds.ts'

const { url } = (await ProcessCluster.start(t, 1, stableLeader)).node('n1')
const hour = 3_600_000
const inspect = async (lock: string) => Object((await call(`${url}/v1/locks/${lock}`, { method: 'GET' })).body)

/** A gateway without multiplexed connections. It shortens each long poll to `pollMs`, so that the test chooses its end. */
async function startGateway(t: Test, pollMs: number) {
  const state = { losesCancellations: true, lostCancellations: 0, positionsSent: 0, rejectsPolls: false }
  const forward = async (incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> => {
    const { method, url: path = '' } = incoming
    const text = (await incoming.toArray()).join('').replace(/"pollMs":\d+/, `"pollMs":${pollMs}`)
    if (method === 'DELETE' && path.includes('/requests/') && state.losesCancellations) {
      state.lostCancellations += 1
      return void outgoing.destroy()
    }
    if (state.rejectsPolls && path.endsWith('/acquire')) {
      const problem = { code: 'quota_exceeded', detail: 'the limit of waiting calls is reached', status: 429 }
      return void outgoing.writeHead(429, { 'content-type': 'application/problem+json' }).end(JSON.stringify(problem))
    }
    const headers = text === '' ? {} : { 'content-type': 'application/json' }
    const forwarded = request(url + path, { method, headers: { 'holdfast-api': '6', ...headers } }, (response) => {
      if (response.statusCode === 202) state.positionsSent += 1
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, { 'content-type': 'application/json' }))
    })
    forwarded.on('error', () => outgoing.destroy()).end(text)
    outgoing.on('close', () => forwarded.destroy())
  }
  const server = createServer((incoming, outgoing) => void forward(incoming, outgoing))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => server.close().closeAllConnections())
  return Object.assign(state, { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` })
}

/** Starts to wait for a held lock, through a gateway. */
async function startWaiting(t: Test, build: Build, { lock, pollMs }: { lock: string; pollMs: number }) {
  const { LockClient } = await importClient(build)
  const gateway = await startGateway(t, pollMs)
  const holder = new LockClient({ endpoints: [url], ttlMs: hour })
  const waiter = new LockClient({ endpoints: [gateway.url], ttlMs: hour, onTrouble: () => {} })
  t.teardown(async () => {
    gateway.losesCancellations = false
    await Promise.all([holder.close(), waiter.close()])
  })
  const held = await holder.acquire(lock)
  const session = await waiter.session()
  const abort = new AbortController()
  const waiting = session.acquire(lock, { waitMs: hour, signal: abort.signal })
  await until('it is queued', async () => (await inspect(lock)).queueLength === 1)
  return { gateway, held, waiting, abort }
}

for (const [name, build] of Object.entries({ current, released: latestRelease })) {
  t.test(`the ${name} library gives up during its first poll, and its grant stays unclaimed`, async (t) => {
    const lock = `${name}-unreported`
    const { gateway, held, waiting, abort } = await startWaiting(t, build, { lock, pollMs: 200_000 })
    abort.abort()
    await t.rejects(waiting)
    await until('the cancellation is lost', async () => gateway.lostCancellations > 0)
    await until('the poll is withdrawn', async () => (await inspect(lock)).queue[0].attended === false)
    await held.release()
    t.match(await inspect(lock), { holders: [], unclaimedCount: 1 })
  })

  t.test(`the ${name} library gives up after a 202, and cancels until a cancellation arrives`, async (t) => {
    const lock = `${name}-reported`
    const { gateway, held, waiting, abort } = await startWaiting(t, build, { lock, pollMs: 0 })
    await until('it has its position', async () => gateway.positionsSent > 0)
    abort.abort()
    await t.rejects(waiting)
    await until('the cancellation is lost', async () => gateway.lostCancellations > 0)
    await held.release()
    t.match(await inspect(lock), { holders: [Object] })
    gateway.losesCancellations = false
    await until('the lock is free', async () => (await inspect(lock)).holders.length === 0)
  })
}

t.test('the library cancels a queued request whose next poll is rejected', async (t) => {
  const { gateway, waiting } = await startWaiting(t, current, { lock: 'rejected', pollMs: 0 })
  await until('it has its position', async () => gateway.positionsSent > 0)
  Object.assign(gateway, { losesCancellations: false, rejectsPolls: true })
  await t.rejects(waiting, { code: 'quota_exceeded' })
  await until('it has left the queue', async () => (await inspect('rejected')).queueLength === 0)
})
