// This node's commands on their way to the log (DESIGN 5, "every command once"). A command gets its number when it is
// first sent, and keeps it. On every new route to a leader the unanswered commands are sent again, unchanged and in
// order, before any new one. This node learns their results from the entries that it applies. A command is certainly
// not done if a later number was applied, or if every copy was refused by the leader that got it (H18).
import { assert } from '../../base/assert.ts'
import { encodeCommand } from '../../codec/command.ts'
import type { NotDoneCode } from '../../codec/frame.ts'
import type { ClusterTime, Index, NodeId, ProcessEpoch } from '../../base/ids.ts'
import { costOf } from '../../lockfsm/rules/work.ts'
import type { Command } from '../../lockfsm/state/command.ts'
import type { Outcome, Result } from '../../lockfsm/state/outcome.ts'
import { createsRequest, takesRoom } from './submission.ts'
import type { CommandBatch } from './command-batch.ts'
import type { Arrived } from './intake.ts'
import { OwnCommand } from './own-command.ts'
import type { Submission, Submitted, Submitter, UnstampedCommand } from './submission.ts'

/**
 * How many bytes of commands may be on a route without a known result; the rest has to wait. This is far less than a
 * link's queue may hold (main.ts). Otherwise, what is sent at once over a new route would close that very link.
 */
const windowBytes = 4 * 1024 * 1024

interface OpenBatch extends CommandBatch {
  readonly commands: Uint8Array[]
  readonly arrived: Arrived[]
  /** The `batches` of its commands that are in no other. */
  readonly alone: readonly number[]
}

/** If this node leads, its intake takes `arrived`, and nothing is decoded. */
export type OwnBatch = Readonly<OpenBatch>

export interface CommandOutboxParts {
  readonly node: NodeId
  /** Must be known before the first command is sent. */
  epoch(): ProcessEpoch
  /** The cluster time that this node has applied. */
  clusterTime(): ClusterTime
  /**
   * Batches are numbered from here on. It must be far from the numbers of this node's earlier processes: a refusal
   * names only a batch and not the process, and one that belongs to an earlier process must not be taken for ours.
   */
  readonly lastBatch: number
}

export class CommandOutbox implements Submitter {
  readonly #parts: CommandOutboxParts
  #lastNumber = 0
  #lastBatch: number
  /** Commands without a number, in the order of submission. */
  #unsent: OwnCommand[] = []
  /** How many of those were taken back. */
  #takenBack = 0
  /** Numbered commands without a result, in ascending order. */
  #sent: OwnCommand[] = []
  /** Commands applied as `queued`, whose outcome comes in a later entry. */
  readonly #queued = new Map<number, OwnCommand>()
  /** No command before this position in `#sent` still has to be sent over the current route. */
  #position = 0
  /** Bytes of the commands that were sent over it. */
  #bytesOnRoute = 0

  constructor(parts: CommandOutboxParts) {
    this.#parts = parts
    this.#lastBatch = parts.lastBatch
  }

  submit(submission: Submission): Submitted {
    const command = new OwnCommand(submission, this.#onTakenBack)
    this.#unsent.push(command)
    return command
  }

  /** To be called when the leader has changed or the link to it is new: everything unanswered must be sent again (H20). */
  routeChanged(): void {
    for (const command of this.#sent) this.#leaveRoute(command)
    this.#position = 0
  }

  /**
   * What to send now over the current route, in the order of numbers, as far as the window allows; null if there is
   * nothing. Commands that have to be sent again come before new ones.
   */
  nextBatch(ready: boolean): OwnBatch | null {
    if (this.#position === this.#sent.length && this.#unsent.length === 0) return null
    const number = this.#lastBatch + 1
    const batch: OpenBatch = { batch: number, commands: [], arrived: [], alone: [number] }
    while (this.#position < this.#sent.length && this.#bytesOnRoute < windowBytes) {
      const command = this.#sent[this.#position++]
      if (command !== undefined && !command.abandoned && command.onRoute === null) this.#put(command, batch)
    }
    if (this.#position === this.#sent.length) this.#putUnsent(ready, batch)
    if (batch.commands.length === 0) return null
    this.#lastBatch = number
    return batch
  }

  /**
   * To be called when a leader did not append these `numbers` of a batch. Commands with no other batch left are
   * certainly not done. Nothing is known of the others, so they are sent again before anything new. A node that does
   * not lead has not accepted the commands behind them either, so those are also sent again. A leader without room may
   * have accepted them, and copies would only add to its load.
   *
   * Returns whether the next batch should wait, because it would be refused, too.
   */
  refused(batch: number, code: NotDoneCode, numbers: readonly number[]): boolean {
    const refused = new Set(numbers)
    const hopeless = new Set<OwnCommand>()
    let [again, shouldWait] = [Infinity, false]
    for (const [position, command] of this.#sent.entries()) {
      if (!refused.has(command.number ?? 0) || !command.batches.includes(batch)) continue
      command.batches = command.batches.filter((other) => other !== batch)
      const isLast = command.batches.length === 0
      if (isLast) hopeless.add(command)
      // Otherwise a later copy is under way, and this refusal belongs to an earlier route.
      if (command.onRoute !== batch) continue
      this.#leaveRoute(command)
      if (!isLast) again = Math.min(again, position)
      // If there is no room even for commands that may use the reserve, there is none for any.
      shouldWait ||= code === 'no_leader' || !isLast || !takesRoom(command.submission.command)
    }
    if (code === 'no_leader') for (const command of this.#sent.slice(again)) this.#leaveRoute(command)
    this.#position = Math.min(this.#position, again)
    this.#dropSent(hopeless)
    for (const command of hopeless) command.submission.settled({ kind: 'notDone', code })
    return shouldWait
  }

  /** To be called when an outcome for a command of this process has been applied at `index`. */
  applied({ to, result }: Outcome, index: Index): void {
    const waiting = this.#queued.get(to.number)
    if (waiting !== undefined) {
      assert(result.kind !== 'queued', 'a command is queued once')
      this.#queued.delete(to.number)
      waiting.submission.settled({ kind: 'outcome', index, result })
      return
    }
    const command = this.#takeApplied(to.number)
    if (command === undefined) return
    if (result.kind === 'queued') {
      this.#queued.set(to.number, command)
      command.submission.queued?.(index)
    } else {
      command.submission.settled({ kind: 'outcome', index, result })
    }
  }

  /**
   * To be called when a snapshot was installed whose state has applied our commands up to `number`. Nothing is
   * concluded from that number (H19). `resultIn` returns the result of an unanswered command according to the new
   * state; null if that does not show it.
   */
  installed(
    number: number,
    index: Index,
    resultIn: (command: UnstampedCommand, number: number) => Exclude<Result, { kind: 'done' }> | null,
  ): void {
    const waited = [...this.#queued.values()]
    for (const command of [...waited, ...this.#takeUpTo(number)]) {
      const ownNumber = command.number ?? 0
      const result = resultIn(command.submission.command, ownNumber)
      const wasQueued = this.#queued.delete(ownNumber)
      if (result === null) {
        command.submission.settled({ kind: 'unknown' })
      } else if (result.kind !== 'queued') {
        command.submission.settled({ kind: 'outcome', index, result })
      } else {
        this.#queued.set(ownNumber, command)
        if (!wasQueued) command.submission.queued?.(index)
      }
    }
  }

  /**
   * To be called when the epoch of these commands has ended. The lock table ignores any of them that arrives later, and
   * we have seen the outcome of those already applied. Queued ones lost their attempts when the epoch ended, so their
   * result is unknown.
   */
  epochEnded(): void {
    for (const { submission } of this.#takeUpTo(this.#lastNumber))
      submission.settled({ kind: 'notDone', code: 'no_leader' })
    const queued = [...this.#queued.values()]
    this.#queued.clear()
    for (const { submission } of queued) submission.settled({ kind: 'unknown' })
  }

  /** Forgets a command that was applied as `queued` and will get no outcome. */
  forget(number: number): void {
    this.#queued.delete(number)
  }

  /** The number of commands without a result, for metrics and for stopping. */
  get size(): number {
    return this.#unsent.length - this.#takenBack + this.#sent.length + this.#queued.size
  }

  #putUnsent(ready: boolean, batch: OpenBatch): void {
    const { node } = this.#parts
    const epoch = this.#parts.epoch()
    const submittedAt = this.#parts.clusterTime()
    const kept: OwnCommand[] = []
    for (const command of this.#unsent) {
      if (command.isTakenBack) continue
      if (this.#bytesOnRoute >= windowBytes || (!ready && createsRequest(command.submission.command))) {
        kept.push(command)
        continue
      }
      command.number = ++this.#lastNumber
      const commandId = { node, epoch, number: command.number }
      // The command has not left before, so it is stamped now; later copies have the same bytes (H15). When it was
      // submitted this node may still have been catching up, and its cluster time would have been long past.
      command.bytes = encodeCommand({ commandId, command: stamped(command.submission.command, submittedAt) })
      this.#sent.push(command)
      this.#put(command, batch)
    }
    this.#unsent = kept
    this.#takenBack = 0
    this.#position = this.#sent.length
  }

  /** While nothing can be sent, nothing else removes them. */
  readonly #onTakenBack = (): void => {
    if (++this.#takenBack * 2 <= this.#unsent.length) return
    this.#unsent = this.#unsent.filter(({ isTakenBack }) => !isTakenBack)
    this.#takenBack = 0
  }

  #put(command: OwnCommand, { batch, commands, arrived, alone }: OpenBatch): void {
    const { number, bytes, submission } = command
    assert(number !== null, 'a command that is sent has a number')
    command.batches = command.batches.length === 0 ? alone : [...command.batches, batch]
    command.onRoute = batch
    this.#bytesOnRoute += bytes.length
    commands.push(bytes)
    arrived.push({ number, takesRoom: takesRoom(submission.command), cost: costOf(submission.command), bytes })
  }

  #leaveRoute(command: OwnCommand): void {
    if (command.onRoute === null) return
    command.onRoute = null
    this.#bytesOnRoute -= command.bytes.length
  }

  /** Removes and returns the sent command with this number. Those before it will never be applied. */
  #takeApplied(number: number): OwnCommand | undefined {
    if ((this.#sent[0]?.number ?? Infinity) < number)
      for (const { submission } of this.#takeUpTo(number - 1))
        submission.settled({ kind: 'notDone', code: 'no_leader' })
    const command = this.#sent[0]
    if (command?.number !== number) return undefined
    this.#sent.shift()
    this.#position = Math.max(0, this.#position - 1)
    this.#leaveRoute(command)
    return command
  }

  /** Removes and returns the sent commands up to `number`. */
  #takeUpTo(number: number): OwnCommand[] {
    let count = 0
    while ((this.#sent[count]?.number ?? Infinity) <= number) count++
    this.#position = Math.max(0, this.#position - count)
    const taken = this.#sent.splice(0, count)
    for (const command of taken) this.#leaveRoute(command)
    return taken
  }

  #dropSent(dropped: ReadonlySet<OwnCommand>): void {
    if (dropped.size === 0) return
    const kept: OwnCommand[] = []
    let keptBefore = 0
    for (const [position, command] of this.#sent.entries()) {
      if (dropped.has(command)) {
        this.#leaveRoute(command)
        continue
      }
      if (position < this.#position) keptBefore++
      kept.push(command)
    }
    this.#sent = kept
    this.#position = keptBefore
  }
}

/** In place: a copy of an acquire takes longer than encoding it. */
function stamped(command: UnstampedCommand, submittedAt: ClusterTime): Command {
  return command.kind === 'acquire' || command.kind === 'openSession'
    ? Object.assign(command, { submittedAt })
    : command
}
