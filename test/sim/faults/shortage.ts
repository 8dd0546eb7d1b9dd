// A machine, most often the leader's, runs short of disk space or memory for a while, or has room for only a few records.
// Such a limit is near what the clients of a world use, so members that count differently soon have different states.
import type { Random } from '../engine/random.ts'
import type { World } from '../world/world.ts'

export function runShort({ leader, machines, timeline }: World, random: Random, durationMs: number): void {
  const victim = leader !== null && random.chance(0.5) ? leader : random.pick(machines)
  const of = random.pick(['disk', 'memory', 'table', 'table'])
  if (of === 'disk') victim.freeBytes = 0
  else if (of === 'memory') victim.memory = { ...victim.memory, freeBytes: 0 }
  else victim.memory = { ...victim.memory, tableBytes: random.whole(20_000, 80_000) }
  // A node looks once a second.
  timeline.after(1000 + durationMs, () => victim.relieve())
}
