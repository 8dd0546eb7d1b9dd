// Withholds event streams from chosen clients of a `TestCluster`, like a proxy that buffers responses. All other calls
// of those clients keep working.
import { once } from 'node:events'
import type { Test } from 'tap'
import { ByteStream } from '../../../src/client/connections/byte-stream.ts'
import { Operations } from '../../../src/client/calls/operations.ts'
import type { LockClient } from '../../../src/client/index.ts'

const probe = 'event-blocker/probe'

/** Returns a function that blocks the events of a client, and returns a function that lets them through again. */
export function eventBlocker(t: Test): (client: LockClient) => Promise<() => void> {
  /** Each promise resolves when the client's events are let through again. */
  const blocked = new WeakMap<Operations, Promise<unknown>>()
  const original = Reflect.get(Operations.prototype, 'events')
  // A client keeps its operations private, so a watch of the probe reveals them.
  const probes: ((operations: Operations) => void)[] = []
  Operations.prototype.events = async function (query, options) {
    if (query['lock'] === probe) probes.shift()?.(this)
    const stream = await original.call(this, query, options)
    const read = async (): Promise<Uint8Array | null> => {
      const chunk = await stream.read()
      await blocked.get(this)
      return chunk
    }
    return new ByteStream({ read, close: () => stream.close() })
  }
  t.teardown(() => (Operations.prototype.events = original))
  return async (client) => {
    const probing = new AbortController()
    const operations = await new Promise<Operations>((resolve) => {
      probes.push(resolve)
      void client.watch(probe, { signal: probing.signal }).next()
    })
    probing.abort()
    const blocking = new AbortController()
    blocked.set(operations, once(blocking.signal, 'abort'))
    return () => blocking.abort()
  }
}
