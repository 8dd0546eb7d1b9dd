// Simulates disaster recovery at the end of a run. New clusters are bootstrapped from backups of the lost cluster and
// of each other, or without a backup, and each is lost in turn. Each must start above every token and sequence number
// issued before (S2).
// Some bootstraps are partitioned and finish only after another cluster was restored elsewhere and lost. Such a cluster
// can only log a warning, and the operator has to start over. Others are recovered from the survivor of a cluster that
// lost its quorum under load (disasters.ts).
import { assert } from '../../../../src/base/assert.ts'
import type { FirstCounters } from '../../../../src/lockfsm/state/state.ts'
import { firstCounters } from '../../../../src/node/membership/first-counters.ts'
import { toRestorable } from '../../../../src/node/membership/restore.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import type { Random } from '../../../support/random.ts'
import { FaultScheduler } from '../faults/scheduler.ts'
import { bootstrap } from '../faults/bootstrap.ts'
import { World } from '../world/world.ts'
import { checkCarriedState, loseQuorum, passQuarantine, readCommitted } from './disasters.ts'
import { checkRecovery } from './recovery.ts'
import type { Scenario } from '../scenario/parameters.ts'

/** State shared by all clusters: the wall clock, the backups, and the highest counters that any of them has issued. */
interface GlobalState {
  now: number
  readonly backups: Restorable[]
  issued: FirstCounters
}

/** Runs as many restores as the scenario specifies, which is usually none. */
export function restoreRepeatedly(lost: World): void {
  const { restores } = lost.scenario
  if (restores === 0 || lost.leader === null) return
  const globals: GlobalState = { now: Date.UTC(2026, 11), backups: [], issued: countersOf(lost) }
  const random = lost.random.fork('restores')
  backUp(lost, globals, random)
  for (let number = 1; number <= restores; number++) restore(lost, globals, random.fork(`${number}`), `${number}`)
  recover(lost, random.fork('recovery'))
}

/** Recovers a cluster like `lost`, as one member that two join or as three at once, and serves clients. */
function recover(lost: World, random: Random): void {
  // A single member cannot be cut off from a quorum.
  const members = lost.scenario.members === 1 ? 3 : lost.scenario.members
  const scenario: Scenario = { ...lost.scenario, members, faults: [], bootstrapWipes: 0, restores: 0 }
  const old = new World(`${random.next()}`, scenario, (line) => lost.note(`doomed site: ${line}`))
  const backup = loseQuorum(old, random, 'f'.repeat(64))
  // The counters must also exceed the old ones on hosts whose clocks were never set.
  const isClockSet = random.fork('clock').chance(0.7)
  const wallClock = (): number => (isClockSet ? Date.UTC(2026, 11) + site.timeline.now : 0)
  const site: World = new World(
    `${random.next()}`,
    { ...scenario, clients: 2, members: 3, ...(random.chance(0.5) && { spares: 2, faults: ['changeMembers'] }) },
    (line) => lost.note(`recovered site: ${line}`),
    { events: null, noise: 0, restored: { backup, wallClock } },
  )
  checkCarriedState(site, backup)
  assert(bootstrap(site), 'L3: no cluster was bootstrapped from the survivor')
  assert(countersOf(site).token > countersOf(old).token, 'S2: a recovered cluster repeats tokens')
  for (const client of site.clients) client.start()
  settle(lost, site, random)
}

/** Heals a restored cluster. Unless the scenario skips the recovery, it lets its quarantine pass, and checks that it works. */
function settle(lost: World, site: World, random: Random): void {
  // Heal the bootstrap faults, and start the machines that are down.
  new FaultScheduler(site).stop()
  if (site.scenario.skipsRecovery === true) return void site.run(site.timeline.now + 500)
  if (site.scenario.faults.includes('changeMembers')) site.memberChanges.addAllMachines()
  passQuarantine(site, random)
  checkRecovery(site, site.machines)
  for (const kind of site.lockChecks.responses.commandKinds) lost.lockChecks.responses.commandKinds.add(kind)
}

function restore(lost: World, globals: GlobalState, random: Random, name: string): void {
  globals.now += random.between(10_000, 3_600_000)
  let beganAt = globals.now
  const kept = random.pick(globals.backups)
  const backup = random.fork('lost backups').chance(0.3) ? null : kept
  const site: World = new World(
    `${lost.random.fork(name).next()}`,
    { ...lost.scenario, clients: 0, faults: [], bootstrapWipes: 0, restores: 0 },
    (line) => lost.note(`site ${name}: ${line}`),
    {
      events: null,
      noise: 0,
      restored: { backup, wallClock: () => beganAt + site.timeline.now },
    },
  )
  if (backup !== null) checkCarriedState(site, backup)
  let isWarned = false
  site.onReport = ({ message }) => {
    isWarned ||= message.startsWith('bootstrapping this cluster took a long time')
  }
  if (random.chance(0.4)) {
    const cutOff = random.chance(0.5) ? site.machines : site.machines.slice(-1)
    for (const { id } of cutOff) for (const other of site.machines) cut(site, id, other.id)
    site.timeline.at(random.between(1000, 15_000), () => {
      // Other bootstrap faults may have healed the partition. An operator would not restore beside a running cluster.
      if (site.machines.some(({ disk }) => disk.durable().meta?.bootstrapped === true)) return site.network.healAll()
      globals.now = beganAt + site.timeline.now
      restore(lost, globals, random.fork('elsewhere'), `${name}, elsewhere`)
      // Restoring, using and losing a cluster takes longer than the threshold of the slow-bootstrap warning.
      globals.now += random.between(60_000, 3_600_000)
      beganAt = globals.now - site.timeline.now
      site.network.healAll()
    })
  }
  assert(bootstrap(site), 'L3: no cluster was founded from a backup')
  const record = site.machines.find(({ node }) => node?.bootstrapRecord !== null)?.node?.bootstrapRecord
  assert(record !== null && record !== undefined, 'a bootstrapped cluster has a record')
  const first = firstCounters(record)
  const isAbove = first.token >= globals.issued.token && first.sequence >= globals.issued.sequence
  // A member fixes its counters when it first reaches a peer. Before the partition ends, only a flapping link allows that.
  const mayHaveEarlyCounters = site.scenario.bootstrapNetworkFaults || site.machines.length === 1
  if (!isAbove && isWarned && mayHaveEarlyCounters) {
    globals.now = beganAt + site.timeline.now
    return
  }
  assert(isAbove, () => `S2: a restored cluster begins at token ${first.token}, after ${globals.issued.token}`)
  backUp(site, globals, random)
  // A restarted node must recover the first counters from the bootstrap record or its log.
  random.pick(site.machines).crash(false)
  settle(lost, site, random)
  backUp(site, globals, random)
  globals.issued = countersOf(site)
  globals.now = beganAt + site.timeline.now
}

function cut({ network }: World, a: World['machines'][number]['id'], b: World['machines'][number]['id']): void {
  if (a === b) return
  network.cut(a, b)
  network.cut(b, a)
}

/** Records a backup, and the flags with which it is restored. No file is written. */
function backUp(world: World, { backups }: GlobalState, random: Random): void {
  const sha256 = backups.length.toString(16).padStart(32, '0').repeat(2)
  const policy = { keepsRuns: random.chance(0.8), quarantine: random.pick([0, 0, 5000, 'auto'] as const) }
  backups.push(toRestorable({ path: 'a backup', sha256, policy }, readCommitted(world)))
}

function countersOf({ lockChecks: { state } }: World): FirstCounters {
  return { token: state.nextToken, sequence: state.nextSequence }
}
