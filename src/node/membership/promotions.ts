// When a learner becomes a voter (thesis §4.2.1). The leader notes its commit index, and looks an election timeout
// later whether the learner has stored that much. One that has, several times in a row and without losing contact,
// keeps up and will not hold up commits. One that comes and goes is never promoted (B96).
import type { Index, NodeId } from '../../base/ids.ts'
import type { Member } from '../../raft/entry.ts'
import type { Progress } from '../../raft/progress.ts'
import type { RaftState } from '../../raft/state.ts'

const roundsNeeded = 2

interface Round {
  /** How many rounds in a row the learner has passed before this one. */
  readonly passed: number
  readonly target: Index
  readonly endsAt: number
}

export class Promotions {
  /** By what the leader knows of the learner, which begins anew with every term and every disk. */
  readonly #rounds = new WeakMap<Progress, Round>()

  /** To be called in every turn. Returns a learner to promote now. `isWell`: whether a member answers. */
  due(raft: RaftState, now: number, isWell: (member: NodeId) => boolean): Member | null {
    const { role, configuration, voters } = raft
    if (role.kind !== 'leader' || voters.length === configuration.length) return null
    let due: Member | null = null
    for (const member of configuration) {
      const progress = role.progress.get(member.id)
      if (!member.isLearner || progress === undefined) continue
      if (!isWell(member.id)) this.#rounds.delete(progress)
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
