// What comes after the end of a world whose cluster is lost: others are founded from its backups and theirs, and each
// is lost in turn. Each must start above every number that was given out before it (S2). Some begin their founding,
// cannot reach each other, and finish it only after another cluster was founded elsewhere and was lost. Then they can
// only warn, and the operator has to begin again.
import { assert } from '../../../src/base/assert.ts'
import type { FirstCounters } from '../../../src/lockfsm/state/state.ts'
import { toRestorable } from '../../../src/node/membership/restore.ts'
import type { Restorable } from '../../../src/node/membership/restore.ts'
import type { Random } from '../engine/random.ts'
import { Faults } from '../faults/faults.ts'
import { found } from '../faults/founding.ts'
import { World } from '../world/world.ts'
import { checkRecovery } from './recovery.ts'

/** What all clusters share: real time, the backups, and the highest numbers that any of them has given out. */
interface Earth {
  now: number
  readonly backups: Restorable[]
  given: FirstCounters
}

/** Does as its scenario says: most worlds have no restores. */
export function restoreRepeatedly(lost: World): void {
  const { restores } = lost.scenario
  if (restores === 0 || lost.leader === null) return
  const earth: Earth = { now: Date.UTC(2026, 11), backups: [], given: countersOf(lost) }
  backUp(lost, earth)
  const random = lost.random.fork('restores')
  for (let number = 1; number <= restores; number++) restore(lost, earth, random.fork(`${number}`), `${number}`)
}

function restore(lost: World, earth: Earth, random: Random, name: string): void {
  earth.now += random.between(10_000, 3_600_000)
  let beganAt = earth.now
  const site: World = new World(
    `${lost.random.fork(name).next()}`,
    { ...lost.scenario, clients: 0, faults: [], foundingWipes: 0, restores: 0 },
    (line) => lost.note(`site ${name}: ${line}`),
    {
      events: null,
      noise: 0,
      restored: { backup: random.pick(earth.backups), wallClock: () => beganAt + site.timeline.now },
    },
  )
  let isWarned = false
  site.onReport = ({ message }) => {
    isWarned ||= message.startsWith('the founding of this cluster took long')
  }
  if (random.chance(0.4)) {
    const cutOff = random.chance(0.5) ? site.machines : site.machines.slice(-1)
    for (const { id } of cutOff) for (const other of site.machines) cut(site, id, other.id)
    site.timeline.at(random.between(1000, 15_000), () => {
      // Other troubles of the founding may have healed the cuts. Nobody founds a cluster beside one that runs.
      if (site.machines.some(({ disk }) => disk.durable().meta?.founded === true)) return site.network.healAll()
      earth.now = beganAt + site.timeline.now
      restore(lost, earth, random.fork('elsewhere'), `${name}, elsewhere`)
      // Whoever restores a cluster, uses it and loses it needs longer than a founding may take without a warning.
      earth.now += random.between(60_000, 3_600_000)
      beganAt = earth.now - site.timeline.now
      site.network.healAll()
    })
  }
  assert(found(site), 'L3: no cluster was founded from a backup')
  const first = site.machines.find(({ node }) => node?.founding !== null)?.node?.founding?.restored
  const isAbove =
    first !== null &&
    first !== undefined &&
    first.firstToken >= earth.given.token &&
    first.firstSequence >= earth.given.sequence
  if (!isAbove && isWarned) {
    earth.now = beganAt + site.timeline.now
    return
  }
  assert(isAbove, () => `S2: a restored cluster begins at token ${first?.firstToken}, after ${earth.given.token}`)
  backUp(site, earth)
  // It finds its numbers again, in the founding record or in its log.
  random.pick(site.machines).crash(false)
  // Whatever troubled the founding is over, and who was down is started.
  new Faults(site).stop()
  checkRecovery(site, site.machines)
  backUp(site, earth)
  earth.given = countersOf(site)
  earth.now = beganAt + site.timeline.now
}

function cut({ network }: World, a: World['machines'][number]['id'], b: World['machines'][number]['id']): void {
  if (a === b) return
  network.cut(a, b)
  network.cut(b, a)
}

/** Nobody uses the bytes of a file here, only the numbers in it. */
function backUp(world: World, { backups }: Earth): void {
  const founding = world.leader?.node?.founding ?? null
  assert(founding !== null, 'a cluster with a leader was founded')
  const sha256 = backups.length.toString(16).padStart(64, '0')
  backups.push(toRestorable({ path: 'a backup', sha256 }, founding, world.lockChecks.state))
}

function countersOf({ lockChecks: { state } }: World): FirstCounters {
  return { token: state.nextToken, sequence: state.nextSequence }
}
