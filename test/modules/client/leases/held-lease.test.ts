import t from 'tap'
import { HeldLease } from '../../../../src/client/leases/held-lease.ts'
import { lockLost } from '../../../../src/client/types/errors.ts'

const lasting = (ms: number) => () => ({
  remainingMs: () => ms,
  valid: () => ({ from: { monotonicMs: 0, sinceBootMs: null }, ms }),
  forget: () => {},
  letExpire: () => {},
})

class TestLease extends HeldLease {
  protected readonly subject = { what: 'lock x' }
  protected onEnd() {}

  constructor() {
    super()
    this.renewBy(lasting(3000))
  }
}

t.test("a revoked lock gets its own deadline even if its session's revocation was reported first", async (t) => {
  const lease = new TestLease()
  lease.revoke('the whole session')
  lease.revoke('this lock', lasting(1000))
  t.equal(lease.remainingMs(), 1000)
  t.match(lease.signal.reason, { message: /the whole session/ })
})

t.test('a lost lease has no validity, on which a grant that arrives later could rely', async (t) => {
  const lease = new TestLease()
  t.equal(lease.valid.ms, 3000)
  lease.lose(lockLost({ what: 'lock x', why: 'it has expired' }))
  t.equal(lease.valid.ms, 0)
})
