// A call that listens to events, until its stream has begun. It begins as a linearizable read. So the state that it gets
// is the present one, and this node has applied whatever another has told the listener: a cursor that is still ahead
// then was given out by nobody (H61).
import { listenersMax } from '../../node/events/feed.ts'
import type { EventFeed, Outlet } from '../../node/events/feed.ts'
import type { Interest } from '../../node/events/reader.ts'
import { listenWithPass } from '../access/listening.ts'
import type { Pass } from '../access/pass.ts'
import type { Backend } from '../../service/backend.ts'
import { NotReady, whyNotReady } from '../problem.ts'
import type { ProblemDetails } from '../problem.ts'
import { beginRead } from '../read.ts'
import type { Reply, ReplyStream } from '../reply.ts'
import { encodePage } from './encoding.ts'
import { cursorIn } from './event-id.ts'

export interface Listening extends Omit<Interest, 'after'> {
  readonly pass: Pass
  /** The id of the last event that the listener has; empty if none. */
  readonly lastId: string
  /** Where the request has it. */
  readonly field: string
}

/** Throws InvalidRequest or NotReady. */
export function beginListening(backend: Backend, reply: Reply, { pass, lastId, field, ...wanted }: Listening): void {
  const { feed, cluster } = sourceOfEvents(backend)
  const after = lastId === '' ? null : cursorIn(lastId, { cluster, field })
  const answer = (): void => {
    const outlet = outletTo(reply.stream(backend), cluster)
    reply.whenGone(listenWithPass(backend.gate, pass, { feed, interest: { ...wanted, after }, outlet }))
  }
  beginRead(backend, reply, {
    meter: backend.metrics.meter('events'),
    stale: false,
    view: () => {
      if (after !== null && !feed.isPossible(after))
        return { problem: { code: 'invalid_request', field, detail: `${field}: there has been no such event` } }
      return feed.listeners < listenersMax ? { answer } : { problem: tooMany }
    },
  })
}

const tooMany: ProblemDetails = { code: 'overloaded', detail: `this node has ${listenersMax} listeners: ask another` }

/** Throws NotReady. */
export function sourceOfEvents(backend: Backend): { readonly feed: EventFeed; readonly cluster: string } {
  const { replica, founding } = backend.node
  if (replica === null || founding === null) throw new NotReady(whyNotReady(backend))
  return { feed: replica.events, cluster: founding.clusterId }
}

function outletTo(stream: ReplyStream, cluster: string): Outlet {
  return {
    get isFull() {
      return stream.isFull
    },
    whenDrained: (drained) => stream.whenDrained(drained),
    send: (page) => stream.write(encodePage(page, stream.framing, cluster)),
    end: () => stream.end(),
  }
}
