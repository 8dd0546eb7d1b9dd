// The spans and metrics of one lock, recorded by minimal providers. The `applications` suite uses the real SDK.
import t from 'tap'
import type { Attributes, MeterProvider, TracerProvider } from '@opentelemetry/api'
import { instrumentHoldfast } from '../../../src/otel/index.ts'
import { startWorld } from '../../support/client/client-world.ts'

t.test('a lock has spans and metrics that are named after its category, until they are disabled', async (t) => {
  const { client } = await startWorld(t)
  const spans: unknown[] = []
  const measured = new Set<string>()
  const startActiveSpan = (name: string, { attributes }: { attributes: Attributes }, run: (span: object) => unknown) =>
    run({ setAttributes: () => ({ end: () => spans.push([name, attributes]) }) })
  const createInstrument = (name: string) => {
    const record = (_value: number, labels: Attributes) =>
      measured.add(`${name} ${String(labels['holdfast.category'])}`)
    return { record, add: record }
  }
  const meter = { createHistogram: createInstrument, createCounter: createInstrument }
  const instrumentation = instrumentHoldfast({
    tracerProvider: { getTracer: () => ({ startActiveSpan }) } as unknown as TracerProvider,
    meterProvider: { getMeter: () => meter } as unknown as MeterProvider,
  })
  const token = await client.withLock('orders/17', (lock) => lock.token)
  instrumentation.disable()
  await client.withLock('invoices/1', () => {})

  t.strictSame(spans, [
    ['holdfast.acquire orders', { 'holdfast.lock': 'orders/17' }],
    ['holdfast.hold orders', { 'holdfast.lock': 'orders/17', 'holdfast.token': token }],
  ])
  t.strictSame(
    [...measured].sort(),
    ['holdfast.lock.hold.duration', 'holdfast.lock.losses', 'holdfast.lock.wait.duration'].map(
      (name) => `${name} orders`,
    ),
  )
})
