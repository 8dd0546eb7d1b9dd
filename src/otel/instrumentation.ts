// Turns the client's diagnostics channels into OpenTelemetry spans and metrics. Spans carry the full name of a lock.
// Metrics and span names carry only its category, because names such as `orders/17` are unbounded.
import type { Channel, TracingChannel } from 'node:diagnostics_channel'
import { context, createContextKey, metrics, ROOT_CONTEXT, SpanStatusCode, trace } from '@opentelemetry/api'
import type { Attributes, Histogram, MeterProvider, TracerProvider } from '@opentelemetry/api'
import { endedByValues } from '../base/enums.ts'
import { monotonicMs } from '../base/real-timers.ts'
import { channels } from '../client/runtime/channels.ts'
import type { RequestMessage } from '../client/runtime/channels.ts'
import type { GrantMessage, LossMessage, ReleaseMessage, TraceMessage } from '../client/types/messages.ts'
import { isHoldfastError } from '../client/types/errors.ts'
import type { ErrorCode } from '../client/types/errors.ts'
import { warn } from '../client/runtime/report.ts'
import { createInstruments, limitCardinality } from './instruments.ts'
import type { Instruments } from './instruments.ts'

export interface InstrumentationOptions {
  /**
   * Maps the name of a lock, job or partition group to its category, which labels metrics and names spans. After 100
   * categories, further ones become `_OTHER`. Default: the name up to its first `/` or `:`.
   */
  readonly categoryOf?: ((name: string) => string) | undefined
  /** Default: the global provider, which may also be registered later. */
  readonly tracerProvider?: TracerProvider | undefined
  /** Default: the global provider, which may also be registered later. */
  readonly meterProvider?: MeterProvider | undefined
}

export interface Instrumentation {
  /** Stops recording. Operations that have already started still end their spans. */
  disable(): void
}

/** Records spans and metrics for all clients in this thread. Call it once, before the first lock is acquired. */
export function instrumentHoldfast(options: InstrumentationOptions = {}): Instrumentation {
  const { categoryOf = defaultCategoryOf, tracerProvider, meterProvider, ...unknown } = options
  const [unknownOption] = Object.keys(unknown)
  if (unknownOption !== undefined)
    throw new TypeError(`${unknownOption}: there is no such option, only categoryOf, tracerProvider and meterProvider`)
  if (typeof categoryOf !== 'function') throw new TypeError('categoryOf: must be a function')
  const recorder = new Recorder({ categoryOf, tracerProvider, meterProvider })
  const subscriptions = [
    around(channels.acquire, ({ locks }, run) =>
      recorder.inSpan({ operation: 'acquire', names: locks, histogram: recorder.instruments.wait }, run),
    ),
    around(channels.work, ({ locks, tokens }, run) =>
      recorder.inSpan({ operation: 'hold', names: locks, attributes: { 'holdfast.token': tokens[0] } }, run),
    ),
    around(channels.job, ({ job, token, run: { name, attempt } }, run) => {
      const attributes = { 'holdfast.token': token, 'holdfast.job.run': name, 'holdfast.job.attempt': attempt }
      return recorder.inSpan(
        { operation: 'job', names: [job], attributes, histogram: recorder.instruments.attempt },
        run,
      )
    }),
    around(channels.partition, ({ group }, run) => recorder.onPartition(group, run)),
    subscribe(channels.request, (message) => suppressHousekeeping(message as RequestMessage)),
    subscribe(channels.grant, (message) => recorder.onGrant(message as GrantMessage)),
    subscribe(channels.release, (message) => recorder.onRelease(message as ReleaseMessage)),
    subscribe(channels.loss, (message) => recorder.onLoss(message as LossMessage)),
  ]
  return { disable: () => subscriptions.forEach((unsubscribe) => unsubscribe()) }
}

function defaultCategoryOf(name: string): string {
  return /[^/:]+/.exec(name)?.[0] ?? name
}

/** Returns a function that unsubscribes. */
function subscribe(
  channel: Pick<Channel, 'subscribe' | 'unsubscribe'>,
  listener: (message: unknown) => void,
): () => void {
  channel.subscribe(listener)
  return () => channel.unsubscribe(listener)
}

/** Runs each operation of a tracing channel inside `wrap`. Returns a function that unsubscribes. */
function around<Message extends TraceMessage>(
  { start }: TracingChannel<object, Message>,
  wrap: <Result>(message: Message, run: () => Promise<Result>) => Promise<Result>,
): () => void {
  return subscribe(start, (published) => {
    const message = published as Message
    message.wrappers.push((run) => wrap(message, run))
  })
}

/** The key of `suppressTracing` in `@opentelemetry/core`, which belongs to the SDK and so cannot be imported here. */
const suppressTracing = createContextKey('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

/**
 * Keeps HTTP instrumentation from tracing probes, and requests outside a running span. Each poll of an idle scheduler
 * would otherwise start a trace, or extend the finished one in which the scheduler was created.
 */
function suppressHousekeeping({ path, wrappers }: RequestMessage): void {
  if (path !== '/readyz' && trace.getActiveSpan()?.isRecording() === true) return
  wrappers.push((send) => context.with(context.active().setValue(suppressTracing, true), send))
}

/** These errors are normal results of an acquire, or requests to stop, so they do not mark a span as failed. */
const expectedCodes: readonly ErrorCode[] = ['lock_held', 'already_done', 'aborted', 'closed']

interface SpanRequest {
  readonly operation: string
  /** The first name determines the category. */
  readonly names: readonly string[]
  readonly attributes?: Attributes
  /** Records the duration. */
  readonly histogram?: Histogram
}

class Recorder {
  readonly #options: InstrumentationOptions & { readonly categoryOf: (name: string) => string }
  readonly #limitCategory = limitCardinality()
  readonly #limitErrorType = limitCardinality()
  /** The categories whose series of losses exist in the current instruments. */
  readonly #startedCategories = new Set<string>()
  #hasWarned = false
  #cached: { readonly provider: MeterProvider; readonly instruments: Instruments } | null = null

  constructor(options: InstrumentationOptions & { readonly categoryOf: (name: string) => string }) {
    this.#options = options
  }

  /** Follows the global provider, because instruments that were created before its registration record nothing. */
  get instruments(): Instruments {
    const provider = this.#options.meterProvider ?? metrics.getMeterProvider()
    if (this.#cached?.provider !== provider) {
      this.#cached = { provider, instruments: createInstruments(provider.getMeter('holdfast')) }
      this.#startedCategories.clear()
    }
    return this.#cached.instruments
  }

  inSpan<Result>(
    { operation, names, attributes, histogram }: SpanRequest,
    run: () => Promise<Result>,
  ): Promise<Result> {
    const [name = ''] = names
    const category = this.#categoryOf(name)
    const labels: Attributes = { 'holdfast.category': category }
    const described = {
      'holdfast.lock': name,
      ...(names.length > 1 && { 'holdfast.locks': [...names] }),
      ...attributes,
    }
    const tracer = (this.#options.tracerProvider ?? trace.getTracerProvider()).getTracer('holdfast')
    return tracer.startActiveSpan(`holdfast.${operation} ${category}`, { attributes: described }, async (span) => {
      const startedAtMs = monotonicMs()
      try {
        return await run()
      } catch (error) {
        labels['error.type'] = this.#errorTypeOf(error)
        if (!isHoldfastError(error) || !expectedCodes.includes(error.code))
          span.setStatus({ code: SpanStatusCode.ERROR, ...(error instanceof Error && { message: error.message }) })
        throw error
      } finally {
        histogram?.record((monotonicMs() - startedAtMs) / 1000, labels)
        span.setAttributes(labels).end()
      }
    })
  }

  /** The work runs outside any span, because a partition can stay for days and its spans would all form one trace. */
  async onPartition<Result>(group: string, run: () => Promise<Result>): Promise<Result> {
    const { moves } = this.instruments
    const labels = { 'holdfast.category': this.#categoryOf(group) }
    moves.add(1, { 'holdfast.direction': 'in', ...labels })
    try {
      return await context.with(ROOT_CONTEXT, run)
    } finally {
      moves.add(1, { 'holdfast.direction': 'out', ...labels })
    }
  }

  /** Starts the series of losses at 0, because Prometheus sees no increase in a series that begins with its first loss. */
  onGrant({ lock }: GrantMessage): void {
    const { losses } = this.instruments
    const category = this.#categoryOf(lock)
    if (this.#startedCategories.has(category)) return
    this.#startedCategories.add(category)
    for (const endedBy of endedByValues) losses.add(0, { 'holdfast.ended_by': endedBy, 'holdfast.category': category })
  }

  onRelease({ lock, heldMs }: ReleaseMessage): void {
    this.instruments.hold.record(heldMs / 1000, { 'holdfast.category': this.#categoryOf(lock) })
  }

  onLoss({ lock, heldMs, error }: LossMessage): void {
    const labels = { 'holdfast.category': this.#categoryOf(lock) }
    const endedBy = (error.code === 'lock_lost' && error.details.endedBy) || 'unknown'
    this.instruments.hold.record(heldMs / 1000, { 'error.type': error.code, ...labels })
    this.instruments.losses.add(1, { 'holdfast.ended_by': endedBy, ...labels })
  }

  /** Never throws, because a faulty `categoryOf` must not keep the client from using or releasing a lock. */
  #categoryOf(name: string): string {
    try {
      const category: unknown = this.#options.categoryOf(name)
      if (typeof category !== 'string') throw new TypeError(`it returned ${String(category)} instead of a string`)
      return this.#limitCategory(category)
    } catch (error) {
      if (!this.#hasWarned) warn(`categoryOf failed for ${JSON.stringify(name)}: ${String(error)}`)
      this.#hasWarned = true
      return '_OTHER'
    }
  }

  #errorTypeOf(error: unknown): string {
    if (isHoldfastError(error)) return error.code
    return error instanceof Error ? this.#limitErrorType(error.name) : '_OTHER'
  }
}
