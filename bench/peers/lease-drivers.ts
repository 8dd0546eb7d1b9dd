// Thin drivers for the overload benchmark. Each connection has one session or lease, under which it acquires locks.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { createInterface } from 'node:readline'
import { Connection, upgradeRequest } from '../connection.ts'
import type { Address, HttpResponse } from '../connection.ts'
import { acquireRequest, grantLease, hasSucceeded, isAlive, keepAlive } from './etcd-messages.ts'
import { GrpcConnection } from './grpc.ts'
import { multiCreateRequest, ZooKeeperConnection } from './zookeeper-connection.ts'

export interface Lease {
  /** Builds the request in advance. The returned function sends it, and resolves to whether all locks were granted. */
  prepareAcquire(locks: readonly string[]): () => Promise<boolean>
  /** Resolves to whether the lease was extended. */
  renew(): Promise<boolean>
  close(): void
}

export interface LeaseOptions {
  /** The name of the system, as in the results. */
  readonly system: string
  readonly address: Address
  readonly ttlMs: number
  /** Whether several calls may be in progress at once. Holdfast then uses a multiplexed connection instead of HTTP. */
  readonly isPipelined: boolean
}

export function openLease(options: LeaseOptions): Promise<Lease> {
  if (options.system === 'etcd') return openAtEtcd(options)
  return options.system === 'ZooKeeper' ? openAtZooKeeper(options) : openAtHoldfast(options)
}

async function openAtEtcd({ address, ttlMs }: LeaseOptions): Promise<Lease> {
  const grpc = new GrpcConnection(address)
  const lease = Math.floor(Math.random() * 2 ** 50)
  await grpc.call('/etcdserverpb.Lease/LeaseGrant', grantLease(lease, ttlMs / 1000))
  return {
    prepareAcquire(locks) {
      // Concatenating two messages of Protocol Buffers joins their lists of conditions and writes.
      const request = Buffer.concat(locks.map((lock) => acquireRequest(lock, lease)))
      return () => grpc.call('/etcdserverpb.KV/Txn', request).then(hasSucceeded)
    },
    renew: () => grpc.call('/etcdserverpb.Lease/LeaseKeepAlive', keepAlive(lease)).then(isAlive),
    close: () => grpc.close(),
  }
}

async function openAtZooKeeper({ address, ttlMs }: LeaseOptions): Promise<Lease> {
  const connection = await ZooKeeperConnection.open(address, ttlMs)
  return {
    prepareAcquire(locks) {
      const request = multiCreateRequest(locks.map((lock) => `/bench/${lock}`))
      return () => connection.multi(request)
    },
    renew: () => connection.ping(),
    close: () => connection.disconnect(),
  }
}

async function openAtHoldfast({ address, ttlMs, isPipelined }: LeaseOptions): Promise<Lease> {
  const connection = isPipelined ? await openMultiplexed(address) : new Connection(address)
  const opened = await connection.post('/v1/sessions', JSON.stringify({ ttlMs }))
  const session = /"session":"([^"]+)"/.exec(opened.body)?.[1]
  if (opened.status !== 201) throw new Error(`open a session: ${opened.body}`)
  const post = async (path: string, body: string) => (await connection.post(path, body)).status === 200
  return {
    prepareAcquire(locks) {
      const isSingle = locks.length === 1
      const body = JSON.stringify({ session, requestId: randomUUID(), ...(!isSingle && { locks }) })
      return () => post(isSingle ? `/v1/locks/${locks.join()}/acquire` : '/v1/locks/acquire', body)
    },
    renew: () => post(`/v1/sessions/${session}/renew`, '{}'),
    close: () => connection.close(),
  }
}

async function openMultiplexed(address: Address): Promise<Pick<Connection, 'post' | 'close'>> {
  const socket = connect({ ...address, noDelay: true }).on('error', () => {})
  socket.write(upgradeRequest)
  await once(socket, 'data')
  const pending: ((response: HttpResponse) => void)[] = []
  createInterface({ input: socket })
    .on('error', () => {})
    .on('line', (body) => {
      const [, id, status] = /^\{"id":(\d+),"status":(\d+)/.exec(body) ?? []
      pending[Number(id)]?.({ status: Number(status), body })
    })
  return {
    post: (path, body) =>
      new Promise((resolve) => {
        socket.write(`{"id":${pending.push(resolve) - 1},"method":"POST","path":"${path}","body":${body}}\n`)
      }),
    close: () => void socket.destroy(),
  }
}
