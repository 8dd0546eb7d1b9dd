// Tests which calls start in each iteration of an event loop whose clock the test moves.
import t from 'tap'
import { processLoop, TimeSlice } from '../../../src/service/core/time-slice.ts'

function start() {
  const loop = { time: 0, deferred: [] as (() => void)[] }
  const slice = new TimeSlice({
    now: () => loop.time,
    defer: (run) => void loop.deferred.push(run),
    afterTicks: (run) => run(),
  })
  const started: string[] = []
  /** A connection whose calls take `ms` each. A leading `!` makes one urgent, `?` unclassified, and `+` resumed. */
  const connect = (calls: string[], ms = 4, isOverdue = false): void => {
    for (let call = calls[0]; call !== undefined; call = calls[0]) {
      const isUrgent = call.startsWith('!')
      const resume = (overdue: boolean): void => connect(calls, ms, overdue)
      if (!slice.mayStart(isUrgent)) {
        if (call.startsWith('+')) return slice.waitToResume(resume)
        return call.startsWith('?') ? slice.waitUnclassified(resume) : slice.wait(isUrgent, resume)
      }
      started.push(`${calls.shift()}${isOverdue ? ' (overdue)' : ''}`)
      loop.time += ms
    }
  }
  /** Returns the calls that have started, and begins the next iteration. */
  const iterate = (): string[] => {
    const calls = started.splice(0)
    for (const run of loop.deferred.splice(0)) run()
    return calls
  }
  return { loop, slice, connect, iterate }
}

t.test('L5 calls start at once until the slice is used up, and the others keep their order', async (t) => {
  const { slice, connect, iterate } = start()
  for (const call of 'abcdefg') connect([call])
  t.same(iterate(), ['a', 'b', 'c'])
  connect(['h'])
  t.same([iterate(), iterate(), iterate()], [['d', 'e', 'f'], ['g', 'h'], []])
  t.equal(
    slice.waits.counts.reduce((a, b) => a + b),
    5,
  )
})

t.test('L5 an urgent call overtakes those of other connections, but takes none of its own along', async (t) => {
  const { connect, iterate } = start()
  for (const call of 'abcde') connect([call])
  connect(['!1', '!2', 'f', '!3'], 1)
  iterate()
  t.same(
    [iterate(), iterate()],
    [
      ['!1', '!2', 'd', 'e'],
      ['f', '!3'],
    ],
  )
})

t.test('L5 unclassified and ordinary calls get every other slice, and urgent calls overtake both', async (t) => {
  const { connect, iterate } = start()
  connect(['slow'], 10)
  for (const call of 'abcde???????!') connect([call])
  iterate()
  t.same(
    Array.from({ length: 5 }, () => iterate().join('')),
    ['!??', 'abc', '???', 'de?', '?'],
  )
})

t.test(
  'a resumed call precedes the ordinary calls, but neither the urgent ones nor the slices of the unclassified',
  async (t) => {
    const { connect, iterate } = start()
    for (const call of ['slow', 'a', '?', '?', '+1', '+2', '!']) connect([call], 10)
    iterate()
    t.equal(Array.from({ length: 6 }, iterate).join(' '), '! ? +1 ? +2 a')
  },
)

t.test('slow urgent calls starve neither the unclassified calls nor the ordinary ones', async (t) => {
  const { connect, iterate } = start()
  for (const call of ['slow', ...'ab??!!!!'.split('')]) connect([call], 10)
  iterate()
  t.equal(Array.from({ length: 8 }, iterate).join(''), '!?!a!?!b')
})

t.test('L5 a probe waits for only four renewals of each connection', async (t) => {
  const { connect, iterate } = start()
  connect(['slow'], 10)
  for (let count = 0; count < 3; count++) connect(Array<string>(100).fill('!renewal'), 0)
  connect(['!probe'])
  iterate()
  t.equal(iterate().indexOf('!probe'), 12)
})

t.test('urgent calls that fill every slice leave a fifth of it to the others', async (t) => {
  const { connect, iterate } = start()
  connect(['slow'], 10)
  for (const call of 'abcde') connect([call], 1)
  for (let count = 0; count < 20; count++) connect(['!'], 2)
  iterate()
  t.same(
    [iterate(), iterate(), iterate()].map((calls) => calls.join('')),
    ['!!!!!', 'ab!!!!', 'cd!!!!'],
  )
})

t.test('L5 a connection with many calls takes turns with the others', async (t) => {
  const { connect, iterate } = start()
  connect(['slow'], 10)
  connect(Array<string>(100).fill('many'), 0.01)
  connect(['one'], 0.01)
  iterate()
  t.equal(iterate().indexOf('one'), 32)
})

t.test('L5 after an accept, the next iteration is short unless urgent calls need it', async (t) => {
  const { slice, connect, iterate } = start()
  slice.accepted()
  for (const call of ['a', 'b', '!1', 'c']) connect([call])
  t.same(
    [iterate(), iterate()],
    [
      ['a', '!1'],
      ['b', 'c'],
    ],
  )
})

t.test('a call that has waited for three seconds is overdue, unless it is urgent', async (t) => {
  const { loop, connect, iterate } = start()
  connect(['slow'], 10)
  for (const call of ['!1', 'a']) connect([call], 0)
  loop.time += 1
  connect(['b'])
  loop.time += 2999
  iterate()
  t.same(iterate(), ['!1', 'a (overdue)', 'b'])
})

t.test('L5 the time that a call takes in later ticks and promises counts too', async (t) => {
  const loop = { time: 0, iteration: 0 }
  const slice = new TimeSlice({
    ...processLoop,
    now: () => loop.time,
    defer: (run) => processLoop.defer(() => (loop.iteration++, run())),
  })
  slice.mayStart(false)
  const call = async (): Promise<number> => {
    await new Promise((resolve) => slice.wait(false, resolve))
    for (let step = 0; step < 10; step++) await Promise.resolve()
    loop.time += 6
    return loop.iteration
  }
  t.same(await Promise.all([call(), call(), call()]), [1, 1, 2])
})
