// Collects facts that only other members know: whether they are ready, which peers they reach, when their certificates
// expire, which configuration they could not apply and, from the leader, how far each member lags. Peers are asked only
// on demand, so an unobserved cluster sends no extra frames. Concurrent callers share one round of requests.
import { configErrorsOf } from '../../base/config-source.ts'
import type { ConfigSource } from '../../base/config-source.ts'
import type { NodeId } from '../../base/ids.ts'
import type {
  CertificateExpiry,
  MemberStatus,
  RedisAddresses,
  ReplicationLag,
  StatusFrame,
} from '../../codec/status-frame.ts'
import { since } from '../../lockfsm/state/version.ts'
import type { RaftState } from '../../raft/state.ts'
import type { Host } from '../host/host.ts'
import type { PeerVersions } from '../membership/peer-versions.ts'

/** A member that has not responded after this long is left out. */
const timeoutMs = 500
/** A member whose log write has taken this long does not count as ready. */
const stalledWriteMs = 1000

export type Statuses = ReadonlyMap<NodeId, MemberStatus>

export interface MemberStatusesDeps {
  readonly self: NodeId
  readonly host: Pick<Host, 'now'>
  readonly core: { readonly raft: RaftState; readonly disk: { readonly underWayMs: number } }
  readonly peerVersions: Pick<PeerVersions, 'releaseOf'>
  readonly redisAddresses: RedisAddresses
  certificates(): readonly CertificateExpiry[]
  configSources(): readonly ConfigSource[]
  isReady(): boolean
  isConnected(member: NodeId): boolean
  send(to: NodeId, frame: StatusFrame): void
}

interface Round {
  readonly deadline: number
  readonly pending: Set<NodeId>
  readonly statuses: Map<NodeId, MemberStatus>
  readonly callers: ((statuses: Statuses) => void)[]
}

export class MemberStatuses {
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
    const peers = core.raft.members.filter((member) => member !== self && this.#canAsk(member))
    if (peers.length === 0 || this.#isStopped) return done(statuses)
    this.#round = { deadline: host.now() + timeoutMs, pending: new Set(peers), statuses, callers: [done] }
    this.#roundId += 1
    for (const peer of peers) this.#deps.send(peer, { kind: 'statusRequest', id: this.#roundId })
  }

  receive(from: NodeId, frame: StatusFrame): void {
    if (frame.kind === 'statusRequest')
      return this.#deps.send(from, { kind: 'statusReport', id: frame.id, ...this.#ownStatus() })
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

  /** An older release would drop the link on receiving an unknown frame. */
  #canAsk(member: NodeId): boolean {
    const maxVersion = this.#deps.peerVersions.releaseOf(member)?.maxVersion ?? 1
    return maxVersion >= since.statusFrames && this.#deps.isConnected(member)
  }

  #ownStatus(): MemberStatus {
    const { raft, disk } = this.#deps.core
    return {
      certificates: this.#deps.certificates(),
      configErrors: configErrorsOf(this.#deps.configSources()),
      lags: lagsOf(raft),
      redisAddresses: this.#deps.redisAddresses,
      isReady: this.#deps.isReady() && disk.underWayMs < stalledWriteMs,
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
