// Under random faults, workers and schedulers of both kinds never overlap, and recover when the faults end. Calls are
// lost, and replayed in any order.
import t from 'tap'
import assert from 'node:assert/strict'
import { runNameOf } from '../../../../src/scheduling/jobs/timetable.ts'
import { fc } from '../../../support/fast-check.ts'
import { createRandom } from '../../../support/random.ts'
import { runCount } from '../../../support/run-count.ts'
import { Group, untilAborted } from './group.ts'
import type { Worker } from './group.ts'
import type { Work } from './heartbeat-worker.ts'
import { Link } from './link.ts'
import { PollingScheduler } from './polling-scheduler.ts'

t.setTimeout(300_000)

const kinds = ['join', 'join node', 'stop', 'crash', 'cut', 'lose', 'replay', 'revoke', 'pause', 'kill leader'] as const
const steps = fc.record({ kind: fc.constantFrom(...kinds), pick: fc.nat(99), thenMs: fc.nat(4000) })
const histories = fc.record({
  seed: fc.nat(),
  count: fc.integer({ min: 1, max: 13 }),
  cleanupMs: fc.constantFrom(0, 400, 2000),
  steps: fc.array(steps, { minLength: 8, maxLength: 14 }),
})
type History = typeof histories extends fc.Arbitrary<infer Value> ? Value : never

const periodMs = 4000
const cron = '*/4 * * * * *'

/** A cluster with its clients, and the faults that have not ended. */
class World {
  readonly workers: Worker[] = []
  readonly links: Link[] = []
  readonly schedulers: PollingScheduler[] = []
  readonly completed: string[] = []
  readonly heals: (() => unknown)[] = []
  readonly #group: Group
  readonly #history: History
  readonly #random
  #joined = 0

  constructor(group: Group, history: History) {
    this.#group = group
    this.#history = history
    this.#random = createRandom(`workers ${history.seed}`)
    const { cluster } = group
    const work = ({ run }: { run: { name: string } }): void => void this.completed.push(run.name)
    cluster.client({ ttlMs: 3000 }).schedule('report', cron, work, { onError: () => {} })
    for (const position of [0, 1])
      this.schedulers.push(new PollingScheduler(cluster, new Link(cluster, position), { job: 'report', cron, work }))
    this.links.push(...this.schedulers.map(({ link }) => link))
    for (const kind of ['join', 'join node', 'join'] as const) this.#join(kind)
  }

  async apply({ kind, pick }: History['steps'][number]): Promise<void> {
    const group = this.#group
    const random = this.#random
    const { cluster } = group
    const link = this.links[pick % this.links.length] ?? assert.fail()
    const lock = `orders/partitions/${pick % this.#history.count}`
    if (kind === 'join' || kind === 'join node') this.#join(kind)
    else if (kind === 'stop' || kind === 'crash') {
      const [worker] = this.workers.length > 1 ? this.workers.splice(pick % this.workers.length, 1) : []
      void worker?.[kind]()
    } else if (kind === 'cut' && !link.isCut) {
      link.isCut = true
      void cluster.sleep(100 * pick).then(() => (link.isCut = false))
    } else if (kind === 'lose') {
      link.losesResponse = () => random.chance(0.3)
      this.heals.push(() => (link.losesResponse = () => false))
    } else if (kind === 'replay') {
      for (const each of this.links.filter(({ sent }) => sent.length > 0))
        for (let n = 0; n < 5; n++)
          void cluster.sleep(random.whole(0, 3000)).then(() => each.deliver(random.pick(each.sent)))
    } else if (kind === 'revoke') await group.call(`/v1/locks/${encodeURIComponent(lock)}/revoke`, {})
    else if (kind === 'pause')
      await group.call('/v1/pauses', { scope: pick % 2 ? lock : 'orders/partitions/', durationMs: 5000 })
    else if (kind === 'kill leader' && cluster.ready.length === 3 && cluster.leader !== null) {
      const restarted = cluster.sleep(3000).then(cluster.inject(cluster.leader, { kind: 'crash' }))
      this.heals.push(() => cluster.finish(restarted))
    }
  }

  #join(kind: 'join' | 'join node'): void {
    const group = this.#group
    const { count, cleanupMs } = this.#history
    const work: Work = (held) => untilAborted(held).then(() => group.cluster.sleep(cleanupMs))
    const owner = `host-${this.#joined++}`
    if (kind === 'join node') return void this.workers.push(group.joinNode(owner, { count, work }))
    const worker = group.join(owner, { count, work })
    this.workers.push(worker)
    this.links.push(worker.link)
  }
}

async function play(history: History): Promise<void> {
  const group = await Group.start({ nodes: 3, seed: history.seed })
  const { time } = group.cluster
  const world = new World(group, history)
  try {
    await group.pass(2000)
    const from = time.now()
    for (const step of history.steps) {
      await world.apply(step)
      await group.pass(step.thenMs)
    }
    const until = time.now()
    for (const heal of world.heals) await heal()
    // By then, every cut and pause has ended, and every replay has arrived.
    await group.pass(12_000)
    await untilSettled(group, world.workers, history.count)
    assert.deepEqual(group.violations, [])

    const { runs }: { runs: { name: string; state: string; attempt: number }[] } = Object(
      await group.call('/v1/jobs/report'),
    )
    for (let due = Math.ceil(from / periodMs) * periodMs; due < until; due += periodMs) {
      const name = runNameOf(due)
      const run = runs.find((each) => each.name === name)
      const isReported = world.schedulers.every(({ missed }) => missed.some((each) => each.runs.includes(name)))
      assert.ok(run?.state === 'done' || isReported, `${name} was neither done nor reported by each scheduler`)
      assert.ok(world.completed.filter((each) => each === name).length <= (run?.attempt ?? 0), `${name} ran twice`)
    }
  } finally {
    for (const scheduler of world.schedulers) scheduler.crash()
    await group.stop()
  }
}

/** Waits until the workers are balanced, and nothing has moved for three seconds. */
async function untilSettled(group: Group, workers: readonly Worker[], count: number): Promise<void> {
  for (let round = 0; round < 5; round++) {
    await group.untilBalanced(workers, count)
    const moves = group.log.length
    await group.pass(3000)
    if (group.log.length === moves) return
  }
  assert.fail(`partitions keep moving: ${group.log.slice(-20).join(' ')}`)
}

t.test('no partition has two workers, the group converges, and each run is done or reported', async (t) => {
  await fc.assert(fc.property(histories, play), { numRuns: runCount(10) })
  t.pass()
})
