// Finds out what each command in the log has done. It applies the commands one by one to its own lock table, and compares the
// table before and after each. It ignores the actor that a node has attached to a command, because that is under test.
import { apply } from '../../../../src/lockfsm/apply.ts'
import { fromRecords } from '../../../../src/lockfsm/checkpoint/load.ts'
import type { Command } from '../../../../src/lockfsm/state/command.ts'
import type { LockState } from '../../../../src/lockfsm/state/state.ts'
import { scopeText } from '../../../../src/lockfsm/views/pauses.ts'
import { tableEntry } from '../../../../src/node/core/table-entry.ts'
import type { Entry } from '../../../../src/raft/entry.ts'
import { toRecords } from '../../../support/lockfsm/records.ts'
import type { EffectKind } from './operations.ts'
import { SessionLocks } from './session-locks.ts'
import { requestsIn } from './targets.ts'

interface Fact {
  readonly subject: 'wait' | 'grant' | 'session' | 'record'
  /** The locks of a request, those that a session holds, or the name of a record. */
  readonly names: readonly string[]
  readonly session: string | null
  readonly identity: string | null
  /** Everything about the subject that a caller can change. */
  readonly value: string
}

export interface Effect extends Fact {
  readonly kind: EffectKind
}

export interface EffectListener {
  commandApplied(command: Command, effects: readonly Effect[]): void
  /** `owner` is the label of the request. */
  granted(owner: string | null): void
}

/** Nodes send these on their own. */
const commandsOfNodes: ReadonlySet<Command['kind']> = new Set([
  'nodeStarted',
  'nodeLost',
  'nodeCapacity',
  'requireAccess',
  'recordKeyUses',
  'withdraw',
  'endWaits',
])

export class EffectFinder {
  readonly table: LockState
  readonly sessionLocks = new SessionLocks()
  readonly #listener: EffectListener
  #index: number

  constructor({ table, appliedIndex }: { table: LockState; appliedIndex: number }, listener: EffectListener) {
    this.table = fromRecords([...toRecords(table)], table.limits)
    this.#index = appliedIndex
    this.#listener = listener
  }

  /** Call it for every entry that any node applies. */
  applied(logged: Entry): void {
    if (logged.index !== this.#index + 1) return
    this.#index = logged.index
    const entry = tableEntry(this.table, logged)
    const step = (commands: typeof entry.commands): void => {
      apply(this.table, { ...entry, commands })
      this.sessionLocks.observe(this.table)
      for (const { type, owner } of this.table.events) if (type === 'granted') this.#listener.granted(owner)
    }
    step([])
    for (const numbered of entry.commands) {
      const before = commandsOfNodes.has(numbered.command.kind) ? null : factsOf(this.table)
      step([numbered])
      if (before !== null) this.#listener.commandApplied(numbered.command, effectsBetween(before, factsOf(this.table)))
    }
  }
}

function factsOf(table: LockState): ReadonlyMap<string, Fact> {
  const facts = new Map<string, Fact>()
  for (const { sequence, lock, token, session, options, metadata, deadline } of requestsIn(table)) {
    facts.set(`request ${sequence} ${lock.name}`, {
      subject: token === null ? 'wait' : 'grant',
      names: token === null ? [lock.name, ...(options.others ?? [])] : [lock.name],
      session: session?.id ?? null,
      identity: options.identity,
      value: JSON.stringify([options, metadata, deadline]),
    })
  }
  for (const { id, identity, requests, deadline, revocation } of table.sessions.values()) {
    const names = [...requests.values()].filter(({ token }) => token !== null).map(({ lock }) => lock.name)
    facts.set(id, { subject: 'session', names, session: id, identity, value: JSON.stringify([deadline, revocation]) })
  }
  const addRecord = (kind: string, name: string, value: unknown): void => {
    facts.set(`${kind} ${name}`, {
      subject: 'record',
      names: [name],
      session: null,
      identity: null,
      value: JSON.stringify(value),
    })
  }
  for (const pause of table.pauses) addRecord('pause', scopeText(pause), pause)
  for (const [name, { runsByName, schedule }] of table.jobs.byName)
    addRecord(
      'job',
      name,
      [schedule, ...runsByName.values()].map((record) => record?.sequence),
    )
  for (const [name, { sequence }] of table.groups.byName) addRecord('group', `${name}/`, sequence)
  addRecord('document', 'the identities', table.identities?.revision ?? 0)
  return facts
}

/** Omits what follows from another effect: grants to waiters, and the records of runs and groups whose requests change. */
function effectsBetween(before: ReadonlyMap<string, Fact>, after: ReadonlyMap<string, Fact>): readonly Effect[] {
  const effects: Effect[] = []
  const served: Fact[] = []
  for (const [key, old] of before) {
    const fact = after.get(key)
    if (fact === undefined) effects.push({ kind: 'end', ...old })
    else if (fact.subject !== old.subject) served.push(old)
    else if (fact.value !== old.value) effects.push({ kind: 'change', ...old })
  }
  for (const [key, fact] of after) {
    // A multi-lock waits as one request, and has one for each lock once it is granted.
    const isServed = served.some(
      ({ identity, names }) => identity === fact.identity && fact.names.some((name) => names.includes(name)),
    )
    if (!before.has(key) && !isServed) effects.push({ kind: 'create', ...fact })
  }
  const direct = effects.filter(({ subject }) => subject !== 'record')
  return direct.length > 0 ? direct : effects.map((effect) => ({ ...effect, kind: 'record' }))
}
