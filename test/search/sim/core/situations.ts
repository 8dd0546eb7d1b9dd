// Counts the rare situations that the search of the Raft core reaches. A check can fail only in a situation that occurs, so a
// test requires all of them.
import { isChanging } from '../../../../src/raft/configuration.ts'
import type { Effect } from '../../../../src/raft/effect.ts'
import type { Received } from '../../../../src/raft/input.ts'
import { memberOf } from '../../../support/raft/world.ts'
import type { Member, World, WorldEvent } from '../../../support/raft/world.ts'

const roles = ['follower', 'preCandidate', 'candidate', 'leader'] as const
const inputsOfEveryRole = [
  ...['preVote', 'preVoteResponse', 'requestVote', 'requestVoteResponse', 'timeoutNow'],
  ...['appendEntries', 'appendAccepted', 'appendRejected', 'readIndex', 'readIndexResponse'],
  ...['persisted', 'entriesLoaded', 'peerGone', 'peerConnected', 'trimLog', 'snapshotReceived'],
]

/** The inputs that each role must have received. */
export const inputSituations: readonly string[] = [
  ...roles.flatMap((role) => inputsOfEveryRole.map((input) => `${input} at ${role}`)),
  'snapshotEnded at leader',
  'snapshotEnded at follower',
]

export const rareSituations = [
  'messages that are several terms late',
  'messages from a removed disk',
  'acknowledgments of an earlier term at a leader',
  'rejections of an earlier term at a leader',
  'transfers to a log that has fallen behind',
  'reads at a deposed leader',
  'reads confirmed by a removed leader',
  'rejected reads',
  'elections during a membership change',
  'elections while a member is down',
  'truncations',
  'truncations over a pending write',
  'truncations of a membership change',
  'trims during a membership change',
  'snapshots sent',
  'snapshots ignored',
  'snapshots that keep the tail',
  'snapshots that discard the log',
  'disks that become voters',
  'disks that become voters again',
  'rejectProposal overloaded',
  'rejectProposal transferring',
  'rejectTransfer timedOut',
  'rejectChange takingOver',
  'rejectChange underWay',
  'rejectReplacement notLeader',
  'rejectReplacement takingOver',
  'rejectReplacement underWay',
  'rejectReplacement alreadyCurrent',
] as const

export class Situations {
  readonly counts = new Map<string, number>()

  /** The required situations that have not occurred. */
  get missing(): readonly string[] {
    return [...rareSituations, ...inputSituations].filter((situation) => !this.counts.has(situation))
  }

  add(situation: string, count = 1): void {
    this.counts.set(situation, (this.counts.get(situation) ?? 0) + count)
  }

  observe(world: World, event: WorldEvent): void {
    if (event.kind === 'effect') return this.#observeEffect(world, event.member, event.effect)
    if (event.kind !== 'given') return
    const { member, happening } = event
    const { role, currentTerm } = member.state
    // Naming every input is expensive, and a tenth of the seeds reach them all.
    if (world.isThorough)
      this.add(`${happening.kind === 'message' ? happening.message.kind : happening.kind} at ${role.kind}`)
    if (happening.kind === 'message') this.#observeMessage(world, member, happening)
    if (happening.kind === 'read' && role.kind === 'leader')
      this.#count('reads at a deposed leader', (world.history.committedIn.at(-1) ?? 0) > currentTerm)
  }

  #observeMessage(world: World, { state }: Member, { from, voter, message }: Received): void {
    this.#count('messages that are several terms late', message.term < state.currentTerm - 1)
    this.#count('messages from a removed disk', voter !== null && voter.disk !== memberOf(world, from).disk.diskId)
    if (message.kind === 'requestVote' && message.transfer && message.term > state.currentTerm)
      this.#count('transfers to a log that has fallen behind', message.lastLogIndex < state.log.lastIndex)
    if (state.role.kind !== 'leader') return
    if (message.kind === 'appendAccepted')
      this.#count('acknowledgments of an earlier term at a leader', message.term < state.currentTerm)
    if (message.kind === 'appendRejected' && message.term === state.currentTerm)
      this.#count('rejections of an earlier term at a leader', message.round === 0)
  }

  /** The member's state is the one after the step, but its log and its disk do not reflect the effect yet. */
  #observeEffect({ members }: World, { id, state, log, disk }: Member, effect: Effect): void {
    switch (effect.kind) {
      case 'persist': {
        this.#count('trims during a membership change', effect.trimTo !== null && isChanging(state))
        if (effect.truncateFrom === null) return
        const hasPendingEntries = disk.queue.some((write) => 'entries' in write && write.entries.length > 0)
        const dropsChange = log.entries.slice(effect.truncateFrom - 1).some(({ note }) => note !== undefined)
        this.#count('truncations')
        this.#count('truncations over a pending write', hasPendingEntries)
        return this.#count('truncations of a membership change', dropsChange)
      }
      case 'roleChanged':
        if (effect.role !== 'leader') return
        this.#count(
          'elections while a member is down',
          members.some(({ isUp }) => !isUp),
        )
        return this.#count('elections during a membership change', isChanging(state))
      case 'readReady':
        return this.#count(
          'reads confirmed by a removed leader',
          state.leaderOfTerm === id && !state.voters.includes(id),
        )
      case 'rejectRead':
        return this.#count('rejected reads')
      case 'sendSnapshot':
        return this.#count('snapshots sent')
      case 'ignoreSnapshot':
        return this.#count('snapshots ignored')
      case 'installSnapshot':
        return this.#count(effect.keepsTail ? 'snapshots that keep the tail' : 'snapshots that discard the log')
      case 'storeVoterSince':
        return this.#count(disk.voterSince === null ? 'disks that become voters' : 'disks that become voters again')
      default:
        if ('reason' in effect) this.add(`${effect.kind} ${effect.reason}`)
    }
  }

  #count(situation: (typeof rareSituations)[number], hasOccurred = true): void {
    if (hasOccurred) this.add(situation)
  }
}
