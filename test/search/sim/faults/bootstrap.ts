// Bootstraps a simulated cluster under faults (DESIGN 6). Processes crash during their first steps and restart, the
// network is unreliable for a while, and sometimes an empty disk replaces one that has already taken part. In that case
// the bootstrap may never finish, but it must never produce two clusters.
import { assert } from '../../../../src/base/assert.ts'
import type { Machine } from '../machines/machine.ts'
import type { World } from '../world/world.ts'

/** Bootstraps the cluster. Returns whether it succeeded. */
export function bootstrap(world: World): boolean {
  const { scenario, machines, network, timeline } = world
  const random = world.random.fork('founding')
  // Disable frame loss: members report bootstrap progress only once per link, because TCP loses nothing (seed 100166).
  const { faults } = network
  network.faults = { ...faults, loss: 0, duplicate: 0, reorder: 0 }
  for (const [number, machine] of machines.entries()) {
    const crashCountdown = number < scenario.bootstrapCrashes ? random.whole(0, 60) : null
    timeline.after(random.exponential(200), () => machine.start(crashCountdown))
  }
  for (let lookAt = 1000; lookAt < 30_000; lookAt += 1000) {
    timeline.at(lookAt + random.between(0, 500), () => {
      for (const machine of machines) if (!world.failures.has(machine.id)) machine.start()
    })
  }
  let isOver = false
  crashAtAnyMoment(world)
  if (scenario.bootstrapNetworkFaults) disturb(world)
  for (let wipe = 0; wipe < scenario.bootstrapWipes; wipe++) {
    timeline.at(random.exponential(300), () => {
      const machine = random.pick(machines)
      // After the bootstrap the machine is a member, and its new disk must be rejected.
      if (isOver) world.wiped.add(machine.id)
      replaceDisk(world, machine)
    })
  }
  const serves = () => world.leader !== null && world.lockChecks.index > 0
  const isBootstrapped = world.run(
    60_000,
    () => serves() && machines.every(({ id, isUp }) => isUp || world.failures.has(id)),
  )
  assert(isBootstrapped || scenario.bootstrapWipes > 0, 'L3: the members did not found a cluster')
  isOver = true
  network.faults = faults
  for (const machine of machines) if (!isMember(world, machine)) world.wiped.add(machine.id)
  return isBootstrapped
}

/** Crashes machines at random times, including during a write. A crash countdown only triggers at I/O calls. */
function crashAtAnyMoment({ scenario, machines, timeline, random: ofWorld }: World): void {
  const random = ofWorld.fork('crashes while founding')
  for (let crash = 0; crash < scenario.bootstrapCrashes; crash++) {
    const machine = random.pick(machines)
    const isPowerLoss = random.chance(0.5)
    timeline.at(random.exponential(200), () => machine.crash(isPowerLoss))
  }
}

/**
 * Cuts and resets links for 8 s, in which all members connect to each other several times, or until faults are healed.
 */
function disturb(world: World): void {
  const { machines, network, timeline } = world
  const random = world.random.fork('bad founding')
  for (let count = 0; count < 30; count++) {
    timeline.at(random.between(0, 8000), () => {
      const a = random.pick(machines)
      const b = random.pick(machines)
      if (a === b || timeline.now >= world.healedAt) return
      if (random.chance(0.5)) return network.reset(a.id, b.id)
      network.cut(a.id, b.id)
      timeline.after(random.exponential(500), () => network.heal(a.id, b.id))
    })
  }
}

function replaceDisk(world: World, machine: Machine): void {
  world.note(`founding: ${machine.id} gets an empty disk`)
  machine.wipe()
}

/** Whether the machine's current disk took part in the bootstrap. */
function isMember(world: World, machine: Machine): boolean {
  const record = world.leader?.node?.bootstrapRecord ?? null
  const own = record?.members.find(({ id }) => id === machine.id)
  return own === undefined || own.diskId === machine.disk.durable().meta?.diskId
}
