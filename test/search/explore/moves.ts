// The moves that originate at one member: its local events, and the delivery of messages that it has sent. Whether the
// budget and the other members allow a move depends on the whole state (raft-space.ts).
import type { NodeId } from '../../../src/base/ids.ts'
import type { MemberChange } from '../../../src/raft/input.ts'
import { whyNotChange } from '../../../src/raft/member-changes.ts'
import { firstDiskOf } from '../../support/raft/bootstrap.ts'
import type { Ring, RingBounds } from './ring.ts'
import type { Budget, Expense } from './ledger.ts'
import type { Member } from './member.ts'
import { allMembers, last, next, self } from './symmetry.ts'
import type { MemberEvent } from './turn.ts'

export interface RaftBounds extends Budget, RingBounds {
  /** No member campaigns beyond this term. */
  readonly terms: number
  /** `short`: one input per turn. `any`: further inputs may come before the tick that ends a turn. */
  readonly turns: 'short' | 'any'
  /**
   * The initial state. `nothing`: just bootstrapped. `elected`: n1 leads term 1, and all members know that its first
   * entry is committed. `uncommitted`: in addition, n1 and n2 have a second entry on disk, and all messages about it
   * are lost (Figure 8). `learner`: like `elected`, but n3 is a caught-up learner. `alone`: n2 and n3 are both
   * learners.
   */
  readonly from: 'nothing' | 'elected' | 'uncommitted' | 'learner' | 'alone'
}

export interface Move {
  /** The event at the receiver; null if its message is lost. */
  readonly event: number | null
  /** The in-flight message that this move consumes, or null. */
  readonly said: number | null
  /**
   * Whether the message arrives after the receiver's leader stickiness has lapsed. Enabled only where it would
   * otherwise be ignored.
   */
  readonly isLate: boolean
  readonly expense: Expense | null
}

const expenses: Partial<Record<MemberEvent['kind'], Expense>> = {
  proposes: 'commands',
  beats: 'heartbeats',
  restarts: 'crashes',
  meets: 'cuts',
  reads: 'reads',
  handsOver: 'transfers',
  trims: 'checkpoints',
  changes: 'changes',
  losesItsDisk: 'disks',
  getsADiskBack: 'disks',
}

export function moveBy(ring: Ring, event: MemberEvent): Move {
  return { event: ring.events.numberOf(event), said: null, isLate: false, expense: expenses[event.kind] ?? null }
}

/** Returns the possible fates of an in-flight message: delivery, loss or duplication. */
export function movesOf(ring: Ring, said: number, { turns }: RaftBounds): readonly Move[] {
  const hears = ring.hears(said)
  const arrives: Move = { event: said, said, isLate: false, expense: null }
  const moves = [arrives]
  if (turns === 'any') moves.push({ ...arrives, event: ring.events.numberOf({ ...hears, endsTurn: false }) })
  // Snapshots use their own transfer, which reports its outcome, so they are not dropped or duplicated.
  if (hears.happening.kind !== 'message') return moves
  moves.push({ ...arrives, event: null, expense: 'drops' }, { ...arrives, said: null, expense: 'duplicates' })
  if (hears.happening.message.kind === 'requestVote') {
    moves.push({ ...arrives, event: ring.events.numberOf({ ...hears, isLate: true }), isLate: true })
  }
  return moves
}

/** Builds a membership change. A re-added member keeps its old disk, which is a harder case than an empty one. */
export function changeOf(kind: 'add' | 'promote' | 'remove', member: NodeId): MemberChange {
  const diskId = firstDiskOf(member)
  return kind === 'add' ? { kind, member, diskId, address: 'anywhere' } : { kind, member, diskId }
}

const possibleChanges = allMembers.flatMap((member) =>
  (['add', 'promote', 'remove'] as const).map((kind) => changeOf(kind, member)),
)

/** Returns the member's enabled local events, which involve no incoming message. */
export function ownEvents(member: Member, { terms, turns }: RaftBounds): readonly MemberEvent[] {
  const { state, queue, disk } = member
  const { role, currentTerm, durability, appliedIndex } = state
  const events: MemberEvent[] = [{ kind: 'reads' }, { kind: 'meets', peer: next, restarted: false }]
  for (let count = 1; count <= queue.length; count++) {
    events.push({ kind: 'stores', count, endsTurn: true })
    if (turns === 'any') events.push({ kind: 'stores', count, endsTurn: false })
  }
  if (state.storingVoterSince !== null) events.push({ kind: 'storesThatItCounts' })
  // A candidate whose own vote is not on disk yet keeps waiting.
  const waits = role.kind === 'candidate' && !role.grantedBy.has(self)
  if (role.kind === 'leader' || (currentTerm < terms && !waits)) events.push({ kind: 'timesOut' })
  if (role.kind === 'leader') {
    if (turns === 'any') events.push({ kind: 'ticks' })
    events.push({ kind: 'beats' }, { kind: 'proposes' })
    events.push({ kind: 'handsOver', to: next }, { kind: 'handsOver', to: last })
    for (const change of possibleChanges)
      if (whyNotChange(state, change) === null) events.push({ kind: 'changes', change })
    if (role.transfer !== null) events.push({ kind: 'givesTransferUp' })
  }
  // A checkpoint covers applied entries, and is written when the log is durable up to them.
  const isStored = Math.min(durability.durableIndex, disk.entries.length) >= appliedIndex
  if (appliedIndex > disk.checkpoint && isStored) events.push({ kind: 'trims' })
  for (let durable = 0; durable <= queue.length; durable++) events.push({ kind: 'restarts', durable })
  return events
}
