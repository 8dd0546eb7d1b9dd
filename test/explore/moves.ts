// What can happen next because of one member: an event of its own, or the delivery of a message that it has sent.
// Whether the budget and the other members allow it depends on the whole state (raft-space.ts).
import type { NodeId } from '../../src/base/ids.ts'
import type { MemberChange } from '../../src/raft/input.ts'
import { whyNotChange } from '../../src/raft/member-changes.ts'
import { firstDiskOf } from '../support/raft/founding.ts'
import type { Circle } from './circle.ts'
import type { Budget, Expense } from './ledger.ts'
import type { Member } from './member.ts'
import { everybody, last, next, self } from './names.ts'
import type { MemberEvent } from './turn.ts'

export interface RaftBounds extends Budget {
  /** No member campaigns beyond this term. */
  readonly terms: number
  /** `fifo`: links keep their order, like connections. `any`: any message under way may arrive next. */
  readonly network: 'fifo' | 'any'
  /** `instant`: every write completes within its turn. That leaves room for more of everything else. */
  readonly writes: 'slow' | 'instant'
  /** `short`: one input per turn. `any`: further inputs may come before the tick that ends a turn. */
  readonly turns: 'short' | 'any'
  /**
   * `nothing`: newly founded. `elected`: n1 leads term 1, and everybody knows that its first entry is committed.
   * `uncommitted`: in addition, n1 and n2 have a second entry on disk, and all messages about it are lost (Figure 8).
   * `learner`: as `elected`, but n3 is a learner that has caught up. `alone`: so is n2.
   */
  readonly from: 'nothing' | 'elected' | 'uncommitted' | 'learner' | 'alone'
}

export interface Move {
  /** The event at the receiver; null if its message is lost. */
  readonly event: number | null
  /** The message that leaves the network; null if none does. */
  readonly said: number | null
  /** Only possible if the receiver hears a leader and would otherwise ignore the message. */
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

export function moveBy(circle: Circle, event: MemberEvent): Move {
  return { event: circle.events.numberOf(event), said: null, isLate: false, expense: expenses[event.kind] ?? null }
}

/** What can happen to a message under way. */
export function movesOf(circle: Circle, said: number, { turns }: RaftBounds): readonly Move[] {
  const hears = circle.hears(said)
  const arrives: Move = { event: said, said, isLate: false, expense: null }
  const moves = [arrives]
  if (turns === 'any') moves.push({ ...arrives, event: circle.events.numberOf({ ...hears, endsTurn: false }) })
  // Snapshots have a transfer of their own, which reports how it ended.
  if (hears.happening.kind !== 'message') return moves
  moves.push({ ...arrives, event: null, expense: 'drops' }, { ...arrives, said: null, expense: 'duplicates' })
  if (hears.happening.message.kind === 'requestVote') {
    moves.push({ ...arrives, event: circle.events.numberOf({ ...hears, isLate: true }), isLate: true })
  }
  return moves
}

/** A member that is added again comes with the disk that it had, which is harder than an empty one. */
export function changeOf(kind: 'add' | 'promote' | 'remove', member: NodeId): MemberChange {
  const diskId = firstDiskOf(member)
  return kind === 'add' ? { kind, member, diskId, address: 'anywhere' } : { kind, member, diskId }
}

const possibleChanges = everybody.flatMap((member) =>
  (['add', 'promote', 'remove'] as const).map((kind) => changeOf(kind, member)),
)

/** Events of a member that need no message. */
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
