// Numbers this node's commands, sends them to the leader and tracks them until their results are known (DESIGN 5,
// "every command once"). A command gets its number when it is first sent. When the route (the leader, or the link to
// it) changes, pending commands are resent unchanged and in order, before any new ones. Results come from the entries
// that this node applies. A command has definitely failed if a later number was applied, or if every copy was rejected
// by the leader that received it (H18).
import type { CommandHandle, Priority, Submission, Submitter, UnstampedCommand } from './submission.ts'
import { assert } from '../../base/assert.ts'
import { encodeCommand } from '../../codec/command.ts'
import type { NotExecutedCode } from '../../codec/frame.ts'
import type { ClusterTime, Index, NodeId, ProcessEpoch } from '../../base/ids.ts'
import { consumesSpace, costOf, isStamped } from '../../lockfsm/rules/commands.ts'
import { entryCostMax } from '../../lockfsm/rules/work-budget.ts'
import { LatencyBuckets } from '../host/latency.ts'
import type { Command } from '../../lockfsm/state/command.ts'
import type { Outcome, Result } from '../../lockfsm/state/outcome.ts'
import { identityOf } from './submission.ts'
import type { CommandBatch, CommandInfo } from './intake.ts'
import type { ValidityStamp } from './validity.ts'
import { WorkWindow } from './work-window.ts'
import type { Flight } from './work-window.ts'

/**
 * Flow control: the most command bytes in flight on the current route. It must be far below a link's send queue limit
 * (start.ts), or resending everything over a new link would overflow the queue and close that link.
 */
const windowBytes = 4 * 1024 * 1024
/**
 * An identity may fill this fraction of the window that remains after other identities' commands. Its further commands
 * wait, and are overtaken by those of others and by its own renewals and releases. Even through all nine members at
 * once, one identity then stays below the leader's limit on uncommitted bytes (raft/options.ts).
 */
const identityShare = { renewalsAndReleases: 1 / 3, others: 1 / 4 }
/**
 * The work that may exceed a full work window, so that a burst delays neither releases nor other identities. Half of one
 * reserve is for an identity that has no work in flight, and a second reserve is for releases. Renewals never wait.
 */
const workReserve = entryCostMax / 2
/** Many waiters can give up at once, so their cancellations leave half of the second reserve to the holders' releases. */
const secondReserves = { release: workReserve, cancellation: workReserve / 2, ordinary: 0 }
/** An identity with less work in flight may use both reserves, or another's burst of releases would leave it none. */
const lightWorkMax = workReserve / 10

interface OpenBatch extends CommandBatch {
  readonly commands: Uint8Array[]
  readonly infos: CommandInfo[]
  /** `[batch]`, shared as the `batches` array of all commands that were sent only in this batch. */
  readonly onlyBatch: readonly number[]
}

/** A batch ready to send. If this node is the leader, its intake reads `infos` and need not decode the commands. */
export type OutgoingBatch = Readonly<OpenBatch>

export interface CommandOutboxDeps {
  readonly node: NodeId
  /** This process's epoch, which must be known before the first command is sent. */
  epoch(): ProcessEpoch
  /** The cluster time of the last entry that this node applied. */
  clusterTime(): ClusterTime
  /** Stamps a command whose submission has a time limit. Null if the command must wait. */
  limitValidity(leftMs: number): ValidityStamp | null
  /**
   * Batch numbers start after this value. It must be far from those used by earlier processes of this node: a rejection
   * identifies only the batch, so one meant for an earlier process could be mistaken for ours.
   */
  readonly lastBatch: number
}

/** Pending commands that were sent over the current route. */
interface InFlight {
  bytes: number
  /** Without renewals. */
  work: number
}

export class CommandOutbox implements Submitter {
  /** How long commands have waited for room in the windows, if they had to. */
  readonly waits = new LatencyBuckets()
  readonly workWindow = new WorkWindow()
  /** Whether the windows held a command back when commands were last sent. */
  isFull = false
  readonly #deps: CommandOutboxDeps
  #lastNumber = 0
  #lastBatch: number
  /** Commands without a number, in the order of submission. */
  #unsent: OutboxCommand[] = []
  /** How many commands in `#unsent` are canceled. */
  #canceled = 0
  /** Numbered commands without a result, in ascending order. */
  #sent: OutboxCommand[] = []
  /** Commands applied as `queued`, whose outcome comes in a later entry. */
  readonly #queued = new Map<number, OutboxCommand>()
  /** Index into `#sent`. Commands before it do not need to be sent over the current route. */
  #position = 0
  readonly #inFlight: InFlight = { bytes: 0, work: 0 }
  /** The same for each identity. Anonymous callers have one share, and the node's own commands have none. */
  readonly #inFlightByIdentity = new Map<string | null, InFlight>()
  #now = 0

  constructor(deps: CommandOutboxDeps) {
    this.#deps = deps
    this.#lastBatch = deps.lastBatch
  }

  submit(submission: Submission): CommandHandle {
    const command = new OutboxCommand(submission, this.#onCancel)
    this.#unsent.push(command)
    return command
  }

  /** Call when the leader changes or the link to it is reestablished. All pending commands will be resent (H20). */
  routeChanged(): void {
    for (const command of this.#sent) this.#leaveRoute(command)
    this.#position = 0
  }

  /**
   * Returns the next commands to send, in numbered order and up to the flow control window, or null if there are none.
   * Resent commands come before new ones.
   */
  nextBatch(ready: boolean, now: number): OutgoingBatch | null {
    this.#now = now
    this.workWindow.advance(now)
    this.isFull = false
    if (this.#position === this.#sent.length && this.#unsent.length === 0) return null
    const number = this.#lastBatch + 1
    const batch: OpenBatch = { batch: number, commands: [], infos: [], onlyBatch: [number] }
    while (this.#position < this.#sent.length && this.#inFlight.bytes < windowBytes) {
      const command = this.#sent[this.#position++]
      if (command !== undefined && command.onRoute === null && !command.abandoned) this.#put(command, batch)
    }
    if (this.#position === this.#sent.length) this.#putUnsent(ready, batch)
    if (batch.commands.length === 0) return null
    this.#lastBatch = number
    return batch
  }

  /**
   * Call when a leader has rejected these `numbers` of a batch. A command has definitely failed once all its copies are
   * rejected. Otherwise its fate is unknown, and it is resent before any new command. After `no_leader`, later commands
   * are resent too, because that node accepted none of them. An overloaded leader may have accepted the later ones, and
   * resending them would only add load.
   *
   * Returns true if the sender should back off, because the next batch would be rejected too.
   */
  rejected(batch: number, code: NotExecutedCode, numbers: readonly number[]): boolean {
    const rejected = new Set(numbers)
    const failed = new Set<OutboxCommand>()
    let resendFrom = Infinity
    let shouldWait = false
    for (const [position, command] of this.#sent.entries()) {
      if (!rejected.has(command.number ?? 0) || !command.batches.includes(batch)) continue
      command.batches = command.batches.filter((other) => other !== batch)
      const isLast = command.batches.length === 0
      if (isLast) failed.add(command)
      // Ignore a rejection from an earlier route: a newer copy is in flight.
      if (command.onRoute !== batch) continue
      this.#leaveRoute(command)
      if (!isLast) resendFrom = Math.min(resendFrom, position)
      // If the leader rejects even commands that may use its reserve, it would reject any command.
      shouldWait ||= code === 'no_leader' || !isLast || !consumesSpace(command.submission.command)
    }
    if (code === 'no_leader') for (const command of this.#sent.slice(resendFrom)) this.#leaveRoute(command)
    this.#position = Math.min(this.#position, resendFrom)
    this.#dropSent(failed)
    for (const command of failed) command.submission.settled({ kind: 'notDone', code })
    return shouldWait
  }

  /** Call when the entry at `index` has produced an outcome for a command of this process. */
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
      this.#keepQueued(to.number, command)
      command.submission.queued?.(index)
    } else {
      command.submission.settled({ kind: 'outcome', index, result })
    }
  }

  /**
   * Call after installing a snapshot that covers this node's commands up to `number`. That number does not prove that
   * each of them was applied (H19). `resultIn` derives a pending command's result from the new state, and returns null
   * if the state does not reveal it.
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
        this.#keepQueued(ownNumber, command)
        if (!wasQueued) command.submission.queued?.(index)
      }
    }
  }

  /**
   * Call when this process's epoch has ended. Pending commands have definitely failed: the lock table ignores late
   * arrivals, and the outcomes of applied ones are already known. Queued acquires lost their attempts with the epoch,
   * so their result is unknown.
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

  /** The number of commands without a result. Used for metrics and during shutdown. */
  get size(): number {
    return this.#unsent.length - this.#canceled + this.#sent.length + this.#queued.size
  }

  /** A queued command is never sent again, so its bytes are dropped. */
  #keepQueued(number: number, command: OutboxCommand): void {
    command.bytes = noBytes
    this.#queued.set(number, command)
  }

  #putUnsent(ready: boolean, batch: OpenBatch): void {
    const { node } = this.#deps
    const epoch = this.#deps.epoch()
    const plainStamp = { submittedAt: this.#deps.clusterTime() }
    const kept: OutboxCommand[] = []
    const late: OutboxCommand[] = []
    for (const command of this.#unsent) {
      if (command.isCanceled) continue
      const leftMs = command.submission.timeLeftMs?.()
      if (leftMs !== undefined && leftMs <= 0) {
        late.push(command)
        continue
      }
      const stamp = leftMs === undefined ? plainStamp : this.#deps.limitValidity(leftMs)
      const mustWait = stamp === null || (!ready && isStamped(command.submission.command))
      if (mustWait || !this.#hasRoomFor(command)) {
        if (!mustWait) this.#holdBack(command)
        kept.push(command)
        continue
      }
      this.#endWait(command)
      command.number = ++this.#lastNumber
      const commandId = { node, epoch, number: command.number }
      // Stamp the command on its first send; resent copies have the same bytes (H15). A stamp taken at submission could
      // be far in the past, because this node may still have been catching up.
      command.bytes = encodeCommand({ commandId, command: stamped(command.submission.command, stamp) })
      this.#sent.push(command)
      this.#put(command, batch)
    }
    this.#unsent = kept
    this.#canceled = 0
    this.#position = this.#sent.length
    for (const command of late) command.isCanceled = true
    for (const command of late) {
      this.#endWait(command)
      command.submission.settled({ kind: 'notDone', code: command.heldSince === null ? 'no_leader' : 'overloaded' })
    }
  }

  #holdBack(command: OutboxCommand): void {
    command.heldSince ??= this.#now
    this.isFull = true
  }

  #endWait({ heldSince }: OutboxCommand): void {
    if (heldSince !== null) this.waits.observe(this.#now - heldSince)
  }

  /** Compacts `#unsent` once more than half is canceled. Otherwise it would keep growing while there is no leader. */
  readonly #onCancel = (command: OutboxCommand): void => {
    this.#endWait(command)
    if (++this.#canceled * 2 <= this.#unsent.length) return
    this.#unsent = this.#unsent.filter(({ isCanceled }) => !isCanceled)
    this.#canceled = 0
  }

  #put(command: OutboxCommand, { batch, commands, infos, onlyBatch }: OpenBatch): void {
    const { number, bytes, cost, submission } = command
    assert(number !== null, 'a command that is sent has a number')
    command.batches = command.batches.length === 0 ? onlyBatch : [...command.batches, batch]
    command.onRoute = batch
    command.sentAt = this.#now
    command.progressAtSend = this.workWindow.progress
    this.#countOnRoute(command, 1)
    command.workInFlight = this.#inFlight.work
    commands.push(bytes)
    infos.push({ number, consumesSpace: consumesSpace(submission.command), cost, bytes })
  }

  #leaveRoute(command: OutboxCommand): void {
    if (command.onRoute === null) return
    command.onRoute = null
    this.#countOnRoute(command, -1)
  }

  #countOnRoute({ bytes, cost, priority, submission }: OutboxCommand, sign: 1 | -1): void {
    const identity = identityOf(submission)
    const work = priority === 'renewal' ? 0 : cost
    this.#inFlight.bytes += sign * bytes.length
    this.#inFlight.work += sign * work
    if (identity === undefined) return
    const own = this.#inFlightByIdentity.get(identity) ?? { bytes: 0, work: 0 }
    own.bytes += sign * bytes.length
    own.work += sign * work
    if (own.bytes === 0) this.#inFlightByIdentity.delete(identity)
    else this.#inFlightByIdentity.set(identity, own)
  }

  #hasRoomFor({ priority, submission }: OutboxCommand): boolean {
    const identity = identityOf(submission)
    const all = this.#inFlight
    const own = identity === undefined ? withoutIdentity : (this.#inFlightByIdentity.get(identity) ?? nothingInFlight)
    const isRenewalOrRelease = priority === 'renewal' || priority === 'release'
    const share = isRenewalOrRelease ? identityShare.renewalsAndReleases : identityShare.others
    if (own.bytes >= (windowBytes - (all.bytes - own.bytes)) * share) return false
    if (priority === 'renewal') return true
    const firstReserve = Math.max(0, workReserve - own.work)
    const secondReserve = own.work < lightWorkMax ? workReserve : secondReserves[priority]
    return all.work < this.workWindow.size + firstReserve + secondReserve
  }

  /** Removes and returns the sent command with this number. Fails earlier ones, which can no longer be applied. */
  #takeApplied(number: number): OutboxCommand | undefined {
    if ((this.#sent[0]?.number ?? Infinity) < number)
      for (const { submission } of this.#takeUpTo(number - 1))
        submission.settled({ kind: 'notDone', code: 'no_leader' })
    const command = this.#sent[0]
    if (command?.number !== number) return undefined
    this.#sent.shift()
    this.#position = Math.max(0, this.#position - 1)
    this.workWindow.commandApplied(command)
    this.#leaveRoute(command)
    return command
  }

  /** Removes and returns the sent commands up to `number`. */
  #takeUpTo(number: number): OutboxCommand[] {
    let count = 0
    while ((this.#sent[count]?.number ?? Infinity) <= number) count++
    this.#position = Math.max(0, this.#position - count)
    const taken = this.#sent.splice(0, count)
    for (const command of taken) this.#leaveRoute(command)
    return taken
  }

  #dropSent(dropped: ReadonlySet<OutboxCommand>): void {
    if (dropped.size === 0) return
    const kept: OutboxCommand[] = []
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

/** Adds the stamp in place, because copying an acquire command takes longer than encoding it. */
function stamped(command: UnstampedCommand, stamp: ValidityStamp): Command {
  return isStamped(command) ? Object.assign(command, stamp) : command
}

const nothingInFlight: Readonly<InFlight> = { bytes: 0, work: 0 }
/** A command that belongs to no identity gets no identity's reserve, so it never overtakes a write that waits for room. */
const withoutIdentity: Readonly<InFlight> = { bytes: 0, work: workReserve }
const noBytes = new Uint8Array(0)
const noBatches: readonly number[] = []

/** The state of one command in the outbox, from its submission to its result. */
class OutboxCommand implements CommandHandle, Flight {
  readonly submission: Submission
  readonly cost: number
  readonly priority: Priority
  number: number | null = null
  /** When the windows first held it back, or null if they never did. */
  heldSince: number | null = null
  sentAt = 0
  workInFlight = 0
  progressAtSend = 0
  /** Empty until the command is numbered, and once it is queued. */
  bytes: Uint8Array = noBytes
  /** The batches containing this command that have not been rejected. The array is replaced, never mutated. */
  batches = noBatches
  /** The batch in which this command was sent over the current route, or null. */
  onRoute: number | null = null
  abandoned = false
  isCanceled = false
  readonly #onCancel: (command: OutboxCommand) => void

  /** `onCancel` is called at most once. */
  constructor(submission: Submission, onCancel: (command: OutboxCommand) => void) {
    this.submission = submission
    this.cost = costOf(submission.command)
    this.priority = submission.priority ?? 'ordinary'
    this.#onCancel = onCancel
  }

  tryCancel(): boolean {
    if (this.number !== null) return false
    if (this.isCanceled) return true
    this.isCanceled = true
    this.#onCancel(this)
    return true
  }

  abandon(): void {
    this.abandoned = true
  }
}
