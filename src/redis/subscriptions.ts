// SUBSCRIBE and its relatives. A client may subscribe to any channel, because libraries do so when they connect, but the
// only messages are Sentinel's announcements of a new leader.
import { Aggregate, ErrorReply } from './protocol/reply.ts'
import type { Reply } from './protocol/reply.ts'

/** The clients of a node that have a subscription. */
export type Subscribers = Set<Subscriptions>

export interface Subscriber {
  identity(): string | null
  push(messages: readonly Reply[]): void
}

type Kind = 'subscribe' | 'psubscribe'

const channel = '+switch-master'
const subscriptionsMax = 64
const nameBytesMax = 256

/** The subscriptions of one client. */
export class Subscriptions {
  readonly #subscribers: Subscribers
  readonly #client: Subscriber
  readonly #names: Readonly<Record<Kind, Set<string>>> = { subscribe: new Set(), psubscribe: new Set() }

  constructor(subscribers: Subscribers, client: Subscriber) {
    this.#subscribers = subscribers
    this.#client = client
  }

  get identity(): string | null {
    return this.#client.identity()
  }

  get count(): number {
    return this.#names.subscribe.size + this.#names.psubscribe.size
  }

  /** Returns one confirmation for each name. Throws an ErrorReply. */
  add(kind: Kind, names: readonly string[]): readonly Aggregate[] {
    if (this.count + names.length > subscriptionsMax || names.some(({ length }) => length > nameBytesMax))
      throw new ErrorReply(`ERR a client can have ${subscriptionsMax} subscriptions of at most ${nameBytesMax} bytes`)
    this.#subscribers.add(this)
    return names.map((name) => {
      this.#names[kind].add(name)
      return push(kind, name, this.count)
    })
  }

  /** Without names, removes all subscriptions of the kind. */
  remove(kind: Kind, names: readonly string[]): readonly Aggregate[] {
    const removed = names.length > 0 ? names : [...this.#names[kind]]
    const confirmation = kind === 'subscribe' ? 'unsubscribe' : 'punsubscribe'
    if (removed.length === 0) return [push(confirmation, null, this.count)]
    return removed.map((name) => {
      this.#names[kind].delete(name)
      return push(confirmation, name, this.count)
    })
  }

  announce(message: string): void {
    if (this.#names.subscribe.has(channel)) this.#client.push([push('message', channel, message)])
    for (const pattern of ['*', channel])
      if (this.#names.psubscribe.has(pattern)) this.#client.push([push('pmessage', pattern, channel, message)])
  }

  close(): void {
    this.#subscribers.delete(this)
  }
}

function push(...items: Reply[]): Aggregate {
  return new Aggregate('push', items)
}
