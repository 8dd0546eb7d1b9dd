// The properties of the lock table under generated histories (world.ts). model.test.ts and search.ts check them.
import { isDeepStrictEqual } from 'node:util'
import {
  asClusterTime,
  asClusterVersion,
  asLockName,
  asNodeId,
  asProcessEpoch,
  asRequestId,
} from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { nextDeadline } from '../../../src/lockfsm/rules/expiry.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits, LockState } from '../../../src/lockfsm/state/state.ts'
import { usedBytes } from '../../../src/lockfsm/state/usage.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { fc } from '../../support/fast-check.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { checkLoadedState } from '../../support/lockfsm/loaded-state.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import { GuaranteeChecker } from './guarantees.ts'
import { Mirror } from './mirror.ts'
import { compareLeases, compareWithModel } from './model-comparison.ts'
import { Model } from './model.ts'
import { sortedRecords } from './table.ts'
import { World, shuffled, tightLimits } from './world.ts'
import type { WorldEntry } from './world.ts'
import type { NumberedCommand } from '../../../src/lockfsm/state/command.ts'
import { Disk } from './disk.ts'

export const anyVersion = fc.oneof(
  fc.constant<number>(newestClusterVersion),
  fc.integer({ min: 1, max: newestClusterVersion - 1 }),
)
const newest = (limits: Limits) => Object.assign(createState(limits), { version: newestClusterVersion })

/** With a budget of one record for each phase, most entries leave a backlog. */
export const anyLimits = fc.constantFrom(defaultLimits, tightLimits, { ...defaultLimits, phaseWorkMax: 1 })

/** Whether unrelated records appear in the middle of a history, as many as make the table index them differently. */
export const anyCrowding = fc.nat(39).map((number) => number === 39)

/** Tombstones take no token or sequence number, so the model need not know of them. */
function crowd(state: LockState): void {
  const commands = Array.from({ length: 6000 }, (_, number): NumberedCommand => ({
    commandId: { node: asNodeId('crowd'), epoch: asProcessEpoch(1), number: number + 1 },
    command: { kind: 'cancelRequest', lock: asLockName('crowd'), session: null, requestId: asRequestId(`c-${number}`) },
  }))
  apply(state, { time: state.time, commands })
}

export function checkAgainstModel(entries: readonly WorldEntry[], version: number, isCrowded: boolean): void {
  const world = new World(version)
  const model = new Model(version)
  const state = createState(defaultLimits)
  state.version = asClusterVersion(version)
  for (const [position, { movedMs, actions }] of entries.entries()) {
    if (isCrowded && position === entries.length >> 1) {
      crowd(state)
      model.apply(state.time, [])
    }
    const time = state.time + movedMs
    const commands = world.commands(actions, time)
    const mirror = Mirror.of(state)
    const outcomes = apply(state, { time: asClusterTime(time), commands })
    mirror.follow(state)
    world.learn(outcomes)
    compareWithModel(outcomes, model.apply(time, commands))
    compareLeases(state, model)
  }
}

export function checkGuarantees(entries: readonly WorldEntry[], limits: Limits): void {
  const world = new World()
  const promises = new GuaranteeChecker()
  const state = newest(limits)
  for (const { movedMs, actions } of entries) {
    const time = asClusterTime(state.time + movedMs)
    const commands = world.commands(actions, time)
    const outcomes = apply(state, { time, commands })
    checkState(state)
    world.learn(outcomes)
    promises.check(time, commands, outcomes)
    promises.checkValid(state)
  }
}

export function checkReloads(entries: readonly WorldEntry[], limits: Limits): void {
  const world = new World()
  const lived = newest(limits)
  let copy = newest(limits)
  for (const { movedMs, actions, reload } of entries) {
    if (reload !== null) {
      copy = fromRecords(shuffled([...toRecords(copy)], reload), limits)
      checkLoadedState(lived, copy)
    }
    const entry = {
      time: asClusterTime(lived.time + movedMs),
      commands: world.commands(actions, lived.time + movedMs),
    }
    const outcomes: readonly Outcome[] = apply(lived, entry)
    if (!isDeepStrictEqual(apply(copy, entry), outcomes)) throw new Error('outcomes differ')
    if (!isDeepStrictEqual(copy.events, lived.events)) throw new Error('events differ')
    if (nextDeadline(copy) !== nextDeadline(lived)) throw new Error('deadlines differ')
    if (usedBytes(copy) !== usedBytes(lived)) throw new Error('counted bytes differ')
    checkState(copy)
    world.learn(outcomes)
  }
  if (sortedRecords(copy).join() !== sortedRecords(lived).join()) throw new Error('records differ')
}

/** Every entry has a checkpoint, so no later change hides an untracked one. Some are read after the next entry. */
export function checkCheckpoints(entries: readonly WorldEntry[], limits: Limits): void {
  const world = new World()
  const disk = new Disk()
  const state = newest(limits)
  for (const { movedMs, actions, reload } of entries) {
    const time = asClusterTime(state.time + movedMs)
    world.learn(apply(state, { time, commands: world.commands(actions, time) }))
    if (disk.isReading) disk.take(Infinity)
    disk.begin(state)
    if (reload === null) continue
    disk.take(Infinity)
    if (reload % 4 === 0) checkLoadedState(state, disk.load(limits, reload))
  }
}
