import t from 'tap'
import { asClusterVersion, asDiskId, asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import { Administration } from '../../../src/node/operators/administration.ts'
import { replaceWaitMs } from '../../../src/node/operators/replacements.ts'
import { transferWaitMs } from '../../../src/node/operators/transfers.ts'
import { firstDiskOf } from '../../support/raft/founding.ts'
import { CoreBench } from '../core/cores.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import { Programs } from '../../../src/node/membership/programs.ts'
import type { FinalizeResult } from '../../../src/node/operators/finalizations.ts'
import type { ReadRequest } from '../../../src/node/calls/read-rounds.ts'
import { introduce } from '../membership/introduce.ts'

const [self, n2, n3] = [asNodeId('n1'), asNodeId('n2'), asNodeId('n3')]
const newDisk = asDiskId('new')

/** n1, alone and leading, or one of three members. The core's refusals go to the administration, as in a replica. */
class Bench {
  readonly sent: string[] = []
  readonly said: string[] = []
  leader: NodeId | null
  readonly cores: CoreBench
  readonly administration: Administration
  readonly lock = createState(defaultLimits)
  readonly programs: Programs
  readonly cutOff = new Set<NodeId>()
  read = (request: ReadRequest): void => request.ready()

  constructor(members: readonly NodeId[] = [self, n2, n3]) {
    this.cores = new CoreBench(members, {
      replacementRefused: (refusal) => this.administration.replacementRefused(refusal),
      transferRefused: (reason) => this.administration.transferRefused(reason),
    })
    const { host, core } = this.cores
    const program = { release: '2.0.0', knows: asClusterVersion(2) }
    this.programs = new Programs(
      { self, program, finalizeAfterMs: 1000 },
      { now: () => host.now(), members: () => members, isConnected: (member) => !this.cutOff.has(member) },
    )
    this.administration = new Administration({
      self,
      host,
      core,
      lock: this.lock,
      programs: this.programs,
      leader: () => this.leader,
      isConnected: () => true,
      read: (request) => this.read(request),
      send: (to, { kind, ...frame }) => this.sent.push(`${to}: ${kind} ${JSON.stringify(frame)}`),
    })
    this.leader = members.length === 1 ? self : n2
    if (members.length === 1) this.cores.pass(3000)
  }

  replace(member: NodeId = n3, diskId = newDisk): void {
    this.administration.replace({ member, diskId, done: (result) => this.said.push(result) })
  }

  transfer(to: NodeId | null): void {
    this.administration.transfer({ to, done: (result) => this.said.push(result) })
  }

  passUnheard(ms: number): void {
    this.cores.host.pass(ms)
    this.administration.expire(this.cores.host.now())
  }
}

t.test('a replacement is requested from the leader, and done when it appears in the log', async (t) => {
  const bench = new Bench()
  bench.replace()
  t.same(bench.sent, ['n2: replaceRequest {"member":"n3","diskId":"new"}'])
  bench.administration.replaced(n3, newDisk)
  t.same(bench.said, ['done'])
})

t.test('a replacement is refused for an unknown member, and done if the member already has that disk', async (t) => {
  const bench = new Bench()
  bench.replace(asNodeId('n9'))
  bench.replace(n3, firstDiskOf(n3))
  t.same(bench.said, ['unknownMember', 'done'])
  bench.leader = null
  bench.replace()
  t.same(bench.said.slice(2), ['noLeader'])
  t.same(bench.sent, [])
})

t.test('a caller learns that the leader has refused; without an answer in time the outcome is unknown', async (t) => {
  const bench = new Bench()
  bench.replace()
  bench.administration.receive(n2, { kind: 'replaceRefused', member: n3, diskId: newDisk, reason: 'underWay' })
  t.same(bench.said, ['underWay'])
  bench.replace()
  bench.passUnheard(replaceWaitMs)
  t.same(bench.said, ['underWay', 'unknown'])
})

t.test('a node without its state refuses replacements, because it does not know the current disks', async (t) => {
  const bench = new Bench()
  bench.cores.core.raft.hasState = false
  bench.replace(n3, firstDiskOf(n3))
  t.same([bench.said, bench.sent], [['noLeader'], []])
})

t.test('a node that does not lead refuses replacement requests of its peers', async (t) => {
  const bench = new Bench()
  bench.administration.receive(n3, { kind: 'replaceRequest', member: n3, diskId: newDisk })
  t.same(bench.sent, ['n3: replaceRefused {"member":"n3","diskId":"new","reason":"notLeader"}'])
})

t.test('a leader that refuses a replacement tells the peer that asked, or its own client', async (t) => {
  const bench = new Bench([self])
  bench.administration.receive(n3, { kind: 'replaceRequest', member: n3, diskId: newDisk })
  bench.cores.turn()
  t.same(bench.sent, ['n3: replaceRefused {"member":"n3","diskId":"new","reason":"unknownMember"}'])
  bench.replace(self)
  t.same(bench.said, [])
  bench.cores.turn()
  t.same(bench.said, ['unknownMember'], 'a member cannot replace itself')
  t.equal(bench.sent.length, 1)
})

t.test('a transfer is requested from the leader, and done when the chosen member leads', async (t) => {
  const bench = new Bench()
  bench.transfer(n3)
  t.same(bench.sent, ['n2: transferRequest {"to":"n3"}'])
  bench.leader = n3
  bench.administration.leaderChanged(n3)
  t.same(bench.said, ['done'])
  bench.transfer(n3)
  bench.transfer(asNodeId('n9'))
  t.same(bench.said, ['done', 'done', 'unknownMember'])
})

t.test('a transfer that is requested while nobody leads is sent to the next leader', async (t) => {
  const bench = new Bench()
  bench.leader = null
  bench.transfer(n3)
  t.same(bench.sent, [])
  bench.leader = n2
  bench.administration.leaderChanged(n2)
  t.same(bench.sent, ['n2: transferRequest {"to":"n3"}'])
  bench.passUnheard(transferWaitMs)
  t.same(bench.said, ['timedOut'])
})

t.test('when the node stops, all waiting calls are answered', async (t) => {
  const bench = new Bench()
  bench.replace()
  bench.transfer(n3)
  bench.administration.stop()
  t.same(bench.said.sort(), ['timedOut', 'unknown'])
})

t.test('a node that does not lead ignores a transfer request', async (t) => {
  const bench = new Bench()
  bench.administration.receive(n3, { kind: 'transferRequest', to: n3 })
  bench.cores.turn()
  t.same([bench.sent, bench.said], [[], []])
})

t.test('an upgrade is finalized by the leader, and done when this node has applied the version', async (t) => {
  const bench = new Bench()
  const results: FinalizeResult[] = []
  const finalize = (without: readonly NodeId[] = []) =>
    bench.administration.finalize({ without, done: (result) => results.push(result) })
  finalize()
  t.match(results.pop(), { kind: 'missing', member: 'n2', program: null, isConnected: true })
  const program = { release: '2.0.0', knows: asClusterVersion(2) }
  bench.programs.met({ ...introduce(n2), program })
  finalize([n3])
  t.match(results.pop(), { kind: 'missing', member: 'n3' }, 'n3 is there')
  finalize([asNodeId('n9')])
  t.match(results.pop(), { kind: 'unknownMember', member: 'n9' })
  bench.cutOff.add(n3)
  finalize([n3])
  t.same(bench.sent, ['n2: raiseRequest {"version":2,"without":["n3"]}'])
  bench.lock.version = program.knows
  bench.administration.expire(0)
  t.same(results, [{ kind: 'done', version: 2 }])
  finalize()
  t.same(results.pop(), { kind: 'done', version: 2 }, 'it is done already')
})

t.test('the leader proposes a version upgrade for a peer only after checking it itself', async (t) => {
  const bench = new Bench([self])
  const { core } = bench.cores
  const before = core.raft.log.lastIndex
  const request = { kind: 'raiseRequest' as const, without: [] }
  bench.administration.receive(n2, { ...request, version: asClusterVersion(3) })
  bench.cores.pass(100)
  t.equal(core.raft.log.lastIndex, before, 'this program does not know version 3')
  bench.administration.receive(n2, { ...request, version: asClusterVersion(2) })
  bench.cores.pass(100)
  t.same(core.raft.log.window.at(-1)?.note, { kind: 'versionRaised', version: 2 })
})

t.test('a node that lags behind a membership change decides after a read barrier', async (t) => {
  const bench = new Bench()
  const n4 = asNodeId('n4')
  const barriers: ReadRequest[] = []
  bench.read = (request) => void barriers.push(request)
  const ask = () => {
    bench.transfer(n4)
    bench.replace(n4)
    bench.administration.finalize({ without: [n4], done: ({ kind }) => bench.said.push(kind) })
  }
  ask()
  for (const barrier of barriers.splice(0)) barrier.noLeader()
  t.same(bench.said.splice(0), ['noLeader', 'noLeader', 'noLeader'], 'without a quorum the error is retryable')

  ask()
  Object.assign(bench.cores.core.raft, { members: [self, n2, n3, n4], voters: [self, n2, n3, n4] })
  for (const barrier of barriers) barrier.ready()
  t.same(bench.said, ['missing'])
  t.same(bench.sent, ['n2: transferRequest {"to":"n4"}', 'n2: replaceRequest {"member":"n4","diskId":"new"}'])
})
