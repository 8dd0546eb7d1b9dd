// Tests the messages that a node logs during an outage.
import t from 'tap'
import { countLogLines, fixture, work } from './fixture.ts'

t.test('a node logs quorum loss and recovery once each, and neither for an ordinary election', async (t) => {
  const { script, a, b, c } = fixture()
  a.crash(true)
  script.advance(10_000)
  t.equal(countLogLines(script, /majority|quorum/), 0)
  b.crash(true)
  script.advance(20_000)
  const unreachable = [a.id, b.id].sort().join()
  t.equal(countLogLines(script, new RegExp(`${c.id} quorum lost.*"unreachable":"${unreachable}"`)), 1)
  b.start()
  script.advance(10_000)
  t.equal(countLogLines(script, new RegExp(`${c.id} quorum restored`)), 1)
})

t.test('a member whose disk hangs logs a warning once a minute', async (t) => {
  const { script, a, b } = fixture()
  b.disk.slow(1e6)
  work(script, a, 1)
  script.advance(70_000)
  t.same(
    [countLogLines(script, /the disk is slow/), countLogLines(script, new RegExp(`${b.id} the disk is slow`))],
    [2, 2],
  )
})
