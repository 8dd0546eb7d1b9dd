// The state of the network during a schedule: the directions that are cut, a flapping link, and the partitions and
// late messages so far.
import type { NodeId } from '../../../../src/base/ids.ts'
import type { HeldFrame } from '../machines/link.ts'
import type { Partition } from './history.ts'
import type { Recorder } from './recorder.ts'
import type { Shape } from './schedule.ts'
import type { Direction, Layout } from './shapes.ts'

interface CurrentPartition {
  readonly shape: Shape
  readonly layout: Layout
  readonly from: number
}

/** A message that a cut has held, and that was delivered after the healing. */
export interface LateMessage {
  readonly sentAt: number
  readonly deliveredAt: number
  readonly hasReceiverRestarted: boolean
}

export class Network {
  readonly lateMessages: LateMessage[] = []
  readonly #recorder: Recorder
  #cuts: readonly Direction[] = []
  #current: CurrentPartition | null = null
  readonly #ended: Partition[] = []

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  /** All partitions so far, including the current one. */
  get partitions(): readonly Partition[] {
    if (this.#current === null) return this.#ended
    const { shape, layout, from } = this.#current
    return [...this.#ended, { shape, majority: layout.majority, from, until: this.#recorder.now }]
  }

  /** The nodes that have a quorum in the current clean split. It is empty if there is no such split. */
  get majority(): readonly NodeId[] {
    return this.#current?.layout.majority ?? []
  }

  get isPartitioned(): boolean {
    return this.#current !== null
  }

  get isWhole(): boolean {
    return this.#current === null && this.#cuts.length === 0
  }

  /** Replaces all cuts with those of a partition. */
  partition(shape: Shape, layout: Layout): void {
    this.#endPartition()
    this.#current = { shape, layout, from: this.#recorder.now }
    this.#setCuts(layout.cuts)
  }

  /** Adds cuts. The network then no longer has the shape of the current partition, so that ends in the history. */
  cut(directions: readonly Direction[]): void {
    this.#endPartition()
    this.#setCuts([...this.#cuts, ...without(directions, this.#cuts)])
  }

  heal(): void {
    this.#endPartition()
    this.#setCuts([])
  }

  /** Resets the connections that are cut, so that they deliver nothing when they heal. */
  resetCutLinks(): void {
    for (const [from, to] of this.#cuts) this.#recorder.reset(from, to)
  }

  /** Returns the messages that were delivered. */
  deliverHeld(): readonly HeldFrame[] {
    const frames = this.#recorder.deliverHeld()
    for (const { sentAt, receiver } of frames)
      this.lateMessages.push({ sentAt, deliveredAt: this.#recorder.now, hasReceiverRestarted: !receiver.process.alive })
    return frames
  }

  /** Takes a flapping link down or up, if that is due. */
  flap(): void {
    if (this.#current?.layout.flapMs === undefined) return
    const changes = Math.floor((this.#recorder.now - this.#current.from) / this.#current.layout.flapMs)
    this.#setCuts(changes % 2 === 0 ? this.#current.layout.cuts : [])
  }

  #endPartition(): void {
    if (this.#current !== null) this.#ended.push(...this.partitions.slice(-1))
    this.#current = null
  }

  /** The new cuts come first, so that no waiting message slips through between two partitions. */
  #setCuts(cuts: readonly Direction[]): void {
    for (const [from, to] of without(cuts, this.#cuts)) this.#recorder.cut(from, to)
    for (const [from, to] of without(this.#cuts, cuts)) this.#recorder.heal(from, to)
    this.#cuts = cuts
  }
}

function without(directions: readonly Direction[], excluded: readonly Direction[]): readonly Direction[] {
  return directions.filter(([from, to]) => !excluded.some((other) => other[0] === from && other[1] === to))
}
