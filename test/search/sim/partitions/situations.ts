// Finds the situations that a run has reached. A property that passes says little if no lock ever changed hands, so the
// report counts them, and the run with the fixed seed fails if one is never reached.
import { defaultRaftOptions } from '../../../../src/raft/options.ts'
import type { Cluster } from './cluster.ts'
import { grantsOf, hasSucceeded, holdsOf, includes, resultOf, showsSessionEnd } from './history.ts'
import type { Call, Hold, Partition, Read } from './history.ts'
import type { ElectionEvent, NodeEvent } from './nodes.ts'
import { callKinds, shortPollMs, ttlMs } from './schedule.ts'
import type { Shape } from './schedule.ts'

export const shapeLabels = {
  leaderInMinority: 'A split with the leader in the minority',
  leaderInMajority: 'A split with the leader in the majority',
  noMajority: 'A split without a majority',
  bridge: 'A bridge between two sides',
  ring: 'A ring',
  oneWay: 'One-way cuts',
  flapping: 'A flapping link',
} as const satisfies Record<Shape, string>

export const situationLabels = {
  twoAndThree: 'Five nodes are split into two and three',
  brief: 'A partition ends before the election timeout',
  outlastsTtl: 'A partition outlasts the TTL',
  handover: 'A lock passes to another client',
  handoverInPartition: 'A lock passes on during a partition',
  takeover: 'The majority takes over from a holder in the minority',
  bothLeadersCalled: 'A former leader and its successor both get calls',
  minorityAsked: 'The minority is asked for a lock',
  majorityProbed: 'The majority is asked for an unused lock',
  severalWaiters: 'Several waiters queue for one lock',
  waitWithoutPolling: 'A client waits without polling',
  abandonedQueue: 'The clients fall silent while several wait',
  severalLocks: 'A session holds several locks',
  grantSeenByRead: 'A session learns of its grant from a read',
  sessionEndsWithLock: 'A session ends while it holds a lock',
  sessionReused: 'A session is used after its end',
  silence: 'The clients fall silent while a lock is held',
  nodeFault: 'A node is down or frozen during a partition',
  lateMessage: 'A cut holds a message until after the healing',
  lateMessageInLaterTerm: 'A held message arrives in a later term',
  lateMessageAfterRestart: 'A held message reaches a restarted node',
  followerReadInElection: 'A follower serves a read across an election',
  undecidedElections: 'Several elections in a row have no winner',
  repeatedCandidate: 'One candidate loses several elections in a row',
  snapshotAfterHealing: 'A healed node needs a snapshot',
  snapshotInLaterTerm: 'A snapshot arrives after its receiver has changed terms',
  snapshotAfterCatchingUp: 'A snapshot arrives after its receiver has caught up',
  staleView: 'A stale view keeps its holders',
  expiryInView: 'An expiry removes a holder from the view',
  removalByReset: 'The view learns of a removal from a reset',
  acquireRetried: 'A request for a lock is retried',
  renewGrantRetried: 'The renewal of a grant is retried',
  releaseRetried: 'A release is retried',
  openSessionRetried: 'The opening of a session is retried',
  renewSessionRetried: 'The renewal of a session is retried',
  closeSessionRetried: 'The closing of a session is retried',
} as const

export type Situation = Shape | keyof typeof situationLabels

/** After a partition, the nodes have redialed each other within this time. */
const reconnectMs = 3000

/** Watches a cluster for the situations that leave no trace in its history. */
export class SituationObserver {
  readonly #cluster: Cluster
  readonly #observed = new Set<Situation>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    cluster.onTick = () => this.#observe()
  }

  /** The situations so far. */
  get reached(): ReadonlySet<Situation> {
    const { calls, reads, partitions, probes, silences, removals, healedAt } = this.#cluster.history
    const { elections, campaigns, snapshots, snapshotDelays } = this.#cluster.nodes
    const { lateMessages } = this.#cluster.network
    const holds = holdsOf(calls, reads)
    // The recovery makes every holder release its locks, so its handovers do not count.
    const handovers = handoversOf(holds.filter(({ from }) => from <= healedAt))
    // A partition that is replaced at once has had no effect.
    const lasting = partitions.filter(({ from, until }) => until > from)
    const inHistory = {
      twoAndThree: lasting.some(({ majority }) => majority?.length === 3),
      brief: lasting.some(({ from, until }) => until - from < defaultRaftOptions.electionTimeoutMinMs),
      outlastsTtl: lasting.some(({ from, until }) => until - from > ttlMs),
      handover: handovers.length > 0,
      handoverInPartition: lasting.some((partition) => handovers.some((each) => isWithin(partition, each))),
      takeover: lasting.some((split) =>
        handovers.some((each) => isWithin(split, each) && isTakeover(split, each, calls)),
      ),
      bothLeadersCalled: lasting.some((partition) => this.#areBothLeadersCalled(partition)),
      minorityAsked: lasting.some((split) =>
        calls.some((call) => call.kind === 'acquire' && isAtMinority(split, call)),
      ),
      majorityProbed: probes.some(
        ({ of, startedAt }) => of === 'majority' && lasting.some((split) => includes(split, startedAt)),
      ),
      waitWithoutPolling: calls.some((call) => call.kind === 'acquire' && call.pollMs > shortPollMs),
      severalLocks: holds.some((hold) => holds.some((other) => isHeldTogether(hold, other))),
      grantSeenByRead: grantsOf([], reads).length > 0,
      sessionReused: isEndedSessionUsed(calls),
      silence: silences.some((silence) =>
        reads.some(({ tracked }) => includes(silence, tracked.sentAt) && typeof tracked.token === 'number'),
      ),
      sessionEndsWithLock: hasSessionEndedWithLock(calls),
      lateMessage: lateMessages.length > 0,
      lateMessageInLaterTerm: lateMessages.some(({ sentAt, deliveredAt }) =>
        elections.some(({ at }) => includes({ from: sentAt, until: deliveredAt }, at)),
      ),
      lateMessageAfterRestart: lateMessages.some(({ hasReceiverRestarted }) => hasReceiverRestarted),
      followerReadInElection: reads.some((read) => isAtFollowerAcrossElection(read, elections)),
      undecidedElections: undecidedTermsOf(elections).some((terms) => terms.length > 1),
      repeatedCandidate: undecidedTermsOf(elections).some((terms) => hasRepeatedCandidate(terms, campaigns)),
      staleView: this.#cluster.viewer.hasKeptHolders,
      expiryInView: removals.some(({ cause }) => cause === 'expired'),
      removalByReset: removals.some(({ cause }) => cause === 'reset'),
      snapshotInLaterTerm: snapshotDelays.has('laterTerm'),
      snapshotAfterCatchingUp: snapshotDelays.has('caughtUp'),
      snapshotAfterHealing: snapshots.some(({ node, at }) =>
        lasting.some(
          ({ majority, until }) => majority?.includes(node) === false && until <= at && at < until + reconnectMs,
        ),
      ),
    }
    const situations = Object.keys(inHistory) as (keyof typeof inHistory)[]
    return new Set([
      ...this.#observed,
      ...lasting.map(({ shape }) => shape),
      ...situations.filter((situation) => inHistory[situation]),
      ...callKinds.filter((kind) => isRetried(calls, kind)).map((kind) => `${kind}Retried` as const),
    ])
  }

  #observe(): void {
    const { nodes, network, recorder, areClientsSilent } = this.#cluster
    if (network.isPartitioned && !recorder.nodes.every((node) => nodes.isRunning(node))) this.#observed.add('nodeFault')
    const { hasSeveralWaiters } = nodes
    if (hasSeveralWaiters) this.#observed.add('severalWaiters')
    if (hasSeveralWaiters && areClientsSilent) this.#observed.add('abandonedQueue')
  }

  #areBothLeadersCalled(partition: Partition): boolean {
    const { history } = this.#cluster
    const { elections } = this.#cluster.nodes
    return elections.some(({ node: successor, at }, position) => {
      const former = elections[position - 1]?.node
      if (former === successor || !includes(partition, at)) return false
      const afterward = { from: at, until: partition.until }
      const called = [...history.calls, ...history.reads].filter(({ tracked }) => includes(afterward, tracked.sentAt))
      return [former, successor].every((leader) => called.some(({ node }) => node === leader))
    })
  }
}

interface Handover {
  readonly former: Hold
  readonly next: Hold
}

function handoversOf(holds: readonly Hold[]): readonly Handover[] {
  return holds.flatMap((next, position) => {
    const former = holds.slice(0, position).findLast(({ grant }) => grant.lock === next.grant.lock)
    return former === undefined || former.grant.client === next.grant.client ? [] : { former, next }
  })
}

/** The former holder still relied on the lock in the same partition in which the next one got it. */
function isWithin(partition: Partition, { former, next }: Handover): boolean {
  return former.until > partition.from && includes(partition, next.from)
}

/** The former holder called the minority, and its lock passed on without a release. */
function isTakeover(split: Partition, { former: { grant } }: Handover, calls: readonly Call[]): boolean {
  const ofHolder = calls.filter(({ client }) => client === grant.client)
  const isRelease = (call: Call) => call.kind === 'release' && call.token === grant.token
  return (
    ofHolder.some((call) => isAtMinority(split, call)) &&
    !ofHolder.some((call) => isRelease(call) && resultOf(call)?.kind === 'released')
  )
}

function isAtMinority(split: Partition, { node, tracked }: Call): boolean {
  return split.majority?.includes(node) === false && includes(split, tracked.sentAt)
}

/** The read was open when the leadership passed from one other node to another. */
function isAtFollowerAcrossElection(read: Read, elections: readonly NodeEvent[]): boolean {
  const open = { from: read.tracked.sentAt, until: read.tracked.repliedAt }
  const concernsOthers = (winner: NodeEvent, position: number) =>
    winner.node !== read.node && elections[position - 1]?.node !== read.node
  return (
    hasSucceeded(read) && elections.some((each, position) => includes(open, each.at) && concernsOthers(each, position))
  )
}

/** The terms between each two leaders. Only a campaign begins a term, so each of them had an election without a winner. */
function undecidedTermsOf(elections: readonly ElectionEvent[]): readonly (readonly number[])[] {
  return elections.map(({ term }, position) => {
    const formerTerm = elections[position - 1]?.term ?? term
    return Array.from({ length: term - formerTerm - 1 }, (_, offset) => formerTerm + 1 + offset)
  })
}

function hasRepeatedCandidate(terms: readonly number[], campaigns: readonly ElectionEvent[]): boolean {
  const candidates = campaigns.filter(({ term }) => terms.includes(term)).map(({ node }) => node)
  return new Set(candidates).size < candidates.length
}

function isRetried(calls: readonly Call[], kind: Call['kind']): boolean {
  return calls.some((call) => call.kind === kind && call.isRetry === true && resultOf(call) !== null)
}

function isHeldTogether({ grant, from }: Hold, other: Hold): boolean {
  return (
    grant.session !== null && grant.session === other.grant.session && grant !== other.grant && includes(other, from)
  )
}

function hasSessionEndedWithLock(calls: readonly Call[]): boolean {
  const ended = new Set(calls.flatMap((call) => ('session' in call && showsSessionEnd(call) ? call.session : [])))
  const released = new Set(calls.flatMap((call) => (call.kind === 'release' ? call.token : [])))
  return grantsOf(calls).some(({ session, token }) => session !== null && ended.has(session) && !released.has(token))
}

function isEndedSessionUsed(calls: readonly Call[]): boolean {
  const ofSessions = calls.filter((call) => 'session' in call)
  const follows = (end: (typeof ofSessions)[number]) =>
    ofSessions.some(({ session, tracked }) => session === end.session && tracked.sentAt >= end.tracked.repliedAt)
  return ofSessions.filter(showsSessionEnd).some(follows)
}
