// The part of a log entry that the lock table applies: the commands in its payload, and the notes that change the
// table. A replica, a restore and the simulator's checks all use this, so they get the same state from the same log.
import { decodePayload } from '../../codec/command.ts'
import type { TableEntry } from '../../lockfsm/apply.ts'
import { diskReplaced } from '../../lockfsm/rules/epochs.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { Entry } from '../../raft/entry.ts'

/** The next entry for `lock`, which has applied all entries before it. */
export function tableEntry(lock: LockState, { time, payload, note }: Entry): TableEntry {
  switch (note?.kind) {
    case 'memberReplaced':
      return { time, commands: [diskReplaced(lock, note.member)] }
    case 'membersChanged':
      // The record of its epochs stays, so that a later member of that name repeats none of its attempts (H24).
      return { time, commands: note.change === 'remove' ? [diskReplaced(lock, note.member)] : [] }
    case 'versionRaised':
      return { time, commands: decodePayload(payload), version: note.version }
    default:
      return { time, commands: decodePayload(payload) }
  }
}
