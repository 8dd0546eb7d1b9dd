// Tests how the renewer handles revoked and broken locks on its own, as it must while the user's thread is blocked.
import t from 'tap'
import { lock, namesIn, RenewalHarness, session } from './renewal-harness.ts'

const renewal = (more: object) => ({
  body: { renewed: [{ session: 's-1', validForMs: 2990, lost: 1, ...more }], gone: [] },
})
const listing = (endedBy: string) => renewal({ taken: [{ token: 7, endedBy }] })

/** Registers a session's lock as the client does when losing it must end the process. */
function watch(scene: RenewalHarness): RenewalHarness {
  const valid = { from: scene.instant, ms: Number.MAX_SAFE_INTEGER }
  scene.take({ kind: 'hold', lease: { id: 2, what: lock(7), ttlMs: 3000, valid, onLost: 'kill' } })
  return scene.take({ kind: 'runOut', id: 2 })
}

t.test(
  'the process is killed at once for a broken lock of a session, and at the old deadline for a revoked one',
  async (t) => {
    const broken = watch(new RenewalHarness().hold(1, { what: session(1) }))
    t.same(broken.pass(1000).respond(listing('broken')).killedAt, [1000])
    t.same(
      broken.messages.map(({ kind }) => kind),
      ['renewed', 'lost'],
    )

    const revoked = watch(new RenewalHarness().hold(1, { what: session(1) }))
    revoked.pass(1000).respond(listing('revoked')).pass(1000).respond(listing('revoked')).pass(1000)
    t.same([revoked.killedAt, revoked.lost], [[2975], [2]])
  },
)

t.test('a lock that is registered after the renewal that listed it also gets the old deadline', async (t) => {
  const scene = new RenewalHarness()
    .hold(1, { what: session(1) })
    .pass(1000)
    .respond(listing('revoked'))
  t.same(watch(scene).pass(2000).killedAt, [2975])
})

t.test('H73 a response that comes after the deadline does not revive a session that has lost a lock', async (t) => {
  for (const [lost, expected] of [
    [0, []],
    [1, [1]],
  ] as const) {
    const scene = new RenewalHarness().hold(1, { what: session(1) }).pass(1000)
    // The process is paused, and reads the response before any timer fires.
    scene.now = 3100
    t.same(scene.respond(renewal({ lost })).lost, expected)
  }
})

t.test('a hint makes only the leases that it names due', async (t) => {
  const scene = new RenewalHarness()
    .hold(1)
    .hold(2)
    .hold(3, { what: session(3) })
    .pass(10)
  scene.take({ kind: 'hint', hint: { tokens: [2, 9], sessions: ['s-3'] } })
  t.same(scene.sent.flatMap(namesIn).sort(), ['s-3', 'token 2'])
})

t.test('a lease that only enforces a deadline is not renewed, even if a renewal is already due', async (t) => {
  const scene = new RenewalHarness()
  const valid = { from: scene.instant, ms: 1000 }
  scene.take({ kind: 'hold', lease: { id: 2, what: lock(7), ttlMs: 3000, valid, onLost: 'abort', isFixed: true } })
  scene.pass(1000)
  t.same([scene.sent, scene.lost], [[], [2]])
})
