// Schemas for suspected deadlocks.
import { deadlockLimits } from '../lockfsm/views/deadlocks.ts'
import { AppliedIndex, consistency, Identity, SessionId, Token } from './fields.ts'
import { lockNameLimits } from './formats.ts'
import { WaitedMs } from './holders.ts'
import { closed, formatted, orNull, Type } from './schema.ts'

const { waitedMinMs, stepsMax, holdersPerLockMax, cyclesMax } = deadlockLimits
const party = { owner: orNull(Type.String()), session: orNull(SessionId), identity: Identity }

export const DeadlocksQuery = Type.Object(
  {
    lock: Type.Optional(
      formatted('lock-name', { description: `only the cycles through this lock. A name has ${lockNameLimits}` }),
    ),
    consistency,
  },
  closed,
)

const Wait = Type.Object({
  waiter: Type.Object(party),
  lock: Type.String(),
  waitedMs: WaitedMs,
  holder: Type.Object({ ...party, token: Token }),
  behind: Type.Optional(
    Type.Object(party, {
      description: 'the first waiter in the queue, if it blocks the request and the holders do not',
    }),
  ),
})

export const DeadlocksView = Type.Object({
  deadlocks: Type.Array(
    Type.Object({
      waits: Type.Array(Wait, {
        description: 'a cycle: the next waiter is `behind` if that is present, and otherwise `holder`',
      }),
    }),
    {
      description: `cycles of owners, or of sessions with the same owner, that have each waited for at least ${waitedMinMs} ms`,
    },
  ),
  isPartial: Type.Boolean({
    description: `true if the search stopped at ${cyclesMax} cycles, ${holdersPerLockMax} holders of one lock, or ${stepsMax} waiters and holders`,
  }),
  appliedIndex: AppliedIndex,
})
