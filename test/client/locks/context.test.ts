import t from 'tap'
import { OpenResources } from '../../../src/client/locks/context.ts'
import type { OpenResource } from '../../../src/client/locks/context.ts'
import { closed } from '../../../src/client/shared/errors.ts'
import { Endpoints } from '../../../src/client/calls/endpoints.ts'
import { Withdrawals } from '../../../src/client/calls/acquisition.ts'

/** Creates OpenResources with a manual clock. `open` tries to release them all and lists the unconfirmed ones. */
function resources() {
  const clock = { nowMs: 0, now: () => ({ monotonicMs: clock.nowMs, sinceBootMs: null }) }
  const setTimer = () => ({ cancel: () => {} })
  const own = new OpenResources({ clock, setTimer })
  const open = async () => (await own.endAll(() => closed('the client'), { timeoutMs: 1000 })).map(({ name }) => name)
  return { clock, setTimer, own, open }
}

function lock(name: string, looked = () => {}): OpenResource {
  const end = () => Promise.reject(new Error('nobody answers'))
  return {
    what: 'lock',
    name,
    get ttlMs() {
      looked()
      return 10_000
    },
    end,
  }
}

t.test('a lock with an unconfirmed release is reported until its TTL has passed', async (t) => {
  const { clock, own, open } = resources()
  own.markUnconfirmed(lock('early'))
  clock.nowMs = 10_000
  own.markUnconfirmed(lock('late'))
  t.same(await open(), ['late'])
})

t.test('the work to end 20,000 locks without confirmation grows linearly with their number', async (t) => {
  const { own, open } = resources()
  let reads = 0
  for (let number = 0; number < 20_000; number++) own.add(lock(`l${number}`, () => reads++))
  t.equal((await open()).length, 20_000)
  t.ok(reads < 100_000, `${reads} reads`)
})

t.test('the work to withdraw 20,000 requests grows linearly with their number', async (t) => {
  const { clock, setTimer } = resources()
  const environment = {
    clock,
    setTimer,
    random: () => 0,
    randomId: () => 'r',
    exchange: () => new Promise<never>(() => {}),
    wallClock: () => 0,
    createLeaseManager: () => {
      throw new Error('nothing is kept')
    },
    close: () => {},
  }
  const endpoints = new Endpoints(['http://127.0.0.1:1'], { followLeader: false, startIndex: 0, roundRobin: true })
  const withdrawals = new Withdrawals({ environment, endpoints }, { timeoutMs: 1000 })
  let reads = 0
  const givenUp = {
    kind: 'request',
    lock: 'x',
    session: null,
    requestId: 'r',
    get lastsMs() {
      reads++
      return 10_000
    },
  } as const
  for (let number = 0; number < 20_000; number++) withdrawals.withdraw(givenUp)
  t.ok(reads < 100_000, `${reads} reads`)
})
