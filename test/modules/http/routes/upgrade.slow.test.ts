// Tests how the API reports versions: the releases of the members, the cluster version, and errors when an upgrade is
// finalized.
import t from 'tap'
import { asNodeId } from '../../../../src/base/ids.ts'
import { newestClusterVersion, oldestServedVersion } from '../../../../src/lockfsm/state/version.ts'
import type { FinalizeCall, FinalizeResult } from '../../../../src/node/operators/finalizations.ts'
import { acquire, eventually, get, isProblem, post } from '../../../support/http/calling.ts'
import { serveReplica, startOneMember } from '../../../support/http/one-member.ts'
import type { ErrorCode } from '../../../../src/api/errors.ts'

t.test('a new cluster on the current release has the newest version, and there is nothing to finalize', async (t) => {
  const member = await startOneMember()
  t.teardown(() => member[Symbol.asyncDispose]())
  const finalized = await post(member.app, '/v1/cluster/finalize-upgrade', {})
  t.same(finalized.body, { version: newestClusterVersion })
  const { body } = await get(member.app, '/v1/cluster')
  t.match(body, { version: newestClusterVersion, upgrade: null, members: [{ id: 'n1', program: '0.2.0' }] })
  const { text } = await get(member.app, '/metrics')
  t.match(text, /^holdfast_build_info\{version="0\.2\.0"\} 1$/m)
  t.match(text, new RegExp(`^holdfast_cluster_version ${newestClusterVersion}$`, 'm'))
})

t.test('a failed finalization names the member that blocks the upgrade, and what to do', async (t) => {
  const n3 = asNodeId('n3')
  const old = { release: '2.0.0', maxVersion: oldestServedVersion }
  const cases: readonly (readonly [FinalizeResult, code: ErrorCode, detail: RegExp])[] = [
    [
      { kind: 'missing', member: n3, releaseInfo: old, isConnected: true },
      'upgrade_incomplete',
      /n3 runs Holdfast 2\.0\.0/,
    ],
    [
      {
        kind: 'missing',
        member: n3,
        releaseInfo: { release: '0.2.0', maxVersion: newestClusterVersion },
        isConnected: true,
      },
      'upgrade_incomplete',
      /n3 runs Holdfast 0\.2\.0: only permanently lost members can be listed in `without`/,
    ],
    [
      { kind: 'missing', member: n3, releaseInfo: null, isConnected: false },
      'upgrade_incomplete',
      /n3 cannot be reached.*`without`/,
    ],
    [{ kind: 'unknownMember', member: n3 }, 'invalid_request', /n3 is not a member/],
    [{ kind: 'noLeader' }, 'no_leader', /./],
    [{ kind: 'unknown' }, 'outcome_unknown', /retry the request/],
  ]
  for (const [result, code, detail] of cases) {
    const asked: FinalizeCall[] = []
    const finalize = (call: FinalizeCall) => {
      asked.push(call)
      call.done(result)
    }
    const app = await serveReplica({ finalize })
    isProblem(t, await post(app, '/v1/cluster/finalize-upgrade', { without: ['n3'] }), code, { detail })
    t.same(asked[0]?.without, ['n3'])
    await app.close()
  }
})

t.test('below the oldest served version, a node is not ready and serves only reads', async (t) => {
  await using member = await startOneMember()
  const { app, node } = member
  await eventually(async () => (node.replica?.fitness.canServeClients === true ? true : null))
  Object.assign(node.replica?.table ?? {}, { version: oldestServedVersion - 1 })
  node.peerVersions.due = () => null
  isProblem(t, await acquire(app, 'early'), 'no_leader', { detail: /is setting its version/ })
  t.match(await get(app, '/readyz'), { status: 503, body: { detail: /is setting its version/ } })
  t.match(await get(app, '/v1/locks/early'), { status: 200, body: { holders: [] } })
})

t.test('a newly bootstrapped node is ready only with the newest version, unless a member blocks that', async (t) => {
  await using member = await startOneMember()
  const { replica, peerVersions } = member.node
  await eventually(async () => (replica?.fitness.canServeClients === true ? true : null))
  Object.assign(replica?.table ?? {}, { version: oldestServedVersion })
  t.match(replica?.fitness.obstacle(), { reason: /just bootstrapped/ })
  peerVersions.due = () => null
  t.equal(replica?.fitness.obstacle(), null)
  Object.assign(peerVersions, { due: () => newestClusterVersion, isFirstUpgradePending: () => false })
  t.equal(replica?.fitness.obstacle(), null, 'the upgrade of an older cluster leaves its nodes ready')
})
