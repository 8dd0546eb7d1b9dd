// Applies an aimed history, and yields everything in which replicas must agree after each entry.
import { asClusterVersion } from '../../../../src/base/ids.ts'
import { encodeRecord, hashRecord } from '../../../../src/codec/record.ts'
import { apply } from '../../../../src/lockfsm/apply.ts'
import { nextDeadline } from '../../../../src/lockfsm/rules/expiry.ts'
import { createState } from '../../../../src/lockfsm/state/state.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { usedBytes } from '../../../../src/lockfsm/state/usage.ts'
import { sharesOf } from '../../../../src/lockfsm/views/shares.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import { identities } from './commands.ts'
import { AimedHistory } from './history.ts'

/** Releases that support this version exist, so its rules and those of all earlier versions can never change. */
export const recordedVersion = asClusterVersion(11)
const entriesPerDigest = 10

export interface TraceOptions {
  readonly lastVersion: number
  /** Called after each entry. It returns the state with which the history continues. */
  readonly visit?: (state: LockState, position: number) => LockState
}

export function* traceOf(seed: number, { lastVersion, visit = (state) => state }: TraceOptions) {
  const history = new AimedHistory(seed, asClusterVersion(lastVersion))
  const table = { state: Object.assign(createState(history.limits), { version: history.firstVersion }) }
  let position = 0
  for (const entry of history.entries(table)) {
    const { state } = table
    const outcomes = apply(state, entry)
    const digest = ++position % entriesPerDigest === 0 ? { records: digestOf(state), usage: usageOf(state) } : null
    const effects = { outcomes, events: state.events, due: nextDeadline(state), bytes: usedBytes(state), digest }
    yield { entry, effects }
    table.state = visit(state, position)
  }
}

/** These sums decide on quotas and evictions, although a history seldom reaches the point at which they do. */
function usageOf(state: LockState) {
  const { historyBytes, keptBytes } = state.jobs
  return { historyBytes, keptBytes, shares: identities.map((identity) => sharesOf(state, identity)) }
}

function digestOf(state: LockState): number {
  let digest = 0
  for (const record of toRecords(state)) digest = (digest + hashRecord(encodeRecord(record))) % 2 ** 48
  return digest
}
