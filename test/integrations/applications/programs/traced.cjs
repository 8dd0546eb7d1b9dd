// Starts the tracer that the first argument names, and then uses the client. The second argument is a collector's address.
const [tracer, collector] = process.argv.slice(2)

/** Each function starts a tracer, and returns a function that runs work in a span and then sends the spans. */
const tracers = {
  opentelemetry() {
    const { context, propagation } = require('@opentelemetry/api')
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks')
    const { W3CTraceContextPropagator } = require('@opentelemetry/core')
    const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http')
    const { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace')
    const exporter = new InMemorySpanExporter()
    const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
    context.setGlobalContextManager(new AsyncLocalStorageContextManager())
    propagation.setGlobalPropagator(new W3CTraceContextPropagator())
    new HttpInstrumentation().setTracerProvider(provider)
    return async (work) => {
      await work()
      await provider.forceFlush()
      const body = JSON.stringify(exporter.getFinishedSpans().map(({ attributes }) => attributes))
      await fetch(`http://${collector}`, { method: 'POST', body })
    }
  },

  'dd-trace'() {
    Object.assign(process.env, {
      DD_TRACE_AGENT_URL: `http://${collector}`,
      DD_INSTRUMENTATION_TELEMETRY_ENABLED: 'false',
      DD_REMOTE_CONFIGURATION_ENABLED: 'false',
      DD_CRASHTRACKING_ENABLED: 'false',
      DD_RUNTIME_METRICS_ENABLED: 'false',
      DD_TRACE_STARTUP_LOGS: 'false',
    })
    const datadog = require('dd-trace').init({ flushInterval: 0 })
    return (work) => datadog.trace('request', work)
  },

  sentry() {
    const Sentry = require('@sentry/node')
    Sentry.init({
      dsn: `http://key@${collector}/1`,
      tracesSampleRate: 1,
      sendClientReports: false,
      integrations: [Sentry.nodeContextIntegration({ cloudResource: false })],
    })
    return async (work) => {
      await Sentry.startSpan({ name: 'request' }, work)
      await Sentry.close()
    }
  },
}

const inSpan = tracers[tracer]()
// Tracers patch a module when it is first required.
require('node:https')
const { once } = require('node:events')
const { LockClient } = require('holdfast')

async function useClient() {
  const client = new LockClient()
  const { holders } = await client.withLock('orders', () => client.inspect('orders'))
  await client.once('report', 'monday', () => {})
  const runs = await client.runs('report')
  const partitions = await new Promise((resolve, onError) => {
    const work = ({ signal }) => {
      if (worker.partitions.length === 2) resolve(worker.partitions)
      return once(signal, 'abort')
    }
    const worker = client.partitions('shards', 2, work, { onError })
  })
  await client.close()
  console.log(JSON.stringify({ holders: holders.length, runs: runs.map(({ state }) => state), partitions }))
}

void inSpan(useClient)
