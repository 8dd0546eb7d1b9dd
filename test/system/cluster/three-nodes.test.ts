import { once } from 'node:events'
import { createInterface } from 'node:readline'
import t from 'tap'
import { spawnForTest } from '../../support/processes/end-with-test.ts'
import { fromRoot } from '../../support/checkout.ts'
import { callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import type { HttpResponse } from '../../support/processes/http-client.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3)
const holderProgram = fromRoot('test/support/processes/session-holder.ts')

const acquire = (node: ClusterNode, lock: string, body: object = {}): Promise<HttpResponse> =>
  callCluster(lockUrl(node.url, lock, 'acquire'), { body: { ttlMs: 600_000, ...body } })
/** The response comes from the call that joined the queue. */
const wait = (node: ClusterNode, lock: string, body: object = {}): Promise<HttpResponse> =>
  callCluster(lockUrl(node.url, lock, 'acquire'), {
    body: { ttlMs: 600_000, waitMs: 200_000, ...body },
    timeoutMs: 240_000,
    retryOn: ['no_leader'],
  })
const release = (node: ClusterNode, lock: string, token: number): Promise<HttpResponse> =>
  callCluster(lockUrl(node.url, lock, 'release'), { body: { token } })

/** Waits until `count` requests wait for the lock. */
function queued(node: ClusterNode, lock: string, count: number): Promise<true> {
  return until(`${count} wait for ${lock}`, async () => {
    const { body } = await callCluster(`${node.url}/v1/locks/${lock}`, { method: 'GET' })
    return body['queueLength'] === count
  })
}

function follows(node: ClusterNode): Promise<true> {
  return until(`${node.id} knows the leader`, async () => (await node.view())?.leader === (await cluster.leader()).id)
}

t.test('every node accepts acquires and releases, and tokens grow across all nodes', async (t) => {
  let last = 0
  for (const node of [...cluster.nodes, ...cluster.nodes]) {
    const body = { requestId: `the-request-after-${last}` }
    const granted = await acquire(node, 'everywhere', body)
    t.ok(tokenIn(granted) > last)
    t.ok(cluster.nodes.some(({ url }) => url === granted.headers['holdfast-leader']))
    last = tokenIn(granted)
    await until(`${node.id} names the leader`, async () => {
      const { headers } = await acquire(node, 'everywhere', body)
      return headers['holdfast-leader'] === (await cluster.leader()).url
    })
    const other = cluster.nodes[(cluster.nodes.indexOf(node) + 1) % 3] ?? node
    t.equal((await release(other, 'everywhere', last)).status, 200)
  }
})

t.test('/metrics includes process and event loop metrics besides those of the node', async (t) => {
  const [node] = cluster.nodes
  const { text } = await callCluster(`${node?.url}/metrics`, { method: 'GET' })
  for (const name of ['process_cpu_seconds_total', 'nodejs_eventloop_lag_p99_seconds', 'holdfast_log_writes_total']) {
    t.match(text, new RegExp(`^${name} [0-9.e-]+$`, 'm'))
  }
  t.match(text, /^holdfast_peer_connected\{peer="n2"\} 1$/m)
})

t.test('waiters at other nodes survive when the leader is killed, and are granted the lock in order', async (t) => {
  const killed = await cluster.leader()
  const [asked, other] = cluster.othersThan(killed)
  if (asked === undefined || other === undefined) throw new Error('two followers expected')
  const holder = await acquire(killed, 'survivor')
  const first = wait(asked, 'survivor', { owner: 'first' })
  await queued(asked, 'survivor', 1)
  const second = wait(other, 'survivor', { owner: 'second' })
  await queued(asked, 'survivor', 2)

  await killed.kill()
  const released = await release(asked, 'survivor', tokenIn(holder))
  t.equal(released.body['released'], true)
  const granted = tokenIn(await first)
  t.ok(granted > tokenIn(holder))
  // In the order of the queue, each with one token.
  await release(other, 'survivor', granted)
  t.ok(tokenIn(await second) > granted)

  killed.start()
  await killed.ready()
  const present = await asked.view()
  await until(
    'the node that was killed has caught up',
    async () => ((await killed.view())?.appliedIndex ?? 0) >= (present?.appliedIndex ?? Infinity),
  )
  await t.resolves(follows(killed))
  t.match((await callCluster(`${killed.url}/v1/locks/survivor`, { method: 'GET' })).body, {
    holders: [{ owner: 'second' }],
  })
})

t.test('a paused leader is replaced, and follows when it resumes', async (t) => {
  const paused = await cluster.leader()
  const [asked] = cluster.othersThan(paused)
  if (asked === undefined) throw new Error('a follower expected')
  const before = tokenIn(await acquire(asked, 'paused'))
  // This request waits at the leader that is paused, which learns nothing meanwhile.
  const atPaused = wait(paused, 'paused')
  await queued(asked, 'paused', 1)
  paused.signal('SIGSTOP')
  t.equal((await release(asked, 'paused', before)).status, 200)
  const leader = await cluster.leader()
  t.not(leader.id, paused.id)
  paused.signal('SIGCONT')
  await follows(paused)
  // The lock was granted while the node was paused. The client gets its response once the node has applied the grant.
  const granted = await atPaused
  t.ok(
    granted.status === 200 ? tokenIn(granted) > before : granted.body['code'] === 'outcome_unknown',
    JSON.stringify(granted.body),
  )
})

t.test('any node accepts a request to transfer leadership', async (t) => {
  const [asked, to] = await cluster.followers()
  if (asked === undefined || to === undefined) throw new Error('a follower expected')
  const response = await until('it is handed over', async () => {
    const response = await callCluster(`${asked.url}/v1/cluster/transfer`, { body: { to: to.id } })
    return response.status === 200 && (await cluster.leader()) === to ? response : null
  })
  t.same(response.body, { leader: to.id })
})

t.test('a holder that is paused past its TTL loses the lock, and each of its later calls says so', async (t) => {
  const [a, b, c] = cluster.nodes
  if (a === undefined || b === undefined || c === undefined) throw new Error('three nodes expected')
  const ttlMs = 5000
  const holder = spawnForTest(process.execPath, [holderProgram, a.url, 'paused-holder', String(ttlMs)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.teardown(() => holder.kill('SIGKILL'))
  const lines = createInterface(holder.stdout)[Symbol.asyncIterator]()
  const heard = async (): Promise<unknown> => JSON.parse((await lines.next()).value ?? 'null')

  const { held } = (await heard()) as { readonly held: number }
  // It keeps the lock for longer than its TTL while it runs.
  t.equal((await acquire(b, 'paused-holder', { waitMs: ttlMs + 1000 })).body['code'], 'wait_timeout')
  const next = wait(b, 'paused-holder')
  holder.kill('SIGSTOP')
  const token = tokenIn(await next)
  t.ok(token > held)
  const checked = await callCluster(lockUrl(c.url, 'paused-holder', 'check'), { body: { token: held } })
  t.equal(checked.body['valid'], false)
  t.equal((await callCluster(lockUrl(c.url, 'paused-holder', 'check'), { body: { token } })).body['valid'], true)

  const exited = once(holder, 'exit')
  holder.kill('SIGCONT')
  t.same(await heard(), { lost: 'session_ended' })
  t.same(await heard(), { released: 412, code: 'token_stale', endedBy: 'expired' })
  t.same(await exited, [0, null])
  // The stale release has not affected the current holder.
  t.equal((await release(a, 'paused-holder', token)).status, 200)
})
