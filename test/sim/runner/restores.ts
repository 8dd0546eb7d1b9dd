// Simulates disaster recovery at the end of a run. New clusters are bootstrapped from backups of the lost cluster and
// of each other, and each is lost in turn. Each must start above every token and sequence number issued before (S2).
// Some bootstraps are partitioned and finish only after another cluster was restored elsewhere and lost. Such a cluster
// can only log a warning, and the operator has to start over.
import { assert } from '../../../src/base/assert.ts'
import type { FirstCounters } from '../../../src/lockfsm/state/state.ts'
import { toRestorable } from '../../../src/node/membership/restore.ts'
import type { Restorable } from '../../../src/node/membership/restore.ts'
import type { Random } from '../engine/random.ts'
import { FaultScheduler } from '../faults/scheduler.ts'
import { bootstrap } from '../faults/bootstrap.ts'
import { World } from '../world/world.ts'
import { checkRecovery } from './recovery.ts'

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
  backUp(lost, globals)
  const random = lost.random.fork('restores')
  for (let number = 1; number <= restores; number++) restore(lost, globals, random.fork(`${number}`), `${number}`)
}

function restore(lost: World, globals: GlobalState, random: Random, name: string): void {
  globals.now += random.between(10_000, 3_600_000)
  let beganAt = globals.now
  const site: World = new World(
    `${lost.random.fork(name).next()}`,
    { ...lost.scenario, clients: 0, faults: [], bootstrapWipes: 0, restores: 0 },
    (line) => lost.note(`site ${name}: ${line}`),
    {
      events: null,
      noise: 0,
      restored: { backup: random.pick(globals.backups), wallClock: () => beganAt + site.timeline.now },
    },
  )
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
  const first = site.machines.find(({ node }) => node?.bootstrapRecord !== null)?.node?.bootstrapRecord?.restored
  const isAbove =
    first !== null &&
    first !== undefined &&
    first.firstToken >= globals.issued.token &&
    first.firstSequence >= globals.issued.sequence
  if (!isAbove && isWarned) {
    globals.now = beganAt + site.timeline.now
    return
  }
  assert(isAbove, () => `S2: a restored cluster begins at token ${first?.firstToken}, after ${globals.issued.token}`)
  backUp(site, globals)
  // A restarted node must recover the first counters from the bootstrap record or its log.
  random.pick(site.machines).crash(false)
  // Heal the bootstrap faults, and start the machines that are down.
  new FaultScheduler(site).stop()
  checkRecovery(site, site.machines)
  backUp(site, globals)
  globals.issued = countersOf(site)
  globals.now = beganAt + site.timeline.now
}

function cut({ network }: World, a: World['machines'][number]['id'], b: World['machines'][number]['id']): void {
  if (a === b) return
  network.cut(a, b)
  network.cut(b, a)
}

/** Records a backup. No file is written, because only the backup's counters matter here. */
function backUp(world: World, { backups }: GlobalState): void {
  const founding = world.leader?.node?.bootstrapRecord ?? null
  assert(founding !== null, 'a cluster with a leader was founded')
  const sha256 = backups.length.toString(16).padStart(64, '0')
  backups.push(toRestorable({ path: 'a backup', sha256 }, founding, world.lockChecks.state))
}

function countersOf({ lockChecks: { state } }: World): FirstCounters {
  return { token: state.nextToken, sequence: state.nextSequence }
}
