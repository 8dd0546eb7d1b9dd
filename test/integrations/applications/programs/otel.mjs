// Tests `holdfast/otel` with the OpenTelemetry SDK and a real client. Spans and metrics stay in memory.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { context, metrics, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { LockClient } from 'holdfast/client'
import { instrumentHoldfast } from 'holdfast/otel'

const exporter = new InMemorySpanExporter()
context.setGlobalContextManager(new AsyncLocalStorageContextManager())
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
const tracer = trace.getTracer('application')
const client = new LockClient()
after(() => client.close())

class Reader extends MetricReader {
  async onForceFlush() {}
  async onShutdown() {}
}

/** Instruments the client for one test. Returns a function that reads a metric's points as `[attributes, value]`. */
function instrument(t, options) {
  exporter.reset()
  metrics.disable()
  const instrumentation = instrumentHoldfast(options)
  t.after(() => instrumentation.disable())
  // Applications may register their provider after this call.
  const reader = new Reader()
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  return async (name) => {
    const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics
    const points = scope.metrics.find(({ descriptor }) => descriptor.name === `holdfast.${name}`)?.dataPoints ?? []
    return points.map(({ attributes, value }) => [attributes, value.count ?? value, value.sum])
  }
}

const spansNamed = (name) => exporter.getFinishedSpans().filter((span) => span.name === name)
const counts = (points) => points.map((point) => point.slice(0, 2))
const orders = { 'holdfast.category': 'orders' }

test("the wait and the work are children of the caller's span, and the work runs inside its span", async (t) => {
  const read = instrument(t)
  const token = await tracer.startActiveSpan('request', (span) =>
    client
      .withLock('orders/17', async ({ token }) => {
        await sleep(60)
        tracer.startSpan('query').end()
        return token
      })
      .finally(() => span.end()),
  )
  const names = ['request', 'holdfast.acquire orders', 'holdfast.hold orders', 'query']
  const [request, wait, hold, query] = names.flatMap(spansNamed)
  assert.deepEqual(
    [wait, hold, query].map((span) => span.parentSpanContext.spanId),
    [request, request, hold].map((span) => span.spanContext().spanId),
  )
  assert.deepEqual(hold.attributes, { ...orders, 'holdfast.lock': 'orders/17', 'holdfast.token': token })
  assert.deepEqual(counts(await read('lock.wait.duration')), [[orders, 1]])
  const [[, , seconds]] = await read('lock.hold.duration')
  assert.ok(seconds >= 0.05 && seconds < 50, `${seconds} is in seconds`)
})

test('a timeout marks the span as failed, and a lock that is merely held does not', async (t) => {
  const read = instrument(t)
  const group = await client.acquireAll(['orders/1', 'orders/2'])
  assert.equal(await client.tryAcquire('orders/1'), null)
  await assert.rejects(client.acquire('orders/1', { waitMs: 20 }), { code: 'wait_timeout' })
  await group.release()
  const spans = spansNamed('holdfast.acquire orders')
  assert.deepEqual(spans[0].attributes['holdfast.locks'], ['orders/1', 'orders/2'])
  assert.deepEqual(
    spans.map(({ status }) => status.code),
    [SpanStatusCode.UNSET, SpanStatusCode.UNSET, SpanStatusCode.ERROR],
  )
  assert.deepEqual(counts(await read('lock.wait.duration')), [
    [orders, 1],
    [{ ...orders, 'error.type': 'lock_held' }, 1],
    [{ ...orders, 'error.type': 'wait_timeout' }, 1],
  ])
})

test('a loss is counted with its cause, in a series that starts at 0', async (t) => {
  const read = instrument(t)
  await client.withLock('orders:3', () => {})
  const before = counts(await read('lock.losses'))
  assert.deepEqual(new Set(before.map(([, count]) => count)), new Set([0]))
  await assert.rejects(
    client.withLock('orders:3', () => client.break('orders:3')),
    { code: 'lock_lost' },
  )
  const later = counts(await read('lock.losses'))
  assert.equal(later.length, before.length)
  assert.deepEqual(
    later.filter(([, count]) => count > 0),
    [[{ ...orders, 'holdfast.ended_by': 'broken' }, 1]],
  )
  assert.deepEqual(counts(await read('lock.hold.duration')), [
    [orders, 1],
    [{ ...orders, 'error.type': 'lock_lost' }, 1],
  ])
  assert.equal(spansNamed('holdfast.hold orders')[1].status.code, SpanStatusCode.ERROR)
})

test('HTTP instrumentation traces the reads of a running span, but no probes and no polls of a scheduler', async (t) => {
  instrument(t)
  const http = new HttpInstrumentation()
  t.after(() => {
    http.disable()
    syncBuiltinESMExports()
  })
  // The instrumentation patches a module when it is next required.
  createRequire(import.meta.url)('node:https')
  syncBuiltinESMExports()
  const requested = []
  const onResponse = ({ request }) => requested.push(request.path)
  subscribe('http.client.response.finish', onResponse)
  t.after(() => unsubscribe('http.client.response.finish', onResponse))
  const untilRequested = async (prefix) => {
    while (!requested.some((path) => path.startsWith(prefix))) await sleep(10)
  }

  const startup = tracer.startSpan('startup')
  startup.end()
  const schedules = [
    client.schedule('yearly', '30 2 1 7 *', () => {}),
    context.with(trace.setSpan(context.active(), startup), () => client.schedule('annual', '30 2 1 7 *', () => {})),
  ]
  await Promise.all(['/v1/jobs/yearly', '/v1/jobs/annual'].map(untilRequested))
  await Promise.all(schedules.map((schedule) => schedule.stop()))

  const held = await client.acquire('orders/6')
  const waiting = client.withLock('orders/6', () => client.inspect('orders/6'))
  await untilRequested('/readyz')
  await held.release()
  await waiting
  const requests = exporter.getFinishedSpans().filter(({ kind }) => kind === SpanKind.CLIENT)
  assert.deepEqual(
    requests.map((span) => span.parentSpanContext?.spanId),
    spansNamed('holdfast.hold orders').map((span) => span.spanContext().spanId),
  )
})

test('each attempt of a job has a span', async (t) => {
  const read = instrument(t)
  const attempt = (work) => client.once('orders', 'monday', work, { retryMs: 1 })
  await assert.rejects(attempt(() => Promise.reject(new RangeError('no rows'))))
  await attempt(() => {})
  assert.deepEqual(
    spansNamed('holdfast.job orders').map(({ attributes, status }) => [
      attributes['holdfast.job.run'],
      attributes['holdfast.job.attempt'],
      status.message,
    ]),
    [
      ['monday', 1, 'no rows'],
      ['monday', 2, undefined],
    ],
  )
  assert.deepEqual(counts(await read('job.attempt.duration')), [
    [{ ...orders, 'error.type': 'RangeError' }, 1],
    [orders, 1],
  ])
})

test('partition moves are counted, and the work on a partition is in no span', async (t) => {
  const read = instrument(t)
  let worker
  const activeSpan = await new Promise((resolve) => {
    worker = client.partitions('orders', 1, ({ signal }) => (resolve(trace.getActiveSpan()), once(signal, 'abort')))
  })
  await worker.stop()
  assert.equal(activeSpan, undefined)
  assert.deepEqual(counts(await read('partition.moves')), [
    [{ ...orders, 'holdfast.direction': 'in' }, 1],
    [{ ...orders, 'holdfast.direction': 'out' }, 1],
  ])
})

test('names without a common prefix create at most 101 series', async (t) => {
  const read = instrument(t)
  await Promise.all(Array.from({ length: 120 }, (_, number) => client.withLock(`user-${number}`, () => {})))
  const points = counts(await read('lock.wait.duration'))
  assert.equal(points.length, 101)
  assert.equal(points.find(([attributes]) => attributes['holdfast.category'] === '_OTHER')[1], 20)
})

test('a faulty categoryOf causes a warning, and locks keep working', async (t) => {
  instrument(t, { categoryOf: (name) => name.match(/^tenant-/)[0] })
  const warning = once(process, 'warning')
  assert.equal(await client.withLock('orders/4', () => 'result'), 'result')
  assert.match((await warning)[0].message, /categoryOf failed for "orders\/4"/)
  assert.equal(spansNamed('holdfast.hold _OTHER').length, 1)
  assert.throws(() => instrumentHoldfast({ category: () => 'x' }), /category: there is no such option/)
})

test('nothing is recorded after disable', async () => {
  exporter.reset()
  instrumentHoldfast().disable()
  await client.withLock('orders/5', () => {})
  assert.deepEqual(exporter.getFinishedSpans(), [])
})
