// Sends notices to clients that have no multiplexed connection: the hints of renewal-hints.ts, changes of the leader, and
// heartbeats. Notices are only advice, so they have no cursor and are never replayed.
//
// A stream stays open while the node knows no leader. Otherwise every client would make a TLS handshake during an election.
import type { NodeId } from '../../base/ids.ts'
import type { Host } from '../host/host.ts'
import { Pacer } from '../host/pacer.ts'
import type { Pace } from '../host/pacer.ts'
import type { HintedConnection, RenewalHints } from './renewal-hints.ts'

const heartbeatMs = 3000
/** Locks take priority, but a notice is only useful early, so notices get more of the time than events (feed.ts). */
const noticePace: Pace = { share: 0.25, sliceMs: 1, stepsMax: Infinity, burstMs: 20, debtMaxMs: 5 }

export type ClientNotice =
  | { readonly type: 'leader'; readonly leader: NodeId | null }
  | { readonly type: 'renew'; readonly json: string }
  | { readonly type: 'heartbeat' }

export interface NoticeSubscriber {
  /** Null for an anonymous caller. */
  readonly identity: string | null
  send(notices: readonly ClientNotice[]): void
  /** Called when the node stops. Nothing is sent afterwards. */
  stopped(): void
}

export interface NoticeFeedDeps {
  readonly host: Host
  readonly hints: Pick<RenewalHints, 'connections'>
  readonly fitness: { readonly canStreamEvents: boolean }
  leader(): NodeId | null
}

interface Stream extends HintedConnection {
  readonly subscriber: NoticeSubscriber
  readonly unsent: ClientNotice[]
  sentLeader: NodeId | null
}

export class NoticeFeed {
  readonly #deps: NoticeFeedDeps
  readonly #streams = new Set<Stream>()
  /** The streams that wait for a write, oldest first. All that accumulates meanwhile goes into that one write. */
  readonly #due = new Set<Stream>()
  readonly #pacer: Pacer
  /** The leader as of the last turn. */
  #leader: NodeId | null = null
  #heartbeatAt = 0
  #isStopped = false

  constructor(deps: NoticeFeedDeps) {
    this.#deps = deps
    this.#pacer = new Pacer(deps.host, noticePace)
  }

  get streams(): number {
    return this.#streams.size
  }

  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Sends the leader at once, and returns a function that unsubscribes. The feed must not be stopped. */
  subscribe(subscriber: NoticeSubscriber): () => void {
    const { host, hints } = this.#deps
    if (this.#streams.size === 0) {
      this.#leader = this.#currentLeader()
      this.#heartbeatAt = host.now() + heartbeatMs
    }
    const stream: Stream = {
      subscriber,
      identity: subscriber.identity,
      unsent: [],
      sentLeader: this.#leader,
      sendHint: (json) => {
        stream.unsent.push({ type: 'renew', json })
        this.#wake(stream)
      },
    }
    this.#streams.add(stream)
    hints.connections.add(stream)
    subscriber.send([{ type: 'leader', leader: this.#leader }])
    return () => this.#remove(stream)
  }

  /** A node takes at least four turns a second, so heartbeats need no timer. */
  turn(now: number): void {
    if (this.#streams.size === 0) return
    const leader = this.#currentLeader()
    if (leader === this.#leader && now < this.#heartbeatAt) return
    this.#leader = leader
    this.#heartbeatAt = now + heartbeatMs
    for (const stream of this.#streams) this.#wake(stream)
  }

  stop(): void {
    this.#isStopped = true
    for (const stream of this.#streams) {
      this.#remove(stream)
      stream.subscriber.stopped()
    }
  }

  /** A node that does not keep up with its leader would send its hints late, so it names no leader. */
  #currentLeader(): NodeId | null {
    return this.#deps.fitness.canStreamEvents ? this.#deps.leader() : null
  }

  #wake(stream: Stream): void {
    this.#due.add(stream)
    this.#pacer.add(this.#serveNext)
  }

  /** Writes to one stream. Returns whether more are due. */
  readonly #serveNext = (): boolean => {
    const [stream] = this.#due
    if (stream === undefined) return false
    this.#due.delete(stream)
    const notices = stream.unsent.splice(0)
    if (stream.sentLeader !== this.#leader) notices.unshift({ type: 'leader', leader: this.#leader })
    stream.sentLeader = this.#leader
    stream.subscriber.send(notices.length > 0 ? notices : [{ type: 'heartbeat' }])
    return this.#due.size > 0
  }

  #remove(stream: Stream): void {
    this.#streams.delete(stream)
    this.#due.delete(stream)
    this.#deps.hints.connections.delete(stream)
  }
}
