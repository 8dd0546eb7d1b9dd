// Tests that a node sends the renewals of its clients in batches.
import t from 'tap'
import { fixture } from './fixture.ts'

t.test('renewals that wait to be sent as a batch do not wake their node one by one', async (t) => {
  const { script, b } = fixture()
  const { session } = script.openSession(b, 10_000)
  const { trace } = script.world
  const turn = trace.turn.bind(trace)
  let turns = 0
  trace.turn = (machine) => {
    if (machine === b.id) turns++
    turn(machine)
  }
  const calls = Array.from({ length: 200 }, () => {
    script.advance(1)
    return script.send(b, { kind: 'renewSessions', renewals: [{ session, ttlMs: null }] })
  })
  script.advance(60)
  t.ok(calls.every(({ reply }) => reply?.kind === 'outcome'))
  t.ok(turns < 50, `${turns} turns`)
})
