import t from 'tap'
import { asSessionId } from '../../../../src/base/ids.ts'
import { Table } from '../table.ts'

const day = 86_400_000

t.test('a grant ends at its maximum hold time, even if its session is alive or its holder renews it', async (t) => {
  const table = new Table()
  const session = table.open(day)
  const { validForMs } = table.hold({ session, maxHoldMs: 10_000 })
  t.ok(validForMs < 10_000, 'its holder is told')
  const next = table.acquire({ waitMs: day })
  const own = table.hold({ lock: 'y', ttlMs: 6_000, maxHoldMs: 10_000 })
  table.at(5_000)
  const renewed = table.renewGrant(own.token, { lock: 'y' })
  t.ok(renewed.kind === 'grantRenewed' && renewed.validForMs < 5_000)
  table.renew(session)
  table.at(10_000)
  t.match(table.lastResult(next), { kind: 'granted' })
  t.match(table.renewGrant(own.token, { lock: 'y' }), { code: 'token_stale', endedBy: 'max_hold' })
})

t.test('a grant that ends without a release puts its lock in cooldown for its lock delay', async (t) => {
  for (const end of ['expire', 'release', 'close', 'revoke'] as const) {
    const meanwhile = end === 'expire' || end === 'revoke' ? 'queued' : 'granted'
    const table = new Table()
    const session = table.open(end === 'expire' ? 5_000 : 60_000)
    const { token } = table.hold({ session, lockDelayMs: 15_000 })
    const next = table.acquire({ waitMs: day, ttlMs: day })
    if (end === 'release') table.release(token)
    if (end === 'close') table.close(session)
    if (end === 'revoke')
      table.entry(5_000, [table.numbered({ kind: 'forceCloseSession', session: asSessionId(session) })])
    table.at(5_000)
    t.match(table.lastResult(next), { kind: meanwhile }, end)
    table.reload()
    table.at(19_999)
    t.match(table.lastResult(next), { kind: meanwhile })
    table.at(20_000)
    t.match(table.lastResult(next), { kind: 'granted' })
  }
})
