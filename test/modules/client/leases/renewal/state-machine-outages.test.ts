// Tests what the renewer tells the user's thread about outages.
import t from 'tap'
import { a, RenewalHarness } from './renewal-harness.ts'

/** Returns a renewer that has just sent the first renewal of a long lease. */
const startRenewal = () => new RenewalHarness().hold(1, { ttlMs: 60_000 }).pass(20_000)
const denial = {
  status: 401,
  body: { type: 'urn:holdfast:error:unauthenticated', code: 'unauthenticated', status: 401 },
}

t.test('failures are reported at most once a second, and their end once', async (t) => {
  const scene = startRenewal()
    .fail({ why: `${a}: refused` })
    .pass(500)
    .fail()
  t.same(scene.failures, [`${a}: refused`])
  scene.pass(500).fail().pass(1000).respond().pass(20_000).respond()
  t.match(scene.failures, [/refused/, /refused/, null])
})

t.test('a renewal without a response counts as a failure once, when it is hedged', async (t) => {
  const scene = startRenewal()
  const { renewal } = scene.last
  scene.pass(2000).respond().pass(8000).fail({ renewal })
  t.same(scene.failures, [`${a}: no response to a renewal`, null])
})

t.test('a denial and a stale connection are no outage', async (t) => {
  t.same(startRenewal().respond(denial).failures, [])
  t.same(startRenewal().fail({ wasStale: true }).failures, [])
})

t.test('a denial ends the failures, so that a rejected key and one dead node are no outage', async (t) => {
  t.match(startRenewal().fail().pass(500).respond(denial).failures, [/refused/, null])
})
