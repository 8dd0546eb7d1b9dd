import t from 'tap'
import { fc } from '../../../support/fast-check.ts'
import { currentStateEvents } from '../../../../src/lockfsm/views/current-state-events.ts'
import { eventOf } from '../../../../src/lockfsm/rules/events.ts'
import { eventsOf, Mirror } from '../mirror.ts'
import { Table } from '../table.ts'
import { anyWorld, World } from '../world.ts'
import { runCount } from '../../../support/run-count.ts'

t.test('state events read one per entry, combined with the live events, give the exact state', async (t) => {
  const property = fc.property(anyWorld, (entries) => {
    const world = new World()
    const table = new Table()
    const mirror = new Mirror()
    const begin = () => {
      mirror.take({ type: 'reset' })
      return currentStateEvents(table.state, { prefix: '' })
    }
    let items = begin()
    for (const { movedMs, actions } of entries) {
      const time = table.state.time + movedMs
      world.learn(table.entry(time, world.commands(actions, time)))
      for (const event of eventsOf(table.state)) mirror.take(event)
      const next = items.next()
      if (next.done !== true) mirror.take(eventOf(next.value))
      else {
        mirror.check(table.state)
        items = begin()
      }
    }
  })
  await t.resolves(fc.assert(property, { numRuns: runCount(100) }))
})
