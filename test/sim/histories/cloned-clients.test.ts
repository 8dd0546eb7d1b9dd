// Tests a client process that is cloned with its memory. Both copies hold the same lock with the same token, and no
// store can tell them apart. Two guarantees remain: no other client gets the lock while one copy relies on it, unless
// the other copy releases it, and the next holder has a higher token.
import t from 'tap'
import { createRandom } from '../engine/random.ts'
import { ClientProcess } from '../renewal/client-process.ts'
import { fixture } from './fixture.ts'
import type { Fixture } from './fixture.ts'
import type { LeaseHandle } from '../../../src/client/renewal/lease-manager.ts'

const ttlMs = 6000

interface ClientClone {
  readonly process: ClientProcess
  readonly held: LeaseHandle
}

/** Creates a holder, its clone, and a waiter for the lock. */
function clonedHolder({ script, a }: Fixture) {
  const { lock, token, validForMs } = script.hold(a, { ttlMs })
  const clones = [1, 2].map((number): ClientClone => {
    const process = new ClientProcess(script.world, createRandom(`twin ${number}`), { baseDelayMs: 0 })
    const what = { kind: 'lock', lock, token } as const
    const lease = { what, ttlMs, validForMs, sentAt: process.clock.now(), onLost: 'abort', lost: () => {} } as const
    return { process, held: process.leaseManager.hold(lease) }
  })
  const next = script.acquire(a, { requestId: script.requestId(), waitMs: 200_000 })
  return { lock, token, clones, next }
}

const isHeld = ({ held }: ClientClone): boolean => held.remainingMs() > 0

t.test("S5 a lock is not granted while its holder or the holder's clone relies on it", async (t) => {
  const all = fixture()
  const { script } = all
  const { clones, next } = clonedHolder(all)
  const [one, other] = clones
  const cutOff = (twin: ClientClone | undefined): void => {
    for (const { id } of script.world.machines) twin?.process.network.cut.add(id)
  }
  script.advance(3 * ttlMs)
  t.same(clones.map(isHeld), [true, true])
  cutOff(other)
  script.advance(3 * ttlMs)
  t.same(clones.map(isHeld), [true, false], 'each knows only its own renewals')
  t.equal(next.reply, null)
  cutOff(one)
  let heldAtGrant = true
  script.until(() => {
    heldAtGrant = clones.some(isHeld)
    return next.reply !== null
  }, 'the next in line gets the lock')
  t.notOk(heldAtGrant)
})

t.test('if one clone releases the lock, the other learns of it at its next renewal', async (t) => {
  const all = fixture()
  const { script, b } = all
  const { lock, token, clones, next } = clonedHolder(all)
  const [one, other] = clones
  script.advance(ttlMs)
  one?.held.forget()
  script.release(b, { lock, token })
  script.until(() => next.reply !== null, 'the next in line gets the lock')
  const releasedAt = script.now
  t.match(next.reply, { result: { kind: 'granted' } })
  t.ok(Number(script.read(b, lock)) > token, 'guards refuse the clone from now on')
  script.until(() => other !== undefined && !isHeld(other), 'the clone knows')
  t.ok(script.now - releasedAt < ttlMs / 3 + 200, `${script.now - releasedAt} ms`)
})
