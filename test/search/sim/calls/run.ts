// Runs one seed of the multiplexed-connection simulation: real nodes with HTTP servers and real clients, connected by
// byte streams that can break at any byte. Then all faults heal and the client programs finish. Closed clients must
// leave nothing behind in the lock table.
import { assert } from '../../../../src/base/assert.ts'
import { listLocks, listSessions, viewLock } from '../../../../src/lockfsm/views/queries.ts'
import { asLockName } from '../../../../src/base/ids.ts'
import { createSeededRandom } from '../../../../src/testing/random.ts'
import type { Member } from '../../../../src/testing/member.ts'
import { VirtualTime } from '../../../../src/testing/virtual-time.ts'
import { rethrowHarnessError } from '../../../support/harness-error.ts'
import { createRandom } from '../../../support/random.ts'
import type { Random } from '../../../support/random.ts'
import { Trace } from '../engine/trace.ts'
import { HolderChecks } from './checks.ts'
import { CallsEvents } from './rare-events.ts'
import type { CallsEventCounts } from './rare-events.ts'
import { CallsFaults } from './faults.ts'
import { Cluster } from './cluster.ts'
import { drawCallsScenario } from './scenario.ts'
import type { CallsScenario } from './scenario.ts'
import { VirtualProcess } from './simulated-process.ts'
import { ClientProcess } from './client-process.ts'
import { ClientProgram } from './client-program.ts'
import type { SharedServers } from './servers.ts'
import { ClientNetwork } from './network.ts'
import type { Host } from './network.ts'
import { EventLog } from './watches.ts'
import { Workload } from './workload.ts'

export interface CallsRun {
  readonly seed: number
  readonly simulatedMs: number
  readonly calls: number
  readonly grants: number
  /** The methods through which programs have held locks. */
  readonly methods: ReadonlySet<string>
  readonly events: CallsEventCounts
  readonly trace: string
}

export class CallsSeedFailed extends Error {
  override readonly name = 'CallsSeedFailed'
}

const checkEveryMs = 50
const settlingMs = 1000
/** How long the client programs keep running after the cluster has healed and settled. */
const calmMs = 1500
/** Longer than any call, including the time to withdraw it. */
const settleMs = 60_000
/** By this time a dead client's locks and sessions have reached their TTL, and its queued requests have ended. */
const expiryMs = 45_000

interface RunningProgram {
  readonly program: ClientProgram
  readonly work: Workload
  readonly done: Promise<void>
}

export interface CallsOptions {
  readonly log?: (line: string) => void
  /** Runs the seed twice and requires identical traces. */
  readonly twice?: boolean
}

/** Rejects with CallsSeedFailed if a guarantee is violated. */
export async function runCallsSeed(
  seed: number,
  servers: SharedServers,
  { log = () => {}, twice = false }: CallsOptions = {},
): Promise<CallsRun> {
  const run = await runOnce(seed, servers, log)
  const again = twice ? await runOnce(seed, servers, () => {}) : run
  if (run.trace !== again.trace) throw new CallsSeedFailed(`seed ${seed}: 18: played a second time, it was another run`)
  return run
}

async function runOnce(seed: number, servers: SharedServers, log: (line: string) => void): Promise<CallsRun> {
  const random = createRandom(`calls ${seed}`)
  const scenario = drawCallsScenario(seed, random.fork('scenario'))
  const time = new VirtualTime()
  const chance = createSeededRandom(random.whole(0, 2 ** 31))
  const cluster = await Cluster.bootstrap({ nodes: 3, time, chance, servers })
  const clock = {
    get now() {
      return time.now()
    },
  }
  const trace = new Trace(clock, log)
  const world = new CallsWorld({ random, scenario, time, cluster, trace })
  try {
    await world.run()
    const { calls, beliefs, events } = world
    const simulatedMs = time.now()
    return {
      seed,
      simulatedMs,
      calls,
      grants: beliefs.grants,
      methods: beliefs.methods,
      events: events.counts,
      trace: trace.hash,
    }
  } catch (cause) {
    rethrowHarnessError(cause, `seed ${seed}`)
    const reason = cause instanceof Error ? cause.message : String(cause)
    const text =
      `seed ${seed} at ${(time.now() / 1000).toFixed(3)} s: ${reason}\n  ${JSON.stringify(scenario)}\n` +
      `  npm run sim -- --calls --seed ${seed}`
    throw new CallsSeedFailed(text, { cause })
  } finally {
    world.end()
    await cluster.remove()
    time.end()
  }
}

interface WorldDeps {
  readonly random: Random
  readonly scenario: CallsScenario
  readonly time: VirtualTime
  readonly cluster: Cluster
  readonly trace: Trace
}

class CallsWorld {
  readonly events = new CallsEvents()
  readonly beliefs: HolderChecks
  calls = 0
  readonly #deps: WorldDeps
  readonly #party: VirtualProcess
  readonly #network: ClientNetwork
  readonly #eventLog = new EventLog()
  #running: RunningProgram[] = []
  #names = 0
  /** True once all faults have ended. */
  #isHealed = false
  #isFinishing = false
  #failure: { readonly error: unknown } | null = null

  constructor(deps: WorldDeps) {
    const { random, scenario, time, cluster } = deps
    this.#deps = deps
    this.#party = new VirtualProcess('world', time)
    this.beliefs = new HolderChecks(cluster, scenario.locks, this.events)
    for (const host of cluster.hosts) this.#watch(host)
    this.events.breaksAtGrant = scenario.breaksAtGrant
    this.#network = new ClientNetwork({
      ...{ random: random.fork('wires'), style: scenario.style, events: this.events, time: this.#party },
      hostAt: (endpoint) => cluster.at(endpoint),
      isCut: (client, host) => cluster.isCut(client, host),
      broken: (error) => this.#fail(error),
    })
  }

  async run(): Promise<void> {
    const { scenario, random, cluster, trace } = this.#deps
    for (let count = 0; count < scenario.clients; count++) this.#startProgram()
    const faults = new CallsFaults({
      ...{
        random: random.fork('faults'),
        trace,
        cluster,
        network: this.#network,
        events: this.events,
        time: this.#party,
      },
      ...{ kinds: scenario.faults, pauseMs: scenario.faultPauseMs, lastsMs: scenario.faultMs, locks: scenario.locks },
      clients: () => this.#running.map(({ program }) => program.process),
      holdsLock: (client) => this.beliefs.holds(client),
      killClient: (client) => this.#kill(client),
    })
    faults.start()
    const leaders = new Set<string>()
    for (let passed = 0; passed < scenario.faultsMs; passed += checkEveryMs) {
      await this.#advance(checkEveryMs)
      const leader = cluster.leader?.member
      if (leader !== undefined) leaders.add(`${leader.id} ${leader.leaderTerm}`)
    }
    this.events.counts['changes of leader'] += leaders.size - 1
    faults.stop()
    await this.#heal()
    await this.#finish()
    await this.#checkTablesEmpty()
  }

  end(): void {
    for (const { program } of this.#running) program.end()
  }

  async #advance(ms: number): Promise<void> {
    await this.#deps.time.advance(ms)
    if (this.#failure !== null) throw this.#failure.error
    this.beliefs.check()
    for (const { program } of this.#running) program.check()
  }

  /** Records the first failure. It is thrown the next time virtual time advances. */
  #fail(error: unknown): void {
    this.#failure ??= { error }
  }

  #guard(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#fail(error)
    }
  }

  /** Checks the holders whenever the node has applied entries. */
  #watch({ member, party }: Host): void {
    let checkedIndex = 0
    party.afterCallback = () => {
      const replica = member.node?.replica ?? null
      if (replica !== null && this.#deps.scenario.isLongLived) this.#eventLog.follow(replica)
      if (replica === null || !replica.hasState || replica.appliedIndex === checkedIndex) return
      checkedIndex = replica.appliedIndex
      this.#guard(() => this.beliefs.checkNotified(replica))
    }
  }

  #startProgram(): void {
    const { random, scenario, cluster, trace } = this.#deps
    const name = `client-${++this.#names}`
    const own = random.fork(name)
    // S5 lets the clocks of the client and of the leader each drift by 1/1000.
    const rate = scenario.hasRealClocks ? own.fork('clock').between(0.999 / 1.001, 1.001 / 0.999) : 1
    const process = new ClientProcess(name, this.#deps.time, { rate, hasBootClock: scenario.hasRealClocks })
    if (!this.#isHealed) process.renewalDelayMs = own.fork('delay').pick(scenario.renewalDelaysMs)
    const broken = (error: unknown): void => this.#fail(error)
    const program = new ClientProgram({
      ...{ process, broken, trace, random: own, network: this.#network, endpoints: cluster.endpoints },
      isCalm: () => this.#isHealed,
      onLost: own.fork('onLost').pick(scenario.onLost),
      exit: () => {
        this.events.count('clients that ended themselves')
        this.#kill(process)
      },
      ttlMaxMs: scenario.ttlMaxMs,
      proxy: own.pick(scenario.proxies),
      isUnmultiplexed: own.chance(scenario.unmultiplexedShare),
    })
    if (!this.#isHealed) program.lateResponses.chance = scenario.lateResponseChance
    program.lateResponses.onDelay = () => this.events.count('late responses')
    process.main.onResume = () => this.#guard(() => this.beliefs.checkResumed(program))
    const work = new Workload({
      ...{ program, random: own.fork('work'), beliefs: this.beliefs, locks: scenario.locks },
      holdsMs: scenario.holdsMs,
      methods: scenario.methods,
      isLongLived: scenario.isLongLived,
      isCalm: () => this.#isHealed,
      endpoints: cluster.endpoints,
      broken,
      isOver: () => this.#isFinishing,
    })
    const tasks = Array.from({ length: scenario.tasks }, () => work.run().catch(broken))
    if (scenario.isLongLived) tasks.push(work.watch(this.#eventLog).catch(broken))
    this.#running.push({ program, work, done: Promise.all(tasks).then(() => {}) })
  }

  /** Kills a client process and starts a replacement. */
  #kill(process: ClientProcess): void {
    const killed = this.#running.find(({ program }) => program.process === process)
    if (killed === undefined) return
    this.#deps.trace.note(`${killed.program.name} ends`)
    if (this.beliefs.holds(process)) this.events.count('clients that died holding a lock')
    if (killed.work.counts.waiting > 0) this.events.count('clients that died waiting')
    killed.program.end()
    if (!this.#isFinishing) this.calls += killed.work.counts.calls
    this.#running = this.#running.filter((running) => running !== killed)
    if (!this.#isFinishing) this.#startProgram()
  }

  async #heal(): Promise<void> {
    this.#deps.trace.note('everything heals')
    for (const { process } of this.#running.map(({ program }) => program)) {
      process.swallowedLock = null
      for (const thread of process.threads) thread.resume()
    }
    await this.#deps.cluster.heal()
    this.#network.heal()
    await this.#settle()
    this.#isHealed = true
    for (const { program } of this.#running) {
      program.process.renewalDelayMs = 0
      program.lateResponses.chance = 0
    }
    await this.#advance(calmMs)
  }

  /**
   * Waits for a new commit on all nodes and a little longer: a lost leader may be undetected, and connections that were
   * about to break still do.
   */
  async #settle(): Promise<void> {
    const replicas = () => this.#deps.cluster.hosts.flatMap(({ member }) => member.node?.replica ?? [])
    const before = Math.max(...replicas().map(({ core }) => core.raft.log.lastIndex))
    while (replicas().some(({ appliedIndex }) => appliedIndex <= before)) await this.#advance(checkEveryMs)
    await this.#advance(settlingMs)
  }

  /** Lets all programs finish and close their clients, which must leave nothing in the lock table. */
  async #finish(): Promise<void> {
    this.#isFinishing = true
    const closed = new Set<ClientProgram>()
    const unfinished = () => this.#running.filter(({ program }) => !closed.has(program)).length
    for (const { program, work, done } of this.#running) {
      this.calls += work.counts.calls
      void done
        .then(() => program.client.close({ timeoutMs: 5000 }))
        .then(({ unconfirmed }) => {
          closed.add(program)
          // Requests that the client could not withdraw in time are left to expire.
          if (unconfirmed.length === 0) this.#checkNothingLeftBy(program)
        })
        .catch((error: unknown) => this.#fail(error))
    }
    for (let passed = 0; unfinished() > 0; passed += checkEveryMs) {
      assert(passed < settleMs, () => `${unfinished()} programs do not come to their end`)
      await this.#advance(checkEveryMs)
    }
    for (const { program } of this.#running) assert(program.open.length === 0, () => 'a closed client has open calls')
  }

  /**
   * Checks that a closed client left nothing behind that it created after the faults ended. Earlier requests may have
   * been left to their TTL, which does not advance while there is no leader.
   */
  #checkNothingLeftBy(program: ClientProgram): void {
    // The leader may apply an entry later than the node that responded, so use the most advanced replica.
    const replicas = this.#deps.cluster.hosts.flatMap(({ member }) => member.node?.replica ?? [])
    const [replica] = replicas.toSorted((a, b) => b.appliedIndex - a.appliedIndex)
    if (replica === undefined) return
    const requests = this.#deps.scenario.locks.flatMap((name) => {
      const { holders, queue } = viewLock(replica.table, asLockName(name))
      return [...holders, ...queue].map(({ owner }) => owner)
    })
    const { sessions } = listSessions(replica.table, { after: null, limit: 1000 })
    const left = [...requests, ...sessions.map(({ name }) => name)].filter((owner) =>
      program.createdAfterHealing(owner),
    )
    assert(left.length === 0, () => `${program.name} has closed its client, and left ${left.join()}`)
  }

  /** Checks that no holders, waiters or sessions remain once the locks of dead clients have expired. */
  async #checkTablesEmpty(): Promise<void> {
    for (let passed = 0; ; passed += 1000) {
      const left = this.#deps.cluster.hosts.flatMap(({ member }) => leftoversAt(member))
      if (left.length === 0) return
      assert(passed < expiryMs, () => `held, waited for or open by nobody: ${JSON.stringify(left)}`)
      await this.#advance(1000)
    }
  }
}

function leftoversAt({ id, node }: Member): readonly unknown[] {
  const table = node?.replica?.table
  if (table === undefined) return [`${id} has no lock table`]
  const { locks } = listLocks(table, { prefix: '', after: null, limit: 100 })
  const { sessions } = listSessions(table, { after: null, limit: 100 })
  return [...locks, ...sessions].map((one) => ({ node: id, ...one }))
}
