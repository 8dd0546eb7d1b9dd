// The entry point of the renewal thread. It runs the renewer with the real clock, timers and HTTP, and kills the
// process if a lock with `onLost: 'kill'` is lost while the user's thread is blocked.
//
// While messages keep arriving, the thread polls its mailbox often enough for any renewal or deadline. After a quiet
// period it sleeps until the user's thread wakes it.
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { Exchanges, processParts } from '../calls/exchanges.ts'
import { unpacked, wakeUp } from './packed-messages.ts'
import type { Packed } from './packed-messages.ts'
import type { WorkerData } from './renewal-thread.ts'
import { openMailbox } from './mailbox.ts'
import { useNetworkSettings } from './network-settings.ts'
import { Renewer } from './renewer.ts'
import { renewingProcess } from './renewing-process.ts'

const { port, mailbox: memory, network, credentials, ...options }: WorkerData = workerData
useNetworkSettings(network)
/** The mailbox polling interval, which is short compared with the minimum TTL. */
const lookEveryMs = 25
const looksUntilSleep = 40
const mailbox = openMailbox(memory)
/** Messages that arrived as port events and have not been processed yet. */
const arrived: Packed[] = []

const exchanges = new Exchanges(processParts(credentials))
const renewer = new Renewer(options, {
  ...renewingProcess(exchanges),
  receive: () => {
    const message = fromMailbox() ?? arrived.shift() ?? read()
    return message === undefined ? undefined : unpacked(message)
  },
  post: (message) => port.postMessage(message),
})

let looksInVain = 0
let looking: NodeJS.Timeout | null = null
parentPort?.postMessage('began')
look()

port.on('message', onMessage)
exchanges.onHint = onMessage

function onMessage(message: Packed): void {
  if (message !== wakeUp) arrived.push(message)
  looksInVain = 0
  look()
}

function look(): void {
  if (looking !== null) clearTimeout(looking)
  looking = null
  looksInVain = mailbox.isEmpty() && arrived.length === 0 ? looksInVain + 1 : 0
  renewer.run()
  if (looksInVain >= looksUntilSleep && mailbox.fallAsleep()) return
  looking = setTimeout(look, lookEveryMs)
}

function fromMailbox(): Packed | undefined {
  const text = mailbox.take()
  return text === undefined ? undefined : JSON.parse(text)
}

/** Reads from the port synchronously, without waiting for its `message` event. */
function read(): Packed | undefined {
  for (;;) {
    const received: { readonly message: Packed } | undefined = receiveMessageOnPort(port)
    if (received?.message !== wakeUp) return received?.message
  }
}
