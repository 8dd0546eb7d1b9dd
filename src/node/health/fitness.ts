// Answers which node is fit, and for what: what this node may do, and which voter should lead after it.
import type { ConfigSource } from '../../base/config-source.ts'
import type { NodeId, ProcessEpoch } from '../../base/ids.ts'
import type { DetailedStatus, Statuses } from '../../codec/status-frame.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import { oldestServedVersion } from '../../lockfsm/state/version.ts'
import { slowWriteMs } from '../../raft/election.ts'
import { windowFirst } from '../../raft/log.ts'
import { isVoter } from '../../raft/voter-disks.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import type { FreeSpace } from '../host/free-space.ts'
import type { PeerVersions } from '../membership/peer-versions.ts'
import { isClearlySlower, slowMinMs } from './delays.ts'
import type { Excess, MemberHealth } from './delays.ts'
import type { Health } from './health.ts'

/** A node that lags by more entries than this is catching up. */
const entriesBehindMax = 1000
/** A smaller gain from a handover may be an error of measurement. */
const gainMinMs = 50

/** Why a node does not serve its clients. */
export type Obstacle = { readonly kind: 'unavailable'; readonly reason: string } | { readonly kind: 'shortage' }

export interface FitnessDeps {
  readonly self: NodeId
  readonly core: Pick<RaftDriver, 'raft' | 'disk'>
  readonly table: Pick<LockState, 'epochs' | 'version'>
  readonly peerVersions: Pick<PeerVersions, 'isFirstUpgradePending' | 'due' | 'whyMemberIsTooOld' | 'whyNotServed'>
  readonly space: Pick<FreeSpace, 'shortage'>
  configSources(): readonly ConfigSource[]
  leader(): NodeId | null
  isStopping(): boolean
  /** The epoch of this process in the lock table, once it is known. */
  epoch(): ProcessEpoch | null
  health(): Pick<Health, 'slowness' | 'reported' | 'of' | 'allowanceMs'>
}

interface Candidate extends MemberHealth {
  readonly voter: NodeId
  readonly isInContact: boolean
  /** Whether it lacks only entries that may still be on their way. Its reports would show a hung disk much later. */
  readonly keepsUp: boolean
  readonly hasSpace: boolean
  readonly hasCommitted: boolean
}

export class Fitness {
  readonly #deps: FitnessDeps

  constructor(deps: FitnessDeps) {
    this.#deps = deps
  }

  // ---- this node

  /** Whether the lock table has applied a command of this process, and with it all that was committed before its start. */
  get hasCaughtUp(): boolean {
    return this.#deps.table.epochs.get(this.#deps.self)?.epoch === this.#deps.epoch()
  }

  get canSendCommands(): boolean {
    return this.#deps.epoch() !== null && isVoter(this.#deps.core.raft)
  }

  /** A stalled node still starts requests and sessions, because its clients may know no other node. */
  get canStartRequests(): boolean {
    return this.whyNoRequests() === null
  }

  get canStreamEvents(): boolean {
    return this.canStartRequests && this.#deps.health().slowness?.level !== 'stalled'
  }

  /** Whether another voter may count on this one when it stops. */
  get canVote(): boolean {
    return this.canStreamEvents && this.#deps.core.disk.underWayMs < slowWriteMs
  }

  /** Readiness, as `/readyz`, systemd, the metric `holdfast_ready` and `can-stop` report it. */
  get canServeClients(): boolean {
    return this.obstacle() === null
  }

  get canLead(): boolean {
    return this.canServeClients && this.#deps.health().slowness === null && this.#deps.space.shortage === null
  }

  whyNoRequests(): string | null {
    const { hasState, role, commitIndex, appliedIndex } = this.#deps.core.raft
    if (this.#deps.isStopping()) return 'this node is stopping'
    if (!hasState) return 'this node is waiting for a snapshot'
    if (!this.canSendCommands) return 'this node is not an active voter yet'
    if (this.#deps.leader() === null) return this.#deps.peerVersions.whyMemberIsTooOld() ?? 'this node knows no leader'
    if (role.kind === 'leader' && appliedIndex < role.termStart) return 'this node is taking over as leader'
    const committed = role.kind === 'follower' ? role.leaderCommit : commitIndex
    return committed - appliedIndex > entriesBehindMax ? 'this node is catching up' : null
  }

  obstacle(): Obstacle | null {
    const { self, table, space, peerVersions } = this.#deps
    // A member that is down can block the newest version for good, and the nodes then serve at the oldest one.
    const awaitsVersion = peerVersions.isFirstUpgradePending(table.version) && peerVersions.due(table.version) !== null
    const slowness = this.#deps.health().slowness
    const leader = this.#deps.leader() ?? self
    const reason = [
      ...this.#deps.configSources().map((source) => source.obstacle()),
      slowness === null || slowness.level === 'slow' ? null : slowness.reason,
      this.whyNoRequests(),
      // Until then, a node without an access file may not know that its cluster requires one.
      this.hasCaughtUp ? null : 'this node is catching up',
      table.version < oldestServedVersion ? peerVersions.whyNotServed(table.version, leader) : null,
      awaitsVersion ? 'the cluster was just bootstrapped, and is setting its version' : null,
    ].find((each) => each !== null)
    if (reason !== undefined) return { kind: 'unavailable', reason }
    // When the leader rejects new work for the whole cluster, the nodes stay ready: a load balancer without any node would
    // block renewals, and all locks would expire.
    const hasLeaderSpace = leader !== self && (table.epochs.get(leader)?.shortage ?? null) === null
    return space.shortage !== null && hasLeaderSpace ? { kind: 'shortage' } : null
  }

  // ---- the successor of this leader. Null means that no voter qualifies.

  /** For a leader that must go. Without a successor, the Raft core chooses the voter with the longest log. */
  successor(): NodeId | null {
    return this.#candidates().find(({ isInContact, keepsUp }) => isInContact && keepsUp)?.voter ?? null
  }

  successorWithSpace(): NodeId | null {
    const [best] = this.#candidates()
    return best?.isInContact === true && best.hasSpace && best.hasCommitted ? best.voter : null
  }

  fasterSuccessor({ cause, ms }: Excess): NodeId | null {
    const candidates = this.#candidates().filter(({ roundTripMs }) => roundTripMs < Infinity)
    if (candidates.some(({ relievedMs }) => !isClearlySlower(ms, { than: relievedMs }))) return null
    const isFaster = ({ canLead, delays }: Candidate): boolean =>
      canLead && isClearlySlower(ms, { than: delays[cause] }) && delays.local + gainMinMs <= ms
    return candidates.find(isFaster)?.voter ?? null
  }

  // ---- a transfer that is only preferred. This leader could stay, so any doubt speaks against it.

  /** Whether a voter reports that it can lead, and hears the reports of this node. */
  isFitToLead(voter: NodeId): boolean {
    const { canLead, roundTripMs } = this.#deps.health().of(voter)
    return canLead && roundTripMs < Infinity && this.#deps.core.raft.voters.includes(voter)
  }

  /** Why a transfer to a fit voter could cost availability at this moment, or null. */
  whyNoTransferTo(voter: NodeId, statuses: Statuses): string | null {
    const status = statuses.get(voter)
    if (status === undefined) return 'it does not respond'
    if (status.isStopPending) return 'it is about to stop'
    if (!status.isReady) return 'it is not ready'
    const own = statuses.get(this.#deps.self)
    const followers = own?.linked.filter((member) => member !== voter) ?? []
    const stranded = followers.filter(
      (member) => !status.linked.includes(member) || statuses.get(member)?.linked.includes(voter) === false,
    )
    if (stranded.length > 0) return `it is not connected to ${stranded.join(', ')}`
    // The voter's delays cover only its nearest quorum, but a follower outside that quorum could stall.
    const slowed = followers.filter((member) => hasSlowLink(status, member) && !hasSlowLink(own, member))
    if (slowed.length > 0) return `it has a slow link to ${slowed.join(', ')}`
    // A follower applies this leader's entries ahead of its disk, but must write the new term before it responds to another.
    const lagging = followers.find((member) => isKnownToWriteSlowly(this.#deps.health().of(member)))
    if (lagging !== undefined) return `a new term could stall ${lagging}, whose disk or CPU is very slow`
    return this.#whyTooSlow(voter)
  }

  #whyTooSlow(voter: NodeId): string | null {
    const candidates = this.#candidates()
    const target = candidates.find((candidate) => candidate.voter === voter)
    if (target?.keepsUp !== true) return 'it lags behind the log'
    const { localMs, roundTripMs, delays } = target
    if (Math.max(localMs, delays.local) >= slowMinMs) return 'its quorum has a slow disk or CPU'
    // The voter needs two round trips to catch up and be elected, while the followers' election timers run.
    if (2 * Math.max(roundTripMs, delays.link) > this.#deps.core.raft.options.electionTimeoutMinMs)
      return 'its round trips exceed half of the minimum election timeout'
    const voters = [this.#deps.health().reported, ...candidates]
    // The links of a leader are judged more strictly than those of a follower (delays.ts).
    if (voters.some(({ delayMs }) => isClearlySlower(delays.link, { than: delayMs })))
      return 'its links would make it a slow leader'
    // If the voter turned out to be slow, it would blame the load and stay (last-handover.ts).
    return voters.some(({ relievedMs }) => relievedMs > 0) ? 'a slow leader has recently handed over' : null
  }

  /** The other voters, the fittest first. */
  #candidates(): readonly Candidate[] {
    const { role, voters, now, commitIndex, log, options } = this.#deps.core.raft
    if (role.kind !== 'leader') return []
    const { allowanceMs } = this.#deps.health()
    const candidates = [...role.progress].map(([voter, { contactAt, voterMatchIndex }]) => {
      const health = this.#deps.health().of(voter)
      const hasCommitted = voterMatchIndex >= commitIndex
      const behindMs = role.clock.time - (log.window[voterMatchIndex + 1 - windowFirst(log)]?.time ?? -Infinity)
      return {
        ...health,
        voter,
        isInContact: now - contactAt < options.electionTimeoutMinMs + allowanceMs,
        // An entry and its acknowledgment may each wait for a heartbeat.
        keepsUp: hasCommitted || behindMs < 2 * options.heartbeatMs + Math.min(health.roundTripMs, allowanceMs),
        hasSpace: this.#deps.table.epochs.get(voter)?.shortage === null,
        hasCommitted,
      }
    })
    // An offer over a slow link may time out again and again, however fast the voter would be as the leader.
    const costMs = ({ delayMs, localMs, roundTripMs }: Candidate): number => Math.max(delayMs, localMs) + roundTripMs
    const merits = ['isInContact', 'keepsUp', 'hasSpace', 'canLead', 'hasCommitted'] as const
    return candidates
      .filter(({ voter }) => voters.includes(voter))
      .sort((a, b) => {
        const merit = merits.find((each) => a[each] !== b[each])
        return merit === undefined ? costMs(a) - costMs(b) : a[merit] ? -1 : 1
      })
  }
}

function isKnownToWriteSlowly({ localMs }: MemberHealth): boolean {
  return localMs >= slowWriteMs && localMs < Infinity
}

function hasSlowLink(from: DetailedStatus | undefined, to: NodeId): boolean {
  return from?.slowLinks.includes(to) === true
}
