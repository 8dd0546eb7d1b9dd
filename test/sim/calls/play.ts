// One world with connections that carry many calls: real nodes with their HTTP servers, real clients, and streams of
// bytes between them that break at any byte. After a while everything heals, the programs finish, and nothing may be
// left in the lock table of those who have closed their clients.
import { assert } from '../../../src/base/assert.ts'
import { listLocks } from '../../../src/lockfsm/search-views.ts'
import { listSessions, viewLock } from '../../../src/lockfsm/views.ts'
import { asLockName } from '../../../src/base/ids.ts'
import { createSeededChance } from '../../../src/testing/chance.ts'
import type { Member } from '../../../src/testing/member.ts'
import { VirtualTime } from '../../../src/testing/virtual-time.ts'
import { createRandom } from '../engine/random.ts'
import type { Random } from '../engine/random.ts'
import { Trace } from '../engine/trace.ts'
import { Beliefs } from './beliefs.ts'
import { CallsEvents } from './events.ts'
import type { CallsEventCounts } from './events.ts'
import { CallsFaults } from './faults.ts'
import { Cluster } from './cluster.ts'
import { drawCallsScenario } from './scenario.ts'
import type { CallsScenario } from './scenario.ts'
import { Party } from './party.ts'
import { Program } from './program.ts'
import type { SharedServers } from './servers.ts'
import { Wires } from './wires.ts'
import { Work } from './work.ts'

export interface CallsRun {
  readonly seed: number
  readonly simulatedMs: number
  readonly calls: number
  readonly grants: number
  readonly events: CallsEventCounts
  readonly trace: string
}

export class CallsSeedFailed extends Error {
  override readonly name = 'CallsSeedFailed'
}

const lookEveryMs = 50
const settlingMs = 1000
/** The programs go on for so long after that. */
const calmMs = 1500
/** Longer than any call, with what it takes to withdraw it. */
const settleMs = 60_000
/** Whatever a dead client had ends by then: its locks and sessions with their TTL, its places in line before. */
const forgottenMs = 45_000

interface Running {
  readonly program: Program
  readonly work: Work
  readonly done: Promise<void>
}

export interface CallsOptions {
  readonly log?: (line: string) => void
  /** Play it twice, which must give the same run. */
  readonly twice?: boolean
}

/** Rejects with CallsSeedFailed if a promise is broken. */
export async function playCalls(
  seed: number,
  servers: SharedServers,
  { log = () => {}, twice = false }: CallsOptions = {},
): Promise<CallsRun> {
  const run = await playOnce(seed, servers, log)
  const again = twice ? await playOnce(seed, servers, () => {}) : run
  if (run.trace !== again.trace) throw new CallsSeedFailed(`seed ${seed}: 18: played a second time, it was another run`)
  return run
}

async function playOnce(seed: number, servers: SharedServers, log: (line: string) => void): Promise<CallsRun> {
  const random = createRandom(`calls ${seed}`)
  const scenario = drawCallsScenario(random.fork('scenario'))
  const time = new VirtualTime()
  const chance = createSeededChance(random.whole(0, 2 ** 31))
  const cluster = await Cluster.found({ nodes: 3, time, chance, servers })
  const clock = {
    get now() {
      return time.now()
    },
  }
  const trace = new Trace(clock, log)
  const world = new CallsWorld({ random, scenario, time, cluster, trace })
  try {
    await world.live()
    const { calls, beliefs, events } = world
    const simulatedMs = time.now()
    return { seed, simulatedMs, calls, grants: beliefs.grants, events: events.counts, trace: trace.hash }
  } catch (cause) {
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

interface WorldParts {
  readonly random: Random
  readonly scenario: CallsScenario
  readonly time: VirtualTime
  readonly cluster: Cluster
  readonly trace: Trace
}

class CallsWorld {
  readonly events = new CallsEvents()
  readonly beliefs: Beliefs
  calls = 0
  readonly #parts: WorldParts
  readonly #party: Party
  readonly #wires: Wires
  #running: Running[] = []
  #names = 0
  /** Nothing fails any more. */
  #isCalm = false
  #isOver = false
  #broken: { readonly error: unknown } | null = null

  constructor(parts: WorldParts) {
    const { random, scenario, time, cluster } = parts
    this.#parts = parts
    this.#party = new Party('world', time)
    this.beliefs = new Beliefs(cluster, scenario.locks)
    this.events.breaksAtGrant = scenario.breaksAtGrant
    this.#wires = new Wires({
      ...{ random: random.fork('wires'), style: scenario.style, events: this.events, time: this.#party },
      hostAt: (endpoint) => cluster.at(endpoint),
      isCut: (client, host) => cluster.isCut(client, host),
      broken: (error) => this.#breaks(error),
    })
  }

  async live(): Promise<void> {
    const { scenario, random, cluster, trace } = this.#parts
    for (let count = 0; count < scenario.clients; count++) this.#startProgram()
    const faults = new CallsFaults({
      ...{ random: random.fork('faults'), trace, cluster, wires: this.#wires, events: this.events, time: this.#party },
      ...{ kinds: scenario.faults, pauseMs: scenario.faultPauseMs, lastsMs: scenario.faultMs },
      clients: () => this.#running.map(({ program }) => program.party),
      killClient: (client) => this.#kill(client),
    })
    faults.start()
    const leaders = new Set<string>()
    for (let passed = 0; passed < scenario.faultsMs; passed += lookEveryMs) {
      await this.#pass(lookEveryMs)
      const leader = cluster.leader?.member
      if (leader !== undefined) leaders.add(`${leader.id} ${leader.leads}`)
    }
    this.events.counts['changes of leader'] += leaders.size - 1
    faults.stop()
    await this.#heal()
    await this.#finish()
    await this.#leaveNothing()
  }

  end(): void {
    for (const { program } of this.#running) program.end()
  }

  async #pass(ms: number): Promise<void> {
    await this.#parts.time.advance(ms)
    if (this.#broken !== null) throw this.#broken.error
    this.beliefs.check()
    for (const { program } of this.#running) program.check()
  }

  /** Only the first failure counts. It ends the run when time passes. */
  #breaks(error: unknown): void {
    this.#broken ??= { error }
  }

  #startProgram(): void {
    const { random, scenario, cluster, trace } = this.#parts
    const name = `client-${++this.#names}`
    const own = random.fork(name)
    const party = new Party(name, this.#parts.time)
    const broken = (error: unknown): void => this.#breaks(error)
    const program = new Program({
      ...{ party, broken, trace, random: own, wires: this.#wires, endpoints: cluster.endpoints },
      isCalm: () => this.#isCalm,
      proxy: own.pick(scenario.proxies),
      isOld: own.chance(scenario.oldClients),
    })
    const work = new Work({
      ...{ program, random: own.fork('work'), beliefs: this.beliefs, locks: scenario.locks },
      isOver: () => this.#isOver,
    })
    const tasks = Array.from({ length: scenario.tasks }, () => work.run().catch(broken))
    this.#running.push({ program, work, done: Promise.all(tasks).then(() => {}) })
  }

  /** Another process takes its place. */
  #kill(party: Party): void {
    const killed = this.#running.find(({ program }) => program.party === party)
    if (killed === undefined) return
    if (this.beliefs.holds(party)) this.events.count('clients that died holding a lock')
    if (killed.work.waiting > 0) this.events.count('clients that died waiting')
    killed.program.end()
    this.calls += killed.work.calls
    this.#running = this.#running.filter((running) => running !== killed)
    this.#startProgram()
  }

  async #heal(): Promise<void> {
    this.#parts.trace.note('everything heals')
    for (const { program } of this.#running) program.party.resume()
    await this.#parts.cluster.heal()
    this.#wires.heal()
    await this.#settle()
    this.#isCalm = true
    await this.#pass(calmMs)
  }

  /** A leader may be gone without anybody knowing it yet, and what was about to break still does. */
  async #settle(): Promise<void> {
    const replicas = () => this.#parts.cluster.hosts.flatMap(({ member }) => member.node?.replica ?? [])
    const before = Math.max(...replicas().map(({ core }) => core.raft.log.lastIndex))
    while (replicas().some(({ appliedIndex }) => appliedIndex <= before)) await this.#pass(lookEveryMs)
    await this.#pass(settlingMs)
  }

  /** All programs come to their end and close their clients, which leaves nothing of theirs. */
  async #finish(): Promise<void> {
    this.#isOver = true
    let unfinished = this.#running.length
    for (const { program, work, done } of this.#running) {
      this.calls += work.calls
      void done
        .then(() => program.client.close({ timeoutMs: 5000 }))
        .then(({ unconfirmed }) => {
          unfinished--
          // What could not be withdrawn in time ends by itself.
          if (unconfirmed.length === 0) this.#leftBy(program)
        })
        .catch((error: unknown) => this.#breaks(error))
    }
    for (let passed = 0; unfinished > 0; passed += lookEveryMs) {
      assert(passed < settleMs, () => `${unfinished} programs do not come to their end`)
      await this.#pass(lookEveryMs)
    }
    for (const { program } of this.#running) assert(program.open.length === 0, () => 'a closed client has open calls')
  }

  /**
   * What it took while calls failed may have had to be left to its TTL, and that does not pass while there is no leader.
   */
  #leftBy(program: Program): void {
    // The leader may apply an entry after the node that answered.
    const replicas = this.#parts.cluster.hosts.flatMap(({ member }) => member.node?.replica ?? [])
    const [replica] = replicas.toSorted((a, b) => b.appliedIndex - a.appliedIndex)
    if (replica === undefined) return
    const requests = this.#parts.scenario.locks.flatMap((name) => {
      const { holders, queue } = viewLock(replica.lock, asLockName(name))
      return [...holders, ...queue].map(({ owner }) => owner)
    })
    const { sessions } = listSessions(replica.lock, { after: null, limit: 1000 })
    const left = [...requests, ...sessions.map(({ name }) => name)].filter((owner) => program.hasCalm(owner))
    assert(left.length === 0, () => `${program.party.name} has closed its client, and left ${left.join()}`)
  }

  /** When the locks of the dead have ended as well, nobody holds anything and no request waits. */
  async #leaveNothing(): Promise<void> {
    for (let passed = 0; ; passed += 1000) {
      const left = this.#parts.cluster.hosts.flatMap(({ member }) => leftAt(member))
      if (left.length === 0) return
      assert(passed < forgottenMs, () => `held, waited for or open by nobody: ${JSON.stringify(left)}`)
      await this.#pass(1000)
    }
  }
}

function leftAt({ id, node }: Member): readonly unknown[] {
  const table = node?.replica?.lock
  if (table === undefined) return [`${id} has no lock table`]
  const { locks } = listLocks(table, { prefix: '', after: null, limit: 100 })
  const { sessions } = listSessions(table, { after: null, limit: 100 })
  return [...locks, ...sessions].map((one) => ({ node: id, ...one }))
}
