// The conformance matrix: what each recipe tells its caller, and what happens to its lock, after each event. A recipe
// has one row for all its modes. The types require every cell, and node.slow.test.ts requires a row for every recipe.

/** Except for `denied`, each event happens while the work runs. In node.slow.test.ts, a rival waits for the lock. */
export const events = [
  'denied',
  'outage shorter than the TTL',
  'outage longer than the TTL',
  'work throws',
  /** The work ignores its signal, and an operator revokes the lock. */
  'work hangs',
  'revoked',
  'broken',
  /** An operator pauses the lock for longer than its TTL. */
  'paused',
  'maximum hold time',
  /** The client is closed, or the command receives SIGTERM. */
  'closed',
] as const

export type Event = (typeof events)[number]

/** How the grant ends in the cluster. `revoked` means that it ran to its deadline after a revocation. */
export type Fate = 'never granted' | 'kept' | 'released' | 'expired' | 'revoked' | 'broken' | 'max_hold'

export interface Cell {
  /**
   * Everything that the caller is told, in order, as a channel and an error code. `work` means that the work started,
   * `signal` that its signal aborted, and `again` that the work started again once the lock was free.
   */
  readonly told: readonly string[]
  readonly lock: Fate
  /** Whether the caller is told again after each retry. */
  readonly repeats?: true
}

export type Row = Readonly<Record<Event, Cell>>

const cell = (lock: Fate, ...told: string[]): Cell => ({
  told: lock === 'never granted' ? told : ['work', ...told],
  lock,
})

const outlives = 'onTrouble work_outlives_lock'

/** The caller holds a lock object, and releases it when its work has ended. */
const acquire: Row = {
  denied: cell('never granted', 'rejects forbidden'),
  'outage shorter than the TTL': cell('kept'),
  'outage longer than the TTL': cell('expired', 'signal lock_lost', 'rejects lock_lost'),
  'work throws': cell('released', 'rejects failure'),
  'work hangs': cell('revoked', 'signal lock_lost revoked'),
  revoked: cell('released', 'signal lock_lost revoked', 'rejects lock_lost revoked'),
  broken: cell('broken', 'signal lock_lost broken', 'rejects lock_lost broken'),
  paused: cell('kept'),
  'maximum hold time': cell('max_hold', 'signal lock_lost max_hold', 'rejects lock_lost max_hold'),
  closed: cell('released', 'signal closed', 'rejects closed'),
}

/** The client runs the work, so it also notices work that does not stop. */
const withLock: Row = { ...acquire, 'work hangs': cell('revoked', 'signal lock_lost revoked', outlives) }

const elect: Row = {
  denied: cell('never granted', 'onError forbidden'),
  'outage shorter than the TTL': cell('kept'),
  'outage longer than the TTL': cell('expired', 'signal lock_lost', 'onLost lock_lost', 'again'),
  // The candidate does not run the work, so a leader whose work fails must resign.
  'work throws': cell('released', 'rejects failure'),
  'work hangs': cell('revoked', 'signal lock_lost revoked', 'onLost lock_lost revoked', 'again'),
  // Nothing tells the candidate that the work has stopped, so the lock is kept until its deadline.
  revoked: cell('revoked', 'signal lock_lost revoked', 'onLost lock_lost revoked', 'again'),
  broken: cell('broken', 'signal lock_lost broken', 'onLost lock_lost broken', 'again'),
  paused: cell('kept'),
  'maximum hold time': cell('max_hold', 'signal lock_lost max_hold', 'onLost lock_lost max_hold', 'again'),
  closed: cell('released', 'signal closed'),
}

/** The promise of `onElected` stands for the work. */
const electWithWork: Row = { ...elect, revoked: { ...elect.revoked, lock: 'released' } }

const lead: Row = {
  denied: cell('never granted', 'onError forbidden'),
  'outage shorter than the TTL': cell('kept'),
  'outage longer than the TTL': cell('expired', 'signal lock_lost', 'again'),
  'work throws': cell('released', 'onError failure', 'again'),
  'work hangs': cell('revoked', 'signal lock_lost revoked', outlives),
  revoked: cell('released', 'signal lock_lost revoked', 'again'),
  broken: cell('broken', 'signal lock_lost broken', 'again'),
  paused: cell('kept'),
  'maximum hold time': cell('max_hold', 'signal lock_lost max_hold', 'again'),
  closed: cell('released', 'signal closed', 'resolves'),
}

const sessionLost = 'onTrouble session_lost'
const waitsToJoin = 'onTrouble waits_to_join'

/** The lock is the member lock. Its holder is like a leader, except that the client also reports each loss. */
const member: Row = {
  ...lead,
  'outage longer than the TTL': cell('expired', sessionLost, 'signal lock_lost', waitsToJoin, 'again'),
  'work hangs': cell('revoked', sessionLost, 'signal lock_lost revoked', outlives),
  revoked: cell('released', sessionLost, 'signal lock_lost revoked', waitsToJoin, 'again'),
  broken: cell('broken', sessionLost, 'signal lock_lost broken', waitsToJoin, 'again'),
  // The work returns within the safety margin, and the client then closes its session.
  'maximum hold time': cell('released', sessionLost, 'signal lock_lost max_hold', waitsToJoin, 'again'),
  'work throws': cell('released', 'onError failure', waitsToJoin, 'again'),
}

const schedule: Row = {
  denied: { ...cell('never granted', 'onError forbidden'), repeats: true },
  'outage shorter than the TTL': cell('kept'),
  'outage longer than the TTL': cell('expired', 'signal lock_lost', 'onError lock_lost', 'again'),
  'work throws': cell('released', 'onError failure', 'again'),
  'work hangs': cell('revoked', 'signal lock_lost revoked', 'onError lock_lost revoked', outlives, 'again'),
  revoked: cell('released', 'signal lock_lost revoked', 'onError lock_lost revoked', 'again'),
  broken: cell('broken', 'signal lock_lost broken', 'onError lock_lost broken', 'again'),
  paused: cell('kept'),
  'maximum hold time': cell('max_hold', 'signal lock_lost max_hold', 'onError lock_lost max_hold', 'again'),
  // With `drainMs: 0`. By default, the run is not told to stop.
  closed: cell('released', 'signal closed'),
}

const partitions: Row = {
  ...schedule,
  denied: lead.denied,
  // The worker keeps the lock while it restarts the work.
  'work throws': cell('kept', 'onError failure', 'again'),
  // A partition never runs twice in one worker.
  'work hangs': cell('revoked', 'signal lock_lost revoked', 'onError lock_lost revoked', outlives),
}

/** The command is told by signals, and the caller by the exit code. */
const run: Row = {
  denied: cell('never granted', 'exit 117'),
  'outage shorter than the TTL': cell('kept'),
  'outage longer than the TTL': cell('expired', 'SIGTERM', 'exit 114'),
  'work throws': cell('released', 'exit 3'),
  // The command is killed after its grace period, so the lock can be released.
  'work hangs': cell('released', 'SIGTERM', 'exit 114'),
  revoked: cell('released', 'SIGTERM', 'exit 114'),
  broken: cell('broken', 'exit 114'),
  paused: cell('kept'),
  'maximum hold time': cell('released', 'SIGTERM', 'exit 114'),
  closed: cell('released', 'SIGTERM', 'exit 143'),
}

/** It has no maximum hold time, so that cell is a usage error. */
const electCommand: Row = {
  ...run,
  'outage longer than the TTL': cell('expired', 'SIGTERM', 'again'),
  'work hangs': cell('released', 'SIGTERM', 'again'),
  revoked: cell('released', 'SIGTERM', 'again'),
  broken: cell('broken', 'again'),
  'maximum hold time': cell('never granted', 'exit 112'),
}

export const rows = { acquire, withLock, elect, electWithWork, lead, schedule, partitions, run, electCommand }

/** The events that only the recipes of the Node client meet. */
export const nodeEvents = [
  /** The work returns at the start of an outage that outlasts the timeout of a call, but not the TTL. */
  'outage during release',
  /** `onTrouble` and `onError` throw. The grant is the first response after an outage, and later the work throws. */
  'callback throws',
  'callback rejects',
  /** The pause revokes the holder. The rival must not get the lock before the resume. */
  'paused, revoked and resumed',
] as const

export type NodeEvent = Event | (typeof nodeEvents)[number]
export type NodeRow = Readonly<Record<NodeEvent, Cell>>

/** By default, a faulty callback changes nothing. */
function forNode(row: Row, unreleased: Cell, faultyCallback = row['work throws']): NodeRow {
  return {
    ...row,
    'outage during release': unreleased,
    'callback throws': faultyCallback,
    'callback rejects': faultyCallback,
    'paused, revoked and resumed': row.revoked,
  }
}

/** A lock with its own TTL is left to expire. The release of a run, or of a lock in a session, is retried. */
const expires = cell('expired', 'rejects outcome_unknown')
const isRetried = cell('released', 'rejects outcome_unknown')

export const nodeRows = {
  acquire: forNode(acquire, expires),
  acquireWithRetriedRelease: forNode(acquire, isRetried),
  withLock: forNode(withLock, expires),
  withLockWithRetriedRelease: forNode(withLock, isRetried),
  elect: forNode(elect, expires),
  electWithWork: forNode(electWithWork, expires),
  lead: forNode(
    lead,
    cell('expired', 'onError outcome_unknown', 'resolves'),
    cell('released', 'onError failure', 'rejects failure'),
  ),
  // The campaign ends with its session.
  leadInSession: forNode(
    { ...lead, 'outage longer than the TTL': cell('expired', 'signal lock_lost', 'rejects session_ended') },
    cell('released', 'onError outcome_unknown', 'resolves'),
    cell('released', 'onError failure', 'rejects failure'),
  ),
  member: forNode(
    member,
    cell('expired', 'onError outcome_unknown', 'resolves'),
    cell('released', 'onError failure', 'rejects failure'),
  ),
  schedule: forNode(schedule, cell('released', 'onError outcome_unknown')),
  // The worker keeps the lock, and restarts work that returns.
  partitions: forNode(partitions, cell('kept', 'again')),
}
