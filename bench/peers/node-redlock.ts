// Clients that share one unmodified node-redlock instance, with one ioredis connection to each server.
import { createRequire } from 'node:module'
import { Redis } from 'ioredis'
import type * as RedlockModule from '../../node_modules/redlock/dist/index.js'
import { host, ownLock } from './system.ts'
import type { Callers, ClientGroup } from './system.ts'

// The package's `exports` field hides its type declarations from a plain import.
const { default: Redlock }: typeof RedlockModule = createRequire(import.meta.url)('redlock')

export const byNodeRedlock = 'by node-redlock'

export function connectNodeRedlock({ clients, prefix }: Callers, ports: readonly number[]): ClientGroup {
  const connections = ports.map((port) => new Redis({ host, port }))
  // No lock is contended, so a retry could only hide an error.
  const redlock = new Redlock(connections, { retryCount: 0 })
  return {
    clients: Array.from({ length: clients }, (_, number) => ({
      async pair(turn) {
        const lock = await redlock.acquire([ownLock(prefix, number, turn)], 30_000)
        await lock.release()
      },
    })),
    async [Symbol.asyncDispose]() {
      await Promise.all(connections.map((connection) => connection.quit()))
    },
  }
}
