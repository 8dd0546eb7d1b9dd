// Recounts the records and their bytes, in total and for each identity, and compares them with the table's counters.
import { assert } from '../../../../src/base/assert.ts'
import { costs, textBytes } from '../../../../src/lockfsm/collections/memory-costs.ts'
import { endedTokenBytes } from '../../../../src/lockfsm/dedup/ended-tokens.ts'
import { holdersIn, isCooldown } from '../../../../src/lockfsm/rules/holders.ts'
import { minAnnouncedMemory } from '../../../../src/lockfsm/rules/memory-limit.ts'
import { isExtraPart } from '../../../../src/lockfsm/rules/multi-lock.ts'
import { ownerOfJob } from '../../../../src/lockfsm/state/jobs.ts'
import type { LockState, Request, Usage } from '../../../../src/lockfsm/state/state.ts'
import {
  bytesOf,
  callBytes,
  expressionBytes,
  groupBytes,
  identityOf,
  noUsage,
  reservedKeptBytes,
  runBytes,
  scheduleBytes,
  weightOf,
} from '../../../../src/lockfsm/state/usage.ts'
import { bytesOfRuns, requestedRuns } from './jobs.ts'

export function checkCounts(state: LockState, requests: readonly Request[]): void {
  const { limits } = state
  const held = requests.filter(({ token }) => token !== null).length
  const locks = [...state.locks.values()]
  assert(state.held === held && state.waiting === requests.length - held, 'held and waiting are counted')
  assert(locks.flatMap(holdersIn).length === held, 'every holder is a living request')
  const queued = requests.filter(({ token, options }) => token === null && options.others === null).length
  assert(locks.reduce((sum, { queue }) => sum + queue.length, 0) === queued, 'every waiter is a living request')
  assert(
    locks.every(({ queue }) => queue.length <= limits.waitersPerLockMax),
    'waiters are limited',
  )
  assert(state.sessions.size === state.openings.size, 'every opening is that of a living session')
  assert(state.sessions.size <= limits.sessionsMax, 'sessions are limited')
  assert(
    requests.filter((request) => request.session === null && !isCooldown(request) && !isExtraPart(request)).length <=
      limits.sessionlessMax,
    'requests without session are limited',
  )
}

export function checkAccounts(state: LockState, requests: readonly Request[]): void {
  const { accounts } = state
  const counted = countUsage(state, requests)
  assert(counted.size === accounts.size, 'only an identity that uses something has an account')
  for (const [identity, usage] of counted) {
    const account = accounts.get(identity)
    const isEqual = (Object.keys(usage) as (keyof Usage)[]).every((field) => account?.[field] === usage[field])
    assert(isEqual, 'an account counts the usage of its identity')
  }
  for (const { session, options } of requests)
    assert(
      options.identity === (session?.identity ?? options.identity),
      'the requests of a session belong to its owner',
    )
}

function countUsage(
  { sessions, jobs, groups, tombstones }: LockState,
  requests: readonly Request[],
): Map<string, Usage> {
  const counted = new Map<string, Usage>()
  const add = (identity: string | null, change: Partial<Usage>): void => {
    if (identity === null) return
    const usage = counted.get(identity) ?? { ...noUsage }
    for (const field of Object.keys(change) as (keyof Usage)[]) usage[field] += change[field] ?? 0
    counted.set(identity, usage)
  }
  for (const session of sessions.values()) add(session.identity, { records: 1, sessions: 1, bytes: bytesOf(session) })
  for (const request of requests) {
    const isWaiting = request.token === null
    add(identityOf(request), {
      records: weightOf(request),
      sessionless: Number(request.session === null),
      multiLockWaits: isWaiting && request.options.others !== null ? weightOf(request) : 0,
      keptBytes: reservedKeptBytes(request),
      bytes: bytesOf(request) + callBytes(request),
    })
  }
  for (const job of jobs.byName.values()) {
    const { runsByName, requests: byRun } = job
    for (const run of runsByName.values())
      if (run.keep) add(run.identity, { bytes: runBytes(run), keptBytes: runBytes(run) })
    for (const run of requestedRuns(job)) add(run.identity, { bytes: runBytes(run) })
    const requesters = [...byRun.values()].flatMap((ofRun) => [...ofRun].map(identityOf))
    for (const user of new Set([ownerOfJob(job), ...requesters])) add(user, { jobs: 1, bytes: costs.job })
    if (job.schedule !== null && expressionBytes(job.schedule) > 0)
      add(job.schedule.identity, { bytes: expressionBytes(job.schedule) })
  }
  for (const group of groups.byName.values()) add(group.identity, { bytes: groupBytes(group) })
  for (const { charges } of tombstones.buckets)
    for (const [identity, { count, bytes }] of charges) add(identity, { tombstones: count, bytes })
  return counted
}

export function checkBytes(state: LockState, requests: readonly Request[]): void {
  const { sessions, tombstones, endedTokens } = state
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0)
  const names = tombstones.buckets.flatMap(({ released }) => [...released.values()])
  const runs = [...state.jobs.byName.values()].flatMap((job) => [...job.runsByName.values()])
  const sizes = [...sessions.values(), ...requests].map(bytesOf).concat(requests.map(callBytes))
  sizes.push(...[...state.groups.byName.values()].map(groupBytes))
  const schedules = [...state.jobs.byName.values()].map(({ schedule }) => scheduleBytes(schedule))
  assert(state.liveBytes === sum(sizes) + bytesOfRuns(runs) + sum(schedules), 'living records are counted')
  const keptBytes = bytesOfRuns(runs.filter(({ keep }) => keep)) + sum(requests.map(reservedKeptBytes))
  assert(state.jobs.keptBytes === keptBytes, 'kept runs are counted')
  assert(tombstones.nameBytes === sum(names.map(textBytes)), 'the names of released locks are counted')
  assert(endedTokens.bytes === sum([...endedTokens.byToken.values()].map(endedTokenBytes)), 'ended tokens are counted')
  assert(state.memoryLimit === minAnnouncedMemory(state), 'the memory limit is the least that a member has announced')
}
