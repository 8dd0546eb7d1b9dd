// Tests the clock and timers of a simulated process across pauses and suspensions.
import t from 'tap'
import { SimProcess } from './process.ts'
import { createRandom } from '../../../support/random.ts'
import { Timeline } from '../engine/timeline.ts'

/** Sets a timer of 300 ms and calls `stop` at 100 ms. Returns the process's clock and virtual time when it fires. */
function wakeAfter(stop: (process: SimProcess) => void): readonly { readonly clock: number; readonly at: number }[] {
  const timeline = new Timeline()
  const process = new SimProcess({
    timeline,
    random: createRandom('process'),
    clock: { rate: 1, offset: 1000 },
    faults: { stallChance: 0, stallMsMax: 0 },
    events: { ended: () => {}, afterTurn: () => {}, report: () => {} },
  })
  const fired: { clock: number; at: number }[] = []
  process.begin(() => process.setTimer(300, () => fired.push({ clock: process.now(), at: timeline.now })))
  timeline.at(100, () => stop(process))
  while (timeline.step(5000));
  return fired
}

t.test('a stopped process finds that time has passed when it resumes', async (t) => {
  t.same(
    wakeAfter((process) => process.pauseUntil(600)),
    [{ clock: 1600, at: 600 }],
  )
})

t.test(
  'a suspended machine finds that no time has passed: a timer due in 200 ms fires 200 ms after it wakes up',
  async (t) => {
    t.same(
      wakeAfter((process) => process.suspendUntil(600)),
      [{ clock: 1300, at: 800 }],
    )
    const woken = wakeAfter((process) => {
      process.suspendUntil(600)
      process.resume()
    })
    t.same(woken, [{ clock: 1300, at: 300 }], 'also if it is woken up at once')
  },
)
