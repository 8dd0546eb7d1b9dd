// Measures coverage of the situations in which nodes receive Raft messages. A situation is the receiver's role, the
// message kind, and the leader's replication mode for the other node (progress.ts). For messages that only leaders
// send, the mode is taken when the message is sent, otherwise when it is received. A situation that no seed reaches is
// untested. Every combination is possible unless `whyImpossible` gives a reason.
import { assert } from '../../../../src/base/assert.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { MessageKind } from '../../../../src/raft/message.ts'
import type { Progress } from '../../../../src/raft/progress.ts'
import type { Role } from '../../../../src/raft/state.ts'
import type { Machine } from '../machines/machine.ts'

type Mode = Progress['mode'] | 'none'
export type MessageCounts = Readonly<Record<string, number>>

const roles: readonly Role['kind'][] = ['follower', 'preCandidate', 'candidate', 'leader']
const modes: readonly Mode[] = ['probe', 'replicate', 'snapshot', 'none']
const kinds: readonly MessageKind[] = [
  'appendEntries',
  'appendAccepted',
  'appendRejected',
  'preVote',
  'preVoteResponse',
  'requestVote',
  'requestVoteResponse',
  'readIndex',
  'readIndexResponse',
  'timeoutNow',
]
const sentByLeaders = new Set<MessageKind>(['appendEntries', 'readIndexResponse', 'timeoutNow'])

/** The reason why this situation cannot occur; null if it can. */
export function whyImpossible(role: Role['kind'], kind: MessageKind, mode: Mode): string | null {
  if (!sentByLeaders.has(kind)) {
    if (role === 'leader') return mode === 'none' ? 'a leader tracks the progress of every other member' : null
    return mode === 'none' ? null : 'only a leader tracks the progress of others'
  }
  // A non-leader also sends `readIndexResponse`, to report that it has no read index.
  return mode === 'none' && kind !== 'readIndexResponse' ? 'only leaders send it, and they wait for no write' : null
}

/** All possible situations. */
export const messageCases: readonly string[] = roles.flatMap((role) =>
  kinds.flatMap((kind) =>
    modes.filter((mode) => whyImpossible(role, kind, mode) === null).map((mode) => nameOf(role, kind, mode)),
  ),
)

function nameOf(role: Role['kind'], kind: MessageKind, mode: Mode): string {
  return `${role} ${kind} ${mode}`
}

export class MessageCounter {
  readonly #counts: Record<string, number> = {}

  get counts(): MessageCounts {
    return this.#counts
  }

  /** `senderMode` is the sender's replication mode for the receiver when it sent the message. */
  received(by: Machine, { from, kind, senderMode }: { from: NodeId; kind: MessageKind; senderMode: Mode }): void {
    const role = by.node?.replica?.core.raft.role.kind
    // The receiver is not a member yet, or no longer one.
    if (role === undefined) return
    const mode = sentByLeaders.has(kind) ? senderMode : modeOf(by, from)
    // A leader does not track non-members, and a removed leader steps down while it transfers leadership.
    const members = by.node?.replica?.core.raft.configuration ?? []
    const haveChanged = members.some(({ address }) => address !== null)
    if (mode === 'none' && haveChanged && !members.some(({ id }) => id === from)) return
    const situation = nameOf(role, kind, mode)
    const count = this.#counts[situation] ?? 0
    if (count === 0) {
      const why = whyImpossible(role, kind, mode)
      assert(why === null, () => `${by.id}, ${role}, receives ${kind} in mode ${mode}, but ${why}`)
    }
    this.#counts[situation] = count + 1
  }
}

/** The machine's replication mode for `member`; `none` if the machine is not a leader. */
export function modeOf({ node }: Machine, member: NodeId): Mode {
  const role = node?.replica?.core.raft.role
  return role?.kind === 'leader' ? (role.progress.get(member)?.mode ?? 'none') : 'none'
}

/** Says how many of the possible situations occurred, and lists those that did not. */
export function describeMessageCases(messageCounts: Iterable<MessageCounts>): string {
  const seen = new Set<string>()
  for (const counts of messageCounts) for (const situation of Object.keys(counts)) seen.add(situation)
  const unseen = messageCases.filter((situation) => !seen.has(situation))
  const list = unseen.length === 0 ? '' : `; not seen: ${unseen.join(', ')}`
  return `${seen.size} of ${messageCases.length} situations in which a Raft message can be received${list}`
}
