// The network between the nodes of the liveness simulation. Each direction between two nodes has a latency and a
// bandwidth, and can be cut. As with TCP, frames arrive in order, and nothing arrives after a frame that was lost.
import type { NodeId } from '../../../../src/base/ids.ts'
import type { Link, LinkClosed, LinkHandlers, Wire } from '../../../../src/node/links/wire.ts'
import type { MemberProcess } from '../../../../src/testing/member-process.ts'
import type { Time } from '../../../../src/testing/time.ts'
import { precondition } from '../../../support/harness-error.ts'

/** One direction between two nodes. */
export class Path {
  /** The latency without any fault. */
  distanceMs = 0
  /** The latency that a fault raises it to. */
  delayMs = 0
  bytesPerSecond = Infinity
  isCut = false
  /** A firewall drops the connections that are dialed in this direction. */
  blocksDials = false
  readonly #time: Time
  #freeAt = 0
  #lastArrival = -1

  constructor(time: Time) {
    this.#time = time
  }

  carry(bytes: number, arrive: () => void): void {
    const now = this.#time.now()
    this.#freeAt = Math.max(this.#freeAt, now) + (1000 * bytes) / this.bytesPerSecond
    const arrival = this.#freeAt + Math.max(this.distanceMs, this.delayMs)
    if (arrival === now && this.#lastArrival < now) return arrive()
    this.#lastArrival = Math.max(this.#lastArrival, Math.ceil(arrival), now + 1)
    this.#time.setTimer(this.#lastArrival - now, arrive)
  }
}

export class PeerNetwork {
  readonly #time: Time
  readonly #paths = new Map<string, Path>()
  readonly #listeners = new Map<NodeId, { process: MemberProcess; accept: (link: Link) => LinkHandlers }>()
  readonly #ends: LinkEnd[] = []

  constructor(time: Time) {
    this.#time = time
  }

  path(from: NodeId, to: NodeId): Path {
    return this.#paths.getOrInsertComputed(`${from} ${to}`, () => new Path(this.#time))
  }

  wireOf(process: MemberProcess): Wire {
    return {
      listen: (accept) => void this.#listeners.set(process.id, { process, accept }),
      dial: ({ node }, handlers) => {
        precondition(node !== null, 'no node joins this cluster')
        return this.#dial(process, node, handlers)
      },
      flush: () => {},
    }
  }

  processEnded(process: MemberProcess): void {
    this.#listeners.delete(process.id)
    for (const end of this.#ends) if (end.process === process) end.close()
  }

  #dial(process: MemberProcess, to: NodeId, handlers: LinkHandlers): Link {
    const out = this.path(process.id, to)
    const back = this.path(to, process.id)
    const near = new LinkEnd(process, to, { sends: out, dialed: out })
    near.handlers = handlers
    this.#ends.push(near)
    if (out.isCut || out.blocksDials || back.isCut) return near
    out.carry(0, () => {
      const listener = this.#listeners.get(to)
      if (listener === undefined) return back.carry(0, () => near.abort({ why: 'refused', detail: 'refused' }))
      const far = new LinkEnd(listener.process, process.id, { sends: back, dialed: out })
      this.#ends.push(far)
      near.other = far
      far.other = near
      listener.process.enqueue(() => (far.handlers = listener.accept(far)))
      far.transmit(0, () => handlers.onOpen())
    })
    return near
  }
}

interface LinkPaths {
  readonly sends: Path
  readonly dialed: Path
}

class LinkEnd implements Link {
  readonly process: MemberProcess
  readonly remote: NodeId
  readonly queuedBytes = 0
  receivedBytes = 0
  handlers: LinkHandlers | null = null
  other: LinkEnd | null = null
  readonly #paths: LinkPaths
  #isClosed = false
  #hasLostData = false

  constructor(process: MemberProcess, remote: NodeId, paths: LinkPaths) {
    this.process = process
    this.remote = remote
    this.#paths = paths
  }

  send(frame: Uint8Array): void {
    if (this.#isClosed) return
    const copy = new Uint8Array(frame)
    this.transmit(copy.length, (other) => other.handlers?.onFrame(copy))
  }

  close(): void {
    this.abort({ why: 'local', detail: 'closed' })
  }

  abort(reason: LinkClosed): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.process.enqueue(() => this.handlers?.onClose(reason))
    this.transmit(0, (other) => other.abort({ why: 'closed', detail: 'closed' }))
  }

  transmit(bytes: number, deliver: (other: LinkEnd) => void): void {
    const { other } = this
    this.#hasLostData ||= this.#paths.sends.isCut || this.#paths.dialed.blocksDials
    if (other === null || this.#hasLostData) return
    this.#paths.sends.carry(bytes, () =>
      other.process.enqueue(() => {
        other.receivedBytes += bytes
        if (!other.#isClosed) deliver(other)
      }),
    )
  }
}
