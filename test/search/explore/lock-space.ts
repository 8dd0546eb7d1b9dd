// The state space of the real lock table: every order of a few commands from three clients on two locks, with time
// advancing in between. A state consists of the table's records and the clients' knowledge, so every step starts from a
// freshly loaded table. After each entry it checks the table's invariants (invariants.ts) and the guarantees to clients
// (lock-actions.ts, lock-clients.ts).
import { assert } from '../../../src/base/assert.ts'
import { asProcessEpoch } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../src/lockfsm/apply.ts'
import type { Command } from '../../../src/lockfsm/state/command.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { fromRecords } from '../../../src/lockfsm/checkpoint/load.ts'
import { hasBacklog } from '../../../src/lockfsm/rules/work-budget.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { toRecords } from '../../support/lockfsm/records.ts'
import type { StateRecord } from '../../../src/lockfsm/state/record-types.ts'
import { createState, defaultLimits } from '../../../src/lockfsm/state/state.ts'
import type { Limits, LockState, Request } from '../../../src/lockfsm/state/state.ts'
import { newestClusterVersion } from '../../../src/lockfsm/state/version.ts'
import { Mirror } from '../../modules/lockfsm/mirror.ts'
import { Interned } from './interned.ts'
import { actionsIn, deliverOutcomes, prepareAction, describeAction } from './lock-actions.ts'
import type { Bookkeeping, LockAction, LockBounds, LockModelState } from './lock-actions.ts'
import { at, checkLeases, newClient, nodes, profiles, requestIdOf } from './lock-clients.ts'
import type { Client } from './lock-clients.ts'
import { checkHolds, grantsOf } from './lock-holds.ts'
import { followKeys, newKeyClient } from './lock-keys.ts'
import type { Row } from './rows.ts'
import type { Space } from './search.ts'
import { checkRun, neverRun } from './lock-runs.ts'

/** `apply`, or a broken version of it in tests. */
export type Table = (state: LockState, entry: TableEntry) => readonly Outcome[]

interface Progress {
  readonly world: LockModelState
  readonly grants: readonly Request[]
  readonly outcomeCount: number
}

/** An upper bound on the records in a table after a handful of commands. */
const recordsMax = 40
const recordsFrom = 1 + profiles.length

export class LockSpace implements Space {
  readonly width = recordsFrom + recordsMax
  readonly #bounds: LockBounds
  readonly #limits: Limits
  readonly #table: Table
  readonly #beside = new Interned<Bookkeeping>()
  readonly #clients = new Interned<Client>()
  readonly #records = new Interned<StateRecord>()
  readonly #actions = new Interned<LockAction>()

  constructor(bounds: LockBounds, table: Table = apply) {
    this.#bounds = bounds
    const { phaseWorkMax } = bounds
    this.#limits = phaseWorkMax === undefined ? defaultLimits : { ...defaultLimits, phaseWorkMax }
    this.#table = table
  }

  /** Clients with sessions have just opened and renewed them, so only their deadlines can end them. */
  start(): Row {
    const state = createState(this.#limits)
    state.version = newestClusterVersion
    const seen = nodes.map(() => ({ epoch: 1, number: 0 }))
    const send = (place: number, command: Command): readonly Outcome[] => {
      const commandId = { node: at(nodes, place), epoch: asProcessEpoch(1), number: ++at(seen, place).number }
      return this.#table(state, { time: state.time, commands: [{ commandId, command }] })
    }
    const clients = profiles.map(({ name, node, hasSession, ttlMs, supportsRevoke }, client) => {
      if (!hasSession) return newClient(null)
      const open = { kind: 'openSession', requestId: requestIdOf(client, 0), ttlMs, name, metadata: null } as const
      const [answer] = send(node, { ...open, supportsRevoke, submittedAt: state.time })
      assert(answer?.result.kind === 'sessionOpened', 'a session is opened')
      const { session } = answer.result
      send(node, { kind: 'renewSessions', renewals: [{ session, ttlMs: null }] })
      return newClient(session)
    })
    const bookkeeping = {
      left: this.#bounds,
      seen,
      lastToken: 0,
      isFirstNamed: false,
      run: neverRun,
      keyClient: newKeyClient,
    }
    const row = new Int32Array(this.width)
    this.#write(row, { clients, bookkeeping }, state)
    return row
  }

  choices(state: Row): readonly number[] {
    return actionsIn(this.#read(state)).map((action) => this.#actions.numberOf(action))
  }

  perform(state: Row, choice: number, next: Row): void {
    const table = this.#load(state)
    const { nextToken } = table
    const mirror = Mirror.of(table)
    const action = this.#actions.at(choice)
    // An entry processes deferred work before its command, so the command may give up a lock that the same entry
    // granted. Applying an empty entry to a copy shows which outcomes precede the command.
    const copy = action.kind !== 'pass' && hasBacklog(table) ? this.#load(state) : null
    const early = copy === null ? null : this.#step(this.#read(state), copy, { time: copy.time, commands: [] })
    const { entry, asked } = prepareAction(early?.world ?? this.#read(state), table, action)
    const { world } = this.#step(asked, table, entry, early)
    assert(table.nextToken >= nextToken, 'tokens only grow')
    mirror.follow(table)
    this.#write(next, world, table)
  }

  /** Applies and checks an entry, except for the part of it that `early` has covered. */
  #step(asked: LockModelState, table: LockState, entry: TableEntry, early: Progress | null = null): Progress {
    const before = early?.grants ?? grantsOf(table)
    const outcomes = this.#table(table, entry).slice(early?.outcomeCount)
    const { clients, bookkeeping } = deliverOutcomes(asked, table, outcomes)
    const run =
      this.#bounds.modes === 'runs' ? checkRun(bookkeeping.run, entry.commands[0]?.command, outcomes) : neverRun
    checkState(table)
    checkHolds(table, before)
    checkLeases(table, clients)
    const keyClient = followKeys(bookkeeping.keyClient, table, entry.commands[0]?.command, outcomes)
    return {
      world: { clients, bookkeeping: { ...bookkeeping, run, keyClient } },
      grants: grantsOf(table),
      outcomeCount: outcomes.length,
    }
  }

  /** No symmetry reduction is needed: all clients differ, and the first lock used is always `a`. */
  canonicalize(): void {}

  /** All invariants were already checked in `perform`. */
  check(): void {}

  describe(state: Row, choice: number): string {
    return describeAction(this.#read(state), this.#actions.at(choice))
  }

  #read(row: Row): LockModelState {
    const clients = profiles.map((_, place) => this.#clients.at(row[1 + place] ?? 0))
    return { clients, bookkeeping: this.#beside.at(row[0] ?? 0) }
  }

  #load(row: Row): LockState {
    const numbers = row.subarray(recordsFrom).filter((number) => number > 0)
    return fromRecords(
      Array.from(numbers, (number) => this.#records.at(number - 1)),
      this.#limits,
    )
  }

  #write(row: Row, { clients, bookkeeping }: LockModelState, table: LockState): void {
    const records = Array.from(toRecords(table), (record) => 1 + this.#records.numberOf(record))
    assert(records.length <= recordsMax, `${records.length} records have room`)
    row.fill(0)
    row.set([this.#beside.numberOf(bookkeeping), ...clients.map((client) => this.#clients.numberOf(client))])
    row.set(
      records.sort((a, b) => a - b),
      recordsFrom,
    )
  }
}
