// Tests the stream reader against nodes that the testing kit cannot simulate: a missing route, a restored cluster, and events
// that arrive in separate chunks.
import t from 'tap'
import { ByteStream } from '../../../../src/client/connections/byte-stream.ts'
import { HoldfastError } from '../../../../src/client/types/errors.ts'
import { Stopper } from '../../../../src/client/runtime/stop-signal.ts'
import { StreamReader } from '../../../../src/client/calls/stream-reader.ts'
import type { StreamReaderDeps } from '../../../../src/client/calls/stream-reader.ts'
import { firstHolders } from '../../../../src/client/recipes/first-holders.ts'
import type { WatchTarget } from '../../../../src/client/types/events.ts'

const notFound = new HoldfastError('not_found', '', { details: { status: 404 } })
const synced = (id: string): string => `id: ${id}\ndata: {"type":"synced"}\n\n`

/** Gives each attempt the next scripted response, without delays. Returns a log of the requests and events. */
async function follow(watched: WatchTarget, answers: (string | Error)[]): Promise<readonly string[]> {
  const story: string[] = []
  const signal = new Stopper()
  const parts: StreamReaderDeps = {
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
      lock: () => Promise.reject(new Error('no read is needed')),
    },
  }
  for await (const batch of new StreamReader(parts, { watched, signal, onOutage: () => story.push('outage') }))
    story.push(batch.map(({ type }) => type).join())
  return story
}

t.test('a watch fails if its route is not found, as behind a gateway that changes paths', async (t) => {
  await t.rejects(follow('x', [notFound]), { code: 'not_found' })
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

t.test('C28 a watch resumes after the last event of a chunk', async (t) => {
  t.same(await follow('x', [synced('c.7.0') + synced('c.8.0'), synced('c.9.0')]), [
    ...['after nothing', 'synced,synced'],
    ...['after c.8.0', 'synced'],
  ])
})

const holderOf = (token: number) =>
  ({
    session: null,
    owner: null,
    mode: 'exclusive',
    token,
    sequence: token,
    heldMs: 0,
    expiresInMs: 1,
    metadata: null,
  }) as const
const eventOf = (type: string, token: number, rest: object): string =>
  `data: ${JSON.stringify({ type, lock: 'x', holder: holderOf(token), ...rest })}\n\n`
const released = eventOf('released', 1, { queueLength: 1, endedBy: 'released' })
const granted = eventOf('granted', 2, { queueLength: 0 })

/** Returns the tokens that are reported for a lock with one waiter, until that waiter holds it. */
async function holdersIn(
  later: readonly string[],
  lock: StreamReaderDeps['operations']['lock'],
  signal = new Stopper(),
) {
  const chunks = [eventOf('held', 1, { queueLength: 1 }) + synced('c.1.0'), ...later].map((text) => Buffer.from(text))
  const events = async () => new ByteStream({ read: async () => chunks.shift() ?? null, close: () => {} })
  const environment = { random: () => 0, setTimer: () => ({ cancel: () => {} }) }
  const reader = new StreamReader({ environment, operations: { events, lock } }, { watched: 'x', signal })
  const tokens: (number | null)[] = []
  for await (const { holder } of firstHolders(reader)) {
    tokens.push(holder?.token ?? null)
    if (holder?.token === 2) break
  }
  return tokens
}

const lockWith =
  (...tokens: number[]) =>
  async (lock: string) => ({ lock, holders: tokens.map(holderOf), queue: [], queueLength: 0 })

t.test('a handover shows no vacancy, and costs a read only if its events arrive separately', async (t) => {
  t.same(await holdersIn([released + granted], () => Promise.reject(new Error('no read is needed'))), [1, 2])
  t.same(await holdersIn([released, granted], lockWith(2)), [1, 2])
})

t.test('a vacancy with waiters is reported if the lock stays free, or if the cluster cannot tell', async (t) => {
  t.same(await holdersIn([released, granted], lockWith()), [1, null, 2])
  t.same(await holdersIn([released, granted], () => Promise.reject(new HoldfastError('no_leader', ''))), [1, null, 2])
})

t.test('a watch that is stopped during that read reports no vacancy', async (t) => {
  const signal = new Stopper()
  const stopDuringRead = () => (signal.stop(), Promise.reject(new HoldfastError('aborted', '')))
  t.same(await holdersIn([released, granted], stopDuringRead, signal), [1])
})
