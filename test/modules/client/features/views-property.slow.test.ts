// A property of everything that shows the state of a lock. Processes lead an election, run a job and work on partitions,
// while an operator pauses and revokes them. Whenever the cluster is quiet, all views must agree with each other and with
// the work that is really running, and must say why a free lock is not granted.
import t from 'tap'
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { withheldReasons } from '../../../../src/base/enums.ts'
import type { LeaderInfo, LockClient, LockInfo, WatchEvent } from '../../../../src/client/index.ts'
import { isInScope, parseScope } from '../../../../src/lockfsm/state/scopes.ts'
import { TestCluster } from '../../../../src/testing/index.ts'
import { Members } from '../../../../src/testing/members.ts'
import { fc } from '../../../support/fast-check.ts'
import { runCount } from '../../../support/run-count.ts'

t.setTimeout(300_000)

const ttlMs = 3000
/** After this time, a crashed process has been replaced. */
const quietMs = 8000
/** A pause, quarantine, backoff or cooldown of this length outlasts the scenario. */
const hour = 3_600_000

const election = 'primary'
const job = 'report'
const group = 'orders'
const partitions = [0, 1, 2].map((partition) => `${group}/partitions/${partition}`)
const locks = [election, job, ...partitions]

const scopes = fc.constantFrom(election, job, 'orders/partitions/1', 'orders/partitions/', 'orders/', '*')
const roles = fc.constantFrom(...(['candidate', 'job', 'worker'] as const))
const starts = fc.record({ kind: fc.constant('start'), role: roles, lockDelayMs: fc.constantFrom<number>(0, 0, hour) })
const steps = fc.oneof(
  starts,
  fc.record({ kind: fc.constantFrom(...(['stop', 'crash', 'fail'] as const)), lock: fc.constantFrom(...locks) }),
  fc.record({ kind: fc.constant('pause'), scope: scopes, revoke: fc.boolean(), isBrief: fc.boolean() }),
  fc.record({ kind: fc.constantFrom(...(['resume', 'endQuarantine'] as const)) }),
)
const scenarios = fc.record({
  quarantined: fc.option(scopes, { freq: 2 }),
  first: fc.array(starts, { minLength: 3, maxLength: 7 }),
  later: fc.array(steps, { minLength: 3, maxLength: 8 }),
})

type ValueOf<Drawn> = Drawn extends fc.Arbitrary<infer Value> ? Value : never
type Scenario = ValueOf<typeof scenarios>
type Step = ValueOf<typeof steps>

/** One call of a process's work that has not returned. */
interface Work {
  readonly client: LockClient
  readonly owner: string
  readonly lock: string
  fail(): void
}

class World {
  readonly running = new Set<Work>()
  readonly paused = new Set<string>()
  readonly observed: (LeaderInfo | null)[] = []
  readonly events: WatchEvent[] = []
  readonly cluster: TestCluster
  readonly operator: LockClient
  quarantined: string | null = null
  readonly #members: Members
  #started = 0

  constructor(cluster: TestCluster, members: Members) {
    this.cluster = cluster
    this.#members = members
    this.operator = cluster.client()
    void collect(this.operator.observe(election), this.observed)
    void collect(this.operator.watch({ prefix: '' }), this.events)
  }

  /** Submits the command with which the log of a restored cluster begins. */
  async startQuarantine(scope: string): Promise<void> {
    const extent =
      scope === '*'
        ? { durationMs: hour, scopes: null }
        : { durationMs: 0, scopes: [{ ...parseScope(scope), durationMs: hour }] }
    const command = { kind: 'startQuarantine', ...extent } as const
    this.#members.leader?.node?.replica?.call({ command, waitMs: 0, respond: () => true })
    this.quarantined = scope
    await this.cluster.advance(100)
  }

  async take(step: Step): Promise<void> {
    if (step.kind === 'start') this.#start(step)
    else if (step.kind === 'pause') {
      await this.operator.pause(step.scope, {
        revoke: step.revoke,
        durationMs: step.isBrief ? 500 : hour,
        shorten: true,
      })
      if (step.isBrief) this.paused.delete(step.scope)
      else this.paused.add(step.scope)
    } else if ('lock' in step) this.#end(step.kind, this.workOn(step.lock))
    else if (step.kind === 'resume') {
      const [scope = election] = this.paused
      await this.operator.resume(scope)
      this.paused.delete(scope)
    } else {
      await this.#members.request({
        method: 'POST',
        url: '/v1/cluster/quarantine/shorten',
        payload: { remainingMs: 0 },
      })
      this.quarantined = null
    }
  }

  workOn(lock: string): Work | undefined {
    return [...this.running].find((work) => work.lock === lock)
  }

  async get(url: string) {
    return Object((await this.#members.request({ method: 'GET', url })).body)
  }

  #start({ role, lockDelayMs }: ValueOf<typeof starts>): void {
    const owner = `${role}-${++this.#started}`
    const client = this.cluster.client({ owner, ttlMs })
    const run = async (lock: string, signal: AbortSignal): Promise<void> => {
      let fail = ignore
      const failure = new Promise((_, reject) => (fail = () => reject(new Error('the work failed'))))
      const work = { client, owner, lock, fail }
      this.running.add(work)
      await Promise.race([once(signal, 'abort'), failure]).finally(() => this.running.delete(work))
    }
    const options = { lockDelayMs, onError: ignore }
    if (role === 'candidate') client.lead(election, ({ signal }) => run(election, signal), options).catch(ignore)
    else if (role === 'job')
      client.once(job, 'today', ({ signal }) => run(job, signal), { lockDelayMs, retryMs: hour }).catch(ignore)
    else client.partitions(group, 3, ({ partition, signal }) => run(partitions[partition] ?? '', signal), options)
  }

  #end(how: 'stop' | 'crash' | 'fail', work: Work | undefined): void {
    if (work === undefined) return
    if (how === 'fail') return work.fail()
    if (how === 'stop') return void work.client.close()
    this.cluster.crash(work.client)
    for (const each of this.running) if (each.client === work.client) this.running.delete(each)
  }
}

function ignore(): void {}

async function collect<Item>(items: AsyncIterable<Item>, into: Item[]): Promise<void> {
  for await (const item of items) into.push(item)
}

async function checkElection(world: World): Promise<void> {
  const leader = await world.operator.leader(election)
  assert.equal(leader?.owner, world.workOn(election)?.owner, '`leader` names the process that leads')
  assert.deepEqual(world.observed.at(-1), leader, '`observe` agrees with `leader`')
  const observed: (LeaderInfo | null)[] = []
  const observing = new AbortController()
  void collect(world.operator.observe(election, { signal: observing.signal }), observed)
  await world.cluster.advance(1)
  observing.abort()
  assert.deepEqual(observed, [leader], 'a new observer agrees with `leader`')
}

/** The reason that follows from the operator's actions, the lock's holders and the job's runs. */
async function expectedReason(world: World, { lock, holders, queueLength }: LockInfo): Promise<string | undefined> {
  const covers = (scope: string | null): boolean => scope !== null && isInScope(parseScope(scope), lock)
  if ([...world.paused].some(covers)) return 'pause'
  if (covers(world.quarantined)) return 'quarantine'
  if (holders[0]?.mode === 'resting') return 'cooldown'
  if (holders.length > 0 || queueLength === 0) return undefined
  assert.ok((await world.operator.runs(lock))[0]?.retryInMs, `only a backoff can keep ${lock} from its waiters`)
  return 'backoff'
}

/** Returns why the lock is not granted although it is free and has waiters. */
async function checkLock(world: World, lock: string): Promise<string | undefined> {
  const view = await world.operator.inspect(lock)
  const owners = view.holders.filter(({ mode }) => mode !== 'resting').map(({ owner }) => owner)
  assert.equal(owners[0], world.workOn(lock)?.owner, `the holder of ${lock} does its work`)

  const tokens = new Set<number>()
  let queueLength = 0
  for (const event of world.events) {
    if (!('lock' in event) || event.lock !== lock) continue
    queueLength = event.queueLength
    if ('holder' in event) tokens[event.endedBy === undefined ? 'add' : 'delete'](event.holder.token)
  }
  const state = [view.holders.map(({ token }) => token), view.queueLength]
  assert.deepEqual([[...tokens], queueLength], state, `\`watch\` agrees with the view of ${lock}`)

  const reason = await expectedReason(world, view)
  const [listed] = (await world.get(`/v1/locks?prefix=${lock}`)).locks
  assert.equal(listed !== undefined, tokens.size + queueLength > 0, `${lock} is listed while it is in use`)
  for (const shown of [view, listed ?? view, ...view.queue])
    assert.equal(shown.withheldBy, reason, `the views of ${lock} say why it is withheld`)
  assert.equal(view.pause !== undefined, reason === 'pause')
  return owners.length === 0 && queueLength > 0 ? reason : undefined
}

async function checkJob(world: World): Promise<void> {
  const { queueLength, withheldBy } = await world.operator.inspect(job)
  const view = await world.get(`/v1/jobs/${job}`)
  const listed = (await world.get('/v1/jobs')).jobs
  for (const shown of [{ ...view, last: view.runs[0] }, ...listed]) {
    const owner = shown.last?.state === 'running' ? shown.last.owner : undefined
    assert.equal(owner, world.workOn(job)?.owner, 'a run is shown as running while its work runs')
    assert.deepEqual([shown.waiting, shown.withheldBy], [queueLength, withheldBy], 'the job agrees with its lock')
  }
}

async function checkGroup(world: World): Promise<void> {
  const view = await world.get(`/v1/partitions/${group}`)
  const running = partitions.filter((lock) => world.workOn(lock) !== undefined)
  for (const shown of [view, ...(await world.get('/v1/partitions')).groups])
    assert.equal(shown.running, running.length, 'the group counts the partitions whose work runs')
  for (const { partition, state, actualState = state, holder, withheldBy } of view.partitions) {
    const lock = `${group}/partitions/${partition}`
    const owner = actualState === 'running' ? holder.owner : undefined
    assert.equal(owner, world.workOn(lock)?.owner, `${lock} is shown as running while its work runs`)
    assert.equal(withheldBy, (await world.operator.inspect(lock)).withheldBy, `${lock} agrees with its lock`)
    assert.equal(state === 'paused', withheldBy === 'pause')
  }
}

const start = (role: ValueOf<typeof roles>, lockDelayMs = 0) => ({ kind: 'start', role, lockDelayMs }) as const
const pause = (scope: ValueOf<typeof scopes>, revoke: boolean) =>
  ({ kind: 'pause', scope, revoke, isBrief: false }) as const

/** It reaches each reason with a waiter, and pauses partitions whose work continues. */
const scripted: Scenario = {
  quarantined: job,
  first: [start('candidate'), start('candidate', hour), start('job'), start('job'), start('worker')],
  later: [
    { kind: 'endQuarantine' },
    pause(election, true),
    { kind: 'resume' },
    { kind: 'crash', lock: election },
    { kind: 'fail', lock: job },
    pause('orders/partitions/', false),
    pause('orders/partitions/1', true),
  ],
}

t.test('in a quiet cluster, all views agree with each other and with the work that is running', async (t) => {
  // The testing kit offers no quarantine, so the test takes the members from it.
  const bootstraps = t.capture(Members, 'bootstrap', Members.bootstrap.bind(Members))
  const reached = new Set<string | undefined>()
  const property = fc.property(scenarios, async ({ quarantined, first, later }) => {
    await using cluster = await TestCluster.start({ time: 'virtual', nodes: 1 })
    const world = new World(cluster, await Object(bootstraps()[0]).returned)
    if (quarantined !== null) await world.startQuarantine(quarantined)
    for (const round of [first, ...later.map((step) => [step])]) {
      for (const step of round) {
        await world.take(step)
        await cluster.advance(10)
      }
      await cluster.advance(quietMs)
      await checkElection(world)
      for (const lock of locks) reached.add(await checkLock(world, lock))
      await checkJob(world)
      await checkGroup(world)
    }
  })
  await fc.assert(property, { numRuns: runCount(10), examples: [[scripted]] })
  t.same(
    withheldReasons.filter((reason) => !reached.has(reason)),
    [],
    'each reason has kept a free lock from a waiter',
  )
})
