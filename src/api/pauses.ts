// Schemas for pauses, which stop new grants for a lock or a prefix.
import { withheldReasons } from '../base/enums.ts'
import { pausesMax } from '../lockfsm/views/pauses.ts'
import { AppliedIndex, Label } from './fields.ts'
import { lockNameLimits } from './formats.ts'
import { limits } from './limits.ts'
import { closed, count, formatted, oneOf, orNull, Type } from './schema.ts'

const Scope = formatted('lock-name', {
  description:
    'a lock name, a prefix that ends in `/`, or any prefix followed by `*`. `*` alone is all locks. A scope has ' +
    lockNameLimits,
})

const exactDescription = 'treat `scope` as the name of one lock, even if it ends in `*` or `/`'

export const PauseBody = Type.Object(
  {
    scope: Scope,
    exact: Type.Optional(Type.Boolean({ description: exactDescription })),
    reason: Type.Optional(Type.Unsafe<string>({ ...Label, description: 'shown to rejected and waiting callers' })),
    durationMs: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: limits.pauseMaxMs,
        description: 'end the pause after this time; if absent, it lasts until it is resumed',
      }),
    ),
    shorten: Type.Optional(
      Type.Boolean({ description: 'replace a pause of this scope that ends later; by default, that pause is kept' }),
    ),
    owner: Type.Optional(Type.Unsafe<string>({ ...Label, description: 'who pauses the scope, such as a user name' })),
  },
  closed,
)
export const ResumeQuery = Type.Object(
  { scope: Scope, exact: Type.Optional(oneOf(['true', 'false'], { description: exactDescription })) },
  closed,
)

const dateTime = (description: string) => Type.String({ format: 'date-time', description })
export const Pause = Type.Object(
  {
    scope: Type.String({
      description: 'the lock or prefix that is paused; a lock name that ends in `*` or `/` is followed by ` (exact)`',
    }),
    lock: Type.Optional(
      Type.Unsafe<string | undefined>(
        Type.String({ description: 'only for one lock whose name ends in `*` or `/`: that name' }),
      ),
    ),
    reason: orNull(Type.String()),
    owner: orNull(Type.String({ description: 'who paused the scope, as the caller stated it' })),
    identity: orNull(Type.String({ description: 'the authenticated identity that paused the scope' })),
    pausedAt: dateTime('when the scope was first paused'),
    endsAt: orNull(dateTime('when the pause is expected to end; null if it lasts until it is resumed')),
    endsInMs: orNull(count('time until `endsAt`')),
  },
  { title: 'Pause' },
)
/** Absent unless the lock is paused. */
export const LockPause = Type.Optional(Pause)
export const WithheldBy = Type.Optional(
  oneOf(withheldReasons, { description: 'why the lock is not granted even when it is free' }),
)
/** The fields with which the view of a lock says why it is withheld. */
export const withheld = { withheldBy: WithheldBy, pause: LockPause }

/** The pause that is in effect, and the one that the scope had before. */
export const PauseResponse = Type.Object({
  ...Pause.properties,
  previous: Type.Optional(Pause),
  kept: Type.Optional(
    Type.Boolean({ description: 'true if `previous` stays unchanged, because the new pause would have ended sooner' }),
  ),
})
export const ResumeResponse = Type.Object({
  resumed: orNull(Pause),
  remaining: Type.Array(Pause, { description: 'the other pauses that still cover locks of this scope' }),
  quarantineMs: Type.Optional(count('if locks of this scope are in quarantine: the time until that ends')),
})
export const PausesView = Type.Object({
  pauses: Type.Array(Pause, { description: `the pauses of locks that the caller may read; at most ${pausesMax}` }),
  appliedIndex: AppliedIndex,
})
