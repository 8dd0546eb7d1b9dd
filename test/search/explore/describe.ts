// Formats one transition for a counterexample trace, using the members' absolute IDs n1, n2 and n3.
import { unreachable } from '../../../src/base/assert.ts'
import { printEntries, printMessage } from '../../support/raft/print.ts'
import type { Ring } from './ring.ts'
import type { Member, Write } from './member.ts'
import type { Move } from './moves.ts'
import { renamed, self, rotatedBy } from './symmetry.ts'
import type { Delivery, MemberEvent } from './turn.ts'

/** Describes a move of the given member: a local event, or the delivery or loss of a message to it. */
export function describeMove(ring: Ring, { event, said }: Move, at: { place: number; member: Member }): string {
  const naming = rotatedBy(at.place)
  const id = renamed(self, naming)
  const happens = event === null ? null : renamed(ring.events.at(event), naming)
  if (happens !== null && happens.kind !== 'hears') return `${id} ${describeEvent(happens, renamed(at.member, naming))}`
  const hears = happens ?? renamed(ring.hears(said ?? 0), naming)
  const how = happens === null ? 'is lost' : said === null ? 'arrives, and a copy stays under way' : 'arrives'
  const when = [
    hears.isLate ? ` after ${id} has heard no leader for a while` : '',
    hears.endsTurn ? '' : ', and its turn goes on',
  ]
  return `${hears.from} > ${id} ${how}${when.join('')}: ${describeMessage(hears)}`
}

function describeMessage({ happening }: Delivery): string {
  switch (happening.kind) {
    case 'message':
      return `${printMessage(happening.message)}${happening.voter === null ? ' (does not count)' : ''}`
    case 'snapshotReceived':
      return `a snapshot of ${happening.snapshot.index}/${happening.snapshot.term}`
    case 'snapshotEnded':
      return `has the snapshot of ${happening.index}`
    default:
      return happening.kind
  }
}

function describeEvent(event: Exclude<MemberEvent, Delivery>, { state, queue, disk }: Member): string {
  switch (event.kind) {
    case 'stores': {
      const more = event.endsTurn ? '' : ', and its turn goes on'
      return `has stored ${queue.slice(0, event.count).map(describeWrite).join(', ')}${more}`
    }
    case 'storesThatItCounts':
      return `has stored that it counts from entry ${state.storingVoterSince}`
    case 'timesOut':
      return state.role.kind === 'leader' ? `loses contact with its followers` : 'times out'
    case 'ticks':
      return 'ends its turn'
    case 'beats':
      return 'begins a heartbeat round'
    case 'proposes':
      return 'gets a command'
    case 'reads':
      return 'gets a read'
    case 'trims':
      return `makes a checkpoint at ${state.appliedIndex} and trims its log`
    case 'givesTransferUp':
      return 'gives up the leadership transfer'
    case 'handsOver':
      return `is told to hand over to ${event.to}`
    case 'replaces':
      return `is told that ${event.member} has the disk ${event.diskId}`
    case 'changes':
      return `is told to ${event.change.kind} ${event.change.member}`
    case 'restarts':
      return `crashes with ${event.durable} of ${queue.length} writes done, and restarts`
    case 'losesItsDisk':
      return `loses its disk ${disk.diskId}, and restarts with an empty one`
    case 'getsADiskBack':
      return `loses its disk ${disk.diskId}, and restarts with its first one`
    case 'meets':
      return `has a new connection to ${event.peer}, and loses what was under way on the old one`
    default:
      return unreachable(event)
  }
}

function describeWrite(write: Write): string {
  if (write.kind === 'install') return `a snapshot of ${write.entries.length}`
  const { hardState, truncateFrom, entries, trimTo } = write
  const parts = [
    hardState === null ? '' : `term ${hardState.currentTerm} vote ${hardState.votedFor ?? 'none'}`,
    truncateFrom === null ? '' : `truncation from ${truncateFrom}`,
    entries.length === 0 ? '' : `entries ${printEntries(entries)}`,
    trimTo === null ? '' : `trim to ${trimTo}`,
  ]
  return parts.filter((part) => part !== '').join(' ')
}
