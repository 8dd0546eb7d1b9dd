// Tests subscriptions against nodes that the testing kit cannot simulate: release 0.1.0, and a restored cluster.
import t from 'tap'
import { ByteStream } from '../../../src/client/calls/byte-stream.ts'
import { HoldfastError } from '../../../src/client/shared/errors.ts'
import { Stopper } from '../../../src/client/shared/stop-signal.ts'
import { Subscription } from '../../../src/client/watching/subscription.ts'
import type { SubscriptionDeps } from '../../../src/client/watching/subscription.ts'
import type { WatchTarget } from '../../../src/client/shared/event-types.ts'

const notFound = new HoldfastError('not_found', '', { details: { status: 404 } })
const synced = (id: string): string => `id: ${id}\ndata: {"type":"synced"}\n\n`

/** Gives each attempt the next scripted response, without delays. Returns a log of the requests and events. */
async function follow(watched: WatchTarget, answers: (string | Error)[]): Promise<readonly string[]> {
  const story: string[] = []
  const signal = new Stopper()
  let polls = 0
  const parts: SubscriptionDeps = {
    environment: {
      random: () => 0,
      setTimer: (_delayMs, fire) => {
        const soon = setImmediate(fire)
        return { cancel: () => clearImmediate(soon) }
      },
    },
    operations: {
      events: async ({ after }) => {
        const answer = answers.shift()
        if (answer === undefined) signal.stop()
        else story.push(`after ${after ?? 'nothing'}`)
        if (typeof answer !== 'string') throw answer
        const chunks = [Buffer.from(answer)]
        return new ByteStream({ read: async () => chunks.pop() ?? null, close: () => {} })
      },
      lock: async (lock) => {
        const queue = ++polls < 5 ? [] : [{ sequence: 1, position: 1, session: null, owner: null, waitedMs: polls }]
        return { lock, holders: [], queue, queueLength: queue.length }
      },
    },
  }
  for await (const batch of new Subscription(parts, { watched, signal, onOutage: () => story.push('outage') }))
    story.push(batch.map(({ type }) => type).join())
  return story
}

t.test('nodes without events are polled for one lock, until they have been upgraded', async (t) => {
  t.same(await follow('x', [notFound, notFound, synced('c.1.0')]), [
    ...['after nothing', 'reset,synced', 'reset,waiting,synced'],
    ...['after nothing', 'after nothing', 'synced'],
  ])
  await t.rejects(follow({ prefix: 'x' }, [notFound]), { code: 'not_found' })
})

t.test('a watch survives an outage, reports it once, and starts over in a restored cluster', async (t) => {
  const down = new HoldfastError('unreachable', '')
  const restored = new HoldfastError('invalid_request', '', { details: { status: 400, field: 'after' } })
  t.same(await follow('x', [synced('c.7.0'), down, down, restored, synced('d.1.0')]), [
    ...['after nothing', 'synced', 'after c.7.0', 'outage', 'after c.7.0'],
    ...['after c.7.0', 'after nothing', 'synced'],
  ])
})
