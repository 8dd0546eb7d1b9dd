// A partition worker that follows the rules for client authors (docs/reference/client-protocol.md), on virtual time.
import { setMaxListeners } from 'node:events'
import type { Static } from 'typebox'
import type { Heartbeat, HeartbeatBody } from '../../../../src/api/index.ts'
import type { Timer } from '../../../../src/node/host/host.ts'
import type { SlowCluster } from '../liveness/cluster.ts'
import { Sleeper } from './link.ts'
import type { Link, Reply } from './link.ts'

type Response = Static<typeof Heartbeat>

export type Work = (held: { partition: number | string; token: number; signal: AbortSignal }) => Promise<unknown>

export interface WorkerOptions extends Omit<Static<typeof HeartbeatBody>, 'session'> {
  readonly group: string
  readonly ttlMs: number
  readonly work: Work
}

interface Grant {
  readonly partition: string
  readonly token: number
  readonly stopping: AbortController
  stopAt: number
  expiry: Timer | null
  lostAt: number | null
  hasReturned: boolean
}

export class HeartbeatWorker {
  readonly link: Link
  /** Losses, failures, errors and new warnings. */
  readonly reports: string[] = []
  readonly ended: Promise<void>
  readonly #cluster: SlowCluster
  readonly #options: WorkerOptions
  readonly #sleeper: Sleeper
  /** The grants of all sessions whose work has not returned. */
  readonly #working = new Set<Grant>()
  readonly #failures = new Map<string, { cause: string; count: number; lastedMs: number; at: number }>()
  #warnings: readonly string[] = []
  #state: 'running' | 'leaving' | 'crashed' = 'running'

  constructor(cluster: SlowCluster, link: Link, options: WorkerOptions) {
    this.#cluster = cluster
    this.link = link
    this.#options = options
    this.#sleeper = new Sleeper(cluster)
    this.ended = this.#run()
  }

  get partitions(): readonly string[] {
    return [...this.#working].flatMap(({ partition, lostAt }) => (lostAt === null ? partition : [])).sort()
  }

  stop(): Promise<void> {
    if (this.#state === 'running') this.#state = 'leaving'
    for (const { stopping } of this.#working) stopping.abort('leaving')
    this.#sleeper.wake()
    return this.ended
  }

  crash(): void {
    this.#state = 'crashed'
    this.link.isCut = true
    for (const grant of this.#working) this.#lose(grant)
  }

  get #now(): number {
    return this.#cluster.time.now()
  }

  get #timeoutMs(): number {
    return Math.min(2000, this.#options.ttlMs / 6)
  }

  #stopAtOf({ sentAt }: Reply<object>, validForMs: number): number {
    return sentAt + validForMs - Math.min(1000, Math.max(50, this.#options.ttlMs / 20))
  }

  async #run(): Promise<void> {
    const body = { ttlMs: this.#options.ttlMs, supportsRevoke: true }
    while (this.#state === 'running') {
      const opened = await this.link.call<Response>({ path: '/v1/sessions', body }, this.#timeoutMs)
      if (opened === null) continue
      const { session, validForMs } = opened.body
      const grants = new Map<number, Grant>()
      await this.#serve(session, grants, this.#stopAtOf(opened, validForMs))
      for (const grant of grants.values()) this.#lose(grant)
      const isDrained = (): boolean => [...grants.values()].every(({ hasReturned }) => hasReturned)
      for (const until = this.#now + 3000; !isDrained() && this.#now < until;) await this.#sleeper.sleep(100)
      const close = { path: `/v1/sessions/${session}`, body: undefined, method: 'DELETE' } as const
      if (isDrained()) await this.link.call(close, this.#timeoutMs)
    }
  }

  /** Returns when the session is lost, or the worker has left. */
  async #serve(session: string, grants: Map<number, Grant>, firstStopAt: number): Promise<void> {
    const path = `/v1/partitions/${encodeURIComponent(this.#options.group)}/heartbeat`
    const hasWork = (): boolean => [...grants.values()].some(({ hasReturned }) => !hasReturned)
    for (let stopAt = firstStopAt; this.#state === 'running' || (this.#state === 'leaving' && hasWork());) {
      const body = this.#bodyOf(session, grants)
      const reply = await this.link.hedge<Response>({ path, body }, this.#timeoutMs, stopAt)
      if (this.#now >= stopAt || reply?.body.code === 'session_ended') return void this.reports.push('session lost')
      if (reply === null) continue
      if (reply.status !== 200) {
        this.reports.push(`${reply.body.code}: ${reply.body.detail}`)
        await this.#cluster.sleep(1000)
        continue
      }
      stopAt = this.#stopAtOf(reply, reply.body.validForMs)
      this.#follow(reply, grants, body.stopped)
      await this.#cluster.sleep(50)
      await this.#sleeper.sleep(Math.max(0, reply.body.askInMs - 50))
    }
  }

  #bodyOf(session: string, grants: ReadonlyMap<number, Grant>) {
    const { group: _group, ttlMs: _ttlMs, work: _work, ...settings } = this.#options
    const tokens = (hasReturned: boolean): number[] =>
      [...grants.values()].flatMap((grant) => (grant.hasReturned === hasReturned ? grant.token : []))
    const hung = [...this.#working].filter(({ lostAt }) => this.#now >= (lostAt ?? Infinity) + 500)
    const failures = [...this.#failures]
      .map(([partition, { at, ...streak }]) => ({ partition, agoMs: Math.round(this.#now - at), ...streak }))
      .sort((a, b) => a.agoMs - b.agoMs)
    return {
      ...{ ...settings, session, running: tokens(false), stopped: tokens(true), leaving: this.#state === 'leaving' },
      ...{ hung: hung.map(({ partition }) => partition), failures: failures.slice(0, 100) },
    }
  }

  #follow(reply: Reply<Response>, grants: Map<number, Grant>, stopped: readonly number[]): void {
    const { partitions, errors, warnings } = reply.body
    const listed = new Set(partitions.map(({ token }) => token))
    for (const grant of grants.values()) {
      if (listed.has(grant.token)) continue
      if (stopped.includes(grant.token)) grants.delete(grant.token)
      else this.#lose(grant)
    }
    for (const { partition, token, action, validForMs, reason } of partitions) {
      const known = grants.get(token)
      const isBusy = known === undefined && [...this.#working].some((grant) => grant.partition === partition)
      if (isBusy && action === 'run') continue
      const stopping = new AbortController()
      const grant = known ?? { partition, token, stopping, stopAt: 0, expiry: null, lostAt: null, hasReturned: true }
      grants.set(token, grant)
      grant.stopAt = Math.max(grant.stopAt, this.#stopAtOf(reply, validForMs))
      if (known === undefined && action === 'run' && this.#now < grant.stopAt && this.#state === 'running')
        void this.#keepWorking(grant)
      if (grant.hasReturned) this.#sleeper.wake()
      if (reason === 'revoked' && !grant.hasReturned && !grant.stopping.signal.aborted)
        this.reports.push(`${partition} revoked`)
      if (action === 'stop') grant.stopping.abort(reason)
      grant.expiry?.cancel()
      grant.expiry = this.#cluster.time.setTimer(Math.max(0, grant.stopAt - this.#now), () => this.#lose(grant))
    }
    for (const { partition, detail } of errors) this.#noteFailure(partition, detail, 0)
    this.reports.push(...warnings.filter((warning) => !this.#warnings.includes(warning)))
    this.#warnings = warnings
  }

  #lose(grant: Grant): void {
    if (grant.hasReturned || grant.lostAt !== null) return
    grant.lostAt = this.#now
    this.reports.push(`${grant.partition} lost`)
    this.#cluster.time.noteActivity()
    grant.stopping.abort('lost')
  }

  async #keepWorking(grant: Grant): Promise<void> {
    const { work, retryMs = 1000 } = this.#options
    const { partition, token, stopping } = grant
    const { signal } = stopping
    const pause = new Sleeper(this.#cluster)
    setMaxListeners(0, signal)
    signal.addEventListener('abort', () => pause.wake())
    grant.hasReturned = false
    this.#working.add(grant)
    for (let hasStopped = false; !hasStopped; hasStopped = signal.aborted) {
      const from = this.#now
      const cause = await work({ partition, token, signal }).then(
        () => null,
        (error: Error) => error.message,
      )
      const lastedMs = Math.round(this.#now - from)
      if (signal.aborted) break
      if (cause === null) this.#failures.delete(partition)
      const count = cause === null ? 1 : this.#noteFailure(partition, cause, lastedMs)
      await pause.sleep(lastedMs > 32 * retryMs ? retryMs : retryMs * Math.min(32, 2 ** (count - 1)))
    }
    grant.hasReturned = true
    grant.expiry?.cancel()
    this.#working.delete(grant)
    this.#sleeper.wake()
  }

  #noteFailure(partition: string, cause: string, lastedMs: number): number {
    const { healthyAfterMs = 180_000 } = this.#options
    const count = 1 + (lastedMs > healthyAfterMs ? 0 : (this.#failures.get(partition)?.count ?? 0))
    this.#failures.set(partition, { cause, count, lastedMs, at: this.#now })
    this.reports.push(`${partition} failed: ${cause}`)
    this.#sleeper.wake()
    return count
  }
}
