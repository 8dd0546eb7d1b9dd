// Counts rare events, such as snapshot installs, so that tests can verify that the simulations exercise them. Some are
// recognized by the text of the nodes' log messages, others by disk writes.
import type { Report } from '../../../../src/node/host/host.ts'
import type { LogBatch } from '../../../../src/storage/log-store.ts'
import { backlogKinds } from '../../../modules/lockfsm/backlogs.ts'
import type { Message } from '../../../../src/raft/message.ts'
import type { Machine } from '../machines/machine.ts'

/** The events in which a message or a call has outlived the term or the process for which it was meant. */
export const lateEventKinds = [
  'calls at a deposed leader',
  'messages that are several terms late',
  'responses of an earlier term at a leader',
  'responses to reads of an earlier process',
] as const

export const rareEventKinds = [
  ...lateEventKinds,
  'checkpoints',
  'restarts from a checkpoint',
  'trims',
  'snapshots begun',
  'snapshots installed',
  'snapshots cut off',
  'snapshots over commands without a result',
  'installs finished at a start',
  'states given up',
  'members replaced',
  'members added',
  'members promoted',
  'members removed',
  'members moved',
  'disks named again',
  'disks found damaged',
  'tails found missing',
  'writes failed',
  ...backlogKinds,
] as const

export type RareEvent = (typeof rareEventKinds)[number]
export type RareEventCounts = Readonly<Record<RareEvent, number>>

/** Patterns that match the start of the nodes' log messages. */
const logPatterns: readonly (readonly [RegExp, RareEvent])[] = [
  [/^sending a snapshot/, 'snapshots begun'],
  [/^stopped receiving a snapshot/, 'snapshots cut off'],
  [/^finished installing a snapshot/, 'installs finished at a start'],
  [/^the state on disk is damaged/, 'states given up'],
]

export class RareEventCounter {
  readonly #counts: Record<RareEvent, number> = noRareEvents()
  /** For each read ID, the process that has sent it. */
  readonly #readers = new Map<number, Machine['process']>()

  get counts(): RareEventCounts {
    return this.#counts
  }

  count(what: RareEvent): void {
    this.#counts[what]++
  }

  /**
   * Called for each log message of a node. `unanswered` is the number of its commands without an outcome at that
   * moment.
   */
  reported({ message, details }: Report, unanswered: number): void {
    for (const [pattern, what] of logPatterns) if (pattern.test(message)) this.count(what)
    const begins = message.startsWith('member of cluster') ? (details?.['applied'] ?? 0) : 0
    if (begins !== 0) this.count('restarts from a checkpoint')
    if (message.startsWith('installed a snapshot') && unanswered > 0)
      this.count('snapshots over commands without a result')
  }

  sent({ process }: Machine, message: Message): void {
    if (message.kind === 'readIndex') this.#readers.set(message.id, process)
  }

  received({ node, process }: Machine, message: Message): void {
    const raft = node?.replica?.core.raft
    if (raft === undefined) return
    if (message.term < raft.currentTerm - 1) this.count('messages that are several terms late')
    if (message.kind === 'appendAccepted' && message.term < raft.currentTerm && raft.role.kind === 'leader')
      this.count('responses of an earlier term at a leader')
    if (message.kind === 'readIndexResponse' && this.#readers.get(message.id) !== process)
      this.count('responses to reads of an earlier process')
  }

  /** Called when a log write begins. */
  written({ trimTo, installed }: LogBatch): void {
    if (trimTo !== null) this.count('trims')
    if (installed !== null) this.count('snapshots installed')
  }
}

export function noRareEvents(): Record<RareEvent, number> {
  return Object.fromEntries(rareEventKinds.map((kind) => [kind, 0])) as Record<RareEvent, number>
}

/** The events that occurred, with their counts. */
export function describeRareEvents(rareEvents: RareEventCounts): string {
  const counted = rareEventKinds.filter((kind) => rareEvents[kind] > 0).map((kind) => `${rareEvents[kind]} ${kind}`)
  return counted.join(', ') || 'no checkpoints'
}
