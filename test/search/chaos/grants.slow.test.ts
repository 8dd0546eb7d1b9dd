import t from 'tap'
import { violationsIn } from './grants.ts'
import type { Grant } from './grants.ts'

const good: Grant = {
  ...{ lock: 'a', token: 1, requestId: 'r1', sentAt: 0, answeredAt: 1 },
  ...{ countedUntil: 2, lostAs: null },
}
const next: Grant = { ...good, token: 2, requestId: 'r2', answeredAt: 3, countedUntil: 4 }

t.test('consecutive grants, and grants of different locks, are no violation', (t) => {
  t.same(violationsIn([good, next]), [])
  t.same(violationsIn([good, { ...next, lock: 'b', answeredAt: 1.5 }]), [])
  t.end()
})

t.test(
  'S1 granting a lock while an earlier holder still relies on it is a violation, even with other grants in between',
  (t) => {
    t.match(violationsIn([good, { ...next, answeredAt: 1.5 }]), [
      /^S1: a was granted to r2 with 2 .* while r1 held it with 1/,
    ])
    const long = { ...good, countedUntil: 10 }
    const late = { ...next, answeredAt: 11, countedUntil: 12 }
    t.match(violationsIn([long, late, { ...next, token: 3, requestId: 'r3', answeredAt: 9 }]), [
      /^S1: a was granted to r3 .* while r2 held it/,
      /^S1: a was granted to r3 .* while r1 held it/,
    ])
    t.end()
  },
)

t.test('S1 a client that learns of its grant only after it has ended is not a violation', (t) => {
  t.same(violationsIn([{ ...good, answeredAt: 3.5, countedUntil: 2 }, next]), [])
  t.end()
})

t.test(
  'S2 S4 a repeated token, a second token for a request, or a smaller one for a later request is a violation',
  (t) => {
    t.match(violationsIn([good, { ...next, token: 1 }]), [/^S2: 1 was given to r1 and r2/])
    t.match(violationsIn([good, { ...next, requestId: 'r1' }]), [/^S4: request r1 was granted with 1 and with 2/])
    t.match(
      violationsIn([
        { ...good, token: 3 },
        { ...next, lock: 'b', sentAt: 2 },
      ]),
      [/^S2: 2 was given .* after 3/],
    )
    t.end()
  },
)

t.test('S3 S5 reporting the end of a grant before its lease has expired is a violation', (t) => {
  t.match(violationsIn([{ ...good, lostAs: 'token_stale' }]), [/^S3, S5: a was granted with 1, .* token_stale/])
  t.end()
})
