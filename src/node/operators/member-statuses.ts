// Collects facts that only other members know: whether they are ready, which peers they reach, when their certificates
// expire, which configuration they could not apply and, from the leader, how far each member lags. Peers are asked only
// on demand, so an unobserved cluster sends no extra frames. Concurrent callers share one round of requests.
import { configErrorsOf, missingSourcesOf, sharedSettingsOf } from '../../base/config-source.ts'
import type { ConfigSource } from '../../base/config-source.ts'
import type { SlownessCause } from '../../base/enums.ts'
import type { NodeId } from '../../base/ids.ts'
import type {
  CertificateExpiry,
  DetailedStatus,
  PreferredLeader,
  RedisAddresses,
  ReplicationLag,
  Statuses,
  StatusFrame,
} from '../../codec/status-frame.ts'
import type { RaftState } from '../../raft/state.ts'
import type { Fitness } from '../health/fitness.ts'
import type { Host } from '../host/host.ts'
import { checkStop } from './stop-check.ts'
import type { StopCheck } from './stop-check.ts'

/** A member that has not responded after this long, plus a round trip, is left out. */
const timeoutMs = 500

export interface MemberStatusesDeps {
  readonly self: NodeId
  readonly host: Pick<Host, 'now'>
  readonly core: { readonly raft: RaftState }
  readonly redisAddresses: RedisAddresses
  certificates(): readonly CertificateExpiry[]
  configSources(): readonly ConfigSource[]
  preferredLeaders(): readonly PreferredLeader[]
  slowLinks(): readonly NodeId[]
  allowanceMs(): number
  readonly causeOf: (member: NodeId) => SlownessCause | null
  readonly fitness: Pick<Fitness, 'canServeClients' | 'canVote'>
  isConnected(member: NodeId): boolean
  send(to: NodeId, frame: StatusFrame): void
}

interface Round {
  readonly deadline: number
  readonly pending: Set<NodeId>
  readonly statuses: Map<NodeId, DetailedStatus>
  readonly callers: ((statuses: Statuses) => void)[]
}

export class MemberStatuses {
  /** This node's progress toward a safe stop (safe-stop.ts). Once it has `claimed`, no other member counts on it. */
  stopIntent: 'none' | 'pending' | 'claimed' = 'none'
  readonly #deps: MemberStatusesDeps
  #round: Round | null = null
  #roundId = 0
  #isStopped = false

  constructor(deps: MemberStatusesDeps) {
    this.#deps = deps
  }

  /** Calls `done` with the status of this node and of every member that responds in time. */
  collect(done: (statuses: Statuses) => void): void {
    if (this.#round !== null) return void this.#round.callers.push(done)
    const { self, host, core } = this.#deps
    const statuses = new Map([[self, this.#ownStatus()]])
    const peers = core.raft.members.filter((member) => member !== self && this.#deps.isConnected(member))
    if (peers.length === 0 || this.#isStopped) return done(statuses)
    this.#round = {
      deadline: host.now() + timeoutMs + this.#deps.allowanceMs(),
      pending: new Set(peers),
      statuses,
      callers: [done],
    }
    this.#roundId += 1
    for (const peer of peers) this.#deps.send(peer, { kind: 'statusRequest', id: this.#roundId })
  }

  /** Asks the members whether the cluster keeps its quorum without `member`. */
  checkStop(member: NodeId, done: (check: StopCheck, statuses: Statuses) => void): void {
    this.#collectFresh((statuses) => {
      const availabilityOf = (voter: NodeId) => statuses.get(voter) ?? null
      const { core, causeOf } = this.#deps
      done(checkStop({ member, voters: core.raft.voters, availabilityOf, causeOf }), statuses)
    })
  }

  receive(from: NodeId, frame: StatusFrame): void {
    if (frame.kind === 'statusRequest')
      return this.#deps.send(from, { kind: 'statusDetails', id: frame.id, ...this.#ownStatus() })
    const round = this.#round
    if (round === null || frame.id !== this.#roundId || !round.pending.delete(from)) return
    round.statuses.set(from, frame)
    if (round.pending.size === 0) this.#finish()
  }

  turn(now: number): void {
    if (this.#round !== null && now >= this.#round.deadline) this.#finish()
  }

  stop(): void {
    this.#isStopped = true
    this.#finish()
  }

  /** Waits for the next round, because a member may have ended since it reported to the one in flight. */
  #collectFresh(done: (statuses: Statuses) => void): void {
    if (this.#round === null) this.collect(done)
    else this.#round.callers.push(() => this.collect(done))
  }

  #ownStatus(): DetailedStatus {
    const { raft } = this.#deps.core
    const servesClients = this.#deps.fitness.canServeClients
    const canVote = this.#deps.fitness.canVote && this.stopIntent !== 'claimed'
    return {
      certificates: this.#deps.certificates(),
      configErrors: configErrorsOf(this.#deps.configSources()),
      sharedSettings: sharedSettingsOf(this.#deps.configSources()),
      missingSources: missingSourcesOf(this.#deps.configSources()),
      preferredLeaders: this.#deps.preferredLeaders(),
      slowLinks: this.#deps.slowLinks(),
      lags: lagsOf(raft),
      redisAddresses: this.#deps.redisAddresses,
      isReady: servesClients && canVote,
      servesClients,
      canVote,
      isStopPending: this.stopIntent !== 'none',
      linked: raft.members.filter((member) => this.#deps.isConnected(member)),
    }
  }

  #finish(): void {
    const round = this.#round
    if (round === null) return
    this.#round = null
    for (const done of round.callers) done(round.statuses)
  }
}

/** Omits members that have acknowledged nothing in this term, because the leader does not know where their logs end. */
function lagsOf({ self, role, commitIndex }: RaftState): readonly ReplicationLag[] {
  if (role.kind !== 'leader') return []
  const followers = [...role.progress]
    .filter(([, { matchIndex }]) => matchIndex > 0)
    .map(([member, { matchIndex }]) => ({ member, entries: Math.max(0, commitIndex - matchIndex) }))
  return [{ member: self, entries: 0 }, ...followers]
}
