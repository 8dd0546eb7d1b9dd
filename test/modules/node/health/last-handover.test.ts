// Tests for how long a former leader keeps a slow successor in place.
import t from 'tap'
import { LastHandover } from '../../../../src/node/health/last-handover.ts'

function handedOver(cause: 'cpu' | 'disk'): LastHandover {
  const last = new LastHandover()
  last.offered({ cause, ms: 300, isCurrent: true, isDispensable: true }, 0)
  return last
}

t.test('a handover keeps a slow successor in place for ten minutes at most', async (t) => {
  const last = handedOver('cpu')
  for (let now = 0; now < 600_000; now += 10_000) last.sample('cpu', now)
  t.same([last.sample('cpu', 599_999), last.sample('cpu', 600_000)], [300, 0])
})

t.test('it keeps no successor that is slow for another cause, or because of its disk', async (t) => {
  t.same([handedOver('cpu').sample('link', 1), handedOver('disk').sample('disk', 1)], [0, 0])
})
