// The clock and the network of the viewer's real client. Its one endpoint is a load balancer, which stays with a node until
// that fails or a step moves it. Responses and timers wait for the end of a tick, so the client never acts inside the
// simulator's event loop.
import { problemBody } from '../../../../src/api/problem.ts'
import type { NodeId } from '../../../../src/base/ids.ts'
import { ByteStream } from '../../../../src/client/connections/byte-stream.ts'
import { ExchangeError } from '../../../../src/client/connections/exchange.ts'
import type { ExchangeRequest, ExchangeResponse } from '../../../../src/client/connections/exchange.ts'
import type { Environment } from '../../../../src/client/leases/context.ts'
import type { LeaseManager } from '../../../../src/client/leases/renewal/lease-manager.ts'
import type { Clock, Timer } from '../../../../src/client/runtime/clock.ts'
import { encodePage } from '../../../../src/http/events.ts'
import type { PageItem } from '../../../../src/node/events/page.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import type { RandomSource } from '../../../../src/testing/random.ts'
import { HarnessError } from '../../../support/harness-error.ts'
import type { Recorder } from './recorder.ts'

const noHeaders = { cluster: null, leader: null, retryAfterMs: null }

export class ViewerEnvironment implements Environment {
  readonly clock: Clock = { now: () => ({ monotonicMs: this.#recorder.now, sinceBootMs: null }) }
  /** The events that the client has received in its latest turn. */
  latestEvents: PageItem['event'][] = []
  readonly #recorder: Recorder
  readonly #random: RandomSource
  readonly #tasks = new Set<{ readonly dueAt: number; readonly run: () => void }>()
  #nodePosition: number
  /** Breaks the current connection, if there is one. */
  #disconnect: () => void = () => {}

  constructor(recorder: Recorder, { seed }: { seed: number }) {
    this.#recorder = recorder
    this.#random = createSeededRandom(seed)
    this.#nodePosition = seed
  }

  moveTo(node: NodeId): void {
    this.setTimer(0, this.#disconnect)
    this.#nodePosition = this.#recorder.nodes.indexOf(node)
  }

  get hasDueTask(): boolean {
    return this.#tasks.values().some(({ dueAt }) => dueAt <= this.#recorder.now)
  }

  runDueTasks(): void {
    const due = [...this.#tasks].filter(({ dueAt }) => dueAt <= this.#recorder.now)
    this.latestEvents = []
    for (const task of due) if (this.#tasks.delete(task)) task.run()
  }

  setTimer(delayMs: number, run: () => void): Timer {
    const task = { dueAt: this.#recorder.now + delayMs, run }
    this.#tasks.add(task)
    return { cancel: () => void this.#tasks.delete(task) }
  }

  exchange(request: ExchangeRequest): Promise<ExchangeResponse> {
    const { pathname, searchParams } = new URL(request.path, request.endpoint)
    // The client also probes the readiness of its endpoint.
    if (pathname !== '/v1/events') return Promise.resolve({ status: 200, body: { ready: true }, ...noHeaders })
    return this.#listen(Object.fromEntries(searchParams), request.timeoutMs)
  }

  #listen(query: Readonly<Record<string, string>>, timeoutMs: number): Promise<ExchangeResponse> {
    const response = Promise.withResolvers<ExchangeResponse>()
    const body = new ChunkQueue()
    const disconnect = (): void => {
      timeout.cancel()
      connection.hangUp()
      body.end()
      response.reject(new ExchangeError('lost', 'the connection was closed', { mayBeDone: false }))
    }
    const position = this.#nodePosition
    const failOver = (): void => {
      if (this.#nodePosition === position) this.#nodePosition++
      disconnect()
    }
    const timeout = this.setTimer(timeoutMs, failOver)
    const connection = this.#recorder.listen(this.#nodeAt(position), query, {
      reply: (reply) =>
        this.setTimer(0, () => {
          if ('problem' in reply) {
            const problem = problemBody(reply.problem)
            response.resolve({ status: problem.status, body: problem, ...noHeaders })
          }
          failOver()
        }),
      openStream: (cluster) => {
        this.setTimer(0, () => {
          timeout.cancel()
          const stream = new ByteStream({ read: () => body.read(), close: disconnect })
          response.resolve({ status: 200, body: stream, ...noHeaders })
        })
        return {
          isFull: false,
          whenDrained: () => {},
          send: (page) =>
            this.setTimer(0, () => {
              this.latestEvents.push(...page.map(({ event }) => event))
              body.add(encodePage(page, 'eventStream', cluster))
            }),
          end: () => this.setTimer(0, failOver),
        }
      },
    })
    this.#disconnect = disconnect
    return response.promise
  }

  #nodeAt(position: number): NodeId {
    const { nodes } = this.#recorder
    const node = nodes[position % nodes.length]
    if (node === undefined) throw new HarnessError('the cluster has no nodes')
    return node
  }

  random(): number {
    return this.#random.random()
  }

  randomId(): string {
    return this.#random.randomId()
  }

  wallClock(): number {
    return this.#recorder.now
  }

  createLeaseManager(): LeaseManager {
    return {
      hold: () => {
        throw new HarnessError('the viewer holds no locks')
      },
      moveTo: () => {},
      setMembers: () => {},
      hint: () => {},
      close: () => Promise.resolve(),
    }
  }

  close(): void {}
}

/** The body of an event stream. Chunks that arrived before its end can still be read. */
class ChunkQueue {
  readonly #chunks: Uint8Array[] = []
  #hasEnded = false
  #wakeReader: () => void = () => {}

  add(chunk: Uint8Array): void {
    if (!this.#hasEnded) this.#chunks.push(chunk)
    this.#wakeReader()
  }

  end(): void {
    this.#hasEnded = true
    this.#wakeReader()
  }

  async read(): Promise<Uint8Array | null> {
    if (this.#chunks.length === 0 && !this.#hasEnded) await new Promise<void>((wake) => (this.#wakeReader = wake))
    return this.#chunks.shift() ?? null
  }
}
