// One budget for the bytes that wait for clients to read them, on all connections of all transports. Beyond it, the node
// closes connections, so a stalled reader can neither exhaust its memory nor make other readers wait.
//
// The node cannot tell a stalled reader from a slow one at once, because the kernel reports progress only after a third
// of its buffer was sent. So the oldest readers keep half of the budget until they have clearly stalled, and a flood of
// newer ones cannot displace them. Of the others, those that have held the most bytes for the longest time go first,
// which spares a response that was just begun, and a connection with only a few renewals pending.
import type { Duplex } from 'node:stream'
import type { Log } from '../../telemetry/log.ts'
import type { Metrics } from '../../telemetry/metrics.ts'

/** Without progress for this long, a reader loses the protection of its age. */
const stalledAfterMs = 30_000
/** Freeing more than is needed makes the search rare, even if thousands of connections have little pending. */
const shareKept = 7 / 8
const warnEveryMs = 60_000

/** As much as the lock table may use, so that any one response fits, and at least a few dozen full pages. */
export function unsentBytesMaxFor(tableBytes: number): number {
  return Math.max(32 * 1024 * 1024, tableBytes)
}

/** A large response, or all responses of a long-lived connection. */
interface Backlog {
  readonly connection: Pick<Duplex, 'destroy'>
  readonly since: number
  progressAt: number
  bytes: number
}

/** A response that stays in memory as a whole until its last byte is sent. */
export interface HeldResponse {
  /** Reports that the client has read a part of it. */
  progressed(): void
  release(): void
}

export class UnsentBytes {
  readonly #max: number
  readonly #log: Pick<Log, 'warn'>
  readonly #now: () => number
  readonly #backlogs = new Set<Backlog>()
  #total = 0
  #closed = 0
  #warnedAt = -Infinity

  constructor(max: number, log: Pick<Log, 'warn'>, now: () => number = () => performance.now()) {
    this.#max = max
    this.#log = log
    this.#now = now
  }

  get total(): number {
    return this.#total
  }

  addMetrics(metrics: Metrics): void {
    metrics.gauge('unsent_bytes', 'Bytes of large responses that clients have not read yet.', () => this.#total)
    metrics.counter(
      'unread_connections_closed_total',
      'Connections that were closed because the unsent bytes of all responses reached their limit.',
      () => this.#closed,
    )
  }

  /** Counts a response until it is released. Even one that exceeds the whole budget is begun. */
  hold(connection: Pick<Duplex, 'destroy'>, bytes: number): HeldResponse {
    const backlog = this.#createBacklog(connection)
    this.#resize(backlog, bytes)
    return {
      progressed: () => void (backlog.progressAt = this.#now()),
      release: () => this.#resize(backlog, 0),
    }
  }

  /**
   * Counts the write buffer of a socket from the time that it is full until it has drained. Call the returned function
   * after each write.
   */
  follow(socket: Duplex): () => void {
    const backlog = this.#createBacklog(socket)
    const release = (): void => this.#resize(backlog, 0)
    socket.on('drain', release).on('close', release)
    return () => {
      if (socket.writableNeedDrain) this.#resize(backlog, socket.writableLength)
    }
  }

  #createBacklog(connection: Backlog['connection']): Backlog {
    const now = this.#now()
    return { connection, since: now, progressAt: now, bytes: 0 }
  }

  #resize(backlog: Backlog, bytes: number): void {
    const growth = bytes - backlog.bytes
    if (backlog.bytes === 0) backlog.progressAt = this.#now()
    backlog.bytes = bytes
    this.#total += growth
    if (bytes === 0) this.#backlogs.delete(backlog)
    else this.#backlogs.add(backlog)
    // A new backlog has had no time to be read. One that keeps growing must not escape.
    if (growth > 0 && this.#total > this.#max) this.#makeRoom(growth === bytes ? backlog : null)
  }

  #makeRoom(spared: Backlog | null): void {
    const now = this.#now()
    for (const backlog of this.#closingOrder(now, spared)) {
      if (this.#total <= this.#max * shareKept) return
      this.#resize(backlog, 0)
      backlog.connection.destroy()
      this.#closed++
      this.#warn(now)
    }
  }

  /** Omits the protected backlogs. */
  #closingOrder(now: number, spared: Backlog | null): readonly Backlog[] {
    const candidates: Backlog[] = []
    let protectedBytes = 0
    for (const backlog of [...this.#backlogs].sort((a, b) => a.since - b.since)) {
      if (backlog === spared) continue
      const isLive = now - backlog.progressAt < stalledAfterMs
      // The oldest may need more than half, or the largest responses would never be protected.
      const fits = protectedBytes + backlog.bytes <= (protectedBytes === 0 ? this.#max : this.#max / 2)
      if (isLive && fits) protectedBytes += backlog.bytes
      else candidates.push(backlog)
    }
    const cost = ({ bytes, progressAt }: Backlog): number => bytes * (now - progressAt)
    return candidates.sort((a, b) => cost(b) - cost(a))
  }

  #warn(now: number): void {
    if (now - this.#warnedAt < warnEveryMs) return
    this.#warnedAt = now
    this.#log.warn(
      { max: this.#max, closed: this.#closed },
      'closing connections whose clients do not read their responses, because the unsent bytes have reached their limit',
    )
  }
}
