// A property test of schedules with the real client on virtual time. While a scheduler is up, every due run must be
// completed or reported, whatever happens to the work, the processes, the network, the leader and the clocks.
import assert from 'node:assert/strict'
import t from 'tap'
import { isHoldfastError } from '../../../../src/client/index.ts'
import type { LockClient, RunInfo, ScheduledWork } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { fc } from '../../../support/fast-check.ts'
import { runCount } from '../../../support/run-count.ts'

const periodMs = 20_000
const periods = 3
const ttlMs = 2_000
const retryMs = 1_000
const maxHoldMs = 28_000
const epoch = Date.parse('2030-01-01T00:00:00Z')
const when = (after: Date) => new Date((Math.floor(after.getTime() / periodMs) + 1) * periodMs)

const skewMs = fc.integer({ min: -2_000, max: 2_000 })
const scenarios = fc.record({
  skews: fc.array(skewMs, { minLength: 1, maxLength: 4 }),
  workMs: fc.constantFrom(500, 4_000, 9_000, 25_000),
  faults: fc.array(
    fc.record({
      kind: fc.constantFrom(
        ...(['deploy', 'deployAll', 'deployCutOff', 'crash', 'crashLoop', 'powerLoss', 'cutOne', 'cutAll'] as const),
        ...(['failover', 'dependency', 'hang', 'wrongClock'] as const),
      ),
      afterMs: fc.integer({ min: 1_500, max: 9_000 }),
      forMs: fc.integer({ min: 500, max: 8_000 }),
      skewMs,
    }),
    { minLength: 3, maxLength: 9 },
  ),
})
type Scenario = typeof scenarios extends fc.Arbitrary<infer Value> ? Value : never

interface Attempt {
  readonly run: string
  readonly token: number
  readonly client: LockClient
  readonly signal: AbortSignal
  readonly startedAt: number
  /** The work ignores its signal, and never returns. */
  readonly hangs: boolean
  end: { readonly how: 'returned' | 'threw' | 'lost' | 'shutdown' | 'crashed'; readonly at: number } | null
}

class Fleet {
  readonly attempts: Attempt[] = []
  readonly reported = new Set<string>()
  /** The tokens of the attempts whose loss was reported. */
  readonly lost = new Set<number | undefined>()
  readonly overlaps: string[] = []
  /** The running processes, oldest first. */
  readonly clients: LockClient[] = []
  readonly #cluster: TestCluster
  readonly #workMs: number
  readonly #finishers = new Map<Attempt, () => void>()
  #dependencyUpAt = 0
  #hangsLeft = 0

  constructor(cluster: TestCluster, workMs: number) {
    this.#cluster = cluster
    this.#workMs = workMs
  }

  start(clockAheadMs: number): LockClient {
    const client = this.#cluster.client({ clockAheadMs, ttlMs, timeoutMs: 3_000 })
    const onError = (error: unknown): void => {
      if (!isHoldfastError(error)) return
      if (error.code === 'lock_lost') this.lost.add(error.details.token)
      // A host with a wrong clock cannot vouch for the runs of the others.
      if (Math.abs(clockAheadMs) > periodMs) return
      if (error.code === 'run_missed') for (const run of error.details.runs ?? []) this.reported.add(run)
      if (error.code === 'attempts_exhausted') this.reported.add(error.details.run?.name ?? '')
    }
    client.schedule('job', when, (held) => this.#work(client, held), { retryMs, maxHoldMs, onError })
    this.clients.push(client)
    return client
  }

  async #work(client: LockClient, { run, token, signal }: Parameters<ScheduledWork>[0]): Promise<void> {
    const cluster = this.#cluster
    if (this.attempts.some((other) => other.end === null && !other.signal.aborted)) this.overlaps.push(run.name)
    const hangs = this.#hangsLeft > 0
    const attempt: Attempt = { run: run.name, token, client, signal, startedAt: cluster.now(), hangs, end: null }
    this.attempts.push(attempt)
    if (hangs) {
      this.#hangsLeft -= 1
      return new Promise(() => {})
    }
    if (cluster.now() < this.#dependencyUpAt) {
      attempt.end = { how: 'threw', at: cluster.now() }
      throw new Error('the dependency is down')
    }
    await new Promise<void>((resolve) => {
      this.#finishers.set(attempt, resolve)
      signal.addEventListener('abort', () => resolve())
    })
    const stopped = isHoldfastError(signal.reason) && signal.reason.code === 'closed' ? 'shutdown' : 'lost'
    attempt.end ??= { how: signal.aborted ? stopped : 'returned', at: cluster.now() }
  }

  /** Advances time, and lets work return once it has run for long enough. */
  async advance(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= 500) {
      await this.#cluster.advance(Math.min(left, 500))
      for (const [{ startedAt, end }, finish] of this.#finishers)
        if (end === null && this.#cluster.now() >= startedAt + this.#workMs) finish()
    }
  }

  async inject({ kind, forMs, skewMs: skew }: Scenario['faults'][number]): Promise<void> {
    const cluster = this.#cluster
    const victim =
      this.clients.find((client) => this.attempts.some((each) => each.client === client && each.end === null)) ??
      this.clients[0]
    assert(victim !== undefined)
    if (kind === 'failover') return cluster.failover()
    if (kind === 'dependency') return void (this.#dependencyUpAt = cluster.now() + forMs)
    if (kind === 'hang') return void (this.#hangsLeft = this.clients.length)
    if (kind === 'wrongClock') {
      const wrong = this.start(Math.sign(skew) * 86_400_000)
      await this.advance(forMs)
      return this.#close(wrong)
    }
    if (kind === 'crashLoop') {
      let client = victim
      for (let left = forMs; left > 0; left -= 1_000) {
        client = this.#crash(client, skew)
        await this.advance(1_000)
      }
      return
    }
    if (kind === 'deployCutOff') {
      const partition = cluster.partition([this.start(skew)])
      await this.#close(victim)
      await this.advance(2 * forMs)
      return partition.heal()
    }
    if (kind === 'deploy' || kind === 'deployAll') {
      for (const old of kind === 'deploy' ? [victim] : this.clients.slice()) {
        this.start(skew)
        await this.advance(100)
        await this.#close(old)
      }
      return
    }
    const partition = kind === 'crash' ? null : cluster.partition(kind === 'cutAll' ? this.clients : [victim])
    if (kind === 'crash' || kind === 'powerLoss') this.#crash(victim, skew)
    if (partition !== null) await this.advance(forMs)
    await partition?.heal()
  }

  /** Returns the process that replaces the victim. */
  #crash(victim: LockClient, skew: number): LockClient {
    this.#cluster.crash(victim)
    this.#remove(victim)
    return this.start(skew)
  }

  async #close(client: LockClient): Promise<void> {
    await this.#cluster.until(client.close())
    this.#remove(client)
  }

  #remove(client: LockClient): void {
    this.clients.splice(this.clients.indexOf(client), 1)
    for (const each of this.attempts)
      if (each.client === client) each.end ??= { how: 'crashed', at: this.#cluster.now() }
  }
}

function checkRun(fleet: Fleet, name: string, run: RunInfo | undefined): void {
  const attempts = fleet.attempts.filter((attempt) => attempt.run === name)
  const ended = (...hows: string[]) => attempts.filter(({ end }) => hows.includes(end?.how ?? '')).length
  assert(run?.state === 'done' || fleet.reported.has(name), `run ${name} is ${run?.state}, and was not reported`)
  assert(run?.state !== 'done' || ended('returned') > 0, `run ${name} is done, but its work never finished`)
  const failures = run?.failures ?? []
  const counted = failures.filter((failure) => failure.counted).length
  assert(failures.length <= attempts.length, `run ${name} lost an attempt that never started`)
  assert(counted <= attempts.length - ended('shutdown'), `run ${name} lost an attempt to a shutdown`)
  assert(attempts.length - ended('shutdown') <= 3, `run ${name} had too many attempts`)
  attempts.forEach(({ end }, index) => {
    const nextAt = attempts[index + 1]?.startedAt ?? Infinity
    assert(end?.how !== 'threw' || nextAt >= end.at + retryMs, `run ${name} was retried during its backoff`)
  })
}

async function play({ skews, workMs, faults }: Scenario): Promise<void> {
  await using cluster = await TestCluster.start({ time: 'virtual' })
  // The first run starts undisturbed: a scheduler cannot tell a run that was handed over from one before the job existed.
  cluster.setDate(new Date(epoch - 3_000))
  const endAt = cluster.now() + 3_000 + periods * periodMs
  const fleet = new Fleet(cluster, workMs)
  for (const skew of skews) fleet.start(skew)
  await fleet.advance(5_000)
  for (const fault of faults) {
    if (cluster.now() + fault.afterMs > endAt) break
    await fleet.advance(fault.afterMs)
    await fleet.inject(fault)
  }
  await fleet.advance(Math.max(0, endAt - cluster.now()) + maxHoldMs + periodMs)
  const runs = await cluster.until(cluster.client().runs('job'))
  assert.deepEqual(fleet.overlaps, [], 'two processes worked at the same time')
  for (const { hangs, end, token, signal } of fleet.attempts)
    assert(!hangs || end !== null || !signal.aborted || fleet.lost.has(token), 'hung work lost its lock unreported')
  for (let period = 0; period < periods; period++) {
    const name = new Date(epoch + period * periodMs).toISOString().replace('.000', '')
    checkRun(
      fleet,
      name,
      runs.find((run) => run.name === name),
    )
  }
}

t.test('every due run is completed or reported, and no attempt is wasted', async (t) => {
  t.setTimeout(300_000)
  await t.resolves(fc.assert(fc.property(scenarios, play), { numRuns: runCount(12), endOnFailure: true }))
})
