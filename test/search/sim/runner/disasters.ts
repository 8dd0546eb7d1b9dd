// Simulates the permanent loss of quorum under load, and checks what a new cluster takes over from the survivor's disk
// or from a backup. The survivor is cut off shortly before the end, so it lacks committed entries or, if it was the
// leader, has entries that were never committed.
import { assert } from '../../../../src/base/assert.ts'
import { asIndex } from '../../../../src/base/ids.ts'
import { decodePayload } from '../../../../src/codec/command.ts'
import { expiryOf } from '../../../../src/lockfsm/rules/results.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { findRun, isSettled } from '../../../../src/lockfsm/state/jobs.ts'
import { defaultLimits } from '../../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../../src/lockfsm/state/version.ts'
import { StateRebuilder, toRestorable } from '../../../../src/node/membership/restore.ts'
import type { Restorable } from '../../../../src/node/membership/restore.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import type { Random } from '../../../support/random.ts'
import { bootstrap } from '../faults/bootstrap.ts'
import type { Machine } from '../machines/machine.ts'
import type { World } from '../world/world.ts'
import { precondition } from '../../../support/harness-error.ts'

/** Reads the committed log up to `last`, as a backup from a running node has it. */
export function readCommitted(world: World, last: number = world.raftChecks.lastCommitted): StateRebuilder {
  const record = world.machines.map(({ disk }) => disk.durable().bootstrap).find((each) => each !== null)
  precondition(record !== undefined, 'the cluster was bootstrapped')
  const rebuilder = new StateRebuilder(defaultLimits)
  rebuilder.take({ kind: 'header', ...record, checkpoint: null, version: newestClusterVersion })
  rebuilder.take({ kind: 'entries', entries: entriesOf((index) => world.raftChecks.committedAt(index), 1, last) })
  return rebuilder
}

/** Runs a new world under load, destroys it, and returns what `holdfast recover` makes of one machine's disk. */
export function loseQuorum(world: World, random: Random, sha256: string): Restorable {
  assert(bootstrap(world), 'L3: the members did not bootstrap a cluster')
  for (const client of world.clients) client.start()
  world.run(world.timeline.now + random.between(2000, 6000))
  const voters = world.machines.filter(({ disk }) => disk.durable().meta?.bootstrapped === true)
  const survivor = (random.chance(0.5) ? world.leader : null) ?? random.pick(voters)
  for (const { id } of world.machines.filter((other) => other !== survivor)) {
    world.network.cut(id, survivor.id)
    world.network.cut(survivor.id, id)
  }
  world.run(world.timeline.now + random.between(0, 3000))
  for (const machine of world.machines) {
    machine.crash(true)
    // The bootstrap restarts every machine that has not failed.
    world.failures.set(machine.id, { code: 'damaged', message: 'it is lost for good', advice: '' })
  }
  const { rebuilder, tail } = readDisk(world, survivor)
  const policy = { keepsRuns: true, quarantine: 'auto' } as const
  const recovered = toRestorable({ path: survivor.id, sha256, policy }, rebuilder)
  checkAgainstCommitted(world, recovered, { tail, last: rebuilder.bootstrap?.checkpoint?.index ?? 0 })
  return recovered
}

/** Reads the checkpoint and the whole log of a stopped machine, as server/stopped-node.ts does with real files. */
function readDisk(world: World, machine: Machine): { rebuilder: StateRebuilder; tail: readonly Entry[] } {
  const { disk } = machine
  // Reads would otherwise complete in the dead process.
  machine.process = null
  const { bootstrap: record, state, start, lastIndex, entryAt } = disk.durable()
  precondition(record !== null, 'the survivor is a member')
  const { checkpoint } = state
  const rebuilder = new StateRebuilder(defaultLimits)
  rebuilder.take({ kind: 'header', ...record, checkpoint, version: newestClusterVersion })
  let isLoaded = checkpoint === null
  if (!isLoaded)
    disk.openState().load(
      (records) => rebuilder.take({ kind: 'records', records }),
      (error) => (isLoaded = error === null),
    )
  assert(
    world.run(world.timeline.now + 10_000, () => isLoaded),
    'the checkpoint is read',
  )
  const { index, term } = checkpoint ?? start
  const isContinued = (index === start.index ? start.term : entryAt(index)?.term) === term
  const tail = isContinued ? entriesOf(entryAt, index + 1, lastIndex) : []
  rebuilder.take({ kind: 'entries', entries: tail })
  return { rebuilder, tail }
}

/** Whatever the uncommitted entries did, the recovery covers the leases and has the runs of the committed ones. */
function checkAgainstCommitted(world: World, recovered: Restorable, data: { tail: readonly Entry[]; last: number }) {
  const { tail } = data
  const last =
    tail.findLast(({ index, term }) => world.raftChecks.committedAt(index)?.term === term)?.index ?? data.last
  const { state } = readCommitted(world, last)
  precondition(state !== null, 'a header was read')
  for (const grant of [...state.locks.values()].flatMap(holdersIn)) {
    const neededMs = expiryOf(grant) - state.time + grant.options.lockDelayMs
    // No quarantine can wait out a Redis key without a TTL. The recovery warns the operator instead.
    if (neededMs === Infinity) continue
    assert(recovered.quarantineMs >= neededMs, () => `S1: the quarantine is shorter than a lease of ${neededMs} ms`)
  }
  const commands = tail.filter(({ index }) => index > last).flatMap(({ payload }) => decodePayload(payload))
  if (commands.some(({ command }) => command.kind === 'forgetRuns')) return
  for (const { lock, name } of [...state.jobs.byName.values()].flatMap(({ runsByName }) =>
    [...runsByName.values()].filter(isSettled),
  )) {
    const isKept = recovered.runs.some((run) => run.lock === lock && run.name === name)
    assert(isKept, () => `H51: the recovery forgot run ${name} of ${lock}`)
  }
}

/**
 * Checks that a restored cluster has the runs before its first client command, and grants nothing before the quarantine
 * has passed in real time or an operator has shortened it. Call it before the bootstrap.
 */
export function checkCarriedState(site: World, { runs, quarantineMs }: Restorable): void {
  // Cluster time runs as fast as the leader's clock.
  const fastestClock = site.scenario.clocks === 'good' ? 1.001 : 2
  let grantsFrom = quarantineMs / fastestClock
  let hasClientCommands = false
  site.onEntry = ({ payload }) => {
    const { state } = site.lockChecks
    const commands = decodePayload(payload)
    if (!hasClientCommands && commands.some(({ commandId }) => commandId.epoch > 0)) {
      hasClientCommands = true
      const isForgotten = commands.some(({ command }) => command.kind === 'forgetRuns')
      const missing = isForgotten ? undefined : runs.find(({ lock, name }) => findRun(state, lock, name) === null)
      assert(missing === undefined, () => `H51: the restored cluster lacks run ${missing?.name}`)
    }
    if (commands.some(({ command }) => command.kind === 'shortenQuarantine')) grantsFrom = 0
    const isGranted = state.held > 0
    assert(!isGranted || site.timeline.now >= grantsFrom, 'S1: a lock was granted during the quarantine')
  }
}

/** Lets the quarantine pass while members crash. Sometimes an operator ends it. */
export function passQuarantine(site: World, random: Random): void {
  const { timeline, lockChecks, frontend } = site
  const isOver = () => lockChecks.state.quarantineUntil === null
  const shortensFrom = random.chance(0.7) ? timeline.now + random.between(0, 10_000) : Infinity
  const givenUpAt = timeline.now + 120_000 + 10 * (lockChecks.state.quarantineUntil ?? 0)
  while (!site.run(timeline.now + random.between(2000, 8000), isOver)) {
    assert(timeline.now < givenUpAt, 'L1: the quarantine does not end')
    const machine = random.pick(site.machines)
    if (timeline.now >= shortensFrom) {
      frontend.call(machine.id, { operation: 'shortenQuarantine', body: { remainingMs: random.pick([0, 1000]) } })
    } else if (random.chance(0.5)) {
      machine.crash(random.chance(0.5))
      timeline.after(random.between(0, 1000), () => machine.start())
    }
  }
}

function entriesOf(entryAt: (index: Entry['index']) => Entry | null, first: number, last: number): readonly Entry[] {
  const indexes = Array.from({ length: Math.max(0, last - first + 1) }, (_, offset) => asIndex(first + offset))
  return indexes.flatMap((index) => entryAt(index) ?? [])
}
