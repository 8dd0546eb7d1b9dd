import type { Random } from '../engine/random.ts'
import type { World } from '../world/world.ts'

/**
 * Makes a machine, most often the leader, run low on disk space or memory for a while, or limits its lock table to a
 * few records. That limit is close to the clients' usage, so members that count differently soon diverge.
 */
export function injectShortage({ leader, machines, timeline }: World, random: Random, durationMs: number): void {
  const victim = leader !== null && random.chance(0.5) ? leader : random.pick(machines)
  const of = random.pick(['disk', 'memory', 'table', 'table'])
  if (of === 'disk') victim.freeBytes = 0
  else if (of === 'memory') victim.memory = { ...victim.memory, freeBytes: 0 }
  else victim.memory = { ...victim.memory, tableBytes: random.whole(20_000, 80_000) }
  // A node checks its free space once per second.
  timeline.after(1000 + durationMs, () => victim.endShortage())
}
