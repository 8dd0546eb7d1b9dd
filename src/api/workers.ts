// Schemas for the two calls with which a client in any language is a scheduler or a partition worker.
import { clockMaxMs } from '../scheduling/jobs/cursor.ts'
import { Label, NameInPath, SessionId, Token, ValidForMs } from './fields.ts'
import { Cause } from './jobs.ts'
import { limits } from './limits.ts'
import { AcquireBody } from './locks.ts'
import { Pause } from './pauses.ts'
import { closed, count, oneOf, orNull, Type } from './schema.ts'

const duration = (description: string, minimum = 0) =>
  Type.Integer({ minimum, maximum: Number.MAX_SAFE_INTEGER, description })
const flag = (description: string) => Type.Optional(Type.Boolean({ description }))

const Warnings = Type.Array(Type.String(), { description: 'log those that the previous response did not have' })

export const NextRunBody = Type.Object(
  {
    cron: Type.String({ maxLength: limits.cronMax, description: 'the cron expression' }),
    timeZone: Type.Optional(Type.String({ maxLength: limits.labelMax, description: 'an IANA time zone; default UTC' })),
    catchUpMs: Type.Optional(
      duration('a new scheduler executes a run that became due this recently; by default 30 s, for a job in operation'),
    ),
    jitterMs: Type.Optional(duration('the most by which each run is delayed; default 0')),
    startDeadlineMs: Type.Optional(duration('a run that cannot start within this time is missed', 1000)),
    now: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: clockMaxMs,
        description: "the client's Unix time in milliseconds; default: the node's",
      }),
    ),
    uptimeMs: Type.Optional(
      duration(
        'time since the scheduler started, so that it accounts for the runs before its first response; default 0',
      ),
    ),
    cursor: Type.Optional(Type.String({ maxLength: 4096, description: '`cursor` of the previous response' })),
    stopping: flag("true in the scheduler's last call, which reports the runs that it leaves behind"),
  },
  closed,
)

const MissedRuns = Type.Object(
  {
    reason: oneOf(['late', 'early', 'stopped', 'given_up'], {
      description:
        '`late`: not done in time; `early`: done long before it was due; `stopped`: no scheduler may be left to ' +
        'start it; `given_up`: no attempts remain',
    }),
    runs: Type.Array(Type.String(), { description: `at most ${limits.missedRunsMax} names, oldest first` }),
    isAbridged: Type.Boolean({ description: 'whether runs before the last one are left out' }),
    message: Type.String({ description: 'the report as a sentence' }),
    pause: Type.Optional(Pause),
  },
  { title: 'MissedRuns' },
)

export const NextRun = Type.Object({
  job: Type.String(),
  run: orNull(Type.String({ description: 'acquire the job with this as `once`; null if no run is due' })),
  waitMs: count('how long to wait for that lock, measured from just before the client sent this request'),
  askInMs: count('call again after this time, or as soon as work starts or ends'),
  cursor: Type.String({ description: 'send it with the next call' }),
  missed: Type.Array(MissedRuns, { description: 'the runs that were missed since the previous call' }),
  warnings: Warnings,
})

const list = (description: string, maxItems: number = limits.heartbeatPartitionsMax) => ({ maxItems, description })
/** A worker can hold the partitions of an old and a new list. */
const tokens = (description: string) =>
  Type.Optional(Type.Array(Token, list(description, 2 * limits.heartbeatPartitionsMax)))
const { maxHoldMs, lockDelayMs } = AcquireBody.properties

const Failure = Type.Object(
  {
    partition: Type.String(),
    cause: Cause,
    count: Type.Integer({ minimum: 1, maximum: Number.MAX_SAFE_INTEGER, description: 'number of failures in a row' }),
    lastedMs: duration('how long the last failed attempt ran'),
    agoMs: duration('time since it failed'),
  },
  { ...closed, title: 'PartitionFailure' },
)

export const HeartbeatBody = Type.Object(
  {
    session: SessionId,
    count: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: limits.heartbeatPartitionsMax,
        description: 'number of partitions, which are named from 0; send either this or `names`',
      }),
    ),
    names: Type.Optional(Type.Array(Type.String(), { minItems: 1, ...list('the names of the partitions') })),
    maxPartitions: Type.Optional(duration('the most partitions that this worker takes', 1)),
    owner: Type.Optional(Label),
    maxHoldMs,
    lockDelayMs,
    retryMs: Type.Optional(duration("the worker's first delay before it restarts failed work; default 1000")),
    healthyAfterMs: Type.Optional(duration('failures are not in a row if work ran this long; default 180000')),
    hasOtherGroups: flag('true if the same process works in other groups, whose extra partitions are then spread'),
    running: tokens('the grants that the worker has started and not stopped'),
    stopped: tokens('the grants to release, because their work has returned for good'),
    hung: Type.Optional(Type.Array(Type.String(), list('partitions whose work still runs although they were lost'))),
    failures: Type.Optional(
      Type.Array(Failure, list('the partitions that failed most recently', limits.heartbeatFailuresMax)),
    ),
    leaving: flag('true from the moment at which the worker shuts down'),
  },
  closed,
)

const PartitionGrant = Type.Object(
  {
    partition: Type.String(),
    token: Token,
    action: oneOf(['run', 'stop']),
    validForMs: count('like that of the session, but shorter after a revocation or near the maximum hold time'),
    reason: Type.Optional(oneOf(['rebalance', 'revoked', 'leaving'], { description: 'only with `stop`' })),
    revocationReason: Type.Optional(
      Type.String({ description: 'only with `revoked`: the reason that the operator gave' }),
    ),
  },
  { title: 'PartitionGrant' },
)

export const Heartbeat = Type.Object({
  group: NameInPath,
  session: SessionId,
  validForMs: ValidForMs,
  askInMs: count('call again after this time, or as soon as work fails or has stopped'),
  partitions: Type.Array(PartitionGrant, { description: 'a token from `running` that is not listed is lost' }),
  errors: Type.Array(Type.Object({ partition: Type.String(), code: Type.String(), detail: Type.String() }), {
    description: 'partitions that could not be requested; count each as a failure with a `lastedMs` of 0',
  }),
  warnings: Warnings,
})
