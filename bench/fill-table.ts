// Fills a lock table over HTTP with day-long sessions and their locks, using many connections in parallel.
import { randomUUID } from 'node:crypto'
import { Transports } from '../src/client/connections/transport.ts'
import { Connection } from './connection.ts'
import type { Node } from './cluster.ts'
import { seconds } from './acquire-release.ts'

const clients = 192
const day = 86_400_000

export async function openSessions(nodes: readonly Node[], count: number): Promise<readonly string[]> {
  const sessions: string[] = []
  await inParallel(nodes, { from: 0, to: count }, async (connection, index) => {
    const body = `{"requestId":"open-${serial(index)}","ttlMs":${day}}`
    const response = await until2xx(connection, '/v1/sessions', body)
    const session = /"session":"([^"]+)"/.exec(response)?.[1]
    if (session === undefined) throw new Error(`open: ${response}`)
    sessions.push(session)
  })
  return sessions
}

/** Acquires locks number `from` up to `to`, spread over the sessions. */
export function holdLocks(
  nodes: readonly Node[],
  sessions: readonly string[],
  range: { from: number; to: number },
): Promise<void> {
  return inParallel(nodes, range, async (connection, index) => {
    const session = sessions[index % sessions.length]
    const body = `{"session":"${session}","requestId":"r-${serial(index)}"}`
    await until2xx(connection, acquirePath(index), body)
  })
}

/** Like `holdLocks`, over one multiplexed connection, for benchmarks that do not measure the filling itself. */
export async function holdLocksQuickly(
  { http }: Node,
  sessions: readonly string[],
  range: { from: number; to: number },
): Promise<void> {
  const exchanges = new Transports()
  const endpoint = `http://${http.host}:${http.port}`
  let next = range.from
  const fill = async (): Promise<void> => {
    for (let index = next++; index < range.to; index = next++) {
      const body = { session: sessions[index % sessions.length], requestId: randomUUID() }
      const path = acquirePath(index)
      const acquire = () => exchanges.exchange({ endpoint, method: 'POST', path, body, timeoutMs: 60_000 })
      let response = await acquire()
      for (let trial = 1; response.status === 503 && trial < 100; trial++) response = await seconds(0.1).then(acquire)
      if (response.status !== 200) throw new Error(`${path}: ${JSON.stringify(response.body)}`)
    }
  }
  await Promise.all(Array.from({ length: 1000 }, fill)).finally(() => exchanges.close())
}

function acquirePath(index: number): string {
  return `/v1/locks/%2Fjobs%2Feu-west-1%2F${serial(index)}/acquire`
}

async function inParallel(
  nodes: readonly Node[],
  range: { from: number; to: number },
  work: (connection: Connection, index: number) => Promise<void>,
): Promise<void> {
  let next = range.from
  const runOne = async (number: number): Promise<void> => {
    const node = nodes[number % nodes.length]
    if (node === undefined) throw new Error('no node to talk to')
    const connection = new Connection(node.http)
    while (next < range.to) await work(connection, next++)
    connection.close()
  }
  await Promise.all(Array.from({ length: clients }, (_, number) => runOne(number)))
}

/** Retries a request until it succeeds, and returns the response body. */
export async function until2xx(connection: Connection, path: string, body: string): Promise<string> {
  for (let trial = 1; ; trial++) {
    const response = await connection.post(path, body)
    if (response.status >= 200 && response.status < 300) return response.body
    // Status 503 means that the node is overloaded or an election is in progress.
    if (response.status !== 503 || trial === 100) throw new Error(`${path}: ${response.status} ${response.body}`)
    await seconds(0.1)
  }
}

function serial(index: number): string {
  return String(index).padStart(16, '0')
}
