// Finds out which members are alive, long before the sessions of crashed members expire.
//
// A member starts a roll call by publishing a higher round, and every other member answers by publishing that round
// too. The caller closes the roll call when all have answered, or after a timeout. A member whose round is below the
// latest closed one is unresponsive until it answers. Only the caller uses a clock, so all workers reach the same verdict.
//
// A member calls the roll when it joins, and when a partition stays unclaimed. A settled group sends nothing.
import { isUnresponsive } from '../../base/partition-groups.ts'
import type { MemberStatus } from '../../base/partition-groups.ts'
import type { Timer, Timers } from '../shared/clock.ts'
import type { GroupState } from './group.ts'

/** How long members have to answer. A process that crashes sooner after a restart never gets a partition. */
const answerMaxMs = 3000

export interface RollCallDeps {
  readonly timers: Timers
  readonly state: GroupState
  /** How long probation lasts. By then, the sessions of members that had crashed have expired. */
  readonly probationMs: number
  /** Called when a timer has changed the fields that the member publishes. */
  readonly onChange: () => void
}

export class RollCall {
  round = 0
  closedRound = 0
  status: Exclude<MemberStatus, 'standby'> = 'joining'
  readonly #deps: RollCallDeps
  /** The roll call that this member has started. Its timeout starts when the call is visible to the group. */
  #open: { readonly round: number; timeout: Timer | null } | null = null
  #probation: Timer | null = null

  constructor(deps: RollCallDeps) {
    this.#deps = deps
  }

  /** Starts a roll call, unless this member has one open. */
  start(): void {
    if (this.#open !== null) return
    this.#answer()
    this.#open = { round: ++this.round, timeout: null }
  }

  /** Reacts to the group's state, in which this member has published `ownRound`. */
  update(ownRound: number): void {
    this.#answer()
    const { state, timers, onChange } = this.#deps
    const open = this.#open
    if (open === null || ownRound < open.round) return
    if (!state.members.some((member) => isUnresponsive(member, open.round))) return this.#close(open.round)
    open.timeout ??= timers.setTimer(answerMaxMs, () => {
      if (this.status === 'joining') this.#startProbation()
      this.#close(open.round)
      onChange()
    })
  }

  stop(): void {
    this.#open?.timeout?.cancel()
    this.#probation?.cancel()
  }

  #answer(): void {
    const { members, closedRound } = this.#deps.state
    this.round = Math.max(this.round, closedRound, ...members.map(({ round }) => round))
  }

  #close(round: number): void {
    this.#open?.timeout?.cancel()
    this.#open = null
    this.closedRound = round
    if (this.status === 'joining') this.status = 'active'
  }

  #startProbation(): void {
    const { timers, probationMs, onChange } = this.#deps
    this.status = 'probation'
    this.#probation = timers.setTimer(probationMs, () => {
      this.status = 'active'
      onChange()
    })
  }
}
