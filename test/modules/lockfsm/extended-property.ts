// The property of the lock table under the histories of extended-world.ts. No model predicts their outcomes, so it checks the evidence
// for each result against the table as it was before the entry.
import { assert } from '../../../src/base/assert.ts'
import type { LockName, Token } from '../../../src/base/ids.ts'
import { apply } from '../../../src/lockfsm/apply.ts'
import type { TableEntry } from '../../../src/lockfsm/apply.ts'
import type { Acquire, ChangeLocks, Command, WithActor } from '../../../src/lockfsm/state/command.ts'
import type { Outcome } from '../../../src/lockfsm/state/outcome.ts'
import { createState } from '../../../src/lockfsm/state/state.ts'
import type { Limits, LockState } from '../../../src/lockfsm/state/state.ts'
import { checkToken } from '../../../src/lockfsm/views/queries.ts'
import { checkState } from '../../support/lockfsm/invariants.ts'
import { checkLoadedState } from '../../support/lockfsm/loaded-state.ts'
import type { Disk } from './disk.ts'
import { ExtendedWorld, fuzzerNode } from './extended-world.ts'
import type { ExtendedHistory } from './extended-world.ts'
import { nameOf } from './model-records.ts'

/** H15: an older command may create nothing, because the tombstone that would reject it may be gone. */
const commandAgeMaxMs = 20_000
const entriesPerLoad = 8

interface Options {
  /** With a disk, every entry gets a checkpoint and a check of the whole state, which takes most of the time. */
  readonly disk?: Disk
  /** Collects the rare situations that the history reaches. */
  readonly seen?: Set<string>
}

export function checkExtendedHistory(history: ExtendedHistory, limits: Limits, { disk, seen }: Options = {}): void {
  const world = new ExtendedWorld(history)
  const state = Object.assign(createState(limits), { version: world.firstVersion })
  const retries = new RetryChecks(seen)
  let position = 0
  for (const entry of world.entries(state)) {
    const [first] = entry.commands
    const obstacle = first?.command.kind === 'changeLocks' ? obstacleTo(first.command, entry, state) : null
    const outcomes = apply(state, entry)
    const isCommitted = outcomes.some(({ to, result }) => to === first?.commandId && result.kind === 'done')
    assert(obstacle === null || !isCommitted, () => `S1: a key transaction commits, although ${obstacle}`)
    if (first?.command.kind === 'changeLocks') seen?.add(isCommitted ? 'a transaction commits' : `${obstacle}`)
    retries.check(entry, outcomes, state)
    world.learn(outcomes)
    if (disk === undefined) continue
    checkState(state)
    disk.begin(state)
    disk.take(Infinity)
    if (position++ % entriesPerLoad === 0) checkLoadedState(state, disk.load(limits, position))
  }
}

/** Returns a reason why the transaction must not commit in this entry, or null. `before` has not applied the entry. */
function obstacleTo(command: ChangeLocks, { time, term }: TableEntry, before: LockState): string | null {
  const { keys, submittedAt, validity } = command
  if (time - submittedAt > commandAgeMaxMs) return 'it is too old'
  if (validity !== undefined && (validity.term !== term || validity.until < time)) return 'its validity has ended'
  for (const { lock, expected } of keys) {
    const holder = before.locks.get(lock)?.holder
    const key = holder?.options.key === undefined ? null : holder
    const isLive = key !== null && (key.deadline ?? Infinity) > time
    if (typeof expected === 'string') {
      if (isLive) return 'its key was created meanwhile'
      continue
    }
    if (key?.token !== expected.token || key.options.revision !== expected.revision) return 'its key has changed'
    if (!isLive) return 'its key has expired'
  }
  return null
}

/** These rejections tell a client nothing about its request. */
const neutralRejections = new Set(['too_old', 'deferred'])

/** S4: while a grant without a session lasts, every retry of its request gets that grant. */
export class RetryChecks {
  readonly #commands = new Map<string, Command>()
  readonly #grants = new Map<string, { readonly lock: LockName; readonly token: Token }>()
  readonly #seen: Set<string> | undefined

  constructor(seen?: Set<string>) {
    this.#seen = seen
  }

  check({ commands }: TableEntry, outcomes: readonly Outcome[], state: LockState): void {
    const attempts = new Set(commands.map(({ commandId }) => nameOf(commandId)))
    for (const { commandId, command } of commands) this.#commands.set(nameOf(commandId), command)
    for (const { to, result } of outcomes) {
      const command = this.#commands.get(nameOf(to))
      // The fuzzer's requests change their identities at random, and a multi-lock request may have lost a part.
      if (command?.kind !== 'acquire' || to.node === fuzzerNode || command.session !== null || command.others !== null)
        continue
      const request = requestOf(command)
      const grant = this.#grants.get(request)
      if (grant !== undefined && attempts.has(nameOf(to)) && checkToken(state, grant).valid) {
        this.#seen?.add(command.by === undefined ? 'an anonymous holder retries' : 'an identity retries')
        const isSame = result.kind === 'granted' && result.token === grant.token
        assert(
          isSame || (result.kind === 'rejected' && neutralRejections.has(result.code)),
          () => `S4: the holder of token ${grant.token} retries ${request}, and gets ${JSON.stringify(result)}`,
        )
      }
      if (result.kind === 'granted' && result.ownedBy === undefined) this.#grants.set(request, result)
    }
  }
}

/** A retry repeats these fields of its request. */
function requestOf({ submittedAt: _at, waitMs: _wait, pollMs: _poll, by, ...fields }: Acquire & WithActor): string {
  return JSON.stringify({ identity: by?.identity ?? null, ...fields })
}
