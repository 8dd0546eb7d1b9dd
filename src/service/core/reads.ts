// Runs reads of the lock table, and limits how many are in progress. A read is linearizable unless the client asks for
// a stale one.
import type { ProblemDetails } from '../../api/problem.ts'
import type { LockState } from '../../lockfsm/state/state.ts'
import type { Pacer } from '../../node/host/pacer.ts'
import type { ServedNode, ServedReplica } from '../../node/node-interface.ts'
import type { BarrierRequest } from '../../node/redis/log-barrier.ts'
import type { Meter } from '../../telemetry/metrics.ts'
import type { ResultCode } from '../../telemetry/metrics.ts'
import { loadedTable, noLeader, notLoaded, whyRejected } from './node-status.ts'
import { Pool } from './pool.ts'
import type { PoolUser } from './pool.ts'
import { ok } from './responder.ts'
import type { Responder, Result } from './responder.ts'

/** `lists` holds the parts of the body that were serialized in steps. */
export type ReadResult = Result & { readonly lists?: JsonLists }

/**
 * Produces the result of a read. A long read can return `steps`, of which each turn runs one; its result reflects the
 * log index of the first. `streaming`: the view has opened a stream. `restarted`: it has started another call.
 * `long`: the response is too large for a short read, so the view runs again as a long one.
 */
export type View = (
  state: LockState,
  isLong: boolean,
) => ReadResult | { readonly steps: Generator<void, ReadResult> } | 'streaming' | 'restarted' | 'long'

export interface Read {
  readonly meter: Meter
  readonly user: PoolUser
  readonly stale: boolean
  /** The response is often so large that producing several at once would block the event loop. */
  readonly isLong: boolean
  readonly view: View
  /** Called if the read fails, even if its client has gone. */
  readonly failed?: (problem: ProblemDetails) => void
}

export type ReadResource = 'reads' | 'long_reads'
type BarrierCallback = (problem: ProblemDetails | null) => void
type QuotaCheck = (user: PoolUser, resource: ReadResource) => ProblemDetails | null
type BarrierStart = (replica: ServedReplica, request: BarrierRequest) => void

const readRound: BarrierStart = (replica, request) => replica.read(request)

const openMax = 10_000
/** With more long reads in the queue, the last ones would wait until after their clients time out. */
const longMax = 100

const tooMany: ProblemDetails = { code: 'overloaded', detail: 'too many reads are in progress' }

export class Reads {
  /**
   * A read counts until its view starts. A long read also counts from its arrival to its last step, or a burst could pass
   * the quota check together and fill the queue.
   */
  readonly pools: Readonly<Record<ReadResource, Pool>> = { reads: new Pool(openMax), long_reads: new Pool(longMax) }
  readonly #node: ServedNode
  readonly #checkQuota: QuotaCheck

  constructor(node: ServedNode, checkQuota: QuotaCheck) {
    this.#node = node
    this.#checkQuota = checkQuota
  }

  begin(responder: Responder, read: Read): void {
    const node = this.#node
    const { replica } = node
    const call = new ReadCall(node, responder, read)
    if (read.stale && loadedTable(node) === null) return call.finish({ problem: notLoaded(node) })
    if (replica?.hasState !== true) return call.finish({ problem: noLeader(node) })
    if (read.stale && !read.isLong) return this.#runShort(call, replica)
    const problem = read.isLong ? this.#admitLong(read.user) : this.admit(read.user)
    if (problem !== null) return call.finish({ problem })
    const ready = (): void => {
      if (read.isLong) return this.#enqueue(call, replica.longReads)
      this.pools.reads.add(read.user.identity, -1)
      this.#runShort(call, replica)
    }
    if (read.stale) ready()
    else replica.read({ ready, noLeader: () => this.#reject(call, noLeader(node)) })
  }

  /**
   * Calls `passed` with null once the lock table has everything that was committed before now. `start` can begin a
   * stronger barrier instead.
   */
  awaitBarrier(user: PoolUser, passed: BarrierCallback, start = readRound): void {
    const node = this.#node
    if (node.replica === null) return passed(noLeader(node))
    const rejection = this.admit(user)
    if (rejection !== null) return passed(rejection)
    const end = (problem: ProblemDetails | null): void => {
      this.pools.reads.add(user.identity, -1)
      passed(problem)
    }
    start(node.replica, {
      ready: () => end(null),
      noLeader: () => end(noLeader(node)),
      rejected: (code) => end(code === 'no_leader' ? noLeader(node) : { code, detail: whyRejected(node, code) }),
    })
  }

  /** Counts a new read, or returns its rejection. The caller must take it out of the pool again. */
  admit(user: PoolUser): ProblemDetails | null {
    const { reads } = this.pools
    const problem = this.#checkQuota(user, 'reads') ?? (reads.total >= reads.max ? tooMany : null)
    if (problem === null) reads.add(user.identity, 1)
    return problem
  }

  #admitLong(user: PoolUser): ProblemDetails | null {
    const problem = this.#checkQuota(user, 'long_reads') ?? this.admit(user)
    if (problem === null) this.pools.long_reads.add(user.identity, 1)
    return problem
  }

  /** Only the view knows the size of its response, so a short read can still join the long ones. */
  #runShort(call: ReadCall, replica: ServedReplica): void {
    call.step()
    if (!call.isLong) return
    const problem = this.#admitLong(call.read.user)
    if (problem === null) this.#enqueue(call, replica.longReads)
    else call.finish({ problem })
  }

  #start(call: ReadCall): boolean {
    this.pools.reads.add(call.read.user.identity, -1)
    return call.step()
  }

  #reject(call: ReadCall, problem: ProblemDetails): void {
    const { user } = call.read
    this.pools.reads.add(user.identity, -1)
    if (call.isLong) this.pools.long_reads.add(user.identity, -1)
    call.finish({ problem })
  }

  #enqueue(call: ReadCall, pacer: Pacer): void {
    if (pacer.size >= longMax) return this.#reject(call, tooMany)
    pacer.add(() => {
      const hasMore = call.hasSteps ? call.step() : this.#start(call)
      if (!hasMore) this.pools.long_reads.add(call.read.user.identity, -1)
      return hasMore
    })
  }
}

class ReadCall {
  readonly read: Read
  readonly #node: ServedNode
  readonly #responder: Responder
  readonly #since = performance.now()
  #steps: Generator<void, ReadResult> | null = null
  #index = 0
  #isLong: boolean

  constructor(node: ServedNode, responder: Responder, read: Read) {
    this.#node = node
    this.#responder = responder
    this.read = read
    this.#isLong = read.isLong
  }

  get isLong(): boolean {
    return this.#isLong
  }

  get hasSteps(): boolean {
    return this.#steps !== null
  }

  /** Runs the view or its next step, and returns true if another step must follow. */
  step(): boolean {
    const { replica } = this.#node
    if (replica === null || !this.#responder.isOpen) return false
    try {
      if (this.#steps === null) this.#runView(replica)
      const step = this.#steps?.next()
      if (step?.done === true) this.finish(step.value)
      return step?.done === false
    } catch (error) {
      // This runs in the middle of the node's turn, so a bug must fail only this call.
      this.#responder.fail(error)
      return false
    }
  }

  finish(result: ReadResult): void {
    if ('problem' in result) this.read.failed?.(result.problem)
    if (!this.#responder.isOpen) return
    if ('problem' in result) this.#responder.respond(result, null)
    else {
      const body = this.read.stale ? { ...Object(result.body), appliedIndex: this.#index } : result.body
      this.#responder.respond(ok(result.lists?.addTo(body) ?? body), this.#index)
    }
    this.#count('problem' in result ? result.problem.code : 'ok')
  }

  #runView({ table, appliedIndex }: ServedReplica): void {
    this.#index = appliedIndex
    const result = this.read.view(table, this.#isLong)
    if (result === 'restarted') return
    if (result === 'long') this.#isLong = true
    else if (result === 'streaming') this.#count('ok')
    else if ('steps' in result) this.#steps = result.steps
    else this.finish(result)
  }

  #count(code: ResultCode): void {
    this.read.meter.count(code, performance.now() - this.#since)
  }
}

/**
 * The lists of a response, serialized piece by piece. Serializing 200,000 items at once would block the event loop for
 * a quarter of a second. No schema filters the items, so they must have only the fields of the response.
 */
export class JsonLists {
  readonly #pieces = new Map<string, Buffer[]>()

  append(name: string, items: readonly (object | number)[]): void {
    const pieces = this.#pieces.get(name) ?? []
    this.#pieces.set(name, pieces)
    if (items.length === 0) return
    pieces.push(Buffer.from(`${pieces.length === 0 ? '' : ','}${JSON.stringify(items).slice(1, -1)}`))
  }

  /** The JSON of a body that has at least one field, with the lists as further fields. */
  addTo(body: unknown): Buffer {
    const lists = [...this.#pieces].flatMap(([name, pieces]) => [
      Buffer.from(`,"${name}":[`),
      ...pieces,
      Buffer.from(']'),
    ])
    return Buffer.concat([Buffer.from(JSON.stringify(body).slice(0, -1)), ...lists, Buffer.from('}')])
  }
}
