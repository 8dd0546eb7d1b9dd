// Drives the pure Raft core: feeds it inputs and executes its effects, which include disk writes, log reads and
// messages that must wait for a write. All effects of one step are executed in order before the next input.
import { LatencyBuckets } from '../host/latency.ts'
import type { Index, NodeId, WriteNumber } from '../../base/ids.ts'
import { unreachable } from '../../base/assert.ts'
import type { NotExecutedCode } from '../../codec/frame.ts'
import { asIndex, asWriteNumber } from '../../base/ids.ts'
import type {
  Effect,
  IgnoreSnapshot,
  InstallSnapshot,
  LoadEntries,
  RejectChange,
  RejectReplacement,
  RejectTransfer,
  RoleChanged,
  Send,
} from '../../raft/effect.ts'
import type { CheckpointRequest, Entry, VersionRaised } from '../../raft/entry.ts'
import type { ChangeMembers, Input } from '../../raft/input.ts'
import type { Message, VoterProof } from '../../raft/message.ts'
import type { RaftState } from '../../raft/state.ts'
import { commitsByOwnDisk } from '../../raft/commit.ts'
import { isLateAcknowledgement } from '../../raft/replication.ts'
import { step } from '../../raft/step.ts'
import type { LogStore } from '../../storage/log-store.ts'
import { DeferredApply } from './deferred-apply.ts'
import type { DiskWriter } from './disk-writer.ts'
import { ThriftySender } from './thrifty-sender.ts'
import type { Host } from '../host/host.ts'
import { adviceToReplaceDisk } from '../host/host.ts'

export interface RaftDriverEvents {
  send(to: NodeId, voter: VoterProof | null, message: Message): void
  apply(entries: readonly Entry[]): void
  readReady(id: number, index: Index): void
  transferRejected(reason: RejectTransfer['reason']): void
  roleChanged(change: RoleChanged): void
  sendSnapshot(to: NodeId): void
  installSnapshot(effect: InstallSnapshot): void
  ignoreSnapshot(effect: IgnoreSnapshot): void
  storeVoterSince(by: Index): void
  replacementRejected(rejection: RejectReplacement): void
  /** Whether there is work to do as soon as the disk becomes idle. */
  isDiskAwaited(): boolean
  /** Whether a caller on this node is waiting for committed entries to be applied. */
  isTableAwaited(): boolean
  /** Schedules a turn, because an input has arrived. */
  wake(): void
}

export class RaftDriver {
  readonly raft: RaftState
  readonly disk: DiskWriter
  readonly commits = new CommitLatency()
  readonly sender: ThriftySender
  readonly #host: Host
  readonly #store: LogStore
  readonly #events: RaftDriverEvents
  /** Messages that may be sent only after a write is durable, in order. */
  #held: Send[] = []
  #inbox: WithoutNow<Input>[] = []
  /** The last durable write. The Raft core may not learn of it until the next turn. */
  #durableWrite = asWriteNumber(0)
  #rejection: Extract<NotExecutedCode, 'no_leader' | 'overloaded'> | null = null
  #changeRejection: RejectChange['reason'] | null = null
  readonly #deferredApply = new DeferredApply()
  #isDraining = false

  constructor(deps: { raft: RaftState; host: Host; store: LogStore; disk: DiskWriter; events: RaftDriverEvents }) {
    this.raft = deps.raft
    this.disk = deps.disk
    this.#host = deps.host
    this.#store = deps.store
    this.#events = deps.events
    this.sender = new ThriftySender(deps.raft, ({ to, voter, message }) => deps.events.send(to, voter, message))
  }

  /** Queues an input for the next turn, which timestamps it. */
  receive(input: WithoutNow<Input>): void {
    this.#inbox.push(input)
    if (input.kind === 'message' && isLateAcknowledgement(this.raft, input.message, input.from)) return
    this.#events.wake()
  }

  /**
   * Call when all writes up to `writeNumber` are durable. Sends the messages that waited for them, then notifies the
   * core. A follower does so immediately, because the leader is waiting for its acknowledgment; it reuses the old time,
   * since the clock may be read only after polling the sockets. A leader is notified in its next turn, which is
   * scheduled only if something depends on this write.
   */
  durable(writeNumber: WriteNumber): void {
    this.#durableWrite = writeNumber
    const ready = this.#held.filter(({ after }) => after !== null && after <= writeNumber)
    this.#held = this.#held.filter(({ after }) => after === null || after > writeNumber)
    for (const send of ready) this.sender.send(send)
    const { role, now } = this.raft
    // Completions must stay in order, so take the shortcut only if the inbox cannot contain an earlier one.
    if (role.kind === 'follower' && this.#inbox.length === 0) {
      this.step({ kind: 'persisted', writeNumber, now })
      if (this.#deferredApply.isDue(now) || this.#events.isDiskAwaited()) this.#events.wake()
      return
    }
    this.#inbox.push({ kind: 'persisted', writeNumber })
    const canWait = role.kind === 'leader' && !commitsByOwnDisk(this.raft, role) && !this.#events.isDiskAwaited()
    if (!canWait) this.#events.wake()
  }

  /** Processes all queued inputs. A follower starts writing new entries before it applies committed ones. */
  drain(now: number): void {
    // Inputs that arrive during this loop belong to the next turn, which reads the clock after their arrival.
    const inputs = this.#inbox
    this.#inbox = []
    this.#isDraining = true
    for (const input of inputs) this.step(withNow(input, now))
    this.#isDraining = false
    if (this.#deferredApply.isEmpty) return
    this.disk.start()
    if (!this.disk.busy || !this.#deferredApply.canWait(now) || this.#events.isTableAwaited()) this.#applyDeferred()
  }

  step(input: Input): void {
    for (const effect of step(this.raft, input)) this.#execute(effect)
  }

  /** Appends one entry. Returns null on success, or the reason for the rejection. */
  propose(
    payload: Uint8Array,
    now: number,
    note: CheckpointRequest | VersionRaised | null = null,
  ): NotExecutedCode | null {
    this.#rejection = null
    // The intake has already checked the headroom for each command, so the entry may use the reserve.
    this.step({ kind: 'propose', payload, note, exempt: true, now })
    if (this.#rejection === null) this.commits.proposed(this.raft.log.lastIndex, now)
    return this.#rejection
  }

  /** Appends a membership change. Returns null on success, or the reason for the rejection. */
  changeMembers(input: Omit<ChangeMembers, 'kind'>, now: number): RejectChange['reason'] | null {
    this.#changeRejection = null
    this.step({ kind: 'changeMembers', now, ...input })
    return this.#changeRejection
  }

  #applyDeferred(): void {
    if (!this.#deferredApply.isEmpty) this.#events.apply(this.#deferredApply.take())
  }

  #execute(effect: Effect): void {
    if (effect.kind === 'apply' && this.#isDraining && this.raft.role.kind === 'follower')
      return this.#deferredApply.add(effect.entries, this.raft.now)
    // The disk and the network can work while entries are applied. Every other effect may depend on the lock table.
    if (effect.kind !== 'persist' && effect.kind !== 'loadEntries' && effect.kind !== 'send') this.#applyDeferred()
    switch (effect.kind) {
      case 'persist':
        return this.disk.persist(effect)
      case 'send':
        // The write that a message depends on may be durable although the core does not know yet. Send such a message
        // immediately.
        if (effect.after === null || effect.after <= this.#durableWrite) this.sender.send(effect)
        else this.#held.push(effect)
        return
      case 'apply':
        this.commits.committed(effect.entries.at(-1)?.index ?? asIndex(0), this.#host.now())
        this.sender.committed()
        return this.#events.apply(effect.entries)
      case 'readReady':
        return this.#events.readReady(effect.id, effect.index)
      case 'rejectRead':
        // The round is retried when the next leader is known (calls/read-rounds.ts).
        return
      case 'rejectProposal':
        // A leadership transfer also counts as `no_leader`: the next leader accepts the commands, or this one does
        // afterwards.
        this.#rejection = effect.reason === 'overloaded' ? 'overloaded' : 'no_leader'
        return
      case 'rejectChange':
        this.#changeRejection = effect.reason
        return
      case 'rejectTransfer':
        return this.#events.transferRejected(effect.reason)
      case 'loadEntries':
        return this.#load(effect)
      case 'roleChanged':
        if (effect.role !== 'leader') this.commits.steppedDown()
        return this.#events.roleChanged(effect)
      case 'sendSnapshot':
        return this.#events.sendSnapshot(effect.to)
      case 'installSnapshot':
        return this.#events.installSnapshot(effect)
      case 'ignoreSnapshot':
        return this.#events.ignoreSnapshot(effect)
      case 'storeVoterSince':
        return this.#events.storeVoterSince(effect.since)
      case 'rejectReplacement':
        return this.#events.replacementRejected(effect)
      default:
        return unreachable(effect)
    }
  }

  #load({ load, from, to, bytesMax }: LoadEntries): void {
    this.#store.read({ from, to, bytesMax }, (error, entries) => {
      // A snapshot may have replaced the entries that were being read.
      if (!this.raft.loads.has(load)) return
      if (error === null) this.receive({ kind: 'entriesLoaded', load, entries })
      else {
        const advice = `The disk returned corrupt data: ${adviceToReplaceDisk}`
        this.#host.fatal({ code: 'damaged', message: `cannot read the log: ${error.message}`, advice })
      }
    })
  }
}

/** Adds `now` to an input. Most inputs are messages, and copying fields by name is 5x faster than a spread. */
function withNow(input: WithoutNow<Input>, now: number): Input {
  if (input.kind !== 'message') return { now, ...input }
  const { kind, from, voter, message } = input
  return { kind, from, voter, message, now }
}

/** Omits `now` from each member of a union. A plain `Omit` would collapse the union. */
type WithoutNow<T> = T extends unknown ? Omit<T, 'now'> : never

/** Measures the time from the leader's proposal of an entry to its commit. */
class CommitLatency {
  readonly latency = new LatencyBuckets()
  /** Proposed entries that are not yet committed, oldest first. */
  readonly #uncommitted: { readonly index: Index; readonly at: number }[] = []

  proposed(index: Index, now: number): void {
    this.#uncommitted.push({ index, at: now })
  }

  /** Records the latency of all entries up to the new commit index. */
  committed(index: Index, now: number): void {
    while ((this.#uncommitted[0]?.index ?? Infinity) <= index)
      this.latency.observe(now - (this.#uncommitted.shift()?.at ?? now))
  }

  /** Call when this node loses leadership. It can no longer tell when, or whether, its pending entries commit. */
  steppedDown(): void {
    this.#uncommitted.length = 0
  }
}
