import t from 'tap'
import { getEventListeners } from 'node:events'
import { closed } from '../../../../src/client/types/errors.ts'
import { Scope } from '../../../../src/client/leases/scope.ts'
import type { StopSignal } from '../../../../src/client/runtime/stop-signal.ts'

const why = () => closed('the scope')
const untilAborted = (signal: StopSignal): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(new Error('of the call')), { once: true }))

t.test('run() returns or throws what its call does', async (t) => {
  const scope = new Scope()
  t.equal(await scope.run(undefined, async () => 7), 7)
  await t.rejects(
    scope.run(undefined, async () => {
      throw new RangeError('of the call')
    }),
    RangeError,
  )
})

t.test('the end of a scope aborts its calls with the reason, and allows no new ones', async (t) => {
  const scope = new Scope()
  const call = scope.run(undefined, untilAborted)
  scope.end(why)
  await t.rejects(call, { code: 'closed' })
  await t.rejects(
    scope.run(undefined, async () => t.fail('no call is begun')),
    { code: 'closed' },
  )
  scope.end(() => closed('something else'))
  t.throws(() => scope.throwIfEnded(), { message: 'the scope was closed' })
})

t.test('the signal of a caller aborts only its own call', async (t) => {
  const scope = new Scope()
  const abort = new AbortController()
  const call = scope.run(abort.signal, untilAborted)
  const other = scope.run(undefined, untilAborted)
  abort.abort('enough')
  await t.rejects(call, { code: 'aborted', cause: 'enough' })
  await t.rejects(
    scope.run(abort.signal, async () => t.fail('no call is begun')),
    { code: 'aborted' },
  )
  scope.end(why)
  await t.rejects(other, { code: 'closed' })
})

t.test('a call fails with the first reason that ended it', async (t) => {
  const scope = new Scope()
  const abort = new AbortController()
  const call = scope.run(abort.signal, untilAborted)
  scope.end(why)
  abort.abort()
  await t.rejects(call, { code: 'closed' })
})

t.test('no listener stays on the signal of a caller', async (t) => {
  const scope = new Scope()
  const { signal } = new AbortController()
  await scope.run(signal, async () => t.equal(getEventListeners(signal, 'abort').length, 1))
  await scope.run(signal, () => Promise.reject(new Error('x'))).catch(() => {})
  t.equal(getEventListeners(signal, 'abort').length, 0)
})

t.test('calls that share a signal share one listener, which stays until the last of them has ended', async (t) => {
  const scope = new Scope()
  const abort = new AbortController()
  const listeners = () => getEventListeners(abort.signal, 'abort').length
  const calls = Array.from({ length: 1000 }, () => scope.run(abort.signal, untilAborted))
  await scope.run(abort.signal, async () => t.equal(listeners(), 1))
  t.equal(listeners(), 1, 'one has left, and a thousand stay')
  abort.abort('enough')
  for (const call of calls) await t.rejects(call, { code: 'aborted', cause: 'enough' })
  t.equal(listeners(), 0)
})

t.test('idle() waits for all calls', async (t) => {
  const scope = new Scope()
  await scope.idle()
  let isDone = false
  let finish: () => void = () => {}
  const call = scope.run(
    undefined,
    () =>
      new Promise<void>((resolve) => {
        finish = resolve
      }),
  )
  const idle = scope.idle().then(() => t.equal(isDone, true))
  isDone = true
  finish()
  await Promise.all([call, idle])
})
