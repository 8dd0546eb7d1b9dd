// Delays the shutdown of a node until the cluster keeps its quorum without it (`--safe-stop`). The node keeps serving
// meanwhile, so a supervisor may signal any number of nodes at once, as Kubernetes does.
//
// A check alone would let two nodes stop together. So a node whose check passes first claims the stop, from which moment
// it reports that it cannot vote, and then checks again. Of two nodes that do this at the same time, at least one sees
// the claim of the other. A node that fails the second check withdraws its claim, and retries after a random delay.
//
// The wait also ends when it protects nothing: there is no quorum, or all running voters wait to stop.
import type { NodeId } from '../../base/ids.ts'
import type { Statuses } from '../../codec/status-frame.ts'
import type { Host } from '../host/host.ts'
import type { MemberStatuses } from './member-statuses.ts'
import type { StopCheck } from './stop-check.ts'

const retryMs = 250
/** A smaller cluster needs every voter, so waiting would not help. */
const votersMin = 3

export interface SafeStopDeps {
  readonly self: NodeId
  readonly host: Pick<Host, 'now' | 'setTimer' | 'random'>
  readonly replica: {
    readonly leader: NodeId | null
    readonly core: { readonly raft: { readonly voters: readonly NodeId[] } }
    readonly operators: { readonly statuses: Pick<MemberStatuses, 'stopIntent' | 'checkStop'> }
  }
  /** After this long without a leader, the quorum counts as lost. It must cover several elections. */
  readonly leaderlessMs: number
  /** How long all running voters must have waited before they conclude that the whole cluster is being shut down. */
  readonly fullStopAfterMs: number
  warn(message: string): void
  /** Begins the shutdown. Called once. */
  stop(): void
}

export class SafeStop {
  readonly #deps: SafeStopDeps
  #leaderSeenAt: number
  /** When a voter that does not wait to stop last responded. */
  #stayerSeenAt: number
  #loggedObstacles: string | null = null

  constructor(deps: SafeStopDeps) {
    this.#deps = deps
    this.#leaderSeenAt = this.#stayerSeenAt = deps.host.now()
  }

  attempt(): void {
    const { self, replica } = this.#deps
    const { statuses } = replica.operators
    const { voters } = replica.core.raft
    if (voters.length < votersMin || !voters.includes(self)) return this.#deps.stop()
    statuses.stopIntent = 'pending'
    statuses.checkStop(self, (first, reports) => {
      if (!first.isSafe) return this.#wait(first, reports)
      statuses.stopIntent = 'claimed'
      statuses.checkStop(self, (second, reports) => {
        if (second.isSafe) return this.#deps.stop()
        statuses.stopIntent = 'pending'
        this.#wait(second, reports)
      })
    })
  }

  #wait({ obstacles }: StopCheck, reports: Statuses): void {
    const { host, replica, leaderlessMs, fullStopAfterMs } = this.#deps
    const now = host.now()
    if (replica.leader !== null) this.#leaderSeenAt = now
    if (replica.core.raft.voters.some((voter) => reports.get(voter)?.isStopPending === false)) this.#stayerSeenAt = now
    if (now - this.#leaderSeenAt >= leaderlessMs) return this.#giveUp('this node is not part of a quorum')
    if (now - this.#stayerSeenAt >= fullStopAfterMs) return this.#giveUp('all running voters were told to stop')
    const text = obstacles.join('; ')
    if (text !== this.#loggedObstacles)
      this.#deps.warn(`this node keeps running, because the cluster would lose its quorum without it: ${text}`)
    this.#loggedObstacles = text
    host.setTimer(retryMs * (1 + host.random()), () => this.attempt())
  }

  #giveUp(reason: string): void {
    this.#deps.warn(`no longer waiting for a safe stop, because ${reason}`)
    this.#deps.stop()
  }
}
