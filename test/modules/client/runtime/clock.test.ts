// The clock for deadlines, on system clocks that the test controls.
import t from 'tap'
import { clockOf, elapsedMs, laterOf, leftMs, marginMs, systemClock } from '../../../../src/client/runtime/clock.ts'

/** A simulated machine. During a suspension its monotonic clock stops, while its time since boot keeps running. */
class Machine {
  monotonicMs = 1000
  bootMs = 5000
  wallMs = 1e12
  readings = 0
  readonly clock = clockOf({
    monotonic: () => this.monotonicMs,
    sinceBoot: () => {
      this.readings++
      return Math.floor(this.bootMs / 10) * 10
    },
    wall: () => Math.floor(this.wallMs),
  })

  pass(ms: number): this {
    this.monotonicMs += ms
    return this.suspend(ms)
  }

  suspend(ms: number): this {
    this.bootMs += ms
    this.wallMs += ms
    return this
  }
}

t.test('without a suspension, the elapsed time is exact', async (t) => {
  const machine = new Machine()
  for (const ms of [0.25, 3, 9.9, 400, 5000, 86_400_000]) {
    machine.pass(7)
    const from = machine.clock.now()
    t.ok(Math.abs(elapsedMs({ from, to: machine.pass(ms).clock.now() }) - ms) < 1e-3, `${ms} ms`)
  }
})

t.test('the elapsed time includes suspensions, and is never too short', async (t) => {
  for (const [before, suspended, after] of [
    [0, 50, 0],
    [3, 20, 0],
    [700, 3_600_000, 0.5],
    [100, 25, 2000],
  ] as const) {
    const machine = new Machine()
    const from = machine.clock.now()
    machine.pass(before)
    machine.clock.now()
    const to = machine.suspend(suspended).pass(after).clock.now()
    const truly = before + suspended + after
    const counted = elapsedMs({ from, to })
    t.ok(counted >= truly && counted <= truly + 20, `${counted} of ${truly} ms`)
  }
})

t.test('the time since boot is read only once a second, and when the wall clock was set', async (t) => {
  const machine = new Machine()
  for (let look = 0; look < 900; look++) machine.pass(1).clock.now()
  t.equal(machine.readings, 1)
  machine.pass(500).clock.now()
  t.equal(machine.readings, 2)
  const from = machine.clock.now()
  machine.wallMs -= 86_400_000
  t.equal(elapsedMs({ from, to: machine.pass(3).clock.now() }), 3, 'the wall clock does not count')
  t.equal(machine.readings, 3)
})

t.test('if the thread is interrupted between the readings of the two clocks, both are read again', async (t) => {
  let monotonicMs = 0
  let delays = 2
  const clock = clockOf({
    monotonic: () => monotonicMs,
    sinceBoot: () => {
      const read = monotonicMs
      // The thread is interrupted for a while.
      if (delays-- > 0) monotonicMs += 40
      return read
    },
    wall: () => monotonicMs,
  })
  t.same(clock.now(), { monotonicMs: 80, sinceBootMs: 80 })
})

t.test('a suspension while the clocks are being read is detected by the next reading', async (t) => {
  const machine = { monotonicMs: 0, bootMs: 0, wallMs: 0, suspendsInMs: 60_000 }
  const clock = clockOf({
    monotonic: () => machine.monotonicMs,
    sinceBoot: () => {
      const read = machine.bootMs
      machine.bootMs += machine.suspendsInMs
      machine.wallMs += machine.suspendsInMs
      machine.suspendsInMs = 0
      return read
    },
    wall: () => machine.wallMs,
  })
  const from = clock.now()
  t.ok(elapsedMs({ from, to: clock.now() }) >= 60_000)
})

t.test('on a system without a clock that includes suspension, only the monotonic clock is used', async (t) => {
  const clock = clockOf({ monotonic: () => 5, sinceBoot: null, wall: () => 0 })
  t.same(clock.now(), { monotonicMs: 5, sinceBootMs: null })
})

t.test('the real system clock advances', async (t) => {
  const from = systemClock.now()
  await new Promise((resolve) => setTimeout(resolve, 5))
  t.ok(elapsedMs({ from, to: systemClock.now() }) >= 4)
})

t.test('laterOf picks the period that ends later, and marginMs is 5 % of a TTL, from 50 ms to 1 s', async (t) => {
  const at = (monotonicMs: number) => ({ monotonicMs, sinceBootMs: null })
  const long = { from: at(0), ms: 100 }
  const short = { from: at(50), ms: 40 }
  t.equal(laterOf(long, short, at(60)), long)
  t.equal(laterOf(short, long, at(60)), long)
  t.equal(leftMs(short, at(60)), 30)
  t.same([1000, 4000, 1_000_000].map(marginMs), [50, 200, 1000])
})
