// Tests the messages that a node logs during an outage.
import t from 'tap'
import { said, scene, work } from './scene.ts'

t.test('a node logs quorum loss and recovery once each, and neither for an ordinary election', async (t) => {
  const { script, a, b, c } = scene()
  a.crash(true)
  script.pass(10_000)
  t.equal(said(script, /majority/), 0)
  b.crash(true)
  script.pass(20_000)
  const unreachable = [a.id, b.id].sort().join()
  t.equal(said(script, new RegExp(`${c.id} the majority is lost.*"unreachable":"${unreachable}"`)), 1)
  b.start()
  script.pass(10_000)
  t.equal(said(script, new RegExp(`${c.id} the majority is back`)), 1)
})

t.test('a member whose disk hangs logs a warning once a minute', async (t) => {
  const { script, a, b } = scene()
  b.disk.slow(1e6)
  work(script, a, 1)
  script.pass(70_000)
  t.same([said(script, /the disk is slow/), said(script, new RegExp(`${b.id} the disk is slow`))], [2, 2])
})
