// Notifies clients on multiplexed connections and notice streams that a lock was revoked or broken, so that its holder
// renews at once and finds out, instead of up to a third of its TTL later. Hints are best effort: safety never depends on
// them.
//
// A node does not know which connection belongs to a holder, so a hint goes to all connections of the holder's
// identity. That is affordable because only operators cause hints, and because the pause between two rounds grows with
// the number of connections.
import type { RawEvent } from '../../lockfsm/state/event.ts'
import type { Host } from '../host/host.ts'

export interface HintedConnection {
  /** Null for an anonymous caller. */
  readonly identity: string | null
  /** All connections of an identity get the same JSON text. */
  sendHint(json: string): void
}

interface Hint {
  readonly tokens: number[]
  readonly sessions: Set<string>
}

/** Maximum tokens and sessions per hint. Further holders find out at their regular renewals. */
const hintSizeMax = 1000
const pauseMinMs = 50
const connectionsPerMs = 10

export class RenewalHints {
  readonly connections = new Set<HintedConnection>()
  /** Unsent hints, keyed by the holder's identity. */
  readonly #pending = new Map<string | null, Hint>()
  readonly #host: Host
  #isScheduled = false

  constructor(host: Host) {
    this.#host = host
  }

  /** Collects hints from the events of one entry. They are sent later, outside the node's turn. */
  collect(events: readonly RawEvent[]): void {
    if (this.connections.size === 0) return
    for (const { type, token, session, options } of events) {
      if ((type !== 'revoked' && type !== 'broken') || token === null) continue
      const hint = this.#pending.getOrInsertComputed(options.identity, () => ({ tokens: [], sessions: new Set() }))
      if (hint.tokens.length + hint.sessions.size >= hintSizeMax) continue
      if (session === null) hint.tokens.push(token)
      else hint.sessions.add(session)
      this.#sendAfter(0)
    }
  }

  #sendAfter(delayMs: number): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#host.setTimer(delayMs, () => this.#send())
  }

  #send(): void {
    this.#isScheduled = false
    if (this.#pending.size === 0) return
    const texts = new Map<string | null, string>()
    for (const [identity, { tokens, sessions }] of this.#pending)
      texts.set(identity, JSON.stringify({ tokens, sessions: [...sessions] }))
    this.#pending.clear()
    for (const connection of this.connections) {
      const json = texts.get(connection.identity)
      if (json !== undefined) connection.sendHint(json)
    }
    this.#sendAfter(Math.max(pauseMinMs, this.connections.size / connectionsPerMs))
  }
}
