// Callers that share one unmodified `node-zookeeper-client`. The library has no lock, so they follow the recipe in
// ZooKeeper's documentation: create a sequential ephemeral znode, list its siblings, and watch the predecessor. Each
// caller has one lock of its own, because the recipe needs a persistent parent znode for every lock.
import { promisify } from 'node:util'
import type { Address } from '../connection.ts'
import { library } from './packages.ts'
import { ownLock, sharedLock } from './system.ts'
import type { Callers, ClientGroup, WhileHeld } from './system.ts'

export const byNodeZooKeeperClient = '`node-zookeeper-client`'

type Callback<Result> = (error: Error | null, result: Result) => void

interface Client {
  connect(): void
  close(): void
  mkdirp(path: string, callback: Callback<string>): void
  create(path: string, mode: number, callback: Callback<string>): void
  getChildren(path: string, callback: Callback<string[]>): void
  exists(path: string, watcher: () => void, callback: Callback<object | null>): void
  remove(path: string, callback: Callback<undefined>): void
}

interface ZooKeeperLocks {
  /** Creates the lock's parent znode, which `acquire` needs. */
  prepare(lock: string): Promise<unknown>
  acquire(lock: string): Promise<{ release(): Promise<void> }>
  close(): void
}

const ephemeralSequential = 3

export async function connectNodeZooKeeperClient(callers: Callers, { host, port }: Address): Promise<ClientGroup> {
  const locks = openZooKeeperLocks([`${host}:${port}`])
  const shared = `/${sharedLock(callers.prefix)}`
  const own = Array.from({ length: callers.clients }, (_, number) => `/${ownLock(callers.prefix, number, 0)}`)
  await Promise.all([shared, ...own].map((lock) => locks.prepare(lock)))
  const withLock = async (lock: string, whileHeld?: WhileHeld): Promise<void> => {
    const held = await locks.acquire(lock)
    await whileHeld?.()
    await held.release()
  }
  return {
    clients: own.map((lock) => ({
      pair: () => withLock(lock),
      contendedPair: (whileHeld) => withLock(shared, whileHeld),
    })),
    async [Symbol.asyncDispose]() {
      locks.close()
    },
  }
}

/** Opens one session. Each address has the form `host:port`. */
export function openZooKeeperLocks(addresses: readonly string[]): ZooKeeperLocks {
  const { createClient } = library<{ createClient: (servers: string) => Client }>('node-zookeeper-client')
  const client = createClient(addresses.join())
  client.connect()
  const create = promisify(client.create.bind(client))
  const getChildren = promisify(client.getChildren.bind(client))
  const remove = promisify(client.remove.bind(client))
  const whenGone = (path: string): Promise<void> =>
    new Promise((resolve, reject) => {
      client.exists(path, resolve, (error, stat) => {
        if (error) reject(error)
        else if (!stat) resolve()
      })
    })
  return {
    prepare: promisify(client.mkdirp.bind(client)),
    async acquire(lock) {
      const own = await create(`${lock}/n-`, ephemeralSequential)
      for (;;) {
        const queue = (await getChildren(lock)).sort()
        const predecessor = queue[queue.indexOf(own.slice(lock.length + 1)) - 1]
        if (predecessor === undefined) return { release: () => remove(own) }
        await whenGone(`${lock}/${predecessor}`)
      }
    },
    close: () => client.close(),
  }
}
