// The process behind relay.ts. Each argument is `FROM:TO`, two loopback ports. It forwards the connections of FROM to TO,
// and holds every chunk, in both directions, for the same time.
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'
import { host } from './system.ts'

/** Waking the relay and the second pass through the kernel add the rest of a millisecond. */
const holdMs = 0.75
/** Timers count whole milliseconds, so the relay sleeps instead. Between two sleeps it reads what has arrived. */
const longestSleepMs = 0.25

const held: { readonly dueAt: number; readonly deliver: () => void }[] = []
const neverNotified = new Int32Array(new SharedArrayBuffer(4))

for (const route of process.argv.slice(2)) {
  const [from = 0, to = 0] = route.split(':').map(Number)
  createServer({ noDelay: true }, (incoming) => {
    const outgoing = connect({ host, port: to, noDelay: true })
    forward(incoming, outgoing)
    forward(outgoing, incoming)
  }).listen(from, host)
}

function forward(source: Socket, target: Socket): void {
  source.on('data', (chunk) => hold(() => target.write(chunk)))
  source.on('close', () => hold(() => target.end()))
  // An error closes the socket, and the server at the other end then reconnects.
  source.on('error', () => {})
}

function hold(deliver: () => void): void {
  if (held.push({ dueAt: performance.now() + holdMs, deliver }) === 1) setImmediate(deliverDue)
}

function deliverDue(): void {
  const remainingMs = (held[0]?.dueAt ?? 0) - performance.now()
  if (remainingMs > 0) Atomics.wait(neverNotified, 0, 0, Math.min(remainingMs, longestSleepMs))
  while ((held[0]?.dueAt ?? Infinity) <= performance.now()) held.shift()?.deliver()
  if (held.length > 0) setImmediate(deliverDue)
}
