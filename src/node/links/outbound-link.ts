// The outbound link to one peer, over which this node sends. Dials, performs the handshake, and redials whenever the
// link closes.
//
// When an established link closes, it is redialed immediately. If the connection is refused, or accepted by a process
// with a later epoch, the peer's previous process is dead. A timeout, or a connection to the same process, proves
// nothing (H34). A silent link is aborted (link-monitor.ts) and redialed after a short delay.
//
// A peer may have moved while this node was down, so its known addresses are tried in rotation, starting with the last
// one that worked. The handshake identifies the peer; the address never does (B92).
import { decodeFrame, encodeFrame } from '../../codec/frame.ts'
import type { LinkFrame, LinkRejection } from '../../codec/frame.ts'
import type { Handshake } from '../../codec/handshake.ts'
import { FormatError } from '../../codec/msgpack.ts'
import type { DiskId, NodeId, ProcessEpoch } from '../../base/ids.ts'
import type { Host, Timer } from '../host/host.ts'
import type { LinkMonitor, LinkMonitors } from './link-monitor.ts'
import type { Link, LinkClosed, Wire } from './wire.ts'

const redialMinMs = 50
const redialMaxMs = 1000
/** A link that stayed up this long is redialed without backoff. */
const stableMs = 500
/** How long a peer may be unreachable before a warning is logged. A restarting member is back sooner. */
const unreachableMs = 5000

/** Identifies one process of a peer, and the disk that it uses. */
export interface PeerInstance {
  readonly diskId: DiskId
  readonly epoch: ProcessEpoch
}

export function isSameInstance(a: PeerInstance, b: PeerInstance): boolean {
  return a.diskId === b.diskId && a.epoch === b.epoch
}

/** Whether `a` was started from the same disk as `b`, or from a copy of it, and has a higher epoch. */
export function isLaterProcess(a: PeerInstance, b: PeerInstance | null): boolean {
  return a.diskId === b?.diskId && a.epoch > b.epoch
}

export interface OutboundLinkDeps {
  readonly peer: NodeId
  readonly host: Host
  readonly wire: Wire
  readonly monitors: LinkMonitors
  /** The peer's known addresses, most likely first. */
  addresses(): readonly string[]
  /** Called when no address of the peer has been known for a while. */
  lacksAddress(): void
  handshake(): Handshake
  /** Calls `ready`, now or later, once this node can send its handshake. */
  whenIdentified(ready: () => void): void
  /** Validates the handshake of the other end. Returns why to reject it, or null. */
  validatePeer(handshake: Handshake): Pick<LinkRejection, 'reason' | 'detail'> | null
  /** Called when the link is ready for sending. `restarted` is true if the peer's process or disk has changed. */
  established(handshake: Handshake, restarted: boolean): void
  /** Called when the peer rejects this node. */
  rejected(rejection: LinkRejection): void
  /** Called when the peer's previous process is known to be dead. */
  gone(): void
  warn(message: string, detail: string): void
}

export class OutboundLink {
  readonly #deps: OutboundLinkDeps
  #link: Link | null = null
  #monitor: LinkMonitor | null = null
  #dialedAt = 0
  #dialedAddress = ''
  /** When the handshake completed, or null while the link is not established. */
  #establishedAt: number | null = null
  /** The process at the other end when the link was last established. */
  #instance: PeerInstance | null = null
  /** The redial timer. */
  #timer: Timer | null = null
  #failures = 0
  /** The address of the last successful handshake, and the number of dials since. */
  #lastAddress: string | null = null
  #dials = 0
  /** When the link was last up. */
  #lostAt: number
  /** Whether the peer was reported as unreachable. */
  #isReportedUnreachable = false
  #stopped = false

  constructor(deps: OutboundLinkDeps) {
    this.#deps = deps
    this.#lostAt = deps.host.now()
  }

  get isEstablished(): boolean {
    return this.#establishedAt !== null
  }

  /** The process that last responded at the peer's address, or null if none has. */
  get instance(): PeerInstance | null {
    return this.#instance
  }

  /** Sends a frame if the link is established. Otherwise the frame is lost, as on any network. */
  send(frame: Uint8Array): void {
    if (!this.isEstablished) return
    this.#link?.send(frame)
    this.#monitor?.sent()
  }

  /** Dials the next address of the rotation, unless one is given. */
  dial(chosenAddress?: string): void {
    if (this.#stopped) return
    const { peer, host, wire, monitors } = this.#deps
    this.#timer = null
    const addresses = this.#addresses()
    const address = chosenAddress ?? addresses[this.#dials++ % addresses.length]
    if (address === undefined) {
      this.#timer = host.setTimer(redialMaxMs, () => {
        this.dial()
        if (this.#addresses().length === 0) this.#deps.lacksAddress()
      })
      return
    }
    const link = wire.dial(
      { node: peer, address },
      {
        onOpen: () => {
          this.#deps.whenIdentified(() => {
            if (this.#link === link) link.send(encodeFrame({ kind: 'hello', to: peer, from: this.#deps.handshake() }))
          })
        },
        onFrame: (bytes) => {
          if (this.#link === link && !this.#stopped) this.#onFrame(link, address, bytes)
        },
        onClose: (closed) => {
          if (this.#link === link) this.#onClosed(closed, address === addresses[0])
        },
      },
    )
    this.#link = link
    this.#dialedAt = host.now()
    this.#dialedAddress = address
    this.#monitor = monitors.add(link)
  }

  /** Skips the backoff and redials immediately, because the peer has just started or has a new address. */
  redialNow(): void {
    this.#failures = 0
    if (this.#timer === null) return
    this.#timer.cancel()
    this.dial()
  }

  /**
   * Like `redialNow`, but also replaces a current link or dial, without waiting for its other end. A pending dial is
   * repeated at the same address, because the next one may be that of a copy of the peer (H94).
   */
  replace(): void {
    const link = this.#link
    if (link === null) return this.redialNow()
    const pendingAddress = this.isEstablished ? undefined : this.#dialedAddress
    this.#detach()
    link.close()
    this.#failures = 0
    this.dial(pendingAddress)
  }

  /** Closes the link, which is then redialed. */
  close(): void {
    this.#link?.close()
  }

  /** Closes the link if it leads to a process or disk other than `instance`. */
  closeUnlessTo(instance: PeerInstance): void {
    if (this.#instance !== null && !isSameInstance(this.#instance, instance)) this.close()
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
    this.close()
  }

  #addresses(): readonly string[] {
    return [...new Set([this.#lastAddress, ...this.#deps.addresses()])].filter((each) => each !== null)
  }

  #onFrame(link: Link, address: string, bytes: Uint8Array): void {
    const { peer, host } = this.#deps
    const frame = readFrame(host, link, bytes)
    if (frame === null) return
    if (frame.kind === 'keepalive') return
    if (frame.kind === 'rejected') {
      this.#deps.warn(`${peer} rejected this node: ${frame.reason}`, frame.detail)
      this.#deps.rejected(frame)
      link.close()
    } else if (frame.kind === 'welcome' && !this.isEstablished) {
      this.#onWelcome(link, address, frame.from)
    } else {
      dropLink(host, link, `an unexpected ${frame.kind} frame`)
    }
  }

  #onWelcome(link: Link, address: string, handshake: Handshake): void {
    const { peer, host } = this.#deps
    const rejection =
      handshake.node === peer
        ? this.#deps.validatePeer(handshake)
        : { reason: 'wrong_address', detail: `${link.remote} identified itself as ${handshake.node}` }
    if (rejection !== null) {
      this.#deps.warn(`this node rejected ${peer}: ${rejection.reason}`, rejection.detail)
      link.close()
      return
    }
    this.#monitor?.established()
    this.#establishedAt = host.now()
    const restarted = this.#instance !== null && !isSameInstance(this.#instance, handshake)
    this.#instance = handshake
    this.#lastAddress = address
    this.#dials = 0
    if (this.#isReportedUnreachable) host.report({ level: 'info', message: `${peer} can be reached now` })
    this.#isReportedUnreachable = false
    this.#deps.established(handshake, restarted)
  }

  /** Forgets the current link, whose further frames and whose close are then ignored. */
  #detach(): void {
    if (this.isEstablished) this.#lostAt = this.#deps.host.now()
    this.#link = null
    this.#establishedAt = null
    this.#monitor?.stop()
    this.#monitor = null
  }

  /** `wasLastAddress` is true if the link went to the address of the peer's last known process. */
  #onClosed(closed: LinkClosed, wasLastAddress: boolean): void {
    const { peer, host } = this.#deps
    const establishedAt = this.#establishedAt
    if (establishedAt === null) this.#reportUnreachable(closed)
    this.#detach()
    if (this.#stopped) return
    if (closed.why === 'refused' && wasLastAddress) this.#deps.gone()
    if (closed.why === 'garbage') this.#deps.warn(`${peer} sent invalid data`, closed.detail)
    if (establishedAt !== null) {
      host.report({ level: 'info', message: `link to ${peer} closed`, details: { why: closed.why } })
      // Back off after a short-lived link, or two processes with the same id would displace each other's links in a
      // tight loop.
      if (host.now() - establishedAt >= stableMs) {
        this.#failures = 0
        // A network outage silences all links at once. A short jittered delay spreads the redials, and costs little
        // after seconds of silence.
        if (closed.why !== 'silent') return this.dial()
      }
    }
    // The backoff is measured from the start of the last dial. After a dial that took seconds to time out, the network
    // may already have recovered.
    const backoffMs = Math.min(redialMaxMs, redialMinMs * 2 ** Math.min(this.#failures++, 10))
    const pauseMs = Math.max(redialMinMs, backoffMs - (host.now() - this.#dialedAt))
    this.#timer = host.setTimer(pauseMs * (0.5 + host.random() / 2), () => this.dial())
  }

  /**
   * Logs once that the peer is unreachable, so that operators can diagnose a wrong address, a firewall or a DNS
   * failure.
   */
  #reportUnreachable({ why, detail }: LinkClosed): void {
    const { peer, host } = this.#deps
    if (this.#link === null || this.#isReportedUnreachable || this.#stopped || why === 'local') return
    if (host.now() - this.#lostAt < unreachableMs) return
    this.#isReportedUnreachable = true
    reportLink(host, this.#link, `${peer} cannot be reached`, detail)
  }
}

/** Decodes a frame. If it is malformed, drops the link and returns null. */
export function readFrame(host: Host, link: Link, bytes: Uint8Array): LinkFrame | null {
  try {
    return decodeFrame(bytes)
  } catch (error) {
    if (!(error instanceof FormatError)) throw error
    dropLink(host, link, error.message)
    return null
  }
}

export function dropLink(host: Host, link: Link, why: string): void {
  reportLink(host, link, 'dropped a link with invalid data', why)
  link.close()
}

export function reportLink(host: Host, link: Link, message: string, detail: string): void {
  host.report({ level: 'warn', message, details: { remote: link.remote, detail } })
}
