import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { defaultCompaction } from '../../../../src/node/checkpoints/compaction.ts'
import { acquire, eventually, get, isProblem, lockPath, openSession, post } from '../../../support/http/calling.ts'
import type { Body } from '../../../support/http/calling.ts'
import { createNode, serve, serveReplica, startOneMember } from '../../../support/http/one-member.ts'

t.test('/v1/cluster shows the cluster as the node sees it', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const { status, body } = await get(member.app, '/v1/cluster')
  t.equal(status, 200)
  t.match(body, {
    clusterId: /^[0-9a-f]{32}$/,
    self: 'n1',
    leader: 'n1',
    term: 1,
    members: [
      {
        id: 'n1',
        httpUrl: 'http://127.0.0.1:1',
        peerUrl: 'tcp://127.0.0.1:7201',
        role: 'leader',
        incarnation: /^[0-9a-f]{32}$/,
        reachable: true,
      },
    ],
    commitIndex: Number,
    appliedIndex: Number,
    clusterTimeMs: Number,
    log: { firstIndex: 1, lastIndex: Number, bytes: Number },
    digest: null,
  })
  t.match(body['members'], [{ matchIndex: body['commitIndex'] }])
})

/** Returns the first log index in a cluster view. */
function firstIndexOf({ log }: Body): number {
  return typeof log === 'object' && log !== null && 'firstIndex' in log ? Number(log.firstIndex) : 0
}

t.test('S7 /v1/cluster shows the digest of the last checkpoint and where the trimmed log starts', async (t) => {
  const compaction = { ...defaultCompaction, entries: 10, tailBytes: 0 }
  const member = await startOneMember({}, { compaction })
  t.teardown(() => member[Symbol.asyncDispose]())
  const shown = await eventually(async () => {
    const session = await openSession(member.app)
    await acquire(member.app, 'a', { session })
    const { body } = await get(member.app, '/v1/cluster')
    return firstIndexOf(body) > 1 ? body : null
  })
  t.match(shown, { digest: { index: Number, value: /^[0-9a-f]{12}$/, agreeing: ['n1'], differences: 0 } })
})

t.test('replacing a disk by itself succeeds, but a leader or an unknown member gets no new disk', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const diskId = member.node.members[0]?.diskId ?? null
  const replace = (id: string, disk: string | null) =>
    post(member.app, `/v1/cluster/members/${id}/replace`, { incarnation: disk })
  t.same((await replace('n1', diskId)).body, { member: 'n1', incarnation: diskId })
  isProblem(t, await replace('n1', 'f'.repeat(32)), 'not_found')
  isProblem(t, await replace('n9', 'f'.repeat(32)), 'not_found')
})

t.test('a transfer of leadership needs a member that can take over', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  t.same((await post(member.app, '/v1/cluster/transfer', { to: 'n1' })).body, { leader: 'n1' })
  isProblem(t, await post(member.app, '/v1/cluster/transfer', { to: 'n9' }), 'invalid_request', { field: 'to' })
  // No other member can take over.
  isProblem(t, await post(member.app, '/v1/cluster/transfer'), 'outcome_unknown')
})

t.test('a node whose cluster is not bootstrapped is healthy but not ready, and rejects all calls', async (t) => {
  const app = await serve(createNode())
  t.teardown(() => app.close())
  t.same((await get(app, '/healthz')).body, { status: 'ok' })
  const detail = /not bootstrapped/
  isProblem(t, await get(app, '/readyz'), 'no_leader', { detail })
  isProblem(t, await acquire(app, 'a', { requestId: 'early-0123456789' }), 'no_leader', {
    detail,
    requestId: 'early-0123456789',
  })
  isProblem(t, await get(app, '/v1/locks/a'), 'no_leader', { detail })
  isProblem(t, await get(app, '/v1/locks/a?consistency=stale'), 'no_leader', { detail })
  isProblem(t, await post(app, '/v1/cluster/transfer'), 'no_leader', { detail })
  t.match((await get(app, '/v1/cluster')).body, {
    clusterId: null,
    leader: null,
    members: [{ id: 'n1', role: 'unknown', matchIndex: null }],
  })
  t.match((await get(app, '/metrics')).text, /^holdfast_has_leader 0$/m)
})

t.test(
  'a node that has not read its disk yet reports that it is starting, not that it is not bootstrapped',
  async (t) => {
    const member = await startOneMember()
    t.teardown(() => member[Symbol.asyncDispose]())
    const { node } = member
    const { setup, bootstrapRecord, space, peers, peerVersions } = node
    const app = await serve({
      setup,
      bootstrapRecord,
      space,
      stalls: node.stalls,
      configSources: node.configSources,
      isLeaving: false,
      peers,
      peerVersions,
      members: node.members,
      replica: null,
    })
    t.teardown(() => app.close())
    isProblem(t, await get(app, '/readyz'), 'no_leader', { detail: /starting/ })
  },
)

t.test('a node that serves is healthy and ready, and one that stops is healthy but not ready', async (t) => {
  const { app, node } = await startOneMember()
  t.same((await get(app, '/readyz')).body, { ready: true })
  await acquire(app, 'a')
  const session = await openSession(app)
  const pending = [
    acquire(app, 'a', { session, waitMs: 60_000, pollMs: 50_000, requestId: 'w' }),
    acquire(app, 'a', { waitMs: 60_000, requestId: 'alone-0123456789' }),
  ] as const
  while (node.replica?.calls.queued !== 2) await new Promise((resolve) => setTimeout(resolve, 5))
  await new Promise<void>((resolve) => node.stop(resolve))

  const [withSession, alone] = await Promise.all(pending)
  isProblem(t, withSession, 'outcome_unknown', { requestId: 'w' })
  isProblem(t, alone, 'outcome_unknown', { requestId: 'alone-0123456789' })

  t.equal((await get(app, '/healthz')).status, 200)
  isProblem(t, await get(app, '/readyz'), 'no_leader', { detail: 'is stopping' })
  isProblem(t, await acquire(app, 'b'), 'no_leader', { detail: 'is stopping' })
  isProblem(t, await get(app, '/v1/locks/b'), 'no_leader', { detail: 'is stopping' })
  await app.close()
})

t.test('/metrics returns the metrics of the node in the Prometheus format', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const { app } = member
  const session = await openSession(app)
  await acquire(app, 'a', { session })
  await acquire(app, 'a')
  await acquire(app, 'a', { session, waitMs: 1000, pollMs: 0, requestId: 'w' })
  await acquire(app, 'a', { waitMs: -1 })
  const { status, text, headers } = await get(app, '/metrics')
  t.equal(status, 200)
  t.match(headers['content-type'], 'text/plain')
  t.match(headers['holdfast-index'], /^\d+$/)
  const lines = text.split('\n')
  for (const line of [
    'holdfast_is_leader 1',
    'holdfast_ready 1',
    'holdfast_term 1',
    'holdfast_sessions 1',
    'holdfast_held 1',
    'holdfast_waiting 1',
    'holdfast_calls_open 0',
    'holdfast_calls_total{call="acquire",said="ok"} 1',
    'holdfast_calls_total{call="acquire",said="waiting"} 1',
    'holdfast_calls_total{call="acquire",said="lock_held"} 1',
    'holdfast_calls_total{call="unread",said="invalid_request"} 1',
    'holdfast_call_seconds_count{call="acquire"} 3',
    'holdfast_call_seconds_bucket{call="acquire",le="+Inf"} 3',
    '# TYPE holdfast_call_seconds histogram',
    'holdfast_call_store_seconds_count{call="acquire"} 3',
    '# TYPE holdfast_log_writes_total counter',
    '# TYPE holdfast_log_write_seconds histogram',
    'holdfast_log_write_under_way_seconds 0',
    'holdfast_leader_changes_total 0',
    'holdfast_connections_max +Inf',
  ]) {
    t.ok(lines.includes(line), line)
  }
  for (const name of [
    'commit_index',
    'applied_index',
    'log_writes_total',
    'entries_proposed_total',
    'commands_proposed_total',
    'log_write_seconds_count',
    'commit_seconds_count',
  ]) {
    const value = Number(lines.find((line) => line.startsWith(`holdfast_${name} `))?.split(' ')[1])
    t.ok(value > 0, `${name} ${value}`)
  }
  t.equal(lines.filter((line) => /^[a-z]/.test(line) && !/^(holdfast_)/.test(line)).length, 0)
})

t.test("the time in a lock's queue is measured separately from the time in the store", async (t) => {
  const { app, node } = await startOneMember()
  const { token } = (await acquire(app, 'a')).body
  const waiting = acquire(app, 'a', { waitMs: 60_000 })
  await eventually(() => (node.replica?.calls.queued === 1 ? true : null))
  await sleep(300)
  await post(app, lockPath('a', 'release'), { token })
  await waiting
  const { text } = await get(app, '/metrics')
  const seconds = (name: string) => Number(new RegExp(`^${name}_sum{call="acquire"} (.+)$`, 'm').exec(text)?.[1])
  const [whole, queue, store] = ['', '_queue', '_store'].map((part) => seconds(`holdfast_call${part}_seconds`))
  t.ok(queue !== undefined && queue >= 0.3, `${queue}`)
  t.ok(Math.abs((whole ?? 0) - (queue ?? 0) - (store ?? 0)) < 1e-9)
  await new Promise<void>((resolve) => node.stop(resolve))
  await app.close()
})

t.test('a histogram counts every call in all buckets whose bound it does not exceed', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  for (let i = 0; i < 5; i++) await get(member.app, '/v1/locks/a')
  const { text } = await get(member.app, '/metrics')
  const counts = [...text.matchAll(/^holdfast_call_seconds_bucket\{call="read_lock",le="[^"]+"\} (\d+)$/gm)].map(
    ([, count]) => Number(count),
  )
  t.same(
    counts,
    [...counts].sort((a, b) => a - b),
  )
  t.equal(counts.at(-1), 5)
})

t.test('a node without state exports no zeros that would hide the alerts on which all nodes must agree', async (t) => {
  const apps = [await serve(createNode()), await serveReplica({ hasState: false }), await serveReplica({})]
  t.teardown(() => Promise.all(apps.map((app) => app.close())))
  const texts = await Promise.all(apps.map(async (app) => (await get(app, '/metrics')).text))
  for (const text of texts) t.match(text, /^holdfast_has_leader /m)
  const counts = texts.map((text) => text.match(/^holdfast_\w+_unlisted /gm)?.length ?? 0)
  t.same(counts, [0, 0, 4], 'before the bootstrap, while it waits for a snapshot, and with state')
})
