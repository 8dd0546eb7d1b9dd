import t from 'tap'
import { OpenResources } from '../../../../src/client/calls/open-resources.ts'
import type { OpenResource } from '../../../../src/client/calls/open-resources.ts'

/** Creates OpenResources with a manual clock. `open` tries to release them all and lists the unconfirmed ones. */
function resources() {
  const clock = { nowMs: 0, now: () => ({ monotonicMs: clock.nowMs, sinceBootMs: null }) }
  const setTimer = () => ({ cancel: () => {} })
  const own = new OpenResources({ clock, setTimer, random: () => 0 })
  const open = async () => (await own.endAll({ timeoutMs: 1000 })).map(({ name }) => name)
  return { clock, own, open }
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

t.test('the work for 20,000 failures in the background grows linearly with their number', async (t) => {
  const { own, open } = resources()
  let reads = 0
  for (let number = 0; number < 20_000; number++) own.markUnconfirmed(lock('x', () => reads++))
  t.equal((await open()).length, 20_000, 'and grants with the same name are listed separately')
  t.ok(reads < 100_000, `${reads} reads`)
})
