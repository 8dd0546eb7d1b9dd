// The log with which a cluster starts, if it counts from the clock or takes over more than counters from a backup. Every
// initial member computes the same entries, and stores them in the write that completes its bootstrap. The first leader
// therefore has them, whichever member it is, and commits them before any client's command. Members that join later
// receive them like all other entries, and need no backup.
//
// The entries have term 1, in which no leader is ever elected, because every voter starts in that term (§5.3).
import { createHash } from 'node:crypto'
import { asClusterTime, asIndex, asNodeId, asProcessEpoch, asTerm } from '../../base/ids.ts'
import type { NodeId } from '../../base/ids.ts'
import { encodeCommand } from '../../codec/command.ts'
import type { Command, PauseScope, ScopeDuration, WithActor } from '../../lockfsm/state/command.ts'
import type { IdentitiesRecord } from '../../lockfsm/state/identities.ts'
import type { RunRecord } from '../../lockfsm/state/run-record.ts'
import { newestClusterVersion, since } from '../../lockfsm/state/version.ts'
import type { Entry, HardState } from '../../raft/entry.ts'
import type { StoredLog } from '../../storage/log-store.ts'

/** What a restored cluster takes over besides the counters. */
export interface CarriedState {
  /** 0 for no quarantine. */
  readonly quarantineMs: number
  /** The locks that stay in quarantine for longer than `quarantineMs`. */
  readonly quarantinedScopes: readonly ScopeDuration[]
  /** The commands that repeat the old cluster's pauses, each for the time that it had left. */
  readonly pauses: readonly (PauseScope & WithActor)[]
  /** The runs of each job, oldest first. */
  readonly runs: readonly RunRecord[]
  /** The old cluster's memory limit. It applies until the members announce theirs, or runs would be evicted at once. */
  readonly memoryLimit: number | null
  /** The old cluster enforced permissions, so the new one does not serve anonymous callers by accident either. */
  readonly requiresAccess: boolean
  readonly identities: IdentitiesRecord | null
}

export interface InitialLog {
  readonly hardState: HardState
  readonly entries: readonly Entry[]
}

/** Keeps an entry within the usual size, even if all names have their maximum length. */
const runsPerEntry = 32
/** The old cluster may have had later revisions, and a change that is based on one of those must not pass as current. */
const revisionJump = 1_000_000
const term = asTerm(1)
const time = asClusterTime(0)
const upgrade = { kind: 'versionRaised', version: newestClusterVersion } as const
const hardState: HardState = { currentTerm: term, votedFor: null }

/** Starts a cluster at a version that keeps out the releases that would count from 1 instead of from the clock. */
export const clockCountersLog: InitialLog = {
  hardState,
  entries: [
    {
      index: asIndex(1),
      term,
      time,
      payload: new Uint8Array(0),
      note: { kind: 'versionRaised', version: since.clockCounters },
    },
  ],
}

export function isEmpty({ quarantineMs, pauses, runs, requiresAccess, identities }: CarriedState): boolean {
  return quarantineMs === 0 && pauses.length === 0 && runs.length === 0 && !requiresAccess && identities === null
}

/** The commands are attributed to epoch 0 of the member `sender`, which precedes all of its processes. */
export function initialLog(carried: CarriedState, sender: NodeId): InitialLog {
  const { quarantineMs, quarantinedScopes, pauses, runs, memoryLimit, requiresAccess, identities } = carried
  const scopes = quarantinedScopes.length === 0 ? null : quarantinedScopes
  const commands: Command[] = [{ kind: 'startQuarantine', durationMs: quarantineMs, scopes }, ...pauses]
  if (requiresAccess) commands.push({ kind: 'requireAccess' })
  if (identities !== null)
    commands.push({
      kind: 'setIdentities',
      replaces: identities.revision + revisionJump,
      document: identities.document,
    })
  if (runs.length > 0) commands.push({ kind: 'nodeCapacity', memoryBytes: memoryLimit, shortage: null })
  for (let first = 0; first < runs.length; first += runsPerEntry)
    commands.push({ kind: 'restoreRuns', runs: runs.slice(first, first + runsPerEntry) })
  const entries = commands.map((command, position): Entry => {
    const number = position + 1
    const payload = encodeCommand({ commandId: { node: sender, epoch: asProcessEpoch(0), number }, command })
    return { index: asIndex(number), term, time, payload, ...(position === 0 && { note: upgrade }) }
  })
  return { hardState, entries }
}

/** A SHA-256 that differs whenever two nodes would write different entries, because of their flags or their releases. */
export function hashInitialLog(carried: CarriedState): string {
  const hash = createHash('sha256').update(`version ${upgrade.version}\n`)
  for (const { payload } of initialLog(carried, asNodeId('any')).entries) hash.update(payload)
  return hash.digest('hex')
}

/** The content of a store that was opened empty, after the initial log was written to it. */
export function withInitialLog(stored: StoredLog, log: InitialLog): StoredLog {
  const spans = [{ term, firstIndex: asIndex(1) }]
  const notes = log.entries.flatMap(({ index, note }) => (note === undefined ? [] : [{ index, note }]))
  return { ...stored, hardState: log.hardState, lastIndex: asIndex(log.entries.length), spans, notes }
}
