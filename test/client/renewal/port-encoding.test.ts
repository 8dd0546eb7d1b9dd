import t from 'tap'
import type { ToRenewer } from '../../../src/client/renewal/messages.ts'
import { PortEncoding } from '../../../src/client/renewal/port-encoding.ts'
import { fc } from '../../support/fast-check.ts'

function hold(id: number, lock = 'a/b'): ToRenewer {
  const valid = { from: { monotonicMs: 12.5, sinceBootMs: id % 2 === 0 ? null : 99.25 }, ms: 29_000 }
  return { kind: 'hold', lease: { id, what: { kind: 'lock', lock, token: 7 }, ttlMs: 30_000, valid, onLost: 'kill' } }
}

function openPort() {
  const sender = new PortEncoding()
  const receiver = new PortEncoding(sender.memory)
  const queue: string[] = []
  return {
    queue,
    send: (message: ToRenewer) => queue.push(...[sender.encode(message)].filter((text) => text !== null)),
    receive: (count = Infinity) => queue.splice(0, count).map((text) => receiver.decode(text)),
  }
}

t.test('messages arrive unchanged', async (t) => {
  const port = openPort()
  const valid = { from: { monotonicMs: 1, sinceBootMs: 2 }, ms: 3 }
  const lease = { ttlMs: 1000, valid, onLost: 'abort' } as const
  const messages: ToRenewer[] = [
    hold(1),
    hold(2, '[1,"é\\'),
    { kind: 'hold', lease: { ...lease, id: 3, what: { kind: 'session', session: 's' } } },
    { kind: 'hold', lease: { ...lease, id: 4, what: { kind: 'lock', lock: 'a', token: 1 }, isFixed: true } },
    { kind: 'runOut', id: 1 },
  ]
  for (const message of messages) port.send(message)
  t.strictSame(port.receive(), messages)
})

t.test('the release of a lock is sent only if the thread has read its hold', async (t) => {
  const port = openPort()
  port.send(hold(1))
  port.receive()
  port.send(hold(2))
  port.send({ kind: 'forget', id: 2 })
  t.equal(port.queue.length, 1)
  port.send({ kind: 'forget', id: 1 })
  t.strictSame(
    port.receive(),
    [2, 1].map((id) => ({ kind: 'forget', id })),
  )
})

t.test('the thread ends up with exactly the held leases, even if their tickets share a slot', async (t) => {
  const steps = fc.array(fc.tuple(fc.constantFrom('hold', 'forget', 'receive'), fc.nat(5)), { size: 'medium' })
  fc.assert(
    fc.property(steps, (steps) => {
      const port = openPort()
      const [held, renewed] = [new Set<number>(), new Set<number>()]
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
          const id = 2 ** 31 + 2048 * ids.length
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
