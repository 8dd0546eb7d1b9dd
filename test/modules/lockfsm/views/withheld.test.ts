import t from 'tap'
import { whyWithheld } from '../../../../src/lockfsm/views/withheld.ts'
import { lockNamed, Table } from '../table.ts'

t.test('the backoff of the first waiter withholds a free lock, but not one that is held', async (t) => {
  for (const mode of ['exclusive', 'shared'] as const) {
    const table = new Table()
    table.fail(table.hold({ once: 'failing', retryMs: 60_000 }).token)
    table.acquire({ once: 'failing', waitMs: 100_000 })
    t.equal(whyWithheld(table.state, lockNamed('x')), 'backoff')
    table.hold({ mode })
    t.equal(whyWithheld(table.state, lockNamed('x')), null, mode)
  }
})
