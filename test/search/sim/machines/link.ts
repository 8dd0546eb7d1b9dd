// One simulated TCP link between two nodes: two ends, a stream of frames in each direction, and kernel buffers for
// frames that cannot be sent yet. network.ts decides the state of the network between them.
import { decodeFrame } from '../../../../src/codec/frame.ts'
import { FrameReader, FrameWriter } from '../../../../src/node/links/frame.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Link, LinkClosed, LinkHandlers } from '../../../../src/node/links/wire.ts'
import type { SimProcess } from './process.ts'
import type { Random } from '../../../support/random.ts'
import type { Timeline } from '../engine/timeline.ts'
import { assert } from '../../../../src/base/assert.ts'
import { isSameBytes } from '../../../support/same-data.ts'

const frameBytesMax = 16 * 1024 * 1024
const heldBytesMax = 64 * 1024 * 1024

/** The node and the process that own one end of a link. */
export interface Endpoint {
  readonly node: NodeId
  readonly process: SimProcess
  /** The checks do not observe frames sent from this end. Used for clones. */
  readonly isUnobserved?: boolean
}

export interface NetworkFaults {
  /** A frame's delay is `delayMinMs` plus an exponentially distributed part with the mean `delayMeanMs`. */
  readonly delayMinMs: number
  readonly delayMeanMs: number
  /** Probabilities per frame. With TCP all three are 0. */
  readonly loss: number
  readonly duplicate: number
  readonly reorder: number
  /** TCP's retransmissions back off: after a cut, a surviving link stays silent for up to as long as the cut was. */
  readonly backoff: boolean
  /** Frames that a cut keeps from arriving outlive their link, until `deliverHeld` sends them on a later one. */
  readonly holdsFrames?: boolean
}

/** A frame that was sent into a cut. */
export interface HeldFrame {
  readonly bytes: Buffer
  /** Null once the receiver has read the frame. */
  read: (() => void) | null
  readonly sentAt: number
  /** The link on which it was sent, and the processes at its ends. */
  readonly link: Link
  readonly sender: Endpoint
  readonly receiver: Endpoint
}

/** What a link needs from its network. */
export interface LinkNetwork {
  readonly timeline: Timeline
  readonly random: Random
  readonly faults: NetworkFaults
  /** The number of frames delivered. */
  arrived: number
  isCut(from: NodeId, to: NodeId): boolean
  /** The delay of a frame that is sent now. */
  delay(from: NodeId, to: NodeId): number
  /** Returns a function to call when the frame is read. */
  observe(from: NodeId, to: NodeId, bytes: Uint8Array): () => void
  /** The frames that are sent in place of this one. */
  altered(from: NodeId, to: NodeId, bytes: Uint8Array): readonly Uint8Array[]
  /** Records a frame that is sent into a cut. */
  hold(frame: HeldFrame): void
  forget(connection: Connection): void
}

/** A frame in flight. */
interface FrameInFlight {
  readonly bytes: Buffer
  readonly read: () => void
}

/** A link between two processes: two ends, two streams. */
export class Connection {
  readonly #network: LinkNetwork
  readonly #from: End
  #to: End | null = null
  readonly #toNode: NodeId

  constructor(network: LinkNetwork, from: Endpoint, toNode: NodeId, handlers: LinkHandlers) {
    this.#network = network
    this.#toNode = toNode
    this.#from = new End(network, from, toNode, handlers)
  }

  get dialer(): Link {
    return this.#from
  }

  joins(a: NodeId, b: NodeId): boolean {
    const from = this.#from.place.node
    return (from === a && this.#toNode === b) || (from === b && this.#toNode === a)
  }

  failed(why: 'refused' | 'unreachable'): void {
    if (this.#to !== null) return
    this.#from.closedBy(why)
    this.#network.forget(this)
  }

  accepted(listener: Endpoint, accept: (link: Link) => LinkHandlers): void {
    const network = this.#network
    if (this.#from.isClosed) return network.forget(this)
    const to = new End(network, listener, this.#from.place.node, null)
    this.#to = to
    this.#from.other = to
    to.other = this.#from
    listener.process.arrive(() => to.attach(accept(to)))
    network.timeline.after(network.delay(listener.node, this.#from.place.node), () => this.#from.opened())
  }

  reset(): void {
    const network = this.#network
    for (const end of [this.#from, this.#to]) {
      if (end === null) continue
      const delayMs = network.faults.delayMinMs + network.random.exponential(network.faults.delayMeanMs)
      network.timeline.after(delayMs, () => end.closedBy('closed'))
    }
    network.forget(this)
  }

  breakOff(from: NodeId): void {
    for (const end of [this.#from, this.#to]) if (end?.place.node === from) end.breakOff()
  }

  /** Handles the death of the process at `node`. Its end closes at once, and the other end when the reset arrives. */
  endDied(node: NodeId): void {
    for (const end of [this.#from, this.#to]) {
      if (end === null || end.place.node !== node || end.place.process.alive) continue
      end.die()
      this.flushHeld()
    }
  }

  /** Frames that `from` could not send are retransmitted only at `until`. */
  backOff(from: NodeId, until: number): void {
    for (const end of [this.#from, this.#to]) if (end?.place.node === from) end.backOff(until)
  }

  endDelay(from: NodeId): void {
    for (const end of [this.#from, this.#to]) if (end?.place.node === from) end.endDelay()
  }

  /** Whether this link has replaced that of the frame: the same process has dialed it, and has been welcomed. */
  isSuccessorFor({ link, sender, receiver }: HeldFrame): boolean {
    const from = this.#from
    const isOpen = !from.isClosed && this.#to?.isClosed === false && from.receivedBytes > 0
    return isOpen && from !== link && from.place.process === sender.process && this.#toNode === receiver.node
  }

  /** Sends a frame of an earlier link from the dialer's end. */
  carry(frame: FrameInFlight): void {
    this.#from.enqueue(frame)
  }

  /** Sends the frames in both kernel buffers. Called when a partition heals or an end dies. */
  flushHeld(): void {
    this.#from.flushHeld()
    this.#to?.flushHeld()
    if (this.#from.isClosed && (this.#to?.isClosed ?? true)) this.#network.forget(this)
  }
}

class End implements Link {
  readonly place: Endpoint
  readonly #network: LinkNetwork
  readonly #toward: NodeId
  other: End | null = null
  isClosed = false
  receivedBytes = 0
  #handlers: LinkHandlers | null
  #isDead = false
  /** If true, frames that have arrived but were not read yet are discarded. */
  #discardsInput = false
  #held: FrameInFlight[] = []
  #heldBytes = 0
  /** The delivery callbacks of the frames in flight, in send order. */
  readonly #inFlight = new Set<() => void>()
  #lastArrival = 0
  /** The time at which the kernel retransmits its buffered frames. */
  #retransmitsAt = 0
  #closeSent = false
  /** The process has aborted the link, so its kernel responds to every further frame with a reset. */
  #isAborted = false
  #corruptsNext = false
  /** After a corrupted frame, parses all further input as a raw byte stream. */
  #broken: FrameReader | null = null
  readonly #sentSinceBreak: Uint8Array[] = []

  constructor(network: LinkNetwork, place: Endpoint, toward: NodeId, handlers: LinkHandlers | null) {
    this.#network = network
    this.place = place
    this.#toward = toward
    this.#handlers = handlers
  }

  get remote(): string {
    return this.#toward
  }

  get queuedBytes(): number {
    return this.#heldBytes
  }

  attach(handlers: LinkHandlers): void {
    this.#handlers = handlers
  }

  opened(): void {
    this.#deliver(() => this.#handlers?.onOpen())
  }

  send(frame: Uint8Array): void {
    this.place.process.crashPoint()
    if (this.isClosed) return
    const { node } = this.place
    const read = this.place.isUnobserved === true ? () => {} : this.#network.observe(node, this.#toward, frame)
    // Copied, as a kernel does, because the sender may reuse the buffer.
    for (const sent of this.#network.altered(node, this.#toward, frame))
      this.#hold(this.#recordIfCut({ bytes: Buffer.from(sent), read }))
    this.flushHeld()
    if (this.#heldBytes > heldBytesMax) this.close()
  }

  /** Sends a frame that the process has not passed to this link. */
  enqueue(frame: FrameInFlight): void {
    this.#hold(frame)
    this.flushHeld()
  }

  /** Lets the network hold a frame that is sent into a cut. It gives the frame up if this link delivers it after all. */
  #recordIfCut(frame: FrameInFlight): FrameInFlight {
    const network = this.#network
    const { other, place } = this
    if (network.faults.holdsFrames !== true || other === null || !network.isCut(place.node, this.#toward)) return frame
    const held: HeldFrame = { ...frame, sentAt: network.timeline.now, link: this, sender: place, receiver: other.place }
    network.hold(held)
    const read = () => {
      held.read = null
      frame.read()
    }
    return { bytes: frame.bytes, read }
  }

  close(): void {
    if (this.isClosed) return
    this.#sendClose()
    this.closedBy('local')
  }

  abort({ why }: LinkClosed): void {
    if (this.isClosed) return
    this.#isAborted = true
    this.#sendClose()
    this.closedBy(why)
  }

  /**
   * Closes this end and calls the handlers in the process's next poll phase. On an orderly close, frames that have
   * already arrived are still read. A reset or a local close discards them.
   */
  closedBy(why: LinkClosed['why'], inOrder = false): void {
    if (this.isClosed) return
    this.isClosed = true
    if (!inOrder) this.#discardsInput = true
    this.place.process.arrive(() => {
      this.#discardsInput = true
      this.#handlers?.onClose({ why, detail: `${why} (simulated)` })
    })
  }

  /** Truncates or corrupts the next frame. */
  breakOff(): void {
    this.#corruptsNext = true
  }

  /** The process is gone without closing the link. Its kernel resets the link when it can. */
  die(): void {
    this.isClosed = true
    this.#discardsInput = true
    this.#isDead = true
    this.#sendClose()
  }

  /**
   * Delays retransmission, as TCP's backoff does. An end with nothing to send has not noticed the outage and is
   * unaffected.
   */
  backOff(until: number): void {
    if (this.#held.length === 0 && !this.#closeSent) return
    this.#retransmitsAt = until
    this.#network.timeline.at(until, () => this.flushHeld())
  }

  flushHeld(): void {
    if (this.other === null || this.#network.isCut(this.place.node, this.#toward)) return
    if (this.#network.timeline.now < this.#retransmitsAt) return
    if (this.#held.length > 0) {
      const frames = this.#held
      this.#held = []
      this.#heldBytes = 0
      for (const frame of frames) this.#transmit(frame)
    }
    if (this.#closeSent) {
      this.#closeSent = false
      const other = this.other
      this.#deliverAt(this.#arrivalTime(), () => other.closedBy('closed', true))
    }
  }

  #sendClose(): void {
    this.#closeSent = true
    if (!this.#isDead) this.flushHeld()
  }

  #hold(frame: FrameInFlight): void {
    this.#held.push(frame)
    this.#heldBytes += frame.bytes.length
  }

  #transmit(frame: FrameInFlight): void {
    const { faults, random, timeline } = this.#network
    if (this.#corruptsNext) return this.#transmitPart(frame.bytes)
    if (random.chance(faults.loss)) return
    const copies = random.chance(faults.duplicate) && mayArriveTwice(frame.bytes) ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      const at = random.chance(faults.reorder)
        ? timeline.now + this.#network.delay(this.place.node, this.#toward) * 3
        : this.#arrivalTime()
      this.#deliverAt(at, () => this.other?.receive(frame))
    }
  }

  #transmitPart(frame: Uint8Array): void {
    this.#corruptsNext = false
    const { random } = this.#network
    const bytes = framed(frame)
    const place = random.whole(1, bytes.length - 1)
    const part = random.chance(0.5) ? bytes.subarray(0, place) : withFlippedBit(bytes, place)
    this.#deliverAt(this.#arrivalTime(), () => this.other?.receivePart(part, frame))
  }

  /** The arrival time of a frame that is sent now. It never precedes that of an earlier frame. */
  #arrivalTime(): number {
    const delayMs = this.#network.delay(this.place.node, this.#toward)
    this.#lastArrival = Math.max(this.#lastArrival, this.#network.timeline.now + delayMs)
    return this.#lastArrival
  }

  #deliverAt(at: number, run: () => void): void {
    const arrival = () => {
      // `endDelay` may have delivered the frame already.
      if (this.#inFlight.delete(arrival)) run()
    }
    this.#inFlight.add(arrival)
    this.#network.timeline.at(at, arrival)
  }

  /** Ends a slow period: all frames in flight arrive soon. */
  endDelay(): void {
    this.#lastArrival = 0
    for (const arrival of this.#inFlight) this.#network.timeline.at(this.#arrivalTime(), arrival)
  }

  /** `bytes` are what has arrived of the frame `sent`. */
  receivePart(bytes: Buffer, sent: Uint8Array): void {
    this.#sentSinceBreak.push(sent)
    this.#broken ??= new FrameReader(frameBytesMax)
    this.#deliver(() => (this.receivedBytes += bytes.length))
    const problem = this.#broken.read(bytes, (frame) => {
      assert(
        this.#sentSinceBreak.some((each) => isSameBytes(each, frame)),
        '33: a corrupted frame is accepted',
      )
      this.#deliver(() => this.#handlers?.onFrame(frame))
      return true
    })
    if (problem === null || this.isClosed) return
    this.#sendClose()
    this.closedBy('garbage')
  }

  receive({ bytes, read }: FrameInFlight): void {
    if (this.isClosed) return this.#reset()
    if (this.#broken !== null) return this.receivePart(framed(bytes), bytes)
    this.#network.arrived++
    this.#deliver(() => {
      read()
      this.receivedBytes += bytes.length
      this.#handlers?.onFrame(bytes)
    })
  }

  /** Sends a reset to the other end, unless the network is partitioned. */
  #reset(): void {
    const { other, place } = this
    if (!this.#isAborted || other === null || other.isClosed || this.#network.isCut(place.node, this.#toward)) return
    this.#network.timeline.after(this.#network.delay(place.node, this.#toward), () => other.closedBy('closed'))
  }

  #deliver(run: () => void): void {
    this.place.process.arrive(() => {
      if (!this.#discardsInput) run()
    })
  }
}

/**
 * Forwarded commands are never duplicated. H18 relies on that: rejecting the copy would hide the effect of the
 * original.
 */
function mayArriveTwice(frame: Uint8Array): boolean {
  return decodeFrame(frame).kind !== 'forward'
}

/**
 * Flips a bit outside the length field, because an overlong length would look like a silent link, which is a different
 * fault.
 */
function withFlippedBit(framed: Buffer, place: number): Buffer {
  const bytes = Buffer.from(framed)
  const afterLength = Math.max(4, place)
  bytes.writeUInt8(bytes.readUInt8(afterLength) ^ (1 << (place % 8)), afterLength)
  return bytes
}

/** The frame with its length and checksum, as a real link sends it. */
function framed(frame: Uint8Array): Buffer {
  const writer = new FrameWriter()
  writer.add(frame)
  return Buffer.concat(writer.take())
}
