import t from 'tap'
import { once } from 'node:events'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { announcedTime, HoldSlots } from '../../../../../src/client/leases/renewal/hold-slots.ts'
import type { LeaseToRenew, ToRenewer } from '../../../../../src/client/leases/renewal/messages.ts'
import { fromRoot } from '../../../../support/checkout.ts'
import { fc } from '../../../../support/fast-check.ts'

const now = { monotonicMs: 12.5, sinceBootMs: 99.25 }

function hold(id: number, lock = 'a/b', more: Partial<LeaseToRenew> = {}): ToRenewer {
  const valid = { from: { ...now, sinceBootMs: id % 2 === 0 ? null : now.sinceBootMs }, ms: 29_000 }
  const what = { kind: 'lock', lock, token: id + 7 } as const
  return { kind: 'hold', lease: { id, what, ttlMs: 30_000, valid, onLost: 'kill', ...more } }
}

function openPort() {
  const sender = new HoldSlots()
  const receiver = new HoldSlots(sender.memory)
  const queue: string[] = []
  const read = (text: string) => (announcedTime(text) !== null ? receiver.collect() : receiver.decode(text))
  return {
    queue,
    send: (message: ToRenewer) =>
      queue.push(...[sender.encode(message, { now: () => now })].filter((text) => text !== null)),
    receive: (count = Infinity) => queue.splice(0, count).flatMap(read),
    /** Skips the announcements, as if the thread's timer had not fired yet. */
    receiveAtOnce: () => queue.splice(0).flatMap((text) => (announcedTime(text) !== null ? [] : receiver.decode(text))),
  }
}

t.test('new locks share one announcement, and arrive unchanged', async (t) => {
  const port = openPort()
  const messages = [
    hold(1),
    hold(2, '"é😀\\', { onLost: 'exit' }),
    hold(3, 'x'.repeat(128), { onLost: 'abort' }),
    hold(4),
  ]
  for (const message of messages) port.send(message)
  t.strictSame(port.queue.map(announcedTime), [62.5], 'the delay counts from the sending, however late it is read')
  t.strictSame(port.receive(), messages)
  port.send(hold(5))
  t.strictSame(port.receive(), [hold(5)], 'the next lock is announced again')
})

t.test('other leases do not wait for the collection', async (t) => {
  const leases = {
    'a session': hold(1, '', { what: { kind: 'session', session: 's' } }),
    'a fixed deadline': hold(1, 'a', { isFixed: true }),
    'a long name': hold(1, 'x'.repeat(129)),
    'a lock that was granted late': hold(1, 'a', {
      valid: { from: { monotonicMs: -9000, sinceBootMs: null }, ms: 29_000 },
    }),
  }
  for (const [name, message] of Object.entries(leases)) {
    const port = openPort()
    port.send(message)
    t.strictSame(port.receiveAtOnce(), [message], name)
  }
})

t.test('a message never overtakes the lock that it is about', async (t) => {
  const port = openPort()
  const messages: ToRenewer[] = [hold(1), { kind: 'runOut', id: 1 }]
  for (const message of messages) port.send(message)
  t.strictSame(port.receiveAtOnce(), messages)
})

t.test('a lock of a new cluster never overtakes the news of that cluster', async (t) => {
  const port = openPort()
  const messages: ToRenewer[] = [hold(1), { kind: 'moved', cluster: 'new' }, hold(2)]
  for (const message of messages) port.send(message)
  t.strictSame(port.receive(), messages)
})

t.test('the release of a lock is sent only if the thread has collected the lock', async (t) => {
  const port = openPort()
  port.send(hold(1))
  port.receive()
  port.send(hold(2))
  port.send({ kind: 'forget', id: 2 })
  port.send({ kind: 'forget', id: 1 })
  t.strictSame(port.receive(), [{ kind: 'forget', id: 1 }])
})

t.test('a release does not make the thread collect other locks early', async (t) => {
  const port = openPort()
  port.send(hold(1))
  port.receive()
  port.send(hold(2))
  port.send({ kind: 'forget', id: 1 })
  t.strictSame(port.receiveAtOnce(), [{ kind: 'forget', id: 1 }])
})

t.test('the thread ends up with exactly the held leases, even if they share a slot', async (t) => {
  const steps = fc.array(fc.tuple(fc.constantFrom('hold', 'forget', 'receive'), fc.nat(5)), { size: 'medium' })
  await fc.assert(
    fc.property(steps, (steps) => {
      const port = openPort()
      const held = new Set<number>()
      const renewed = new Set<number>()
      const ids: number[] = []
      const receive = (count: number) => {
        for (const message of port.receive(count)) {
          if (message.kind === 'hold') renewed.add(message.lease.id)
          if (message.kind === 'forget') renewed.delete(message.id)
        }
      }
      for (const [step, number] of steps) {
        if (step === 'receive') receive(number)
        else if (step === 'hold') {
          const id = 2 ** 31 + 256 * ids.length
          ids.push(id)
          held.add(id)
          port.send(hold(id))
        } else {
          const id = ids.at(-number) ?? 1
          held.delete(id)
          port.send({ kind: 'forget', id })
        }
      }
      receive(Infinity)
      return held.size === renewed.size && [...held].every((id) => renewed.has(id))
    }),
  )
  t.pass()
})

t.test('a real thread that collects while slots are reused gets every held lock, and none is garbled', async (t) => {
  const slots = new HoldSlots()
  const program = `
    const { parentPort, workerData: { module, memory } } = require('node:worker_threads')
    import(module).then(({ announcedTime, HoldSlots }) => {
      const slots = new HoldSlots(memory)
      const leases = new Map()
      parentPort.on('message', (text) => {
        if (text === null) return parentPort.postMessage(leases)
        // Only announcements collect, so that a missing announcement loses a lock.
        for (const message of announcedTime(text) !== null ? slots.collect() : [JSON.parse(text)])
          if (message.kind === 'hold') leases.set(message.lease.id, message)
          else leases.delete(message.id)
      })
      parentPort.postMessage('began')
    })`
  const module = pathToFileURL(fromRoot('src/client/leases/renewal/hold-slots.ts')).href
  const thread = new Worker(program, { eval: true, execArgv: [], workerData: { module, memory: slots.memory } })
  t.teardown(() => thread.terminate())
  await once(thread, 'message')
  const send = (message: ToRenewer) => {
    const text = slots.encode(message, { now: () => now })
    if (text !== null) thread.postMessage(text)
  }
  const held = new Map<number, ToRenewer>()
  for (let turn = 1; turn <= 50_000; turn++) {
    const id = 64 * turn
    const message = hold(id, `lock-${id}`)
    send(message)
    if (turn % 101 === 0) held.set(id, message)
    else send({ kind: 'forget', id })
  }
  thread.postMessage(null)
  t.strictSame(await once(thread, 'message'), [held])
})
