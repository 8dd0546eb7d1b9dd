// The part of a model state that belongs to no member: the remaining budget of events, and the history of committed
// entries, which the invariants need.
import { assert } from '../../../src/base/assert.ts'
import type { Term } from '../../../src/base/ids.ts'
import { checkCommitInOwnTerm, hasEntryIn } from '../../support/raft/invariants.ts'
import { Interned } from './interned.ts'
import { logOf } from './member.ts'
import type { Member } from './member.ts'
import { PairCache } from './pair-cache.ts'
import { self } from './symmetry.ts'

/** How many more times each kind of event may happen. */
export interface Budget {
  /** Proposals to a leader. */
  readonly commands: number
  readonly heartbeats: number
  readonly drops: number
  readonly duplicates: number
  /** Broken connections, which drop all in-flight messages. */
  readonly cuts: number
  readonly crashes: number
  readonly reads: number
  readonly transfers: number
  readonly checkpoints: number
  /** Disks that are lost or restored. */
  readonly disks: number
  /** Members that are added, promoted or removed. */
  readonly changes: number
}

export type Expense = keyof Budget

export interface CommitHistory {
  /** The terms of all entries ever committed, and the terms of the leaders that committed them. */
  readonly committed: readonly { readonly term: Term; readonly by: Term }[]
  /** How many entries were committed when the newest read was requested. */
  readonly readFrom: number
}

export interface LedgerState {
  readonly left: Budget
  readonly past: CommitHistory
}

const expenses = [
  'commands',
  'heartbeats',
  'drops',
  'duplicates',
  'cuts',
  'crashes',
  'reads',
  'transfers',
  'checkpoints',
  'disks',
  'changes',
] as const satisfies readonly Expense[]

/** Interns ledger states and caches the transitions between them. */
export class Ledger {
  readonly pages = new Interned<LedgerState>()
  readonly #members: Interned<Member>
  readonly #spent = new PairCache((page, expense) => this.#computeSpent(this.pages.at(page), expenses[expense]))
  readonly #committed = new PairCache((page, member) => this.#computeCommitted(this.pages.at(page), member))

  constructor(members: Interned<Member>) {
    this.#members = members
  }

  /** Returns the initial ledger state for a budget. */
  open(budget: Budget): number {
    const { commands, heartbeats, drops, duplicates, cuts, crashes, reads, transfers, checkpoints, disks, changes } =
      budget
    const left = {
      commands,
      heartbeats,
      drops,
      duplicates,
      cuts,
      crashes,
      reads,
      transfers,
      checkpoints,
      disks,
      changes,
    }
    return this.pages.numberOf({ left, past: { committed: [], readFrom: 0 } })
  }

  spend(page: number, expense: Expense): number {
    return this.#spent.of(page, expenses.indexOf(expense))
  }

  /** Returns the ledger state extended by any entries that `member` has newly committed. */
  commit(page: number, member: number): number {
    const { commitIndex } = this.#members.at(member).state
    return commitIndex <= this.pages.at(page).past.committed.length ? page : this.#committed.of(page, member)
  }

  #computeSpent({ left, past }: LedgerState, expense: Expense | undefined): number {
    assert(expense !== undefined && left[expense] > 0, `the budget for ${expense} is not used up`)
    return this.pages.numberOf({
      left: { ...left, [expense]: left[expense] - 1 },
      past: expense === 'reads' ? { ...past, readFrom: past.committed.length } : past,
    })
  }

  #computeCommitted({ left, past }: LedgerState, number: number): number {
    const member = this.#members.at(number)
    const { commitIndex, currentTerm: by } = member.state
    const log = logOf(member)
    // A leader that commits its own removal steps down in the same turn.
    assert(member.led.includes(by), `entry ${commitIndex} is committed by a member that does not lead`)
    checkCommitInOwnTerm({ id: self, term: by, has: hasEntryIn(log) }, commitIndex)
    const fresh = log.slice(past.committed.length, commitIndex).map(({ term }) => ({ term, by }))
    return this.pages.numberOf({ left, past: { ...past, committed: [...past.committed, ...fresh] } })
  }
}
