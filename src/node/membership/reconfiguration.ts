// What the leader does about members: it promotes learners, and appends the changes that operators ask for. The core
// refuses what is unsafe (raft/member-changes.ts). Here is what is safe but unwise: changes after which the voters that
// answer are no majority, or a scarcer one than they need be.
import type { ChangeRefused, ChangeRequest } from '../../codec/member-frame.ts'
import type { NodeId } from '../../ids.ts'
import type { RefuseChange } from '../../raft/effect.ts'
import type { MemberChange } from '../../raft/input.ts'
import { whyNotChange } from '../../raft/member-changes.ts'
import { isHeard } from '../../raft/members.ts'
import { isQuorum } from '../../raft/quorum.ts'
import type { RaftState } from '../../raft/state.ts'
import type { RaftDriver } from '../core/raft-driver.ts'
import { Promotions } from './promotions.ts'
import type { Roster } from './roster.ts'

export interface ReconfigurationParts {
  readonly core: RaftDriver
  readonly roster: Pick<Roster, 'committed'>
  /** Whether there is a link to the member, and it needs no snapshot. */
  isAvailable(member: NodeId): boolean
  refuse(to: NodeId, refusal: ChangeRefused): void
}

export class Reconfiguration {
  readonly #parts: ReconfigurationParts
  readonly #promotions = new Promotions()
  readonly #requests: { readonly from: NodeId; readonly request: ChangeRequest }[] = []

  constructor(parts: ReconfigurationParts) {
    this.#parts = parts
  }

  /** The request is judged in the next turn, by what has arrived until then. */
  receive(from: NodeId, request: ChangeRequest): void {
    this.#requests.push({ from, request })
  }

  turn(now: number): void {
    const { raft } = this.#parts.core
    for (let next = this.#requests.shift(); next !== undefined; next = this.#requests.shift()) {
      const { id, change, isForced } = next.request
      const silent = raft.voters.filter((voter) => !this.#isWell(voter, now))
      const reason =
        whyNotChange(raft, change) ?? (isForced ? null : whyUnwise(raft, change, silent)) ?? this.#append(change, now)
      if (reason !== null) this.#parts.refuse(next.from, { kind: 'changeRefused', id, reason, silent })
    }
    const learner = this.#promotions.due(raft, now, (member) => this.#isWell(member, now))
    if (learner !== null) this.#append({ kind: 'promote', member: learner.id, diskId: learner.diskId }, now)
  }

  #append(change: MemberChange, now: number): RefuseChange['reason'] | null {
    const { core, roster } = this.#parts
    const addresses = new Map(
      roster.committed().flatMap(({ id, address }) => (address === null ? [] : [[id, address]])),
    )
    return core.changeMembers({ change, addresses }, now)
  }

  #isWell(member: NodeId, now: number): boolean {
    const { raft } = this.#parts.core
    return member === raft.self || (this.#parts.isAvailable(member) && isHeard(raft, member, now))
  }
}

function whyUnwise(
  { voters }: RaftState,
  { kind, member }: MemberChange,
  silent: readonly NodeId[],
): ChangeRefused['reason'] | null {
  // Beside a dead voter a new one only raises the majority: three of four must answer, where two of three would do.
  if (kind === 'add' && silent.length > 0) return 'removeFirst'
  if (kind !== 'remove' || !voters.includes(member)) return null
  const left = voters.filter((voter) => voter !== member)
  return isQuorum({ voters: left }, new Set(left.filter((voter) => !silent.includes(voter)))) ? null : 'noMajority'
}
