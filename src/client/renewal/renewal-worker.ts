// The entry point of the renewal thread. It runs the renewer with the real clock, timers and HTTP, and kills the
// process if a lock with `onLost: 'kill'` is lost while the user's thread is blocked.
//
// While messages keep arriving, the thread polls its mailbox often enough for any renewal or deadline. After a quiet
// period it sleeps until the user's thread wakes it.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Transports, systemTransportDeps } from '../calls/transport.ts'
import type { ToRenewer } from './messages.ts'
import type { WorkerData } from './renewal-thread.ts'
import { openMailbox, wakeUp } from './mailbox.ts'
import { renewingProcess, useNetworkSettings } from './process-bindings.ts'
import { Renewer } from './renewer.ts'

const { port, mailbox: memory, network, credentials, ...options }: WorkerData = workerData
useNetworkSettings(network)
/** The mailbox polling interval, which is short compared with the minimum TTL. */
const pollIntervalMs = 25
const pollsUntilSleep = 40
const mailbox = openMailbox(memory)
/** Messages that arrived through the `message` event of the MessagePort and have not been processed yet. */
const arrived: ToRenewer[] = []

const exchanges = new Transports(systemTransportDeps(credentials))
const renewer = new Renewer(options, {
  ...renewingProcess(exchanges),
  receive: () => fromMailbox() ?? arrived.shift() ?? read(),
  post: (message) => port.postMessage(message),
})

let emptyPolls = 0
let pollTimer: NodeJS.Timeout | null = null
parentPort?.postMessage('began')
poll()

port.on('message', onMessage)
exchanges.onHint = (hint) => onMessage({ kind: 'hint', hint })

function onMessage(message: ToRenewer | typeof wakeUp): void {
  if (message !== wakeUp) arrived.push(message)
  emptyPolls = 0
  poll()
}

function poll(): void {
  if (pollTimer !== null) clearTimeout(pollTimer)
  pollTimer = null
  emptyPolls = mailbox.isEmpty() && arrived.length === 0 ? emptyPolls + 1 : 0
  renewer.run()
  if (emptyPolls >= pollsUntilSleep && mailbox.fallAsleep()) return
  pollTimer = setTimeout(poll, pollIntervalMs)
}

function fromMailbox(): ToRenewer | undefined {
  const text = mailbox.take()
  return text === undefined ? undefined : JSON.parse(text)
}

/** Reads from the port synchronously, without waiting for its `message` event. */
function read(): ToRenewer | undefined {
  for (;;) {
    const received: { readonly message: ToRenewer | typeof wakeUp } | undefined = receiveMessageOnPort(port)
    if (received?.message !== wakeUp) return received?.message
  }
}
