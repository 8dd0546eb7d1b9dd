// Tests graceful shutdown: every client gets a response, and leadership is transferred without an election timeout.
// Each test stops one of the three nodes.
import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { exitCodes } from '../../../src/server/exit-codes.ts'
import { call, callCluster, lockUrl, tokenIn } from '../../support/processes/http-client.ts'
import { ProcessCluster, stableLeader, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'

const cluster = await ProcessCluster.start(t, 3, stableLeader)

function queued({ url }: ClusterNode, count: number): Promise<true> {
  const queueLength = async () => (await call(`${url}/v1/locks/stop`, { method: 'GET' })).body['queueLength']
  return until(`${count} wait`, async () => (await queueLength()) === count)
}

t.test('a leader that shuts down transfers leadership, responds to its waiting clients and exits with 0', async (t) => {
  const leader = await cluster.leader()
  const [asked] = cluster.othersThan(leader)
  if (asked === undefined) throw new Error('a follower expected')
  const held = tokenIn(await callCluster(lockUrl(asked.url, 'stop', 'acquire'), { body: { ttlMs: 600_000 } }))
  const { session } = (await callCluster(`${leader.url}/v1/sessions`, { body: { ttlMs: 600_000 } })).body
  const body = { session, requestId: 'w', waitMs: 600_000, pollMs: 200_000 }
  const waiting = call(lockUrl(leader.url, 'stop', 'acquire'), { body })
  const requestId = 'alone-0123456789abc'
  const alone = call(lockUrl(leader.url, 'stop', 'acquire'), { body: { requestId, waitMs: 200_000 } })
  await queued(asked, 2)
  const request = await call(`${asked.url}/v1/locks/stop/requests/w?session=${String(session)}`, { method: 'GET' })

  t.equal(await leader.stop(), 0)
  t.match((await waiting).body, { code: 'outcome_unknown', requestId: 'w' })
  t.match((await alone).body, { code: 'outcome_unknown', requestId })
  t.match(leader.log, /"msg":"stopping"/)
  t.match(leader.log, /"msg":"stopped"/)

  // The request keeps its queue position, and a retry at any node resumes it.
  const again = callCluster(lockUrl(asked.url, 'stop', 'acquire'), { body })
  const next = await cluster.leader()
  t.not(next.id, leader.id)
  t.equal((await callCluster(lockUrl(next.url, 'stop', 'release'), { body: { token: held } })).status, 200)
  const granted = await again
  t.equal(granted.body['sequence'], request.body['sequence'])
})

t.test('a second signal cuts a slow stop short, with its own exit code', async (t) => {
  const leader = await cluster.leader()
  const followers = cluster.othersThan(leader)
  // Without a follower, the leader first tries to transfer leadership, and then to withdraw this waiter.
  const waiting = call(lockUrl(leader.url, 'stop', 'acquire'), { body: { waitMs: 200_000 } }).catch(() => null)
  await queued(leader, 1)
  for (const node of followers) node.signal('SIGSTOP')
  // Signals that arrive at almost the same time count as one.
  const insisting = setInterval(() => leader.signal('SIGTERM'), 50)
  t.equal(await leader.exited(), exitCodes.stop_cut_short.code)
  clearInterval(insisting)
  t.match(leader.log.trimEnd().split('\n').at(-1), /^holdfast: stop_cut_short: .*second signal/)
  for (const node of followers) node.signal('SIGCONT')
  await waiting
})

t.test('idle connections and unfinished requests do not delay a stop', async (t) => {
  const stopping = cluster.nodes.find(({ log }) => !log.includes('"msg":"stopping"'))
  if (stopping === undefined) throw new Error('a running node expected')
  const { httpPort } = stopping.place
  const kept = connect({ port: httpPort, host: '127.0.0.1' })
  kept.write('GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n')
  const half = connect({ port: httpPort, host: '127.0.0.1' })
  half.write('POST /v1/sessions HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: 10\r\n\r\n{')
  const closed = [kept, half].map((socket) => once(socket.on('error', () => {}).resume(), 'close'))
  await once(kept, 'data')
  stopping.signal('SIGINT')
  t.equal(await stopping.exited(), 0)
  await Promise.all(closed)
})
