// Follows requests to add, move and remove a member through their steps, with something changing between any two of them.
import t from 'tap'
import { asClusterId, asClusterVersion, asDiskId, asIndex, asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { ChangeRejection, ChangeRequest, Description } from '../../../../src/codec/member-frame.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import type { InquiryResult } from '../../../../src/node/links/inquiry.ts'
import { MemberRequests } from '../../../../src/node/operators/member-requests.ts'
import type { MemberRequest, MemberResult } from '../../../../src/node/operators/member-requests.ts'
import type { Member } from '../../../../src/raft/entry.ts'
import { n2, n3, OperatorHarness, self } from './harness.ts'

const n4 = asNodeId('n4')
const memberOf = (id: NodeId): Member => ({
  id,
  diskId: asDiskId(`disk-${id}`),
  address: `${id}:7201`,
  isLearner: false,
})
const initialMembers = [self, n2, n3].map(memberOf)
const changed = { kind: 'done', isChanged: true }
const unchanged = { kind: 'done', isChanged: false }

const addition: MemberRequest = { kind: 'add', member: n4, address: 'n4:7201', isForced: false }
const move: MemberRequest = { kind: 'move', member: n3, address: 'elsewhere:7201', isForced: false }
const removalOf = (member: NodeId): MemberRequest => ({ kind: 'remove', member, isForced: false })

/** The test plays the leader and the node at the given address. */
class MemberHarness extends OperatorHarness {
  readonly requests: MemberRequests
  readonly changes: ChangeRequest[] = []
  readonly outcomes: MemberResult[] = []
  readonly inquiries: ((found: InquiryResult) => void)[] = []

  constructor() {
    super()
    this.table.version = newestClusterVersion
    this.commit(initialMembers)
    this.requests = new MemberRequests({
      ...this.deps,
      isConnected: (member) => !this.cutOff.has(member),
      send: (_, frame) => void (frame.kind === 'changeRequest' && this.changes.push(frame)),
      roster: { committed: () => this.cores.core.raft.startConfiguration },
      peers: { inquire: (_, done) => void this.inquiries.push(done) },
      wake: () => {},
    })
  }

  ask(request: MemberRequest): this {
    this.requests.begin({ request, done: (result) => this.outcomes.push(result) })
    return this
  }

  commit(members: readonly Member[]): void {
    Object.assign(this.cores.core.raft, { startConfiguration: members })
  }

  /** Responds to the oldest inquiry as the node that the operator meant, except for `fields`. */
  describe(node: NodeId, fields: Partial<Description> = {}): void {
    this.inquiries.shift()?.({
      kind: 'description',
      node,
      diskId: memberOf(node).diskId,
      maxVersion: newestClusterVersion,
      record: null,
      isJoining: true,
      joins: asClusterId('c'),
      index: asIndex(0),
      configuration: [],
      memoryBytes: null,
      ...fields,
    })
  }

  reject(reason: ChangeRejection['reason'], id = this.changes.at(-1)?.id ?? 0): void {
    this.requests.rejected({ kind: 'changeRefused', id, reason, silent: [] })
  }

  override pass(ms: number): void {
    super.pass(ms)
    this.requests.turn(this.cores.host.now())
  }
}

t.test('a request is done only when the committed members show exactly its change', async (t) => {
  const otherDisk = asDiskId('other')
  const moved = { ...memberOf(n3), address: 'elsewhere:7201' }
  const withN3 = (member: Member) => [memberOf(self), memberOf(n2), member]
  const cases = [
    {
      request: addition,
      nearMiss: [...initialMembers, { ...memberOf(n4), diskId: otherDisk }],
      exact: [...initialMembers, memberOf(n4)],
    },
    { request: move, nearMiss: withN3({ ...moved, diskId: otherDisk }), exact: withN3(moved) },
    { request: removalOf(n3), nearMiss: [memberOf(self), memberOf(n3)], exact: [memberOf(self), memberOf(n2)] },
  ]
  for (const { request, nearMiss, exact } of cases) {
    const node = new MemberHarness().ask(request)
    node.describe(request.member)
    t.match(node.changes, [{ change: { kind: request.kind, diskId: memberOf(request.member).diskId } }])
    node.pass(10)
    node.commit(nearMiss)
    node.pass(10)
    t.same(node.outcomes, [])
    node.commit(exact)
    node.pass(10)
    t.same(node.outcomes, [changed])
  }
})

t.test('a request that the members already satisfy, or that contradicts them, is not sent', async (t) => {
  const cases = [
    { request: { ...addition, member: n3, address: 'n3:7201' }, result: unchanged },
    { request: { ...addition, member: n3, address: 'n3:7201' }, diskId: 'other', result: { kind: 'alreadyMember' } },
    { request: { ...addition, member: n3 }, result: { kind: 'alreadyMember' } },
    { request: { ...addition, address: 'n2:7201' }, result: { kind: 'addressTaken', by: n2 } },
    { request: { ...move, address: 'n3:7201' }, result: unchanged },
    { request: { ...move, member: n4 }, result: { kind: 'unknownMember' } },
    { request: removalOf(n4), result: { kind: 'unknownMember' } },
  ]
  for (const { request, diskId, result } of cases) {
    const node = new MemberHarness().ask(request)
    node.describe(request.member, diskId === undefined ? {} : { diskId: asDiskId(diskId) })
    t.same([node.outcomes, node.changes], [[result], []])
  }
})

t.test('only a forced move is sent without asking the node at the address', async (t) => {
  const forcedMove = new MemberHarness().ask({ ...move, isForced: true })
  t.match(forcedMove, { inquiries: [], changes: [{ isForced: true }] })
  const forcedAddition = new MemberHarness().ask({ ...addition, isForced: true })
  t.same([forcedAddition.inquiries.length, forcedAddition.changes], [1, []])
})

t.test('a request that has ended while it asked the new node is never sent', async (t) => {
  for (const end of [(node: MemberHarness) => node.requests.stop(), (node: MemberHarness) => node.pass(3200)]) {
    const node = new MemberHarness().ask(addition)
    end(node)
    node.describe(n4)
    t.same([node.outcomes, node.changes], [[{ kind: 'notLeader' }], []])
  }
})

t.test(
  'a request that was sent has an unknown outcome after a stop or a timeout, unless it was rejected',
  async (t) => {
    for (const end of [(node: MemberHarness) => node.requests.stop(), (node: MemberHarness) => node.pass(3200)]) {
      const sent = new MemberHarness().ask(removalOf(n3))
      end(sent)
      t.same(sent.outcomes, [{ kind: 'unknown' }])
    }
    const rejected = new MemberHarness().ask(removalOf(n3))
    rejected.reject('underWay')
    rejected.requests.stop()
    rejected.pass(1000)
    t.same([rejected.outcomes, rejected.changes.length], [[{ kind: 'notLeader' }], 1])
  },
)

t.test(
  'a request waits for a leader that this node can reach, and for a new node that is still starting',
  async (t) => {
    const node = new MemberHarness()
    node.leader = null
    node.ask(addition)
    node.inquiries.shift()?.({ kind: 'noAnswer', why: 'nothing listens there' })
    const retry = (): void => {
      t.same([node.outcomes, node.changes], [[], []])
      node.pass(100)
      node.describe(n4)
    }
    retry()
    node.leader = n2
    node.cutOff.add(n2)
    retry()
    node.cutOff.clear()
    retry()
    t.equal(node.changes.length, 1)
  },
)

t.test('a transient rejection is retried for 1.5 s, and any other ends the request at once', async (t) => {
  for (const reason of ['notLeader', 'transferring', 'takingOver', 'underWay', 'removeFirst', 'noMajority'] as const) {
    const node = new MemberHarness().ask(removalOf(n3))
    node.pass(1400)
    node.reject(reason)
    node.pass(100)
    node.reject(reason)
    t.match(node, { outcomes: [{ kind: reason }], changes: { length: 2 } })
  }
  const node = new MemberHarness().ask(removalOf(n3))
  node.reject('lastVoter', -1)
  t.same(node.outcomes, [], 'B71 the rejection of another request does not count')
  node.reject('lastVoter')
  t.match(node.outcomes, [{ kind: 'lastVoter' }])
})

t.test('a request that another operator has completed meanwhile is done, although the leader rejects it', async (t) => {
  const adding = new MemberHarness().ask(addition)
  adding.describe(n4)
  adding.reject('alreadyMember')
  adding.commit([...initialMembers, memberOf(n4)])
  adding.pass(100)
  adding.describe(n4)
  t.same(adding.outcomes, [unchanged])

  const removing = new MemberHarness().ask(removalOf(n3))
  removing.reject('unknownMember')
  removing.commit([memberOf(self), memberOf(n2), { ...memberOf(n3), diskId: asDiskId('of a later member') }])
  removing.pass(100)
  t.same([removing.outcomes, removing.changes.length], [[unchanged], 1], 'the retry spares a later member of that name')
})

t.test('the news of its own removal completes only the requests to remove this node', async (t) => {
  const node = new MemberHarness()
    .ask(removalOf(self))
    .ask(removalOf(n3))
    .ask({ ...move, member: self })
  node.requests.removed()
  t.same(node.outcomes, [changed])
})

t.test(
  'a node is advised to start with an empty data directory only if its data is of no use to the cluster',
  async (t) => {
    const recordOf = (clusterId: string) => ({ clusterId: asClusterId(clusterId), members: [] }) as never
    const cases = [
      {
        request: addition,
        found: { record: recordOf('other') },
        why: /When no client uses that cluster .* empty data/,
      },
      { request: addition, found: { record: recordOf('c') }, why: /member that was removed: .* empty data/ },
      { request: addition, found: { isJoining: false }, why: /bootstrap its own cluster: .* empty data/ },
      { request: addition, found: { node: n3, record: recordOf('c') }, why: /is n3, not n4$/ },
      { request: addition, found: { joins: null }, why: /cannot reach a member/ },
      { request: addition, found: { joins: asClusterId('other') }, why: /set its --join/ },
      { request: addition, found: { maxVersion: asClusterVersion(newestClusterVersion - 1) }, why: /upgrade it$/ },
      { request: move, found: { record: recordOf('c'), diskId: asDiskId('other') }, why: /directory of that member$/ },
    ]
    for (const { request, found, why } of cases) {
      const node = new MemberHarness().ask(request)
      node.pass(1500)
      node.describe(request.member, found)
      t.match(node, { outcomes: [{ kind: 'unfit', why }], changes: [] })
    }
  },
)
