// The Raft core, together with its disk, the messages that wait for a write, and the entries that have to be read back.
// Effects are carried out in order, and all those of one step before the next input.
import { unreachable } from '../../base/assert.ts'
import type { NotDoneCode } from '../../codec/frame.ts'
import { asIndex, asWriteNumber } from '../../base/ids.ts'
import type { Index, WriteNumber, NodeId } from '../../base/ids.ts'
import type {
  Effect,
  IgnoreSnapshot,
  InstallSnapshot,
  LoadEntries,
  RefuseChange,
  RefuseReplacement,
  RefuseTransfer,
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
import { Backlog } from './backlog.ts'
import { CommitLatency } from './commit-latency.ts'
import type { DiskWriter } from './disk-writer.ts'
import { ThriftySender } from './thrifty-sender.ts'
import type { Host } from '../host/host.ts'
import { adviceToReplaceDisk } from '../host/host.ts'

export interface RaftDriverEvents {
  send(to: NodeId, voter: VoterProof | null, message: Message): void
  apply(entries: readonly Entry[]): void
  readReady(id: number, index: Index): void
  readRefused(id: number): void
  transferRefused(reason: RefuseTransfer['reason']): void
  roleChanged(change: RoleChanged): void
  sendSnapshot(to: NodeId): void
  installSnapshot(effect: InstallSnapshot): void
  ignoreSnapshot(effect: IgnoreSnapshot): void
  storeVoterSince(by: Index): void
  replacementRefused(refusal: RefuseReplacement): void
  /** Whether a turn has something to do as soon as the disk is idle. */
  isDiskAwaited(): boolean
  /** Whether anybody at this node waits for what committed entries bring. */
  isTableAwaited(): boolean
  /** Something arrived, so a turn is due. */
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
  /** Messages that wait for a write, in order. */
  #held: Send[] = []
  #inbox: WithoutNow<Input>[] = []
  /** Writes up to here are durable. The core learns of it in the next turn. */
  #durableWrite = asWriteNumber(0)
  #refusal: Extract<NotDoneCode, 'no_leader' | 'overloaded'> | null = null
  #changeRefusal: RefuseChange['reason'] | null = null
  readonly #backlog = new Backlog()
  #isDraining = false

  constructor(parts: { raft: RaftState; host: Host; store: LogStore; disk: DiskWriter; events: RaftDriverEvents }) {
    this.raft = parts.raft
    this.disk = parts.disk
    this.#host = parts.host
    this.#store = parts.store
    this.#events = parts.events
    this.sender = new ThriftySender(parts.raft, ({ to, voter, message }) => parts.events.send(to, voter, message))
  }

  /** Puts an input into the inbox. It gets the time of the next turn. */
  receive(input: WithoutNow<Input>): void {
    this.#inbox.push(input)
    if (input.kind === 'message' && isLateAcknowledgement(this.raft, input.message, input.from)) return
    this.#events.wake()
  }

  /**
   * To be called when every write up to `writeNumber` is durable. Sends the messages that waited for it, then tells the
   * core: a follower at once, because the leader waits for its acknowledgement. No time passes with that, as the clock
   * may only be read after the sockets. A leader learns it in a turn, which nobody has to wake if the write can wait.
   */
  durable(writeNumber: WriteNumber): void {
    this.#durableWrite = writeNumber
    const ready = this.#held.filter(({ after }) => after !== null && after <= writeNumber)
    this.#held = this.#held.filter(({ after }) => after === null || after > writeNumber)
    for (const send of ready) this.sender.send(send)
    const { role, now } = this.raft
    // Completions must come in order, so not before one that is in the inbox.
    if (role.kind === 'follower' && this.#inbox.length === 0) {
      this.step({ kind: 'persisted', writeNumber, now })
      if (this.#backlog.isRipe(now)) this.#events.wake()
      return
    }
    this.#inbox.push({ kind: 'persisted', writeNumber })
    const canWait = role.kind === 'leader' && !commitsByOwnDisk(this.raft, role) && !this.#events.isDiskAwaited()
    if (!canWait) this.#events.wake()
  }

  /** Steps through everything in the inbox. A follower begins to write new entries before it applies old ones. */
  drain(now: number): void {
    // Inputs that arrive meanwhile belong to the next turn, which reads the clock after them.
    const inputs = this.#inbox
    this.#inbox = []
    this.#isDraining = true
    for (const input of inputs) this.step(timed(input, now))
    this.#isDraining = false
    if (this.#backlog.isEmpty) return
    this.disk.start()
    if (!this.disk.busy || !this.#backlog.canWait(now) || this.#events.isTableAwaited()) this.#applyBacklog()
  }

  step(input: Input): void {
    for (const effect of step(this.raft, input)) this.#carryOut(effect)
  }

  /** Appends one entry. Returns why not; null if it was appended. */
  propose(payload: Uint8Array, now: number, note: CheckpointRequest | VersionRaised | null = null): NotDoneCode | null {
    this.#refusal = null
    // intake.ts has already checked the room for each command, so only the reserve limits this.
    this.step({ kind: 'propose', payload, note, exempt: true, now })
    if (this.#refusal === null) this.commits.proposed(this.raft.log.lastIndex, now)
    return this.#refusal
  }

  /** Appends a change of members. Returns why not; null if it was appended. */
  changeMembers(input: Omit<ChangeMembers, 'kind'>, now: number): RefuseChange['reason'] | null {
    this.#changeRefusal = null
    this.step({ kind: 'changeMembers', now, ...input })
    return this.#changeRefusal
  }

  #applyBacklog(): void {
    if (!this.#backlog.isEmpty) this.#events.apply(this.#backlog.take())
  }

  #carryOut(effect: Effect): void {
    if (effect.kind === 'apply' && this.#isDraining && this.raft.role.kind === 'follower')
      return this.#backlog.add(effect.entries, this.raft.now)
    if (effect.kind !== 'persist' && effect.kind !== 'send') this.#applyBacklog()
    switch (effect.kind) {
      case 'persist':
        return this.disk.persist(effect)
      case 'send':
        // A write may have completed before the core learns of it in the next turn. A message that needs only such a
        // write can leave at once.
        if (effect.after === null || effect.after <= this.#durableWrite) this.sender.send(effect)
        else this.#held.push(effect)
        return
      case 'apply':
        this.commits.committed(effect.entries.at(-1)?.index ?? asIndex(0), this.#host.now())
        this.sender.committed()
        return this.#events.apply(effect.entries)
      case 'readReady':
        return this.#events.readReady(effect.id, effect.index)
      case 'refuseRead':
        return this.#events.readRefused(effect.id)
      case 'refuseProposal':
        // During a transfer the next leader will take the commands, or we will afterwards.
        this.#refusal = effect.reason === 'overloaded' ? 'overloaded' : 'no_leader'
        return
      case 'refuseChange':
        this.#changeRefusal = effect.reason
        return
      case 'refuseTransfer':
        return this.#events.transferRefused(effect.reason)
      case 'loadEntries':
        return this.#load(effect)
      case 'roleChanged':
        if (effect.role !== 'leader') this.commits.ended()
        return this.#events.roleChanged(effect)
      case 'sendSnapshot':
        return this.#events.sendSnapshot(effect.to)
      case 'installSnapshot':
        return this.#events.installSnapshot(effect)
      case 'ignoreSnapshot':
        return this.#events.ignoreSnapshot(effect)
      case 'storeVoterSince':
        return this.#events.storeVoterSince(effect.since)
      case 'refuseReplacement':
        return this.#events.replacementRefused(effect)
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
        const advice = `The disk does not return what was written to it: ${adviceToReplaceDisk}`
        this.#host.fatal({ code: 'damaged', message: `cannot read the log: ${error.message}`, advice })
      }
    })
  }
}

/** Nearly all inputs are messages. Copying known fields costs a fifth of copying unknown ones. */
function timed(input: WithoutNow<Input>, now: number): Input {
  if (input.kind !== 'message') return { now, ...input }
  const { kind, from, voter, message } = input
  return { kind, from, voter, message, now }
}

/** `Omit` that keeps a union a union. */
type WithoutNow<T> = T extends unknown ? Omit<T, 'now'> : never
