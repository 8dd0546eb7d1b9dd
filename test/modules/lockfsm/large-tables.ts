// Generates large lock tables out of parts, such as many pauses or a large session. Each part has a trigger that causes
// more work than an entry may do. The triggers fire one after the other, with ordinary traffic in the same entries, so
// every kind of backlog meets the parts that are still there.
import { ok } from 'node:assert'
import { asNodeId, asProcessEpoch, asRequestId } from '../../../src/base/ids.ts'
import { hasBacklog } from '../../../src/lockfsm/rules/work-budget.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import type { Result } from '../../../src/lockfsm/state/outcome.ts'
import { parseScope } from '../../../src/lockfsm/state/scopes.ts'
import { lockNamed, openSession, sessionNamed } from './table.ts'
import type { AcquireOptions, Table } from './table.ts'

/** At this scale, the pauses and the scopes of the quarantine are near their limits. */
export const scaleMax = 16

const day = 86_400_000
/** When the remaining pauses and the quarantine end. It is later than all triggers. */
const endMs = 20_000
const waiting = { waitMs: day, pollMs: day, ttlMs: day }

interface Place {
  /** The start of all lock names of the part. */
  readonly prefix: string
  /** The cluster time of the part's trigger. */
  readonly dueMs: number
  readonly scale: number
}

/** Fills the table and returns the trigger, which may prepare more before it returns its commands. */
type Part = (table: Table, place: Place) => () => readonly Command[]

const parts = {
  quarantine(table, { prefix, dueMs, scale }) {
    const scopes = times(15 * scale, (index) => ({ ...parseScope(`${prefix}${index}/`), durationMs: endMs }))
    const due = { ...parseScope(`${prefix}due/`), durationMs: dueMs }
    send(table, [{ kind: 'startQuarantine', durationMs: 0, scopes: [...scopes, due] }])
    wait(table, scopes.length, (index) => ({ lock: `${prefix}${index}/job` }))
    wait(table, 16 * scale, (index) => ({ lock: `${due.name}${index}` }))
    return () => [{ kind: 'shortenQuarantine', remainingMs: endMs }]
  },
  pauses(table, { prefix, scale }) {
    const pauses = times(15 * scale, (index) => pause(table, `${prefix}${index}/`))
    send(table, pauses)
    wait(table, pauses.length, (index) => ({ lock: `${prefix}${index}/job` }))
    return () => [resume(table, `${prefix}1/`), pause(table, `${prefix}1*`)]
  },
  pausedWaiters(table, { prefix, scale }) {
    send(table, [pause(table, prefix)])
    wait(table, 32 * scale, (index) => ({ lock: `${prefix}${index}` }))
    return () => [resume(table, prefix)]
  },
  timeouts(table, { prefix, dueMs, scale }) {
    send(table, [pause(table, prefix)])
    wait(table, 16 * scale, (index) => ({ lock: `${prefix}${index}`, [index % 2 ? 'waitMs' : 'pollMs']: dueMs }))
    return () => []
  },
  multiLocks(table, { prefix, scale }) {
    send(table, [pause(table, prefix)])
    wait(table, 16 * scale, (index) => ({ lock: `${prefix}${index}`, others: [`${prefix}${index}/other`] }))
    return () => [resume(table, prefix)]
  },
  readers(table, { prefix: lock, scale }) {
    const { token } = table.hold({ lock, ttlMs: day })
    wait(table, 16 * scale, () => ({ lock, mode: 'shared' }))
    return () => [{ kind: 'release', lock: lockNamed(lock), token, session: null }]
  },
  brokenHolders(table, { prefix: lock, scale }) {
    hold(table, 16 * scale, () => ({ lock, limit: 16 * scale, lockDelayMs: day }))
    return () => [{ kind: 'breakLock', lock: lockNamed(lock), token: null, reason: null }]
  },
  sessions(table, { prefix, dueMs, scale }) {
    const openings = times(16 * scale, (index) => openSession({ ttlMs: dueMs, requestId: `${index}`, submittedAt: 0 }))
    const sessions = send(table, openings).flatMap((result) => (result.kind === 'sessionOpened' ? result.session : []))
    hold(table, openings.length, (index) => ({ lock: `${prefix}${index}`, session: sessions[index] ?? '' }))
    wait(table, openings.length, (index) => ({ lock: `${prefix}${index}` }))
    return () => []
  },
  largeSession(table, { prefix, scale }) {
    const session = sessionNamed(table.open(day))
    hold(table, 16 * scale, (index) => ({ lock: `${prefix}${index}`, session }))
    wait(table, 8 * scale, (index) => ({ lock: `${prefix}${2 * index}` }))
    return () => [{ kind: 'closeSession', session }]
  },
  revokedSession(table, { prefix: lock, scale }) {
    const session = sessionNamed(table.open(day))
    table.hold({ lock, ttlMs: day })
    wait(table, 16 * scale, () => ({ lock, session }))
    return () => [{ kind: 'revokeRenewals', session, reason: null }]
  },
  omittedSession(table, { prefix: lock, scale }) {
    const session = sessionNamed(table.open(day))
    hold(table, 16 * scale, () => ({ lock, session, mode: 'shared' }))
    wait(table, 16 * scale, () => ({ lock, session }))
    return () => [{ kind: 'cancelRequest', lock: lockNamed(lock), session: null, requestId: asRequestId('unknown') }]
  },
  standbys(table, { prefix: lock, scale }) {
    const { token } = table.hold({ lock, once: 'tonight', ttlMs: day })
    wait(table, 16 * scale, () => ({ lock, once: 'tonight' }))
    return () => [{ kind: 'release', lock: lockNamed(lock), token, session: null }]
  },
  backoffs(table, { prefix, dueMs, scale }) {
    const run = (index: number) => ({ lock: `${prefix}${index}`, once: 'tonight', retryMs: dueMs })
    const failure = { kind: 'releaseFailed', session: null, cause: null, isInterrupted: false } as const
    const failures = hold(table, 16 * scale, run).map(({ lock, token }) => ({ ...failure, lock, token }))
    send(table, failures)
    wait(table, failures.length, run)
    return () => []
  },
  lostNode(table, { prefix: lock, scale }) {
    table.hold({ lock, ttlMs: day })
    const attempts = times(16 * scale, () => table.acquireCommand({ lock, ...waiting }))
    send(table, attempts, { node: 'n2' })
    return () => [{ kind: 'nodeLost', node: asNodeId('n2'), epoch: asProcessEpoch(1), number: attempts.length }]
  },
  identities(table, { prefix: lock, scale }) {
    table.hold({ lock, ttlMs: day })
    const identities = times(16 * scale, (index) => `tenant-${index}`)
    for (const identity of identities)
      send(table, [table.acquireCommand({ lock, ...waiting, pollMs: 0 })], { identity })
    return () => {
      send(
        table,
        identities.map((identity) => ({ kind: 'endWaits', identity })),
      )
      return []
    }
  },
} as const satisfies Record<string, Part>

type PartName = keyof typeof parts
export const partNames = Object.keys(parts) as PartName[]

export interface Plan {
  /** The parts of the table, in the order of their triggers. */
  readonly parts: readonly PartName[]
  /** All parts, in the order of their lock names. */
  readonly nameOrder: readonly PartName[]
}

/** Each trigger's entry and the next two are applied inside `observe`. The rest of its backlog is applied outside. */
export function play(table: Table, plan: Plan, scale: number, observe: (applyEntry: () => void) => void): void {
  table.as('app')
  const places = plan.parts.map((name, index) => {
    const prefix = `${10 + plan.nameOrder.indexOf(name)}-${name}/`
    return { name, prefix, dueMs: 500 * (index + 1), scale }
  })
  // A quarantine can only start in an empty table.
  const triggers = places
    .toSorted((a, b) => Number(b.name === 'quarantine') - Number(a.name === 'quarantine'))
    .map((place) => ({ dueMs: place.dueMs, fire: parts[place.name](table, place) }))
    .sort((a, b) => a.dueMs - b.dueMs)
  // At every scale, the last trigger starts a sweep that spends its whole budget on reading these waiters.
  const idleSweep: Command = { kind: 'nodeLost', node: asNodeId('n3'), epoch: asProcessEpoch(1), number: 0 }
  hold(table, 1, () => ({ lock: 'shared', mode: 'shared' }))
  wait(table, 128, () => ({ lock: 'shared' }))
  const session = table.open(day)
  for (const { dueMs, fire } of [...triggers, { dueMs: endMs, fire: () => [idleSweep] }]) {
    for (const commands of [fire(), [], []]) {
      const all = [...commands, ...traffic(table, session, places)]
      observe(() => void send(table, all, { time: dueMs }))
    }
    while (hasBacklog(table.state)) table.at(dueMs)
  }
}

/** Hands over a lock, takes a multi-lock and a job run, and polls and tries a lock in each part. */
function traffic(table: Table, session: string, places: readonly Place[]): readonly Command[] {
  const takeTurns = (lock: string, ...requests: AcquireOptions[]): Command[] => {
    const acquires = requests.map((options) => table.acquireCommand({ lock, session, ...options }))
    const cancels = acquires.map((acquire): Command => {
      const requestId = 'requestId' in acquire ? acquire.requestId : asRequestId('')
      return { kind: 'cancelRequest', lock: lockNamed(lock), session: sessionNamed(session), requestId }
    })
    return [...acquires, ...cancels]
  }
  const poll = { ...waiting, pollMs: 0 }
  return [
    { kind: 'renewSessions', renewals: [{ session: sessionNamed(session), ttlMs: null }] },
    ...takeTurns('0-handover', {}, poll),
    ...takeTurns('shared', { mode: 'shared' }),
    ...takeTurns('multi', { others: ['multi/other'] }),
    ...takeTurns('job', { once: 'tonight' }),
    ...places.flatMap(({ prefix }) => takeTurns(`${prefix}0/traffic`, poll, {})),
  ]
}

/** Every command has an identity, because the documented search of all identities would hide other work. */
function send(
  table: Table,
  commands: readonly Command[],
  { time = table.state.time as number, node = 'n1', identity = 'app' } = {},
): readonly Result[] {
  const by = { identity, mayOperate: false, limit: null }
  const numbered = commands.map((command) => table.numbered({ by, ...command }, node))
  return table.entry(time, numbered).map(({ result }) => result)
}

function hold(table: Table, count: number, options: (index: number) => AcquireOptions) {
  const acquires = times(count, (index) => table.acquireCommand({ ttlMs: day, ...options(index) }))
  const grants = send(table, acquires).filter((result) => result.kind === 'granted')
  ok(grants.length === count, 'the locks of a part are granted')
  return grants
}

function wait(table: Table, count: number, options: (index: number) => AcquireOptions): void {
  const acquires = times(count, (index) => table.acquireCommand({ ...waiting, ...options(index) }))
  const queued = send(table, acquires).filter(({ kind }) => kind === 'queued')
  ok(queued.length === count, 'the waiters of a part are queued')
}

function pause({ state: { time } }: Table, scope: string): Command {
  const details = { reason: null, owner: null, at: 0 }
  return { kind: 'pause', ...parseScope(scope), ...details, durationMs: endMs - time, submittedAt: time }
}

function resume({ state }: Table, scope: string): Command {
  return { kind: 'resume', ...parseScope(scope), submittedAt: state.time }
}

function times<Item>(count: number, make: (index: number) => Item): Item[] {
  return Array.from({ length: count }, (_, index) => make(index))
}
