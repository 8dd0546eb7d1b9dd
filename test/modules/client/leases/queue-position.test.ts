// Tests `onQueued`, which tells a waiting caller its sequence number and position.
import t from 'tap'
import type { QueuePosition } from '../../../../src/client/index.ts'
import { startWorld } from '../../../support/client/client-world.ts'

/** Resolves with the first position of a call, and with the call's result. */
function whenQueued<Result>(call: (onQueued: (queued: QueuePosition) => void) => Promise<Result>) {
  return new Promise<QueuePosition & { result: Promise<Result> }>((resolve, reject) => {
    const result = call((queued) => resolve({ ...queued, result }))
    result.catch(reject)
  })
}

t.test('each kind of waiter learns its position, and the sequence number of its later grant', async (t) => {
  const { client, other } = await startWorld(t)
  const held = await other().acquire('x')
  const session = await client.session()
  const served: number[] = []
  const work = ({ lock }: { lock: { sequence: number } }): void => void served.push(lock.sequence)
  const waiters = [
    await whenQueued((onQueued) => client.withLock('x', { onQueued }, work)),
    await whenQueued((onQueued) => client.withLock('x', { onQueued, waitMs: Infinity }, work)),
    await whenQueued((onQueued) => session.withLock('x', { onQueued }, work)),
    await whenQueued((onQueued) => client.lead('x', { onQueued }, work)),
    await whenQueued((onQueued) => session.lead('x', { onQueued }, work)),
    await whenQueued((onQueued) => client.withLocks(['x', 'y'], { onQueued }, ({ locks }) => work({ lock: locks[0] }))),
  ]
  t.same(
    waiters.map(({ position }) => position),
    [1, 2, 3, 4, 5, null],
  )
  await held.release()
  await Promise.all(waiters.map(({ result }): Promise<unknown> => result))
  t.same(
    served,
    waiters.map(({ sequence }) => sequence),
  )
})

t.test('only a caller that asks and has to wait sends a second request', async (t) => {
  const { client, sent, queued } = await startWorld(t)
  const acquires = (): number => sent.filter((request) => request.endsWith('/acquire')).length
  const first = await client.acquire('x', { onQueued: () => t.fail('the lock is free') })
  const silent = client.acquire('x')
  await queued('x', 1)
  await first.release()
  const second = await silent
  t.equal(acquires(), 2)

  const { result } = await whenQueued((onQueued) => client.acquire('x', { onQueued }))
  await second.release()
  await result
  t.equal(acquires(), 4)
})

t.test('a callback that throws is reported, and the wait goes on', async (t) => {
  const { client } = await startWorld(t)
  const warning = new Promise((resolve) => t.capture(process, 'emitWarning', resolve))
  const held = await client.acquire('x')
  const waiting = client.acquire('x', {
    onQueued: () => {
      throw new Error('of the callback')
    },
  })
  t.match(await warning, /onQueued of lock x failed: Error: of the callback/)
  await held.release()
  t.ok((await waiting).sequence > held.sequence)
})
