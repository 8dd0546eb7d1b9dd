import t from 'tap'
import { eventsOf, Mirror } from '../../../modules/lockfsm/mirror.ts'
import { Table } from '../../../modules/lockfsm/table.ts'
import { EventChecks } from './events.ts'

t.test('an event that is lost, duplicated or sent with the wrong cursor is detected', async (t) => {
  const table = new Table()
  const checks = new EventChecks()
  table.entry(
    null,
    ['a', 'b'].map((lock) => table.numbered(table.acquireCommand({ lock }))),
  )
  checks.applied(table.state, 1)
  const sent = (from: number, to: number, place: number) => () =>
    checks.sent(
      '',
      { index: 1, number: from },
      { cursor: { index: 1, number: to }, event: eventsOf(table.state)[place] ?? { type: 'progress' } },
    )
  t.doesNotThrow(sent(1, 2, 1))
  for (const wrong of [sent(0, 2, 1), sent(1, 1, 0), sent(0, 1, 1), sent(1, 2, 2), sent(2, 1, 2)])
    t.throws(wrong, /C28/)
})

t.test('a change of the table without its event is detected', async (t) => {
  const table = new Table()
  const { token } = table.hold()
  t.throws(() => new Mirror().check(table.state), /by the events: absent/)
  table.release(token)
  t.throws(() => new Mirror().follow(table.state), /released .* absent/)
})
