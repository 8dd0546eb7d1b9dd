// The simulated network between nodes. A link is a pair of directed streams, as in TCP: frames arrive in order for as
// long as it is open. The possible faults are:
// - One direction between two machines is cut. Frames wait in the kernel until it heals, or for up to as long again.
// - One direction is so slow that one end lags far behind the other.
// - A link is reset while frames are in flight, one of them perhaps half sent. A frame arrives with a flipped bit.
// - A process dies, and its kernel resets its links or, after a power loss, stays silent.
// - In some simulations single frames are lost, duplicated or reordered, which TCP never does.
// - In some, a cut holds frames for longer than their link lasts. They arrive on a later link, even at a restarted node.
import { asNodeId } from '../../../../src/base/ids.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { decodeFrame } from '../../../../src/codec/frame.ts'
import type { Link, LinkHandlers, Wire } from '../../../../src/node/links/wire.ts'
import { Connection } from './link.ts'
import type { Endpoint, HeldFrame, LinkNetwork, NetworkFaults } from './link.ts'
import type { SimProcess } from './process.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import { precondition } from '../../../support/harness-error.ts'

/** Sees every frame when it is sent. Returns a function to call when the process at the other end reads it. */
export type FrameObserver = (from: NodeId, to: NodeId, bytes: Uint8Array) => () => void

const unreachableAfterMs = 2000
const synRetryMs = 1000
/** The frames that carry Raft messages and commands. Others, such as a handshake, make sense only on their own link. */
const messageKinds: ReadonlySet<string> = new Set(['raft', 'forward', 'forwardRefused'])

/** The host of an address is the name of its machine. A node moves by listening at another port. */
export function addressOf(node: NodeId, port = 1): string {
  return `${node}:${port}`
}

/** How machines are connected to the network. */
export interface Attachment {
  wireOf(node: NodeId, process: SimProcess, listensAt: string): Wire
  powered(node: NodeId): void
  /** The kernel resets the links of the ended process, unless the machine lost power. */
  processEnded(node: NodeId, isPowerLoss: boolean): void
  /** Returns the attachment for a cloned machine, which can dial all others but cannot be dialed. */
  forClone(): Attachment
}

interface Listener extends Endpoint {
  readonly address: string
  readonly accept: (link: Link) => LinkHandlers
}

export class SimNetwork implements LinkNetwork, Attachment {
  readonly timeline: Timeline
  readonly random: Random
  faults: NetworkFaults
  /** Replaces a frame with others, for tests in which a peer sends invalid frames. */
  alter: (from: NodeId, to: NodeId, bytes: Uint8Array) => readonly Uint8Array[] = (_from, _to, bytes) => [bytes]
  /** The numbers of frames sent and delivered. */
  sent = 0
  arrived = 0
  readonly #observer: FrameObserver
  readonly #listeners = new Map<NodeId, Listener>()
  /** Directions that are cut, and since when. */
  readonly #cuts = new Map<string, number>()
  /** Slow directions: the extra delay that they build up to, and since when. */
  readonly #slow = new Map<string, { readonly extraMs: number; readonly since: number }>()
  readonly #connections = new Set<Connection>()
  /** Machines that can reach only one other, and which one. */
  readonly #confined = new Map<NodeId, NodeId>()
  /** Machines without power. They send nothing, not even a reset. */
  readonly #poweredOff = new Set<NodeId>()
  readonly #heldFrames = new Set<HeldFrame>()

  constructor(deps: { timeline: Timeline; random: Random; faults: NetworkFaults; observer: FrameObserver }) {
    this.timeline = deps.timeline
    this.random = deps.random
    this.faults = deps.faults
    this.#observer = deps.observer
  }

  wireOf(node: NodeId, process: SimProcess, listensAt: string): Wire {
    return {
      listen: (accept) => {
        process.crashPoint()
        this.#listeners.set(node, { node, process, address: listensAt, accept })
      },
      dial: ({ address }, handlers) => {
        process.crashPoint()
        return this.#dial({ node, process }, address, handlers)
      },
      flush: () => {},
    }
  }

  forClone(): Attachment {
    const attachment: Attachment = {
      wireOf: (node, process) => ({
        listen: () => {},
        flush: () => {},
        dial: ({ address }, handlers) => this.#dial({ node, process, isUnobserved: true }, address, handlers),
      }),
      powered: () => {},
      processEnded: (node) => this.#endLinksOf(node),
      forClone: () => attachment,
    }
    return attachment
  }

  isCut(from: NodeId, to: NodeId): boolean {
    // Called for every frame, and nearly always nothing is cut.
    if (this.#cuts.size > 0 && this.#cuts.has(`${from}>${to}`)) return true
    if (this.#poweredOff.size > 0 && (this.#poweredOff.has(from) || this.#poweredOff.has(to))) return true
    if (this.#confined.size === 0) return false
    return (this.#confined.get(from) ?? to) !== to || (this.#confined.get(to) ?? from) !== from
  }

  /** Cuts one direction. Frames that are sent meanwhile arrive after `heal`, unless the link is reset. */
  cut(from: NodeId, to: NodeId): void {
    const direction = `${from}>${to}`
    if (!this.#cuts.has(direction)) this.#cuts.set(direction, this.timeline.now)
  }

  heal(from: NodeId, to: NodeId): void {
    const since = this.#cuts.get(`${from}>${to}`)
    this.#cuts.delete(`${from}>${to}`)
    if (since !== undefined && this.faults.backoff) this.#backOff(from, to, this.timeline.now - since)
    for (const connection of this.#connections) connection.flushHeld()
  }

  #backOff(from: NodeId, to: NodeId, cutMs: number): void {
    for (const connection of this.#connections) {
      if (connection.joins(from, to)) connection.backOff(from, this.timeline.now + this.random.between(0, cutMs))
    }
  }

  /**
   * Slows one direction for frames that are sent from now on. The extra delay grows by one second per second, as when a
   * queue fills; a sudden delay would look like an outage, and the nodes would close the link. An `extraMs` of 0 ends
   * it, and frames in flight arrive soon.
   */
  slow(from: NodeId, to: NodeId, extraMs: number): void {
    if (extraMs === 0) return this.#endDelay(from, to)
    this.#slow.set(`${from}>${to}`, { extraMs, since: this.timeline.now })
  }

  healAll(): void {
    for (const direction of this.#slow.keys()) this.#endDelay(...endsOf(direction))
    for (const direction of this.#cuts.keys()) this.heal(...endsOf(direction))
  }

  #endDelay(from: NodeId, to: NodeId): void {
    if (!this.#slow.delete(`${from}>${to}`)) return
    for (const connection of this.#connections) if (connection.joins(from, to)) connection.endDelay(from)
  }

  /**
   * Sends the messages that cuts have held, and returns them. A message stays held until its direction has healed and has a
   * new link. It is lost with its sender's process, because a link shows which process has sent a frame.
   */
  deliverHeld(): readonly HeldFrame[] {
    const connections = [...this.#connections]
    const delivered = []
    for (const frame of this.#heldFrames) {
      const { bytes, read, sender, receiver } = frame
      if (read === null || !sender.process.alive) {
        this.#heldFrames.delete(frame)
        continue
      }
      if (this.isCut(sender.node, receiver.node)) continue
      const successor = connections.findLast((connection) => connection.isSuccessorFor(frame))
      if (successor === undefined) continue
      this.#heldFrames.delete(frame)
      successor.carry({ bytes, read })
      delivered.push(frame)
    }
    return delivered
  }

  /** From now on, `node` can reach only `only`, whatever else is cut or healed; null lifts the restriction. */
  confine(node: NodeId, only: NodeId | null): void {
    if (only === null) this.#confined.delete(node)
    else this.#confined.set(node, only)
    for (const connection of this.#connections) connection.flushHeld()
  }

  /** Resets every link between two machines, as a middlebox does. Frames in flight may be lost. */
  reset(a: NodeId, b: NodeId): void {
    for (const connection of this.#connections) if (connection.joins(a, b)) connection.reset()
  }

  /** The next frame from `from` to `to` is cut short or has a flipped bit, so the rest of the stream is garbage. */
  breakOff(from: NodeId, to: NodeId): void {
    for (const connection of this.#connections) if (connection.joins(from, to)) connection.breakOff(from)
  }

  processEnded(node: NodeId, isPowerLoss: boolean): void {
    this.#listeners.delete(node)
    if (isPowerLoss) this.#poweredOff.add(node)
    this.#endLinksOf(node)
  }

  #endLinksOf(node: NodeId): void {
    for (const connection of this.#connections) connection.endDied(node)
  }

  /** Restores power. The machine then sends a reset to peers that still send to its dead process. */
  powered(node: NodeId): void {
    this.#poweredOff.delete(node)
    for (const connection of this.#connections) connection.flushHeld()
  }

  observe(from: NodeId, to: NodeId, bytes: Uint8Array): () => void {
    this.sent++
    return this.#observer(from, to, bytes)
  }

  altered(from: NodeId, to: NodeId, bytes: Uint8Array): readonly Uint8Array[] {
    return this.alter(from, to, bytes)
  }

  hold(frame: HeldFrame): void {
    if (messageKinds.has(decodeFrame(frame.bytes).kind)) this.#heldFrames.add(frame)
  }

  forget(connection: Connection): void {
    this.#connections.delete(connection)
  }

  delay(from: NodeId, to: NodeId): number {
    const slow = this.#slow.size === 0 ? undefined : this.#slow.get(`${from}>${to}`)
    const extraMs = slow === undefined ? 0 : Math.min(slow.extraMs, this.timeline.now - slow.since)
    return this.faults.delayMinMs + this.random.exponential(this.faults.delayMeanMs) + extraMs
  }

  #dial(from: Endpoint, address: string, handlers: LinkHandlers): Link {
    const to = asNodeId(address.slice(0, address.indexOf(':')))
    const connection = new Connection(this, from, to, handlers)
    this.#connections.add(connection)
    const isCut = () => this.isCut(from.node, to) || this.isCut(to, from.node)
    const connect = () => {
      if (isCut()) return
      const listener = this.#listeners.get(to)
      if (listener?.address !== address) connection.failed('refused')
      else connection.accepted(listener, listener.accept)
    }
    this.timeline.after(this.delay(from.node, to), () => {
      if (!isCut()) return connect()
      // Kernels retransmit the SYN.
      this.timeline.after(synRetryMs, connect)
      this.timeline.after(unreachableAfterMs, () => connection.failed('unreachable'))
    })
    return connection.dialer
  }
}

function endsOf(direction: string): [from: NodeId, to: NodeId] {
  const [from, to] = direction.split('>')
  precondition(from !== undefined && to !== undefined, 'a direction joins two nodes')
  return [asNodeId(from), asNodeId(to)]
}
