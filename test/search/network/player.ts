// Plays one history against a real process, and judges it only by what an application or an operator could see.
import { EventEmitter, once, setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { LockClient } from '../../../src/client/index.ts'
import type { Adapter } from '../../clients/conformance/adapter-process.ts'
import type { Report } from '../../clients/conformance/protocol.ts'
import type { Network } from './network.ts'
import { nodes } from './plan.ts'
import type { Burst, Calls, Churn, EndpointState, History, Phase, Wait } from './plan.ts'
import { closedConnectionMaxMs, countResources, resourceLimits } from './resources.ts'
import type { Resources } from './resources.ts'
import type { Tally } from './tally.ts'
import { seconds } from './timeline.ts'
import type { Timeline } from './timeline.ts'

/** The default timeout of the clients. An acquire of a free lock, a grant to a waiter and a release each get this long. */
const callMaxMs = 15_000
/** A renewal needs a connection that lasts for a moment. */
const churnPauseMs = 150

/** What each report of an adapter completes. */
const actions = { started: 'acquire', settled: 'release', stopped: 'loss' } as const

export interface Stage {
  readonly history: History
  readonly adapter: Adapter
  readonly network: Network
  /** A client that no fault of the network affects. */
  readonly rival: LockClient
  readonly timeline: Timeline
  readonly tally: Tally
}

/** One call of `withLock` in the process. */
interface Call {
  readonly lock: string
  readonly startedAtMs: number
  /** The only report that is correct now. Any other fails the history. */
  expected: Report['report'] | 'anything' | null
  expectedSinceMs: number
}

export class Player {
  readonly #stage: Stage
  /** The reason of the abort is the first violation. */
  readonly #failure = new AbortController()
  /** Emits the name of a lock when its expected report arrives. */
  readonly #reports = new EventEmitter()
  /** When the churn has closed all connections. */
  readonly #reconnectionsAtMs: number[] = []
  #callCount = 0
  #openCalls = 0
  #openCallsMax = 0
  #initialResources: Resources | null = null

  constructor(stage: Stage) {
    this.#stage = stage
    setMaxListeners(0, this.#failure.signal)
    this.#reports.setMaxListeners(0)
  }

  /** Resolves with the first violation, or with null. */
  async play(): Promise<string | null> {
    await this.#playPhases().catch((error: unknown) => this.#fail(error))
    const { signal } = this.#failure
    if (signal.aborted) await this.#notePackets()
    this.#stage.adapter.signal('SIGKILL')
    return signal.aborted ? String(signal.reason) : null
  }

  async #playPhases(): Promise<void> {
    const { history, timeline, tally } = this.#stage
    const calls: Promise<void>[] = []
    let held: Call | null = null
    for (const phase of history.phases) {
      await timeline.reach(phase.fromMs, this.#failure.signal)
      await this.#changeNetwork(phase.endpoints)
      tally.recordMax('latest network change, ms', timeline.nowMs - phase.fromMs)
      held ??= await this.#acquireMainLock()
      calls.push(...phase.calls.map((call) => this.#playCalls(call).catch((error: unknown) => this.#fail(error))))
      await timeline.reach(phase.untilMs, this.#failure.signal)
      if (phase === history.phases.at(-1)) await Promise.all(calls)
      await this.#endPhase(phase)
    }
    if (held !== null) await this.#cutOff(held)
  }

  async #changeNetwork(states: readonly EndpointState[]): Promise<void> {
    await this.#stage.network.apply(states)
    const descriptions = states.map((state, node) => {
      const detail = state.kind === 'slow' ? ` (round trip ${seconds(state.roundTripMs)})` : ''
      return `n${node + 1} ${state.kind}${detail}`
    })
    this.#stage.timeline.note(`network: ${descriptions.join(', ')}`)
  }

  async #acquireMainLock(): Promise<Call> {
    const call = this.#start(this.#lockName('main'))
    await this.#expect(call, 'started')
    this.#stage.timeline.note('the main lock is held')
    this.#initialResources = countResources(this.#stage.adapter.pid)
    return call
  }

  async #endPhase({ endpoints }: Phase): Promise<void> {
    this.#failure.signal.throwIfAborted()
    this.#checkResources()
    const packets = await this.#notePackets()
    // A fault counts as reached only if the process has tried to use that endpoint.
    for (const [node, { kind }] of endpoints.entries()) {
      if (kind !== 'healthy' && packets[node] !== 0) this.#stage.tally.add(kind)
    }
  }

  async #notePackets(): Promise<number[]> {
    const packets = await this.#stage.network.countPackets()
    const counts = packets.map((count, node) => `${count} to n${node + 1}`)
    this.#stage.timeline.note(`packets since the network changed: ${counts.join(', ')}`)
    return packets
  }

  #checkResources(): void {
    const { adapter, timeline, tally } = this.#stage
    const used = countResources(adapter.pid)
    const recent = this.#reconnectionsAtMs.filter((atMs) => timeline.nowMs - atMs < closedConnectionMaxMs)
    const load = { concurrentCallsMax: this.#openCallsMax, recentReconnections: recent.length }
    const limits = resourceLimits(this.#initialResources ?? used, load)
    for (const resource of ['descriptors', 'threads'] as const) {
      const limit = limits[resource]
      tally.recordMax(`${resource}, % of limit`, (100 * used[resource]) / limit)
      if (used[resource] > limit)
        throw new Error(`the process has ${used[resource]} ${resource}, but may have ${limit}`)
    }
  }

  async #playCalls(calls: Calls): Promise<void> {
    await this.#stage.timeline.reach(calls.atMs, this.#failure.signal)
    switch (calls.kind) {
      case 'burst':
        return this.#playBurst(calls)
      case 'wait':
        return this.#playWait(calls)
      case 'churn':
        return this.#playChurn(calls)
    }
  }

  async #playChurn({ untilMs }: Churn): Promise<void> {
    const { network, timeline, tally } = this.#stage
    timeline.note('single calls begin, each after all connections were closed')
    while (timeline.nowMs < untilMs) {
      network.closeConnections()
      this.#reconnectionsAtMs.push(timeline.nowMs)
      const call = this.#start(this.#lockName(`single-${++this.#callCount}`))
      await this.#expect(call, 'started')
      await this.#release(call)
      tally.add('forced reconnections')
      await sleep(churnPauseMs, undefined, { signal: this.#failure.signal })
    }
    timeline.note('the single calls have ended')
  }

  async #playBurst({ size, holdMs }: Burst): Promise<void> {
    const { timeline, tally } = this.#stage
    const startedAt = timeline.nowMs
    timeline.note(`a burst of ${size} begins`)
    const calls = Array.from({ length: size }, () => this.#start(this.#lockName(`burst-${++this.#callCount}`)))
    await Promise.all(calls.map((call) => this.#expect(call, 'started')))
    const acquireMs = timeline.nowMs - startedAt
    await sleep(holdMs, undefined, { signal: this.#failure.signal })
    timeline.note(`the burst of ${size} releases its locks, which it acquired in ${seconds(acquireMs)}`)
    await Promise.all(calls.map((call) => this.#release(call)))
    await Promise.all(calls.slice(-1).map((call) => this.#checkFree(call)))
    timeline.note(`the burst of ${size} has ended`)
    tally.add('bursts')
    tally.add('calls in bursts', size)
  }

  async #playWait({ waitMs }: Wait): Promise<void> {
    const { rival, timeline, tally } = this.#stage
    const { signal } = this.#failure
    const lock = this.#lockName('contended')
    const rivalLock = await rival.acquire(lock, { ttlMs: 60_000, signal })
    const call = this.#start(lock)
    timeline.note('an acquire begins to wait for a rival')
    await sleep(waitMs, undefined, { signal })
    timeline.note('the rival releases its lock')
    await Promise.all([this.#expect(call, 'started'), rivalLock.release()])
    timeline.note('the waiting acquire is granted')
    await this.#release(call)
    tally.add('waiting acquires')
  }

  /** The control: a process that never reported a loss would pass all phases. */
  async #cutOff(held: Call): Promise<void> {
    const { history, rival, timeline, tally } = this.#stage
    const { signal } = this.#failure
    if ((await rival.tryAcquire(held.lock)) !== null)
      throw new Error('the main lock was free, but no loss was reported')
    const loss = this.#expect(held, 'stopped', history.ttlMs + callMaxMs)
    const takeover = rival.acquire(held.lock, { signal })
    const first = Promise.race([loss.then(() => 'loss'), takeover.then(() => 'takeover')])
    const [winner] = await Promise.all([first, this.#changeNetwork(nodes.map(() => ({ kind: 'unplugged' })))])
    if (winner !== 'loss') throw new Error('a rival got the main lock before the cut-off process reported its loss')
    timeline.note('the cut-off process has reported its loss')
    tally.add('losses after a cut-off')
    await (await takeover).release()
  }

  #start(lock: string): Call {
    const { adapter, history, timeline } = this.#stage
    const call: Call = { lock, startedAtMs: timeline.nowMs, expected: null, expectedSinceMs: 0 }
    const channel = adapter.channel(lock)
    channel.listen((report) => this.#receive(call, report))
    const { ttlMs } = history
    // With the shorter TTL, the default grace period leaves the CLI too little time to get past two silent nodes.
    const grace = history.client === 'cli' && ttlMs === 10_000 ? { graceMs: 1000 } : {}
    const options = { lock, ttlMs, ...grace, ...(history.usesSession && { session: history.name }) }
    channel.send({ command: 'start', environment: true, recipe: 'withLock', mode: 'exclusive', ...options })
    this.#openCallsMax = Math.max(this.#openCallsMax, ++this.#openCalls)
    return call
  }

  async #release(call: Call): Promise<void> {
    this.#stage.adapter.channel(call.lock).send({ command: 'return' })
    await this.#expect(call, 'settled')
    this.#openCalls--
  }

  /** A client may abandon a release once the lease has ended by its own clock, which is before the cluster frees the lock. */
  async #checkFree(call: Call): Promise<void> {
    if (this.#canHaveExpired(call)) return
    const { holders } = await this.#stage.rival.inspect(call.lock)
    if (holders.length > 0) throw new Error(`${call.lock} is still held after its release`)
    this.#stage.tally.add('verified releases')
  }

  /** The last quarter of the TTL covers the safety margin of every client. A session is renewed during a release. */
  #canHaveExpired({ startedAtMs }: Call): boolean {
    const { history, timeline } = this.#stage
    return !history.usesSession && timeline.nowMs - startedAtMs > 0.75 * history.ttlMs
  }

  #receive(call: Call, report: Report): void {
    if (call.expected === 'anything') return
    const hasExpired = this.#hasExpiredDuringRelease(call, report)
    if (hasExpired) this.#stage.tally.add('expiries during a release')
    const hasFailed = report.report === 'settled' && report.code !== null && !hasExpired
    if (report.report === call.expected && !hasFailed) {
      // The CLI exits with an error after a loss.
      call.expected = report.report === 'stopped' ? 'anything' : null
      this.#reports.emit(call.lock)
    } else {
      const problem = report.report === 'stopped' ? 'was lost' : 'had an unexpected result'
      this.#fail(`${call.lock} ${problem}: ${JSON.stringify(report)}`)
    }
  }

  /** Unlike the other clients, the Node.js client reports a loss if the lease ends while its release is failing over. */
  #hasExpiredDuringRelease(call: Call, report: Report): boolean {
    const { expected, expectedSinceMs } = call
    const { history, timeline } = this.#stage
    const isNodeClient = history.client === 'node' || history.client === 'cli'
    const wasSlow = expected === 'settled' && timeline.nowMs - expectedSinceMs > history.ttlMs / 4
    const message = report.report === 'settled' ? (report.message ?? '') : ''
    return (
      isNodeClient && wasSlow && this.#canHaveExpired(call) && message.includes('it had ended before it was released')
    )
  }

  async #expect(call: Call, report: keyof typeof actions, withinMs = callMaxMs): Promise<void> {
    const { timeline, tally } = this.#stage
    const action = actions[report]
    const timer = setTimeout(() => this.#fail(`the ${action} of ${call.lock} took over ${seconds(withinMs)}`), withinMs)
    call.expected = report
    call.expectedSinceMs = timeline.nowMs
    await once(this.#reports, call.lock, { signal: this.#failure.signal }).finally(() => clearTimeout(timer))
    if (action !== 'loss') tally.recordMax(`slowest ${action}, ms`, timeline.nowMs - call.expectedSinceMs)
  }

  #lockName(name: string): string {
    return `histories/${this.#stage.history.name}/${name}`
  }

  #fail(reason: unknown): void {
    if (this.#failure.signal.aborted) return
    const violation = reason instanceof Error ? reason.message : String(reason)
    this.#stage.timeline.note(`FAILED: ${violation}`)
    this.#failure.abort(violation)
  }
}
