// The entry point of the renewal thread. It runs the renewer with the real clock, timers and HTTP, and kills the
// process if a lock with `onLost: 'kill'` is lost while the user's thread is blocked.
//
// All messages arrive on one port, and each goes to the renewer, whether its event delivers it or the renewer reads it
// first. There is no separate wake-up that could be lost.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { setImmediate } from '../../base/real-timers.ts'
import { Transports, systemTransportDeps } from '../calls/transport.ts'
import type { ToRenewer } from './messages.ts'
import { PortEncoding } from './port-encoding.ts'
import type { WorkerData } from './renewal-thread.ts'
import { renewingProcess, useNetworkSettings } from './process-bindings.ts'
import { Renewer } from './renewer.ts'

/** A fifth of the smallest safety margin. */
const pauseMaxMs = 10

const { port, progress, tickets, network, credentials, ...options }: WorkerData = workerData
useNetworkSettings(network)
const encoding = new PortEncoding(tickets)
/** Messages that an event has delivered, and that the renewer has not read yet. */
const arrived: ToRenewer[] = []
let isPauseDue = false
const neverNotified = new Int32Array(new SharedArrayBuffer(4))
const exchanges = new Transports(systemTransportDeps(credentials))
const renewer = new Renewer(options, {
  ...renewingProcess(exchanges),
  receive,
  post: (message) => port.postMessage(message),
})

parentPort?.postMessage('began')
port.on('message', (text: string) => deliver(read(text)))
exchanges.onHint = (hint) => deliver({ kind: 'hint', hint })

function deliver(message: ToRenewer): void {
  arrived.push(message)
  renewer.run()
}

function receive(): ToRenewer | undefined {
  if (arrived.length > 0) return arrived.shift()
  const received: { readonly message: string } | undefined = receiveMessageOnPort(port)
  return received === undefined ? undefined : read(received.message)
}

/** Counts the message, which shows the user's thread that this one is alive. */
function read(text: string): ToRenewer {
  Atomics.add(progress, 0, 1)
  const message = encoding.decode(text)
  if (message.kind === 'forget' && !isPauseDue) {
    isPauseDue = true
    setImmediate(pause)
  }
  return message
}

/**
 * Blocks this thread briefly after a release, so that the messages of further short-lived locks collect on the port.
 * Waking up for each would cost more than everything else that this thread does. The pause ends before anything is due.
 */
function pause(): void {
  isPauseDue = false
  Atomics.wait(neverNotified, 0, 0, Math.min(pauseMaxMs, renewer.idleMs))
}
