// Tests what the call of a command leaves behind in the service: its places in the pools, its metrics and its log line.
import t from 'tap'
import type { Test } from 'tap'
import { noCredential } from '../../../src/access/access.ts'
import { assert } from '../../../src/base/assert.ts'
import type { Responder, Result } from '../../../src/service/core/responder.ts'
import * as operations from '../../../src/service/operations/index.ts'
import type { Operation } from '../../../src/service/operations/operation.ts'
import { Service } from '../../../src/service/service.ts'
import { createLog } from '../../../src/telemetry/log.ts'
import { startOneMember } from '../../support/http/one-member.ts'

const member = await startOneMember()
t.teardown(() => member[Symbol.asyncDispose]())

const caller = { credential: noCredential, address: null }
const held = { ttlMs: 600_000 }
const waiting = { waitMs: 60_000, ...held }

function start(t: Test) {
  const lines: unknown[][] = []
  const log = {
    ...createLog('n1', 'silent'),
    level: 'debug',
    debug: (...line: unknown[]) => void lines.push(line),
  } as const
  // A node that fails closed watches its waiting calls, as one with an access file does.
  const service = new Service(member.node, { log, failsClosed: true })
  t.teardown(() => service.close())
  const { reauthorizer } = service
  assert(reauthorizer !== null, 'the service watches its waiting calls')
  const watches = t.capture(reauthorizer, 'watchWait', reauthorizer.watchWait)
  const forgets = t.capture(reauthorizer, 'forget', reauthorizer.forget)

  /** Resolves when the call has its result or waits in a queue. */
  const begin = (operation: Operation, params: object, body: object) =>
    new Promise<{ readonly result: Promise<Result>; disconnect(): void }>((begun) => {
      let gone = (): void => {}
      const disconnect = (): void => gone()
      const result: Promise<Result> = new Promise((resolve, reject) => {
        const report = (): void => queueMicrotask(() => begun({ result, disconnect }))
        const responder: Responder = {
          isOpen: true,
          hasFailed: false,
          whenGone: (listener) => void (gone = listener),
          queued: report,
          respond: (response) => {
            resolve(response)
            report()
          },
          fail: reject,
          openStream: () => {
            throw new Error('no stream is expected')
          },
        }
        service.run(operation, caller, { params, query: {}, body }, responder)
      })
    })
  const call = async (operation: Operation, params: object, body: object) => {
    const { result } = await begin(operation, params, body)
    return Object(await result).body
  }
  const { calls, upkeep_calls, waiting_calls } = service.quotas.pools
  const inUse = () => ({
    calls: calls.total + upkeep_calls.total,
    waits: waiting_calls.total,
    watched: watches.calls.length - forgets.calls.length,
  })
  return { service, lines, watches, begin, call, inUse }
}

t.test('a waiter whose client disconnects leaves its pool, and is no longer watched', async (t) => {
  const { begin, call, inUse } = start(t)
  await call(operations.acquireLock, { lock: 'abandoned' }, held)
  const waiter = await begin(operations.acquireLock, { lock: 'abandoned' }, waiting)
  t.same(inUse(), { calls: 0, waits: 1, watched: 1 })
  waiter.disconnect()
  t.same(inUse(), { calls: 0, waits: 0, watched: 0 })
})

t.test('only an acquire that waits for its response counts as a waiting call', async (t) => {
  const { begin, call, inUse } = start(t)
  await call(operations.acquireLock, { lock: 'counted' }, held)
  const attempt = begin(operations.acquireLock, { lock: 'counted' }, { waitMs: 0, pollMs: 1000 })
  t.has(inUse(), { calls: 1, waits: 0 })
  await attempt
})

t.test('a waiter that the node rejects at once is never watched', async (t) => {
  const { begin, watches } = start(t)
  const { replica } = member.node
  assert(replica !== null, 'the node is ready')
  t.capture(replica, 'call', (request) => {
    request.respond({ kind: 'notDone', code: 'overloaded' })
    return () => {}
  })
  const { result } = await begin(operations.acquireLock, { lock: 'rejected' }, waiting)
  t.match(await result, { problem: { code: 'overloaded' } })
  t.same(watches.calls, [])
})

t.test('the time in the queue is a part of the latency', async (t) => {
  const { service, begin, call } = start(t)
  const { token } = await call(operations.acquireLock, { lock: 'timed' }, held)
  const waiter = await begin(operations.acquireLock, { lock: 'timed' }, waiting)
  await call(operations.releaseLock, { lock: 'timed' }, { token })
  await waiter.result
  const { inQueue, latency } = service.metrics.meter('acquire')
  t.ok(inQueue.sumS > 0 && inQueue.sumS < latency.sumS)
})

t.test('the debug log names the token of a grant, and the id of a new session', async (t) => {
  const { lines, call } = start(t)
  const { session } = await call(operations.openSession, {}, held)
  const { token } = await call(operations.acquireLock, { lock: 'logged' }, { session })
  t.strictSame(
    lines.map(([fields, message]) => [message, Object(fields).token, Object(fields).session]),
    [
      ['openSession: ok', undefined, session],
      ['acquireLock: ok', token, undefined],
    ],
  )
})
