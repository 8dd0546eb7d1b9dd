// Tests reads that are open while the leader changes.
import t from 'tap'
import { fixture } from './fixture.ts'

t.test('a read that the old leader never received is confirmed by the next one', async (t) => {
  const { script, a, b, c } = fixture()
  const { token } = script.hold(a, { ttlMs: 600_000 })
  script.until(() => script.isSettled, 'all have the grant')
  a.crash(true)
  const reads = [script.beginRead(b), script.beginRead(c)]
  script.until(() => script.world.leader !== null, 'another member leads')
  script.advance(20)
  t.match(reads, [{ token }, { token }])
})
