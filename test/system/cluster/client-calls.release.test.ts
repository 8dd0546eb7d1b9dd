// Tests client calls against real nodes that are killed, paused or reached over a lossy network. However a call ends,
// it must leave no lock, waiter or session behind.
import t from 'tap'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { isHoldfastError } from '../../../src/client/types/errors.ts'
import type { ExchangeResponse, ExchangeRequest } from '../../../src/client/connections/exchange.ts'
import { Operations } from '../../../src/client/calls/operations.ts'
import { resolveOptions } from '../../../src/client/settings/options.ts'
import { processEnvironment } from '../../../src/client/environment.ts'
import type { ClientOptions } from '../../../src/client/types/locks.ts'
import { freePort, ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import { startHostileServer } from '../../support/client/hostile-server.ts'
import { LossyProxy } from '../../support/proxies/lossy-proxy.ts'

const cluster = await ProcessCluster.start(t, 3)
const urls = cluster.nodes.map(({ url }) => url)
const n1 = cluster.node('n1')

/** A client that starts at the first endpoint. */
function clientOf(
  t: Test,
  endpoints: readonly string[],
  options: Partial<ClientOptions> = {},
  onSending: (request: ExchangeRequest) => void = () => {},
): Operations {
  const real = processEnvironment({ endpoints: [] })
  const exchange = (request: ExchangeRequest): Promise<ExchangeResponse> => {
    onSending(request)
    return real.exchange(request)
  }
  let draws = 0
  const environment = { ...real, exchange, random: () => (draws++ === 0 ? 0 : Math.random()) }
  t.teardown(() => environment.close())
  return new Operations({ environment, options: resolveOptions({ endpoints, timeoutMs: 60_000, ...options }) })
}

async function nothingLeft(observer: Operations): Promise<void> {
  await until('nothing is held or awaited, and no session lives', async () => {
    const { locks } = await observer.locks({})
    const { sessions } = await observer.sessions({})
    return locks.length === 0 && sessions.length === 0
  })
}

t.test('one good endpoint among bad ones is enough', async (t) => {
  const html = 'HTTP/1.1 404 Not Found\r\ncontent-type: text/html\r\ncontent-length: 6\r\n\r\n<html>'
  const other = await startHostileServer(t, (socket) => void socket.write(html))
  const garbage = await startHostileServer(t, (socket) => void socket.write('SSH-2.0\r\n'))
  const wrong = [`http://127.0.0.1:${await freePort()}`, other.url, garbage.url]
  const client = clientOf(t, [...wrong, n1.url])
  for (let n = 0; n < 5; n++) {
    const { token } = await client.acquire({ lock: 'a/b \u00fc', waitMs: 1000 })
    await client.release({ lock: 'a/b \u00fc', token })
  }
  t.same(await client.resources.endAll({ timeoutMs: 60_000 }), [])
  await nothingLeft(client)
})

t.test('grants whose responses are lost are released', async (t) => {
  const observer = clientOf(t, urls)
  const proxy = await LossyProxy.start(t, n1.place.httpPort)
  const client = clientOf(t, [proxy.url], { timeoutMs: 8000 })
  // The first request is the upgrade, without whose response the client would send no call.
  let requests = 0
  proxy.fate = (direction) => {
    if (direction === 'request') requests++
    return direction === 'answer' && requests > 1 ? 'lose' : 'pass'
  }
  const calls = [
    client.acquire({ lock: 'free', waitMs: 0 }),
    client.openSession({ ttlMs: 3_600_000 }),
    client.release({ lock: 'free', token: 1 }),
  ]
  for (const outcome of await Promise.allSettled(calls)) {
    t.match(outcome, { status: 'rejected', reason: { name: 'HoldfastError', code: 'outcome_unknown' } })
  }
  proxy.fate = () => 'pass'
  t.same(await client.resources.endAll({ timeoutMs: 60_000 }), [])
  await nothingLeft(observer)
})

t.test('an aborted wait leaves the queue', async (t) => {
  const client = clientOf(t, urls)
  const { token } = await client.acquire({ lock: 'x', waitMs: 0, ttlMs: 3_600_000 })
  const { session } = await client.openSession({ ttlMs: 3_600_000 })
  for (const owner of [undefined, session]) {
    const giveUp = new AbortController()
    const call = client.acquire({ lock: 'x', session: owner, waitMs: 200_000, signal: giveUp.signal })
    const rejected = t.rejects(call, { code: 'aborted' })
    await until('it waits', async () => (await client.lock('x')).queueLength === 1)
    giveUp.abort()
    await rejected
    t.same(await client.resources.endAll({ timeoutMs: 60_000 }), [])
    t.equal((await client.lock('x')).queueLength, 0)
  }
  await client.release({ lock: 'x', token })
  await client.closeSession({ session })
  await nothingLeft(client)
})

for (const [end, words] of [
  ['SIGKILL', 'is killed'],
  ['SIGSTOP', 'stops answering'],
] as const) {
  t.test(`a waiter keeps its queue position when its node ${words}`, async (t) => {
    const [there] = await cluster.followers()
    if (there === undefined) throw new Error('a follower expected')
    const others = cluster.nodes.filter((node) => node !== there).map(({ url }) => url)
    const observer = clientOf(t, others)
    const { token } = await observer.acquire({ lock: 'x', waitMs: 0, ttlMs: 3_600_000 })
    const asked: string[] = []
    const first = clientOf(t, [there.url, ...others], { followLeader: false }, (request) => {
      if (request.path.endsWith('/acquire')) asked.push(request.endpoint)
    })
    const wait = first.acquire({ lock: 'x', waitMs: 200_000 })
    await until('it waits', async () => (await observer.lock('x')).queueLength === 1)
    const next = observer.acquire({ lock: 'x', waitMs: 200_000 })
    await until('another waits behind', async () => (await observer.lock('x')).queueLength === 2)
    const [place] = (await observer.lock('x')).queue

    there.signal(end)
    await until('it waits elsewhere', async () => asked.length > 1)
    await observer.release({ lock: 'x', token })
    const granted = await wait
    t.equal(asked[0], there.url)
    t.equal(granted.sequence, place?.sequence)
    t.ok(granted.token > token)
    await observer.release({ lock: 'x', token: granted.token })
    const last = await next
    t.ok(last.sequence > granted.sequence)
    await observer.release({ lock: 'x', token: last.token })

    if (end === 'SIGKILL') there.start()
    else there.signal('SIGCONT')
    await there.ready()
  })
}

t.test('on a lossy network, a lock never has two holders, and nothing is left behind', async (t) => {
  const observer = clientOf(t, urls)
  const proxies = await Promise.all(cluster.nodes.map(({ place }) => LossyProxy.start(t, place.httpPort)))
  const fates = ['cut', 'passAndCut', 'lose'] as const
  for (const proxy of proxies) {
    proxy.fate = () => (Math.random() < 0.1 ? (fates[Math.floor(Math.random() * 3)] ?? 'cut') : 'pass')
  }
  const holders = new Map<string, number>()
  const clients = Array.from({ length: 6 }, () =>
    clientOf(
      t,
      proxies.map(({ url }) => url),
      { followLeader: false, timeoutMs: 3000 },
    ),
  )
  const tokens: number[] = []
  const work = async (client: Operations, lock: string): Promise<void> => {
    const { token } = await client.acquire({ lock, waitMs: 10_000, ttlMs: 3_600_000 })
    t.notOk(holders.has(lock), `${lock} has one holder`)
    holders.set(lock, token)
    tokens.push(token)
    await new Promise((resolve) => setTimeout(resolve, 2))
    holders.delete(lock)
    await client.release({ lock, token, timeoutMs: 60_000 })
  }
  const codes = new Set<string>()
  for (let round = 0; tokens.length < 20; round++) {
    const outcomes = await Promise.allSettled(clients.map((client, n) => work(client, `lock-${(round + n) % 3}`)))
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue
      const { reason } = outcome
      t.ok(isHoldfastError(reason), String(reason))
      codes.add(isHoldfastError(reason) ? reason.code : '')
    }
  }
  t.equal(new Set(tokens).size, tokens.length, 'no token twice')
  t.same(
    [...codes].filter(
      (code) => !['wait_timeout', 'outcome_unknown', 'unreachable', 'no_leader', 'overloaded'].includes(code),
    ),
    [],
  )
  for (const proxy of proxies) proxy.fate = () => 'pass'
  for (const client of clients) t.same(await client.resources.endAll({ timeoutMs: 60_000 }), [])
  await nothingLeft(observer)
})

t.test('waiters, locks and leaderships survive when the Raft leader is killed', async (t) => {
  const options = { endpoints: urls, ttlMs: 600_000, timeoutMs: 60_000, onTrouble: () => {} }
  await using client = new LockClient(options)
  await using other = new LockClient(options)
  const lock = await client.acquire('survivor')
  await using election = client.elect('surviving office')
  const office = await election.elected()
  const waits = [other.acquire('survivor', { waitMs: 600_000 }), other.acquire('survivor', { waitMs: Infinity })]
  await until('both wait', async () => (await client.inspect('survivor')).queueLength === 2)
  await (await cluster.leader()).kill()
  await cluster.leader()
  lock.assertHeld()
  await lock.release()
  // The waiters are granted the lock one after the other.
  const first = await Promise.race(waits)
  t.ok(first.token > lock.token)
  await first.release()
  const [a, b] = await Promise.all(waits)
  t.ok(Math.max(a?.token ?? 0, b?.token ?? 0) > first.token)
  t.equal(office.signal.aborted, false)
  t.equal(election.office, office)
  await Promise.all([a?.release(), b?.release()])
})
