// Lets the world run by itself: messages arrive after the network's latency, reads and writes complete after the
// disk's, and every process ends its turns with a tick, as the shell's loop does. Time jumps from one event to the
// next.
import { nextArrivalAt, nextArrived } from './network.ts'
import { wakeAt } from '../../../src/raft/step.ts'
import { completeTransfer } from './snapshots.ts'
import { completeLoad, completeWrite, deliver, give } from './world.ts'
import type { Member, World } from './world.ts'

/** The longest interval between two ticks of a process. */
const tickMs = 50

/** Runs the world until `end`, or until `isDone` holds after a turn. Returns whether it held. */
export function run(world: World, end: number, isDone: () => boolean = () => false): boolean {
  for (;;) {
    if (isDone()) return true
    const at = nextAt(world)
    if (at > end) {
      world.now = end
      return false
    }
    world.now = Math.max(world.now, at)
    turn(world)
  }
}

/** Everything that is due happens now. Then the processes concerned end their turns. */
function turn(world: World): void {
  const busy = new Set<Member>()
  for (
    let flight = nextArrived(world.network, world.now);
    flight !== undefined;
    flight = nextArrived(world.network, world.now)
  ) {
    deliver(world, flight)
    for (const member of world.members) if (member.id === flight.to) busy.add(member)
  }
  for (const member of world.members) {
    const { writing } = member.disk
    if (writing !== null && writing.dueAt <= world.now) {
      completeWrite(world, member, writing.count)
      busy.add(member)
    }
    while ((member.loads[0]?.dueAt ?? Infinity) <= world.now) {
      completeLoad(world, member)
      busy.add(member)
    }
  }
  for (const member of world.members) {
    for (const transfer of member.transfers.filter(
      ({ isDelivered: isThere, dueAt }) => !isThere && dueAt <= world.now,
    )) {
      completeTransfer(world, member, transfer)
      busy.add(member)
      for (const other of world.members) if (other.id === transfer.to) busy.add(other)
    }
  }
  if (world.timer !== null && world.timer.dueAt <= world.now) {
    world.timer.dueAt += world.timer.everyMs
    world.timer.act()
    for (const member of world.members) busy.add(member)
  }
  for (const member of world.members) {
    if (runs(member) && (busy.has(member) || tickAt(member) <= world.now)) give(world, member, { kind: 'tick' })
  }
}

function nextAt(world: World): number {
  let at = Math.min(nextArrivalAt(world.network), world.timer?.dueAt ?? Infinity)
  for (const member of world.members) {
    at = Math.min(at, member.disk.writing?.dueAt ?? Infinity, member.loads[0]?.dueAt ?? Infinity)
    for (const { isDelivered: isThere, dueAt } of member.transfers) if (!isThere) at = Math.min(at, dueAt)
    if (runs(member)) at = Math.min(at, tickAt(member))
  }
  return at
}

function runs(member: Member): boolean {
  return member.isUp && !member.isStalled
}

/** When this process ticks by itself, on the world's clock; at most once per millisecond. */
function tickAt({ state, lastTickAt, clockAhead }: Member): number {
  return Math.max(lastTickAt + 1, Math.min(lastTickAt + tickMs, wakeAt(state))) - clockAhead
}
