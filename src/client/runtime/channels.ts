// The events that the client publishes on `node:diagnostics_channel`, for tracers and metrics. The names of the channels
// and the fields of their messages are public (docs/guides/instrumentation.md). Without a subscriber, each function
// here costs one check.
import { channel, tracingChannel } from 'node:diagnostics_channel'
import type { TracingChannel } from 'node:diagnostics_channel'
import type { HoldfastError } from '../types/errors.ts'
import type {
  AcquireMessage,
  GrantMessage,
  JobMessage,
  LossMessage,
  PartitionMessage,
  ReleaseMessage,
  TraceMessage,
  WorkMessage,
} from '../types/messages.ts'
import { elapsedMs } from './clock.ts'
import type { Clock, Instant } from './clock.ts'

/** The message of the internal channel `holdfast:request`, which precedes each HTTP request. */
export interface RequestMessage {
  readonly path: string
  /** A subscriber may add a function that calls `send` once and passes on its result, to set a tracer's context. */
  readonly wrappers: (<Result>(send: () => Result) => Result)[]
}

export const channels = {
  acquire: tracingChannel<object, AcquireMessage>('holdfast:acquire'),
  work: tracingChannel<object, WorkMessage>('holdfast:work'),
  job: tracingChannel<object, JobMessage>('holdfast:job'),
  partition: tracingChannel<object, PartitionMessage>('holdfast:partition'),
  grant: channel('holdfast:grant'),
  release: channel('holdfast:release'),
  loss: channel('holdfast:loss'),
  request: channel('holdfast:request'),
}

/** Runs an operation, and publishes its start and end. `describe` is called only if there is a subscriber. */
export function trace<Message extends TraceMessage, Result>(
  tracing: TracingChannel<object, Message>,
  describe: () => Omit<Message, keyof TraceMessage>,
  operation: () => Promise<Result>,
): Promise<Result> {
  if (!tracing.hasSubscribers) return operation()
  const wrappers: TraceMessage['wrappers'] = []
  const wrapped = (): Promise<Result> => wrappers.reduce((run, wrap) => () => wrap(run), operation)()
  return tracing.tracePromise(wrapped, { wrappers, ...describe() } as Message)
}

/** Publishes an HTTP request, and starts it in the context that the subscribers choose. */
export function publishRequest<Result>(path: string, send: () => Result): Result {
  if (!channels.request.hasSubscribers) return send()
  const wrappers: RequestMessage['wrappers'] = []
  channels.request.publish({ path, wrappers } satisfies RequestMessage)
  return wrappers.reduce((run, wrap) => () => wrap(run), send)()
}

/** Publishes the end of a grant: a loss if there is an error, and otherwise a release. Only the first call counts. */
export type PublishEnd = (loss: HoldfastError | null) => void

interface Grant extends Pick<GrantMessage, 'token' | 'mode'> {
  readonly name: string
  readonly requestedAt: Instant
}

/** Publishes a grant. Returns null if there is no subscriber, in which case its end is not published either. */
export function publishGrant({ name, token, mode, requestedAt }: Grant, clock: Clock): PublishEnd | null {
  const { grant, release, loss } = channels
  if (!grant.hasSubscribers && !release.hasSubscribers && !loss.hasSubscribers) return null
  const grantedAt = clock.now()
  const granted: GrantMessage = { lock: name, token, mode, waitedMs: elapsedMs({ from: requestedAt, to: grantedAt }) }
  grant.publish(granted)
  let hasEnded = false
  return (error) => {
    if (hasEnded) return
    hasEnded = true
    const ended: ReleaseMessage = { heldMs: elapsedMs({ from: grantedAt, to: clock.now() }), ...granted }
    if (error === null) release.publish(ended)
    else loss.publish({ error, ...ended } satisfies LossMessage)
  }
}
