// The worker thread that runs the event listeners of listeners.ts. To save CPU, most listeners discard what they read.
import { connect } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'
import type { Node } from './cluster.ts'

export interface ListenerOptions {
  readonly addresses: readonly Node['http'][]
  readonly listeners: number
  readonly prefix: string
}

/** Averages over the listeners that count events. The initial reset is excluded. */
export interface ListenerStats {
  readonly events: number
  readonly resets: number
}

const { addresses, listeners, prefix }: ListenerOptions = workerData
const buffer = Buffer.alloc(256 * 1024)
const counted = { events: 0, resets: 0 }

for (let opened = 0; opened < listeners; opened += addresses.length)
  await Promise.all(addresses.slice(0, listeners - opened).map((address) => listen(address, opened === 0)))

parentPort?.postMessage('all listen')
parentPort?.once('message', () => {
  const heard: ListenerStats = {
    events: counted.events / addresses.length,
    resets: counted.resets / addresses.length - 1,
  }
  parentPort?.postMessage(heard)
})

/** Opens an event stream, and resolves when the first bytes of the response arrive. */
function listen(address: Node['http'], counts: boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    const callback = (bytes: number): boolean => {
      if (counts) count(buffer.toString('latin1', 0, bytes))
      resolve()
      return true
    }
    const socket = connect({ ...address, onread: { buffer, callback } }).on('error', reject)
    socket.write(`GET /v1/events?prefix=${prefix} HTTP/1.1\r\nhost: bench\r\n\r\n`)
  })
}

function count(text: string): void {
  counted.events += text.match(/^event: (?:granted|released)$/gm)?.length ?? 0
  counted.resets += text.match(/^event: reset$/gm)?.length ?? 0
}
