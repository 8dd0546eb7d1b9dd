import type { Index, NodeId } from '../../base/ids.ts'
import type { Member } from '../../raft/entry.ts'
import type { Progress } from '../../raft/progress.ts'
import type { RaftState } from '../../raft/state.ts'

const roundsNeeded = 2

interface CatchUpRound {
  /** How many consecutive rounds the learner passed before this one. */
  readonly passed: number
  readonly target: Index
  readonly endsAt: number
}

/**
 * Decides when a learner becomes a voter (thesis §4.2.1). In each round the leader notes its commit index, and checks
 * one election timeout later whether the learner has reached it. A learner that passes consecutive rounds without
 * losing contact will not delay commits. One that keeps disconnecting is never promoted (B96).
 */
export class LearnerPromotion {
  /** Keyed by the learner's Progress object, so that the rounds restart with each new term or disk. */
  readonly #rounds = new WeakMap<Progress, CatchUpRound>()

  /** Returns a learner that is ready for promotion, or null. Call in every turn. */
  due(raft: RaftState, now: number, isResponsive: (member: NodeId) => boolean): Member | null {
    const { role, configuration, voters } = raft
    if (role.kind !== 'leader' || voters.length === configuration.length) return null
    let due: Member | null = null
    for (const member of configuration) {
      const progress = role.progress.get(member.id)
      if (!member.isLearner || progress === undefined) continue
      if (!isResponsive(member.id)) this.#rounds.delete(progress)
      else if (this.#passed(raft, progress, now) >= roundsNeeded) due ??= member
    }
    return due
  }

  #passed({ commitIndex, options }: RaftState, progress: Progress, now: number): number {
    const round = this.#rounds.get(progress)
    if (round !== undefined && now < round.endsAt) return round.passed
    const passed = round !== undefined && progress.voterMatchIndex >= round.target ? round.passed + 1 : 0
    this.#rounds.set(progress, { passed, target: commitIndex, endsAt: now + options.electionTimeoutMinMs })
    return passed
  }
}
