// Property tests of partition groups, with the real client on virtual time. In the first, each round injects faults,
// waits for the group to recover, and then measures the effect of a single join, leave or crash. The second keeps one
// host bad, and checks what the healthy workers run meanwhile.
import t from 'tap'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { ClientLock, LockClient, PartitionWorker } from '../../../../src/client/index.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { eventBlocker } from '../../../support/client/event-blocker.ts'
import { fc } from '../../../support/fast-check.ts'
import { runCount } from '../../../support/run-count.ts'

t.setTimeout(300_000)

const stepMs = 100
/** The longest election of the testing kit on virtual time. */
const electionMs = 2000

interface Settings {
  readonly maxPartitions: number | undefined
  /** How long the work takes to return after its signal has aborted. */
  readonly drainMs: number
  readonly clockAheadMs: number
  readonly owner?: string
  /** Whether its work always throws. */
  readonly isFailing?: boolean
}

interface Process extends Settings {
  readonly client: LockClient
  readonly worker: PartitionWorker
}

/** One call of the work. */
interface Call {
  readonly process: Process
  readonly partition: number
  readonly lock: ClientLock
  readonly signal: AbortSignal
  readonly startedAt: number
  returnedAt: number | null
  /** While this is pending, the work ignores its signal. */
  hang: Promise<void> | null
  fail(): void
}

class World {
  readonly cluster: TestCluster
  readonly calls: Call[] = []
  readonly violations: string[] = []
  readonly ttlMs: number
  readonly blockEvents: ReturnType<typeof eventBlocker>
  processes: Process[] = []
  count: number
  #timers: { at: number; fire(): void }[] = []

  constructor(cluster: TestCluster, { count, ttlMs, blockEvents }: Pick<World, 'count' | 'ttlMs' | 'blockEvents'>) {
    this.blockEvents = blockEvents
    this.cluster = cluster
    this.count = count
    this.ttlMs = ttlMs
  }

  join(settings: Settings): Process {
    const { maxPartitions, clockAheadMs, owner } = settings
    const client = this.cluster.client({ ttlMs: this.ttlMs, timeoutMs: 3000, clockAheadMs, owner })
    const options = { maxPartitions, retryMs: 200, onError: () => {} }
    const worker = client.partitions('g', this.count, options, (held) => this.#work({ process, ...held }))
    const process: Process = { ...settings, client, worker }
    this.processes.push(process)
    return process
  }

  remove(process: Process, how: 'stop' | 'close' | 'crash' | 'power loss'): void {
    this.processes = this.processes.filter((other) => other !== process)
    if (how === 'stop') void process.worker.stop()
    else if (how === 'close') void process.client.close()
    else {
      if (how === 'power loss') this.cluster.partition([process.client])
      this.cluster.crash(process.client)
    }
  }

  pick(index: number): Process {
    return this.processes[index % this.processes.length] ?? assert.fail('no process is left')
  }

  after(delayMs: number, fire: () => void): void {
    this.#timers.push({ at: this.cluster.now() + delayMs, fire })
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += stepMs) {
      await this.cluster.advance(stepMs)
      const due = this.#timers.filter(({ at }) => at <= this.cluster.now())
      this.#timers = this.#timers.filter((timer) => !due.includes(timer))
      for (const timer of due) timer.fire()
    }
  }

  runningIn(process: Process): Call[] {
    return this.calls.filter((call) => call.process === process && !call.signal.aborted && call.returnedAt === null)
  }

  /** The number of partitions whose work is running on these processes. */
  runningOn(processes: readonly Process[]): number {
    return processes.reduce((sum, process) => sum + this.runningIn(process).length, 0)
  }

  /** Waits until the group is balanced, and has been undisturbed for longer than any backoff. */
  async settle(quietMs: number): Promise<void> {
    const limit = this.cluster.now() + 90_000
    for (let since = this.cluster.now(); this.cluster.now() - since < quietMs;) {
      assert.ok(
        this.cluster.now() < limit,
        `no balance: ${this.processes.map((one) => this.runningIn(one).length).join()}`,
      )
      const callsBefore = this.calls.length
      await this.pass(stepMs)
      if (this.calls.length > callsBefore || this.#timers.length > 0 || !this.#isBalanced()) since = this.cluster.now()
    }
    assert.deepEqual(this.violations, [])
  }

  #isBalanced(): boolean {
    const shares = this.processes.map((one) => ({
      size: this.runningIn(one).length,
      max: one.maxPartitions ?? Infinity,
    }))
    const sizes = shares.map(({ size }) => size)
    const capacity = shares.reduce((sum, { max }) => sum + max, 0)
    return (
      sizes.reduce((sum, size) => sum + size, 0) === Math.min(this.count, capacity) &&
      shares.every(({ size, max }) => size === max || (size < max && size >= Math.max(...sizes) - 1))
    )
  }

  async #work(held: Pick<Call, 'process' | 'partition' | 'lock' | 'signal'>): Promise<void> {
    const { partition, lock, signal, process } = held
    for (const earlier of this.calls.filter((call) => call.partition === partition)) {
      if (earlier.returnedAt === null && earlier.lock.remainingMs() > 0) this.violations.push(`${partition} runs twice`)
      if (earlier.lock.token > lock.token) this.violations.push(`the token of ${partition} went back`)
    }
    const call: Call = { ...held, startedAt: this.cluster.now(), returnedAt: null, hang: null, fail: () => {} }
    this.calls.push(call)
    try {
      await new Promise((resolve, reject) => {
        call.fail = () => reject(new Error('the work failed'))
        if (process.isFailing === true) call.fail()
        once(signal, 'abort').then(resolve, reject)
      })
      await call.hang
      if (process.drainMs > 0) await new Promise<void>((resolve) => this.after(process.drainMs, resolve))
    } finally {
      call.returnedAt = this.cluster.now()
    }
  }
}

const settings = fc.record({
  maxPartitions: fc.option(fc.integer({ min: 1, max: 6 }), { nil: undefined, freq: 2 }),
  drainMs: fc.constantFrom(0, 0, 300, 1500),
  clockAheadMs: fc.constantFrom(0, -3_600_000, 3_600_000),
})
const counts = fc.integer({ min: 1, max: 16 })
const faults = fc.record({
  kind: fc.constantFrom(
    ...(['join', 'stop', 'close', 'crash', 'power loss', 'isolate worker', 'isolate node', 'pause'] as const),
    ...(['failover', 'handover', 'deploy', 'throw', 'revoke', 'clock jump'] as const),
    ...(['hang', 'new list', 'block events', 'crash loop'] as const),
  ),
  index: fc.nat(20),
  settings,
  count: counts,
  lastsMs: fc.constantFrom(500, 2500, 7000),
  thenMs: fc.constantFrom(0, 0, 100, 1000),
})
const changes = fc.record({
  kind: fc.constantFrom(...(['join', 'join', 'stop', 'close', 'crash', 'power loss'] as const)),
  index: fc.nat(20),
  settings,
  hasElection: fc.boolean(),
})
type Generated<Arbitrary> = Arbitrary extends fc.Arbitrary<infer Value> ? Value : never

async function inject(world: World, { kind, index, settings, count, lastsMs, thenMs }: Generated<typeof faults>) {
  const { cluster, blockEvents } = world
  const process = world.pick(index)
  const [call] = world.runningIn(process)
  const isolate = (side: Parameters<TestCluster['partition']>[0]) => {
    const partition = cluster.partition(side)
    world.after(lastsMs, () => void partition.heal())
  }
  switch (kind) {
    case 'join':
      return void world.join(settings)
    case 'isolate worker':
      return isolate([process.client])
    case 'isolate node': {
      await using _ = cluster.partition([`n${(index % 3) + 1}`, ...(index % 2 === 0 ? [process.client] : [])])
      return await world.pass(lastsMs)
    }
    case 'pause': {
      // The cluster may have ended the lock already, in which case there is no holder to pause.
      const paused = call && (await cluster.pauseHolder(call.lock).catch(() => undefined))
      return paused && world.after(lastsMs, () => paused.resume())
    }
    case 'revoke':
      return call && cluster.revokeLock(call.lock).catch(() => {})
    case 'hang':
      if (call === undefined) return
      call.hang ??= new Promise((resolve) => world.after(world.ttlMs + lastsMs, resolve))
      return cluster.revokeLock(call.lock).catch(() => {})
    case 'new list':
      world.count = count
      for (const { worker } of world.processes) {
        worker.setPartitions(count)
        await world.pass(thenMs)
      }
      return
    case 'block events':
      return world.after(lastsMs, await blockEvents(process.client))
    case 'crash loop':
      for (let restarts = 0; restarts < 3; restarts++) {
        const restarted = world.join(settings)
        await world.pass(lastsMs)
        world.remove(restarted, 'crash')
      }
      return
    case 'failover':
    case 'handover':
      return cluster.failover({ how: kind === 'failover' ? 'crash' : kind })
    case 'throw':
      return call?.fail()
    case 'clock jump':
      return cluster.setDate(new Date(Date.UTC(2020 + index)))
    case 'deploy':
      world.count = count
      for (const old of world.processes.slice()) {
        world.join(old)
        await world.pass(thenMs)
        world.remove(old, 'stop')
      }
      return
    default:
      if (world.processes.length > 1) world.remove(process, kind)
  }
}

/** Makes one change to a settled group, and checks which partitions move, and how soon. */
async function measure(world: World, { kind, index, settings, hasElection }: Generated<typeof changes>) {
  const before = world.processes.flatMap((process) => world.runningIn(process))
  const callCount = world.calls.length
  const changedAt = world.cluster.now()
  const isJoin = kind === 'join' || world.processes.length === 1
  const isCrash = !isJoin && (kind === 'crash' || kind === 'power loss')
  const changed = isJoin ? world.join(settings) : world.pick(index)
  if (!isJoin) world.remove(changed, kind)
  if (isCrash && hasElection) await world.cluster.failover()
  await world.settle(isCrash ? world.ttlMs + 2000 : 1000)

  const started = world.calls.slice(callCount)
  const stopped = before.filter(({ signal, process }) => signal.aborted && process !== changed)
  assert.ok(!started.some(({ signal }) => signal.aborted), 'no partition moves twice')
  if (isJoin) {
    assert.ok(
      started.every(({ process }) => process === changed),
      'partitions move only to the new worker',
    )
    const wasNeeded = ({ process }: Call) => world.runningIn(process).length >= started.length
    assert.ok(stopped.every(wasNeeded), 'balance required every move')
  } else assert.equal(stopped.length, 0, 'the other workers are undisturbed')
  for (const { partition, startedAt } of started) {
    const returnedAt = before.find((call) => call.partition === partition)?.returnedAt ?? changedAt
    const freeAt = isCrash ? changedAt + world.ttlMs + (hasElection ? electionMs : 0) : returnedAt
    assert.ok(startedAt <= freeAt + 1000, `partition ${partition} started ${startedAt - freeAt} ms after it was free`)
  }
}

t.test('a partition never runs twice, and the group returns to balance with the fewest moves', async (t) => {
  const blockEvents = eventBlocker(t)
  const scenarios = fc.record({
    count: counts,
    ttlMs: fc.constantFrom(5000, 10_000),
    initial: fc.array(settings, { minLength: 1, maxLength: 4 }),
    rounds: fc.array(fc.tuple(fc.array(faults, { maxLength: 6 }), changes), { minLength: 1, maxLength: 3 }),
  })
  const property = fc.property(scenarios, async ({ initial, rounds, ...group }) => {
    await using cluster = await TestCluster.start({ time: 'virtual' })
    const world = new World(cluster, { blockEvents, ...group })
    for (const each of initial) world.join(each)
    await world.settle(stepMs)
    for (const [injected, change] of rounds) {
      for (const fault of injected) {
        await inject(world, fault)
        await world.pass(fault.thenMs)
      }
      await world.settle(injected.length === 0 ? stepMs : world.ttlMs + 2000)
      await measure(world, change)
    }
  })
  await fc.assert(property, { numRuns: runCount(25), endOnFailure: true })
})

const plain: Settings = { maxPartitions: undefined, drainMs: 0, clockAheadMs: 0 }
const badHosts = fc.record({
  kind: fc.constantFrom(
    ...(['crash loop', 'crash loop', 'hung work', 'failing work', 'no events', 'lost events'] as const),
  ),
  livesMs: fc.constantFrom(100, 500, 2000, 3100, 6000),
  downMs: fc.constantFrom(0, 1000),
  /** Each restart may have a new owner, and all workers may have the same one. */
  owners: fc.constantFrom(...(['hosts', 'random', 'same'] as const)),
})

/** Runs a bad host beside the healthy workers for three TTLs, and calls `check` after every step. */
async function runBadHost(world: World, host: Generated<typeof badHosts>, check: () => void): Promise<void> {
  const { kind, livesMs, downMs, owners } = host
  const pass = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += stepMs) await world.pass(stepMs).then(check)
  }
  const end = world.cluster.now() + 3 * world.ttlMs
  for (let pid = 1; world.cluster.now() < end; pid++) {
    const owner = { hosts: `bad:${pid}`, random: `pod-${pid}`, same: 'worker' }[owners]
    const bad = world.join({ ...plain, owner, isFailing: kind === 'failing work' })
    if (kind === 'no events') await world.blockEvents(bad.client)
    await pass(livesMs)
    if (kind === 'lost events') await world.blockEvents(bad.client)
    for (const call of kind === 'hung work' ? world.runningIn(bad) : []) {
      call.hang = new Promise(() => {})
      await world.cluster.revokeLock(call.lock)
    }
    if (kind === 'crash loop') world.remove(bad, 'crash')
    await pass(kind === 'crash loop' ? downMs : end - world.cluster.now())
  }
}

t.test("every partition runs while a healthy worker has room, and a bad host costs one worker's share", async (t) => {
  const blockEvents = eventBlocker(t)
  const scenarios = fc.record({
    count: fc.integer({ min: 1, max: 24 }),
    workerCount: fc.integer({ min: 1, max: 4 }),
    host: badHosts,
    afterward: fc.constantFrom(...(['stop', 'new list'] as const)),
  })
  const property = fc.property(scenarios, async ({ count, workerCount, host, afterward }) => {
    const cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
    const world = new World(cluster, { count, ttlMs: 10_000, blockEvents })
    await using _ = {
      [Symbol.asyncDispose]: () => (world.processes.forEach(({ client }) => cluster.crash(client)), cluster.stop()),
    }
    const join = (index: number) =>
      world.join({ ...plain, owner: host.owners === 'same' ? 'worker' : `good-${index}:1` })
    const healthy = Array.from({ length: workerCount }, (_, index) => join(index))
    await world.settle(stepMs)

    const share = Math.ceil(count / (workerCount + 1))
    await runBadHost(world, host, () =>
      assert.ok(world.runningOn(healthy) >= count - share, 'one share at most is lost'),
    )

    // The healthy workers must also take partitions that become free or are added while the bad host is still there.
    const bad = world.processes.filter((process) => !healthy.includes(process))
    if (afterward === 'stop' && workerCount > 1)
      for (const process of healthy.splice(0, 1)) world.remove(process, 'stop')
    else for (const { worker } of world.processes) worker.setPartitions((world.count = count + 3))
    await world.pass(host.kind === 'crash loop' ? world.ttlMs + 6000 : 6000)
    assert.equal(world.runningOn([...healthy, ...bad]), world.count, 'every partition runs')
    assert.deepEqual(world.violations, [])
  })
  // A crashed process must not count as healthy merely because its successor has joined.
  const host = { kind: 'crash loop', livesMs: 3100, downMs: 1000, owners: 'random' } as const
  const known = { count: 16, workerCount: 3, host, afterward: 'stop' } as const
  await fc.assert(property, { numRuns: runCount(15), endOnFailure: true, examples: [[known]] })
})
