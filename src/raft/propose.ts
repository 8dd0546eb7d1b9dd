// Appends to the leader's log: proposals, and the no-op at the start of its term (§5.3, thesis §6.4).
import { asIndex } from '../base/ids.ts'
import { stamp } from './cluster-time.ts'
import { persistEntries } from './durability.ts'
import type { Effect } from './effect.ts'
import type { Entry, EntryNote } from './entry.ts'
import { append, entryBytes } from './log.ts'
import { updateMembers } from './voter-disks.ts'
import type { Leader, RaftState } from './state.ts'

/** Bytes that can still be proposed before proposals are rejected as `overloaded`; negative when over the limit. */
export function roomForProposals(state: RaftState, exempt: boolean): number {
  if (state.role.kind !== 'leader') return 0
  const { uncommittedBytesMax, uncommittedReserveBytes } = state.options
  return uncommittedBytesMax + (exempt ? uncommittedReserveBytes : 0) - state.role.uncommittedBytes
}

export type Proposal = { readonly payload: Uint8Array; readonly note: EntryNote | null }

/** Appends a proposal as one entry, or rejects it with a reason. */
export function propose(state: RaftState, proposal: Proposal & { readonly exempt: boolean }, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader') {
    effects.push({ kind: 'rejectProposal', reason: 'notLeader' })
  } else if (role.transfer !== null) {
    // Reject proposals during a leadership transfer, or the target might never catch up (thesis §3.10).
    effects.push({ kind: 'rejectProposal', reason: 'transferring' })
  } else if (proposal.payload.length > 0 && roomForProposals(state, proposal.exempt) < proposal.payload.length) {
    effects.push({ kind: 'rejectProposal', reason: 'overloaded' })
  } else {
    appendOwn(state, role, proposal, effects)
  }
}

/** Appends an entry of our own term. The next tick sends it to the followers, without waiting for our own disk. */
export function appendOwn(state: RaftState, leader: Leader, { payload, note }: Proposal, effects: Effect[]): void {
  const entry: Entry = {
    index: asIndex(state.log.lastIndex + 1),
    term: state.currentTerm,
    time: stamp(leader.clock, state.log.lastTime),
    payload,
    ...(note !== null && { note }),
  }
  append(state.log, [entry])
  if (note !== null) updateMembers(state)
  leader.uncommittedBytes += entryBytes(entry)
  persistEntries(state, effects, { entries: [entry], replaced: false })
}
