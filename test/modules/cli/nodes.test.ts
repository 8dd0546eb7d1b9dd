// Tests how the operator commands survey the nodes behind a gateway, which chooses the node for each request.
import assert from 'node:assert/strict'
import t from 'tap'
import { queryNodes } from '../../../src/cli/common/nodes.ts'
import { describeNoLeader, leaderOf, nodeRows } from '../../../src/cli/output/node-status.ts'
import { ExchangeError } from '../../../src/client/internal.ts'
import type { ClusterStatus, Environment } from '../../../src/client/internal.ts'
import { clusterStatus } from '../../support/cluster-status.ts'

const gateway = 'https://gateway.example/locks'
const ids = ['n1', 'n2', 'n3']

/** The view of a node that is connected to these members. The leader is n1. */
function view(self: string, connected = ids): ClusterStatus {
  const leader = connected.includes('n1') ? 'n1' : null
  const members = ids.map((id) => ({
    id,
    httpUrl: `http://${id}`,
    peerUrl: `tcp://${id}`,
    role: id === leader ? ('leader' as const) : ('follower' as const),
    reachable: connected.includes(id),
    matchIndex: null,
  }))
  return clusterStatus({ self, leader, members })
}

/** The gateway returns these bodies in turn, or fails in these ways. */
async function survey(...bodies: readonly (ClusterStatus | { readonly status: number } | 'silent' | 'refused')[]) {
  let requests = 0
  const exchange: Environment['exchange'] = async ({ endpoint }) => {
    assert.equal(endpoint, gateway)
    const body = bodies[requests++ % bodies.length]
    assert.ok(body)
    if (typeof body === 'string') throw new ExchangeError(body, 'the request failed', { mayBeDone: false })
    return { status: 'status' in body ? body.status : 200, body, cluster: 'c', leader: null, retryAfterMs: null }
  }
  const clock = { now: () => ({ monotonicMs: 0, sinceBootMs: null }) }
  const nodes = await queryNodes({ clock, exchange }, { endpoints: [gateway], timeoutMs: 1000 })
  const rows = nodeRows(nodes).map(([id, role]) => `${id ?? '-'} ${role}`)
  return { leader: leaderOf(nodes), rows, requests }
}

t.test('a gateway is asked until each member has responded', async (t) => {
  const rows = ['n2 follower', 'n1 leader', 'n3 follower']
  t.same(await survey(view('n2'), view('n2'), view('n1'), view('n3')), { leader: 'n1', rows, requests: 4 })
})

t.test('members that a gateway never chooses are behind it, and count for the quorum', async (t) => {
  t.match(await survey(view('n2')), { leader: 'n1', rows: ['n2 follower', 'n1 behind gateway', 'n3 behind gateway'] })
})

t.test('a member that not even the leader reaches is down, and is not waited for', async (t) => {
  const up = ['n1', 'n2']
  const rows = ['n1 leader', 'n2 follower', 'n3 down']
  t.same(await survey(view('n1', up), view('n2', up)), { leader: 'n1', rows, requests: 2 })
})

t.test('an isolated node that responds first does not hide the quorum', async (t) => {
  const quorum = ['n1', 'n2']
  const found = await survey(view('n3', ['n3']), view('n1', quorum), view('n2', quorum))
  t.match(found, { leader: 'n1', rows: ['n3 follower', 'n1 leader', 'n2 follower'] })
})

t.test('a node that has not joined yet does not hide the cluster', async (t) => {
  const joining = { ...view('n4', []), clusterId: null, members: [] }
  const rows = ['n4 no cluster', 'n1 leader', 'n2 behind gateway', 'n3 behind gateway']
  t.match(await survey(joining, view('n1')), { leader: 'n1', rows })
})

t.test('a member is not called down only because a follower does not reach it', async (t) => {
  const rows = ['n3 follower', 'n1 behind gateway', 'n2 not connected']
  t.match(await survey(view('n3', ['n1', 'n3'])), { leader: 'n1', rows })
})

t.test('a node that serves no clients is reported, even if it does not respond first', async (t) => {
  const closed = { type: 'urn:holdfast:error:no_leader', status: 503, code: 'no_leader', detail: 'no access file' }
  const rows = ['n1 leader', 'n2 follower', '- no access file', 'n3 behind gateway']
  t.match(await survey(view('n1'), view('n2'), closed), { rows })
})

t.test('a node that hangs does not hide the others, wherever it is in the rotation', async (t) => {
  const up = ['n1', 'n2']
  const rows = ['n2 follower', 'n1 leader', 'n3 down']
  t.same(await survey('silent', view('n2', up), view('n1', up)), { leader: 'n1', rows, requests: 3 })
  t.same(await survey(view('n2', up), 'silent', view('n1', up)), { leader: 'n1', rows, requests: 3 })
})

t.test('a gateway that never responds is asked three times, and one that is down only once', async (t) => {
  t.same(await survey('silent'), { leader: null, rows: ['- no answer'], requests: 3 })
  t.same(await survey('refused'), { leader: null, rows: ['- down'], requests: 1 })
})

t.test('the lack of a leader is stated for the cluster only if every member has responded', async (t) => {
  const leaderless = (id: string) => ({ kind: 'answered', url: `http://${id}`, view: view(id, []) }) as const
  t.match(describeNoLeader([leaderless('n1')]), /^no leader .* known to n1\. .*\(n2, n3\) may still be granting locks/)
  t.match(describeNoLeader(ids.map(leaderless)), /^the cluster has no leader .* All members are running/)
})

t.test('a node that waits to join knows only itself, and does not speak for the cluster', async (t) => {
  const { members, ...rest } = view('n1', [])
  const joining = { ...rest, clusterId: null, members: members.slice(0, 1) }
  t.match(
    describeNoLeader([{ kind: 'answered', url: 'http://n1', view: joining }]),
    /^no node that responded \(n1\) is a member of a cluster yet/,
  )
})
