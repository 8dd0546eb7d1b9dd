// Restores a lock table in a random state, and compares the new one with the manual (docs/operations/backups.md, "What the new
// cluster keeps"). Without nodes, a quarantine of days costs nothing, so every restore is followed beyond its end. The restored table
// is then used and lost in turn, sometimes during its own quarantine.
import { isDeepStrictEqual } from 'node:util'
import { Permissions } from '../../../../src/access/permissions.ts'
import { assert } from '../../../../src/base/assert.ts'
import type { LockName } from '../../../../src/base/ids.ts'
import { holdersIn } from '../../../../src/lockfsm/rules/holders.ts'
import { expiryOf, holderView } from '../../../../src/lockfsm/rules/results.ts'
import type { RunView } from '../../../../src/lockfsm/state/outcome.ts'
import { pauseView } from '../../../../src/lockfsm/state/pauses.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { viewJob } from '../../../../src/lockfsm/views/jobs.ts'
import type { RestorePolicy } from '../../../../src/node/membership/restore.ts'
import type { Random } from '../../../support/random.ts'
import { Site } from './site.ts'
import { createWorkload, identities, locksOf, runNames } from './workload.ts'

const locks = [...new Set(identities.flatMap(locksOf))]
const quarantineMinMs = 30_000

/** For each lock, how long after the loss of the cluster it must not be granted. */
type Withheld = Map<LockName, number>

/** Throws if a restore violates the manual. Adds the states that the backups have met to `seen`. */
export function checkRestores(random: Random, seen = new Set<string>()): void {
  let lost = new Site(null)
  let inherited: Withheld = new Map()
  if (random.chance(0.7)) lost.send({ kind: 'requireAccess' })
  for (let generation = 0; generation < 2; generation++) {
    const leases = use(lost, random)
    for (const [lock, ms] of inherited) raise(leases, lock, ms - lost.state.time)
    for (const state of statesIn(lost.state)) seen.add(state)
    const policy = drawPolicy(random)
    const { quarantine } = policy
    const withheld = quarantine === 'auto' ? leases : new Map(locks.map((lock) => [lock, quarantine]))
    const backup = lost.backUp(policy)
    const endsAt = quarantine === 'auto' ? backup.leases.quarantineMs : quarantine

    const restored = new Site(backup)
    if (random.chance(0.5)) restored.reload()
    checkKeptState({ lost: lost.state, restored: restored.state }, policy)
    for (const { name, isPrefix } of restored.state.pauses)
      restored.send({ kind: 'resume', name, isPrefix, submittedAt: restored.state.time })
    checkQuarantine(restored, withheld)
    restored.at(Math.max(endsAt, restored.state.time))
    checkRuns(restored, lost.state, policy)

    lost = new Site(backup)
    inherited = withheld
    lost.at(random.pick([0, endsAt]))
  }
}

/** Any suffix of a survivor's log may be uncommitted, so a lease counts if it existed at any time since the checkpoint. */
function use(site: Site, random: Random): Withheld {
  const { state } = site
  const sendCommand = createWorkload(site, random)
  const checkpointChance = random.pick([0, 0.2, 1])
  const leases: Withheld = new Map()
  for (let left = random.whole(1, 40); left > 0; left--) {
    sendCommand()
    if (random.chance(checkpointChance)) {
      site.checkpoint()
      leases.clear()
    }
    // After the backup, a session may have acquired a lock that its identity is sure to be permitted.
    for (const { identity, deadline } of state.sessions.values())
      for (const lock of locks.filter((name) => name.startsWith(`${identity}/`)))
        raise(leases, lock, deadline - state.time)
    for (const grant of [...state.locks.values()].flatMap(holdersIn)) {
      const { lockDelayMs, minHoldMs } = grant.options
      const freeAt = Math.max(expiryOf(grant) + lockDelayMs, grant.since + minHoldMs)
      // No quarantine can wait out a Redis key without a TTL.
      if (freeAt !== Infinity) raise(leases, grant.lock.name, freeAt - state.time)
      // The holder may have renewed its lease after the backup.
      const ttlMs = grant.session?.ttlMs ?? grant.ttlMs
      if (ttlMs !== null) raise(leases, grant.lock.name, ttlMs + lockDelayMs)
    }
  }
  for (const lock of locks) raise(leases, lock, quarantineMinMs)
  return leases
}

function raise(withheld: Withheld, lock: LockName, ms: number): void {
  withheld.set(lock, Math.max(withheld.get(lock) ?? 0, ms))
}

/** The operator's access file may lack an identity, or some of its scopes. */
function drawPolicy(random: Random): RestorePolicy {
  const scopesOf = (name: string) => random.pick([[`${name}/`, 'common'], locksOf(name), [`${name}/`], ['*']])
  const listed = identities.filter(() => random.chance(0.9))
  const permissions = new Map(listed.map((name) => [name, new Permissions({ hold: scopesOf(name) })]))
  return {
    keepsRuns: random.chance(0.9),
    quarantine: random.chance(0.75) ? 'auto' : random.pick([0, 0, 45_000]),
    permissions,
    permissionsIn: () => permissions,
  }
}

function checkKeptState(
  { lost, restored }: Record<'lost' | 'restored', LockState>,
  { keepsRuns }: RestorePolicy,
): void {
  const summaryOf = (state: LockState) => ({
    pauses: state.pauses.map((pause) => JSON.stringify(pauseView(state, pause))).toSorted(),
    requiresAccess: state.requiresAccess,
    identities: state.identities?.document,
  })
  checkEqual('the settings', { found: summaryOf(restored), expected: summaryOf(lost) })
  for (const lock of locks) {
    const expected = keepsRuns ? finishedRuns(lost, lock) : []
    checkEqual(`the runs of ${lock}`, { found: viewJob(restored, lock).runs, expected })
  }
  assert(restored.nextSequence > lost.nextSequence, 'S2: a restored cluster repeats session IDs')
  assert(
    (restored.identities?.revision ?? 1) > (lost.identities?.revision ?? 0),
    'a restored cluster repeats a revision of the identities',
  )
}

/** Requests each lock at the last moment at which it must be withheld. */
function checkQuarantine(restored: Site, withheld: Withheld): void {
  for (const [lock, ms] of [...withheld].toSorted((a, b) => a[1] - b[1])) {
    if (ms === 0) continue
    restored.at(ms - 1)
    const { result } = restored.acquire({ lock })
    assert(result.kind === 'rejected', () => `S1: a restored cluster grants ${lock} during an old lease of ${ms} ms`)
  }
}

/** After the quarantine, a finished run is rejected, and every other run starts with its first attempt. */
function checkRuns(restored: Site, lost: LockState, { keepsRuns }: RestorePolicy): void {
  for (const lock of locks) {
    const finished = keepsRuns ? finishedRuns(lost, lock) : []
    for (const once of runNames) {
      const run = finished.find(({ name }) => name === once)
      const rejection = run?.state === 'done' ? 'already_done' : 'attempts_exhausted'
      const { result } = restored.acquire({ lock, once, maxAttempts: run?.maxAttempts ?? 1 })
      const found = result.kind === 'granted' ? `attempt ${result.attempt}` : 'code' in result && result.code
      checkEqual(`run ${once} of ${lock}`, { found, expected: run === undefined ? 'attempt 1' : rejection })
      if (result.kind !== 'granted') continue
      assert(result.token > lost.nextToken, 'S2: a restored cluster repeats tokens')
      restored.release(result.token, { lock })
    }
  }
}

function finishedRuns(table: LockState, lock: LockName): readonly RunView[] {
  return viewJob(table, lock).runs.filter(({ state }) => state === 'done' || state === 'given_up')
}

function checkEqual(subject: string, values: Record<'found' | 'expected', unknown>): void {
  assert(
    isDeepStrictEqual(values.found, values.expected),
    () => `a restore changes ${subject}: ${JSON.stringify(values)}`,
  )
}

function* statesIn(state: LockState): Generator<string> {
  for (const grant of [...state.locks.values()].flatMap(holdersIn)) {
    const { mode, session, revoked, redisKey, neverExpires } = holderView(state, grant)
    yield `${mode} holder`
    if (session !== null) yield 'holder in a session'
    if (revoked) yield 'revoked holder'
    if (redisKey) yield neverExpires ? 'key without a TTL' : 'key'
    if (grant.options.others !== null) yield 'multi-lock'
  }
  for (const { runs, reopened, schedule } of locks.map((lock) => viewJob(state, lock))) {
    for (const run of runs) yield `${run.state} run`
    if (runs.some(({ retryInMs }) => retryInMs !== undefined)) yield 'run in backoff'
    if (runs.some(({ failures }) => failures?.at(-1)?.isCounted === false)) yield 'interrupted run'
    if (runs.some(({ keep }) => keep)) yield 'kept run'
    if (reopened.length > 0) yield 'forgotten run'
    if (schedule !== null && schedule.requested.length > 0) yield 'requested run'
  }
  if (state.waiting > 0) yield 'waiter'
  if (state.pauses.length > 0) yield 'pause'
  if (state.quarantineUntil !== null) yield 'quarantine'
  if (state.quarantinedScopes.length > 0) yield 'quarantined scope'
}
