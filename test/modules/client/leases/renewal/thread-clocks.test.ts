// The translation of instants between two threads whose monotonic clocks have different origins, on a simulated machine.
import t from 'tap'
import { fc } from '../../../../support/fast-check.ts'
import { ClockTranslator, readOrigin, refineMessage } from '../../../../../src/client/leases/renewal/thread-clocks.ts'
import type { ThreadClocks } from '../../../../../src/client/leases/renewal/thread-clocks.ts'
import type { Instant } from '../../../../../src/client/runtime/clock.ts'

/** The time that passes between two steps. The monotonic clocks stop during a suspension. */
interface Delay {
  readonly ms: number
  readonly suspendedMs?: number
  readonly wallStepMs?: number
}

interface Scenario {
  readonly uptimeStepMs: number
  /** How far the clock of the user's thread is ahead of the renewal thread's. */
  readonly aheadMs: number
  readonly beforeStart: Delay
  readonly startup: Delay
  readonly beforeRenewal: Delay
  readonly beforeRead: Delay
}

class Machine {
  #awakeMs = 0
  #bootMs = 5003
  #wallMs = 1e12

  pass({ ms, suspendedMs = 0, wallStepMs = 0 }: Delay): void {
    this.#awakeMs += ms
    this.#bootMs += ms + suspendedMs
    this.#wallMs += ms + suspendedMs + wallStepMs
  }

  clocks({ originMs, uptimeStepMs }: { originMs: number; uptimeStepMs: number }): ThreadClocks {
    return {
      now: () => ({
        monotonicMs: this.#awakeMs - originMs,
        sinceBootMs: Math.floor(this.#bootMs / uptimeStepMs) * uptimeStepMs,
      }),
      wallMs: () => this.#wallMs,
      uptimeStepMs,
    }
  }
}

function translateGrant(translator: ClockTranslator, from: Instant): Instant {
  const what = { kind: 'session', session: 's' } as const
  const message = translator.incoming({
    kind: 'hold',
    lease: { id: 1, what, ttlMs: 3000, valid: { from, ms: 3000 }, onLost: 'kill' },
  })
  if (message.kind !== 'hold') throw new Error(`the message became ${message.kind}`)
  return message.lease.valid.from
}

/** Hands a lease to a starting thread and a renewal back. Returns how much too early each of their instants arrives. */
function errorsOf(scenario: Scenario): { grantMs: number; renewalMs: number } {
  const { uptimeStepMs, aheadMs } = scenario
  const machine = new Machine()
  const user = machine.clocks({ originMs: 0, uptimeStepMs })
  const thread = machine.clocks({ originMs: aheadMs, uptimeStepMs })
  const grantedAt = user.now()
  machine.pass(scenario.beforeStart)
  const origin = readOrigin(user)
  machine.pass(scenario.startup)
  const translator = new ClockTranslator(origin, thread)
  const grant = translateGrant(translator, grantedAt)
  machine.pass(scenario.beforeRenewal)
  const sentAt = thread.now()
  const posted = translator.outgoing({ kind: 'renewed', sentAt, leases: [] })
  machine.pass(scenario.beforeRead)
  const renewal = refineMessage(posted, user)
  if (renewal.kind !== 'renewed') throw new Error(`the message became ${renewal.kind}`)
  // A later suspension is only noticed if the time since boot crosses unchanged.
  if (grant.sinceBootMs !== grantedAt.sinceBootMs || renewal.sentAt.sinceBootMs !== sentAt.sinceBootMs)
    throw new Error('the time since boot was changed')
  return {
    grantMs: grantedAt.monotonicMs - aheadMs - grant.monotonicMs,
    renewalMs: sentAt.monotonicMs + aheadMs - renewal.sentAt.monotonicMs,
  }
}

const duration = fc.oneof(fc.nat(50), fc.nat(3000), fc.nat(100_000_000))
const signedDuration = fc.oneof(
  duration,
  duration.map((ms) => -ms),
)
const anyDelay = fc.record(
  { ms: duration, suspendedMs: duration, wallStepMs: signedDuration },
  { requiredKeys: ['ms'] },
)
const awakeDelay = fc.record({ ms: duration, wallStepMs: signedDuration }, { requiredKeys: ['ms'] })

function scenarios(uptimeStepMs: number, delay: fc.Arbitrary<Delay>, startup = delay): fc.Arbitrary<Scenario> {
  return fc.record({
    uptimeStepMs: fc.constant(uptimeStepMs),
    aheadMs: signedDuration,
    beforeStart: delay,
    startup,
    beforeRenewal: delay,
    beforeRead: delay,
  })
}

async function holdsFor(
  arbitrary: fc.Arbitrary<Scenario>,
  isRight: (errors: ReturnType<typeof errorsOf>) => boolean,
): Promise<void> {
  await fc.assert(
    fc.property(arbitrary, (scenario) => isRight(errorsOf(scenario))),
    { numRuns: 2000 },
  )
}

t.test('no slow start, suspension or step of the wall clock makes an instant later', async (t) => {
  await t.resolves(holdsFor(scenarios(10, anyDelay), ({ grantMs, renewalMs }) => grantMs >= 0 && renewalMs >= 0))
})

t.test('a slow start or a step of the wall clock costs at most two steps of the time since boot', async (t) => {
  for (const stepMs of [10, 1000])
    await t.resolves(
      holdsFor(scenarios(stepMs, awakeDelay), ({ grantMs, renewalMs }) => Math.max(grantMs, renewalMs) <= 2 * stepMs),
    )
})

t.test('a suspension while the thread starts does not shorten the leases that are granted later', async (t) => {
  const machine = new Machine()
  const user = machine.clocks({ originMs: 0, uptimeStepMs: 10 })
  const origin = readOrigin(user)
  machine.pass({ ms: 30, suspendedMs: 3_600_000 })
  const translator = new ClockTranslator(origin, machine.clocks({ originMs: 0, uptimeStepMs: 10 }))
  machine.pass({ ms: 500 })
  const grantedAt = user.now()
  const errorMs = grantedAt.monotonicMs - translateGrant(translator, grantedAt).monotonicMs
  t.equal(errorMs, 11)
})

t.test('if the time since boot has whole seconds', async (t) => {
  const instantly = { ms: 0 }
  const ordinary = {
    uptimeStepMs: 1000,
    aheadMs: 60_000,
    beforeStart: instantly,
    startup: { ms: 40 },
    beforeRenewal: instantly,
    beforeRead: instantly,
  }
  t.same(errorsOf(ordinary), { grantMs: 1, renewalMs: 40 }, 'an ordinary start costs only its own duration')
  await t.resolves(
    holdsFor(scenarios(1000, anyDelay), ({ renewalMs }) => renewalMs >= 0),
    'no renewal is later',
  )

  // A smaller step back cannot be told from a faster start. docs/reference/runtimes.md states this limit.
  const noticeable = anyDelay.filter(
    ({ ms, suspendedMs = 0, wallStepMs = 0 }) => wallStepMs >= 0 || -wallStepMs > Math.min(2000, ms + suspendedMs),
  )
  await t.resolves(
    holdsFor(scenarios(1000, anyDelay, noticeable), ({ grantMs }) => grantMs >= 0),
    'no grant is later',
  )
})
