// Callers that share one unmodified `etcd3` client. Its `lock()` takes three log entries per pair: it grants a lease,
// creates a key, and revokes the lease. That lock fails if it is held, so callers that must wait use the library's
// `election()`, which queues them as etcd's own lock service does.
import type { Address } from '../connection.ts'
import { library } from './packages.ts'
import { ownLock, sharedLock } from './system.ts'
import type { Callers, ClientGroup } from './system.ts'

export const byEtcd3 = '`etcd3`'

interface Etcd3 {
  lock(key: string): { acquire(): Promise<{ release(): Promise<void> }> }
  election(name: string): { campaign(value: string): { wait(): Promise<{ resign(): Promise<void> }> } }
  close(): void
}

/** Each address has the form `host:port`. */
export function openEtcd3(addresses: readonly string[]): Etcd3 {
  const { Etcd3 } = library<{ Etcd3: new (options: { hosts: string[] }) => Etcd3 }>('etcd3')
  return new Etcd3({ hosts: addresses.map((address) => `http://${address}`) })
}

export function connectEtcd3({ clients, prefix }: Callers, { host, port }: Address): ClientGroup {
  const client = openEtcd3([`${host}:${port}`])
  return {
    clients: Array.from({ length: clients }, (_, number) => ({
      async pair(turn) {
        const lock = await client.lock(ownLock(prefix, number, turn)).acquire()
        await lock.release()
      },
      async contendedPair(whileHeld) {
        const campaign = await client.election(sharedLock(prefix)).campaign(String(number)).wait()
        await whileHeld?.()
        await campaign.resign()
      },
    })),
    async [Symbol.asyncDispose]() {
      client.close()
    },
  }
}
