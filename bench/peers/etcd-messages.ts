// The Protocol Buffers messages of etcd's v3 API that a lock needs (etcd: api/etcdserverpb/rpc.proto).

/** Builds a transaction that creates the key if it is absent, that is, if its create revision is 0. */
export function acquireRequest(key: string, lease: number): Buffer {
  const isAbsent = [varint(2, compareCreate), bytes(3, key), varint(4, 0)]
  const put = message(2, [bytes(1, key), bytes(2, ''), varint(3, lease)])
  return Buffer.concat([message(1, isAbsent), message(2, [put])])
}

/** Deletes the key only while it belongs to this lease. */
export function releaseRequest(key: string, lease: number): Buffer {
  const isOwn = [varint(2, compareLease), bytes(3, key), varint(8, lease)]
  const deletion = message(3, [bytes(1, key)])
  return Buffer.concat([message(1, isOwn), message(2, [deletion])])
}

/** Builds a read of one key, which is linearizable by default. */
export function rangeRequest(key: string): Buffer {
  return bytes(1, key)
}

/** Whether a read found its key. The field follows the response header. */
export function hasKey(response: Buffer): boolean {
  return response[2 + (response[1] ?? 0)] === 0x12
}

export function grantLease(lease: number, ttlSeconds: number): Buffer {
  return Buffer.concat([varint(1, ttlSeconds), varint(2, lease)])
}

export function keepAlive(lease: number): Buffer {
  return varint(1, lease)
}

/** Whether a keep-alive found its lease. The response then ends with the TTL, which must be below 128 s. */
export function isAlive(response: Buffer): boolean {
  return response.at(-2) === 0x18
}

/** Builds a request that queues for the named lock (etcd: server/etcdserver/api/v3lock/v3lockpb/v3lock.proto). */
export function lock(name: string, lease: number): Buffer {
  return Buffer.concat([bytes(1, name), varint(2, lease)])
}

/** Extracts the lock's key, which follows the response header. */
export function lockKeyIn(response: Buffer): Buffer {
  const headerEnd = 2 + (response[1] ?? 0)
  if (response[headerEnd] !== 0x12) throw new Error('etcd: the answer has no key')
  return response.subarray(headerEnd + 2, headerEnd + 2 + (response[headerEnd + 1] ?? 0))
}

export function unlock(key: Buffer): Buffer {
  return delimited(1, key)
}

/** Whether a transaction's condition was true. The field follows the response header. */
export function hasSucceeded(response: Buffer): boolean {
  const headerEnd = 2 + (response[1] ?? 0)
  return response[headerEnd] === 0x10 && response[headerEnd + 1] === 1
}

const compareCreate = 1
const compareLease = 4

function message(field: number, parts: readonly Buffer[]): Buffer {
  return delimited(field, Buffer.concat(parts))
}

function bytes(field: number, text: string): Buffer {
  return delimited(field, Buffer.from(text))
}

function delimited(field: number, value: Buffer): Buffer {
  return Buffer.concat([number((field << 3) | 2), number(value.length), value])
}

function varint(field: number, value: number): Buffer {
  return Buffer.concat([number(field << 3), number(value)])
}

function number(value: number): Buffer {
  const octets: number[] = []
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) octets.push((rest % 0x80) | 0x80)
  return Buffer.from([...octets, rest])
}
