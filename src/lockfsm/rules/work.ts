// Bounds the work of one entry (DESIGN 12). Work is counted in units of about one grant or wait that begins or ends, never
// by a clock, so every replica stops at the same record.
//
// A command has a cost that is known from the command alone, and the leader packs entries by that cost. All other work,
// such as the cleanup of a session or the grants that a release makes possible, is paid from the budget of the current
// phase of the entry. Work that does not fit stays in the records as a backlog, and the next entry is due at once.
import { firstDue } from '../collections/deadlines.ts'
import type { Command } from '../state/command.ts'
import type { LockState } from '../state/state.ts'
import { since } from '../state/version.ts'
import type { Step } from './answers.ts'

// These numbers are part of the rules: another value needs another cluster version.
const phaseWorkMax = 500
/** The cost of looking at a record without changing it. A power of two, so that sums are exact. */
export const scanCost = 1 / 32

/** The most that the commands of one entry may cost, unless it has only one. This is the leader's choice, not a rule. */
export const entryCostMax = 1_000
/** Of looking up the 64 parts that a request may have. */
const partsCost = 4
/** Of a command that may rewrite a list, such as the 100 runs of a job. */
const listCost = 32

export function isBounded({ version }: LockState): boolean {
  return version >= since.boundedWork
}

/** Each phase has its own budget, so that a backlog of one kind delays no other kind of work. */
export function beginPhase(step: Step): void {
  const { state } = step
  step.workLeft = isBounded(state) ? (state.limits.phaseWorkMax ?? phaseWorkMax) : Infinity
}

/** Returns false if the budget is used up. The last piece of work may exceed it, so that every phase makes progress. */
export function spend(step: Step, cost: number): boolean {
  if (step.workLeft <= 0) return false
  step.workLeft -= cost
  return true
}

/** Whether work is due that no entry has done yet. */
export function hasBacklog(state: LockState): boolean {
  const { unserved, severalWaits, sweep, breaks, deadlines, time } = state
  if (unserved.size > 0 || severalWaits.ready > 0 || sweep !== null || breaks.length > 0) return true
  return firstDue(deadlines, time) !== null
}

/** The work of a command that no budget limits. */
export function costOf(command: Unstamped<Command>): number {
  switch (command.kind) {
    case 'acquire':
      return 1 + (command.others?.length ?? 0)
    case 'releaseAll':
      return 1 + command.grants.length
    case 'renewSessions':
      return command.renewals.length
    case 'withdraw':
      return command.attempts.length * partsCost
    case 'cancelRequest':
      return partsCost
    case 'forgetRuns':
    case 'endWaits':
      return listCost
    case 'breakLock':
      return command.token === null ? entryCostMax / 4 : 1
    case 'revokeLock':
      return command.token === null ? entryCostMax : 1
    case 'nodeStarted':
    case 'nodeLost':
    case 'nodeCapacity':
    case 'openSession':
    case 'closeSession':
    case 'revokeSession':
    case 'revokeRenewals':
    case 'release':
    case 'releaseFailed':
    case 'renewGrant':
    case 'downgrade':
    case 'proclaim':
      return 1
  }
}

type Unstamped<Each> = Each extends unknown ? Omit<Each, 'submittedAt'> : never
