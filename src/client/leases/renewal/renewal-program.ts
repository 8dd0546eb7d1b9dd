// The entry point of the renewal thread. It runs the renewer with the real clock, timers and HTTP, and kills the
// process if a lock with `onLost: 'kill'` is lost while the user's thread is blocked.
//
// All messages arrive on one port, and each passes through `read`, whether its event delivers it or the renewer asks for
// it first. New locks wait in slots (hold-slots.ts), which such a message announces. No separate wake-up can be lost.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { monotonicMs, setTimeout } from '../../../base/real-timers.ts'
import { Transports, systemTransportDeps } from '../../connections/transport.ts'
import { Credentials } from '../../settings/credentials.ts'
import { announcedTime, HoldSlots } from './hold-slots.ts'
import type { ToRenewer } from './messages.ts'
import type { WorkerData } from './renewal-thread.ts'
import { renewingProcess, useNetworkSettings } from './process-bindings.ts'
import { Renewer } from './renewer.ts'
import { ClockTranslator, localClocks } from './thread-clocks.ts'

const { port, progress, slotMemory, network, origin, credentials, ...options }: WorkerData = workerData
const translator = origin === null ? null : new ClockTranslator(origin, localClocks)
useNetworkSettings(network)
const slots = new HoldSlots(slotMemory)
/** Messages that have left the port or their slot, and that the renewer has not read yet. */
const arrived: ToRenewer[] = []
const reloads = { warn: () => {}, onChange: () => parentPort?.postMessage('file changed') }
const exchanges = new Transports(systemTransportDeps(new Credentials(credentials, reloads)))
const bindings = renewingProcess(exchanges)
const renewer = new Renewer(options, {
  ...bindings,
  send: (call, callbacks) =>
    bindings.send(call, {
      ...callbacks,
      answered: (response) => {
        // A response from another cluster also ends the leases that are still in their slots.
        deliver(slots.collect())
        callbacks.answered(response)
      },
    }),
  receive,
  post: (message) => port.postMessage(translator?.outgoing(message) ?? message),
})

parentPort?.postMessage('began')
port.on('message', (text: string) => deliver(read(text)))
// A hint may name a lease that is still in its slot.
exchanges.onHint = (hint) => deliver([...slots.collect(), { kind: 'hint', hint }])

function deliver(messages: readonly ToRenewer[]): void {
  arrived.push(...messages)
  if (arrived.length > 0) renewer.run()
}

function receive(): ToRenewer | undefined {
  while (arrived.length === 0) {
    const received: { readonly message: string } | undefined = receiveMessageOnPort(port)
    if (received === undefined) break
    arrived.push(...read(received.message))
  }
  const message = arrived.shift()
  return message === undefined || translator === null ? message : translator.incoming(message)
}

/** Counts the message, which shows the user's thread that this one is alive. */
function read(text: string): readonly ToRenewer[] {
  Atomics.add(progress, 0, 1)
  const collectAtMs = announcedTime(text)
  if (collectAtMs === null) return slots.decode(text)
  // A thread that starts slowly or is starved reads the announcement late, when a renewal or a kill may be due.
  const delayMs = (translator?.toLocalMs(collectAtMs) ?? collectAtMs) - monotonicMs()
  if (delayMs <= 0) return slots.collect()
  setTimeout(() => deliver(slots.collect()), delayMs)
  return []
}
