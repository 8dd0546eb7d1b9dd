// A Wire whose other end is the test. The test opens links, delivers data, closes links with a reason, and inspects the
// frames that were sent.
import { decodeFrame, encodeFrame } from '../../../src/codec/frame.ts'
import type { LinkFrame } from '../../../src/codec/frame.ts'
import { asNodeId } from '../../../src/base/ids.ts'
import type { NodeId } from '../../../src/base/ids.ts'
import type { Destination, Link, LinkClosed, LinkHandlers, Wire } from '../../../src/node/links/wire.ts'

export class FakeLink implements Link {
  readonly remote = 'somewhere'
  readonly queuedBytes = 0
  receivedBytes = 0
  sourceIp?: string
  readonly sent: LinkFrame[] = []
  isClosed = false
  aborted: LinkClosed['why'] | null = null
  checkCertificate?: (member: NodeId) => string | null
  #handlers: LinkHandlers | null = null

  attach(handlers: LinkHandlers): void {
    this.#handlers = handlers
  }

  send(bytes: Uint8Array): void {
    if (!this.isClosed) this.sent.push(decodeFrame(bytes))
  }

  /**
   * The node closes the link. As the interface demands, `onClose` follows later, when the test calls `closed('local')`.
   */
  close(): void {
    this.isClosed = true
  }

  /** The node aborts the link. `onClose` follows later, when the test calls `closed` with this reason. */
  abort(reason: LinkClosed): void {
    this.isClosed = true
    this.aborted ??= reason.why
  }

  open(): void {
    this.#handlers?.onOpen()
  }

  frame(frame: LinkFrame): void {
    this.bytes(encodeFrame(frame))
  }

  bytes(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length
    this.#handlers?.onFrame(bytes)
  }

  closed(why: LinkClosed['why']): void {
    this.isClosed = true
    this.#handlers?.onClose({ why, detail: 'the test closed it' })
  }

  get kinds(): string[] {
    return this.sent.map(({ kind }) => kind)
  }
}

/** Peer addresses as flags give them: n1 has port 7201. */
export function addressesOf(members: readonly string[]): ReadonlyMap<NodeId, string> {
  return new Map(members.map((id) => [asNodeId(id), `127.0.0.1:720${id.slice(1)}`]))
}

export class FakeWire implements Wire {
  /** Links that the node dialed, by peer, the newest last. */
  readonly dialed = new Map<NodeId, FakeLink[]>()
  /** All addresses that were dialed, in order. */
  readonly addresses: string[] = []
  #accept: ((link: Link) => LinkHandlers) | null = null

  listen(accept: (link: Link) => LinkHandlers): void {
    this.#accept = accept
  }

  dial({ node, address }: Destination, handlers: LinkHandlers): Link {
    const peer = node ?? asNodeId(address)
    this.addresses.push(address)
    const link = new FakeLink()
    link.attach(handlers)
    this.dialed.set(peer, [...(this.dialed.get(peer) ?? []), link])
    return link
  }

  flush(): void {}

  /** The newest link that the node dialed to `peer`. */
  newest(peer: NodeId): FakeLink {
    const link = this.dialed.get(peer)?.at(-1)
    if (link === undefined) throw new Error(`${peer} was never dialled`)
    return link
  }

  /** Simulates an inbound connection to the node. */
  connectInbound(): FakeLink {
    const link = new FakeLink()
    const handlers = this.#accept?.(link)
    if (handlers === undefined) throw new Error('nobody listens')
    link.attach(handlers)
    return link
  }
}
