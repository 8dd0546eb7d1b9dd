// Measures the cost of idle sessions that belong to separate programs, each sending its own renewal every third of the
// TTL. One process lacks the file descriptors for 100,000 connections, so several sessions share one. Their renewals
// are spaced far enough apart that the node cannot batch them.
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { BenchCluster, cpuSecondsOf } from './cluster.ts'
import type { Node } from './cluster.ts'
import { seconds } from './acquire-release.ts'
import { upgradeRequest } from './connection.ts'
import type { Collector } from './report.ts'

const ttlMs = 10_000
const connectionsMax = 10_000
/** Maximum number of connections that start at the same time. */
const startingMax = 100

interface Counts {
  renewals: number
  refused: number
}

export async function measureSessions(
  { sessions, rounds, loadSeconds }: { sessions: number; rounds: number; loadSeconds: number },
  collector: Collector,
): Promise<void> {
  await using cluster = await BenchCluster.start(3)
  const counts: Counts = { renewals: 0, refused: 0 }
  const each = Math.ceil(sessions / connectionsMax)
  const connections = Math.ceil(sessions / each)
  const renewers: SessionRenewer[] = []
  while (renewers.length < connections) {
    const next = Array.from({ length: Math.min(startingMax, connections - renewers.length) }, (_, number) => {
      const node = cluster.nodes[(renewers.length + number) % cluster.nodes.length]
      if (node === undefined) throw new Error('no node to talk to')
      return SessionRenewer.start(node, each, counts)
    })
    renewers.push(...(await Promise.all(next)))
  }
  // Wait one TTL, so that any session that is not being renewed has expired.
  await seconds(ttlMs / 1000)
  const leader = await cluster.leader()
  for (let round = 0; round < rounds; round++) {
    const before = { ...counts, cpu: cluster.nodes.map(cpuOf), at: performance.now() }
    await seconds(loadSeconds)
    const passed = (performance.now() - before.at) / 1000
    const cpu = cluster.nodes.map((node, number) => (cpuOf(node) - (before.cpu[number] ?? 0)) / passed)
    collector.add(`${each * connections} sessions with a TTL of 10 s`, {
      renewals: [(counts.renewals - before.renewals) / passed, '/s'],
      'renewals refused': [counts.refused, ''],
      'processors used by the leader': [cpu[cluster.nodes.indexOf(leader)] ?? NaN, ''],
      'processors used by all nodes': [cpu.reduce((sum, one) => sum + one, 0), ''],
    })
  }
  for (const keeper of renewers) keeper.end()
}

function cpuOf({ process }: Node): number {
  return cpuSecondsOf(process.pid)
}

/** A connection that only renews its sessions. */
class SessionRenewer {
  readonly #socket: Socket
  readonly #sessions: string[] = []
  #timer: NodeJS.Timeout | undefined
  #lastId = 0

  private constructor(socket: Socket) {
    this.#socket = socket
  }

  static start({ http }: Node, sessions: number, counts: Counts): Promise<SessionRenewer> {
    const socket = connect({ ...http, noDelay: true })
    const keeper = new SessionRenewer(socket)
    return new Promise((resolve, reject) => {
      const onLine = (line: string): void => {
        if (line.includes('"leader"') && keeper.#lastId === 0) return keeper.#open(sessions)
        if (!line.includes('"status"')) return
        if (keeper.#sessions.length === sessions) {
          counts[line.includes('"status":200') ? 'renewals' : 'refused']++
          return
        }
        const session = /"session":"([^"]+)"/.exec(line)?.[1]
        if (session === undefined) return reject(new Error(`no session was opened: ${line}`))
        if (keeper.#sessions.push(session) < sessions) return
        keeper.#startRenewing()
        resolve(keeper)
      }
      let rest = ''
      socket.once('error', reject)
      socket.on('data', (bytes: Buffer) => {
        const lines = (rest + bytes.toString('latin1')).split('\n')
        rest = lines.pop() ?? ''
        for (const line of lines) onLine(line)
      })
      socket.write(upgradeRequest)
    })
  }

  end(): void {
    clearInterval(this.#timer)
    this.#socket.destroy()
  }

  #open(sessions: number): void {
    for (let number = 0; number < sessions; number++) this.#call('/v1/sessions', `{"ttlMs":${ttlMs}}`)
  }

  #startRenewing(): void {
    const sessions = this.#sessions
    const renew = (): void => this.#call(`/v1/sessions/${sessions[this.#lastId % sessions.length]}/renew`, '{}')
    this.#timer = setInterval(renew, ttlMs / 3 / sessions.length)
  }

  #call(path: string, body: string): void {
    this.#socket.write(`{"id":${++this.#lastId},"method":"POST","path":"${path}","body":${body}}\n`)
  }
}
