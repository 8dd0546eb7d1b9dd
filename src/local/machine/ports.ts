// Finds out which ports of this machine's loopback address are in use.
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'

export const host = '127.0.0.1'
export const portMax = 65_535

/** Below the ports that systems give to outgoing connections, which could take a port before its node listens. */
const freeRange = { from: 10_000, to: 15_000 }

export async function isListening(port: number): Promise<boolean> {
  const socket = connect({ host, port })
  try {
    await once(socket, 'connect')
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}

/** Returns a base port after which `count` ports are free. */
export async function findFreeBase(count: number, { avoid = [] }: { avoid?: readonly number[] } = {}): Promise<number> {
  for (;;) {
    const base = randomInt(freeRange.from, freeRange.to - count)
    const ports = Array.from({ length: count }, (_, index) => base + 1 + index)
    if (ports.some((port) => avoid.includes(port))) continue
    if (!(await Promise.all(ports.map(isListening))).includes(true)) return base
  }
}
