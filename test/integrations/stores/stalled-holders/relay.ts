// A TCP relay between a holder and its store, which makes a step of each message that the holder sends. So the suite can
// stall any library, and a recipe exactly as it is printed. To the store, the holder looks like a paused process.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import type { Test } from 'tap'
import type { Increment, Outcome } from './adapter.ts'

export interface Relay {
  /** The port on 127.0.0.1 that the holder connects to. */
  readonly port: number
  /** Runs an increment. Until it ends, each message of the holder waits for a step. */
  during(increment: Increment, run: () => Promise<Outcome>): Promise<Outcome>
}

export async function startRelay(t: Test, storePort: number): Promise<Relay> {
  let current: Increment | null = null
  const sockets = new Set<Socket>()

  async function forward(holder: Socket): Promise<void> {
    const store = connect({ host: '127.0.0.1', port: storePort, noDelay: true })
    for (const socket of [holder, store]) {
      sockets.add(socket)
      socket.once('close', () => sockets.delete(socket))
    }
    holder.on('error', () => store.destroy())
    store.on('error', () => holder.destroy())
    store.pipe(holder)
    for await (const message of holder) {
      await current?.step()
      if (store.writable) store.write(message)
    }
    store.end()
  }

  // If a connection breaks, the holder's library reports that.
  const server = createServer({ noDelay: true }, (holder) => void forward(holder).catch(() => {}))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return {
    port: (server.address() as AddressInfo).port,
    during: (increment, run) => {
      current = increment
      return run().finally(() => (current = null))
    },
  }
}
